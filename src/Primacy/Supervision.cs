namespace Primacy;

/// <summary>Restarts background work that fails, so that a defect in one part does not end the others.</summary>
internal static partial class Supervision
{
    static readonly TimeSpan DelayMin = TimeSpan.FromMilliseconds(100);
    static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(10);

    /// <summary>Runs the work until it returns or is stopped. Never throws.</summary>
    public static async Task RunAsync(string name, Func<Task> work, ILogger logger, CancellationToken stop)
    {
        var (time, delay) = (TimeProvider.System, TimeSpan.Zero);
        do
        {
            var started = time.GetTimestamp();
            try
            {
                await work();
                return;
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested) { }
            catch (Exception fault)
            {
                LogFailed(logger, name, fault);
            }
            var isRepeated = time.GetElapsedTime(started) < DelayMax;
            delay = TimeSpan.FromTicks(Math.Clamp(isRepeated ? 2 * delay.Ticks : 0, DelayMin.Ticks, DelayMax.Ticks));
            await Task.Delay(delay, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        } while (!stop.IsCancellationRequested);
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "{Name} failed with an internal error, and is restarted:")]
    static partial void LogFailed(ILogger logger, string name, Exception fault);
}
