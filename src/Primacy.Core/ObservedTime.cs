namespace Primacy;

/// <summary>The time that counts for a delay, without changes of the clock and pauses of Primacy.</summary>
internal static class ObservedTime
{
    /// <summary>The usual interval of polls plus one probe that times out.</summary>
    public static TimeSpan UsualGapMax => TimeSpan.FromSeconds(2.5);

    /// <summary>Returns the time between two steps up to a limit; zero if the clock was set back.</summary>
    public static TimeSpan Between(DateTimeOffset before, DateTimeOffset now, TimeSpan gapMax) =>
        new(Math.Clamp((now - before).Ticks, 0, gapMax.Ticks));
}
