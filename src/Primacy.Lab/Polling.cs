namespace Primacy.Lab;

internal static class Polling
{
    const int PauseMinMilliseconds = 10;
    const int PauseMaxMilliseconds = 200;

    /// <summary>A condition that opens a connection would otherwise take most of a processor.</summary>
    const int PausePerDuration = 4;

    /// <summary>Returns true when the condition is met before the timeout.</summary>
    public static async Task<bool> UntilAsync(
        Func<ValueTask<bool>> condition,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var start = time.GetTimestamp();
        while (true)
        {
            var asked = time.GetTimestamp();
            if (await condition())
                return true;
            if (time.GetElapsedTime(start) >= timeout)
                return false;
            var pause = time.GetElapsedTime(asked).TotalMilliseconds * PausePerDuration;
            pause = Math.Clamp(pause, PauseMinMilliseconds, PauseMaxMilliseconds);
            await Task.Delay(TimeSpan.FromMilliseconds(pause), time, cancellationToken);
        }
    }

    public static Task<bool> UntilAsync(
        Func<bool> condition,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    ) => UntilAsync(() => ValueTask.FromResult(condition()), timeout, time, cancellationToken);
}
