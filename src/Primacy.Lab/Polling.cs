namespace Primacy.Lab;

internal static class Polling
{
    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(10);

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
            if (await condition())
                return true;
            if (time.GetElapsedTime(start) >= timeout)
                return false;
            await Task.Delay(Interval, time, cancellationToken);
        }
    }

    public static Task<bool> UntilAsync(
        Func<bool> condition,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    ) => UntilAsync(() => ValueTask.FromResult(condition()), timeout, time, cancellationToken);
}
