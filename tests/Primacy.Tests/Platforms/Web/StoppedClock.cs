namespace Primacy.Tests.Web;

/// <summary>Timers run, but the time of day stays, so that no snapshot gets old while a browser is slow.</summary>
sealed class StoppedClock : TimeProvider
{
    readonly DateTimeOffset _now = System.GetUtcNow();

    public override DateTimeOffset GetUtcNow() => _now;
}
