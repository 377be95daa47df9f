namespace Primacy.Merge;

/// <summary>Estimates the rest of the running step from its pace so far. Any thread may read it.</summary>
internal sealed class StepProgress(TimeProvider time)
{
    long _started;
    long _expectedTicks;

    /// <summary>Null before the first estimate, and when the step has outlasted the last one.</summary>
    public TimeSpan? Rest =>
        new TimeSpan(Volatile.Read(ref _expectedTicks)) - Elapsed is { Ticks: > 0 } rest ? rest : null;

    TimeSpan Elapsed => time.GetElapsedTime(Volatile.Read(ref _started));

    /// <param name="expected">The duration, if it is known beforehand.</param>
    public void Start(TimeSpan expected = default)
    {
        Volatile.Write(ref _expectedTicks, expected.Ticks);
        Volatile.Write(ref _started, time.GetTimestamp());
    }

    /// <param name="share">The part of the step that is done, above 0 and up to 1.</param>
    public void Reach(double share) => Volatile.Write(ref _expectedTicks, (Elapsed / share).Ticks);
}
