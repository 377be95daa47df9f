using Primacy.Monitoring;
using Primacy.Repair.Automation;
using Primacy.Repair.Readiness;

namespace Primacy.Hosting;

/// <summary>Runs automatic repairs, standing orders and readiness checks, and keeps fences.</summary>
internal sealed partial class RepairService(
    RepairAutomation automation,
    StandingOrderExecutor orders,
    DirectFence fence,
    FenceKeeper keeper,
    SnapshotFeed feed,
    RepairReadinessMonitor readiness,
    TimeProvider time,
    ILogger<RepairService> logger
)
{
    static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(50);

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        var refresh = Task.CompletedTask;
        while (!stoppingToken.IsCancellationRequested)
        {
            if (refresh.Exception is { } fault)
                LogFailed(fault);
            if (refresh.IsCompleted)
                refresh = readiness.RefreshAsync(stoppingToken);
            var split = feed.NextSplit();
            var isBusy = Evaluate(stoppingToken);
            // A new split ends the long wait, since every moment before a fence loses commits.
            await (
                isBusy
                    ? Task.Delay(BusyInterval, time, stoppingToken)
                    : split.WaitAsync(IdleInterval, time, stoppingToken)
            ).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        await Task.WhenAll(refresh, fence.Idle, keeper.Idle).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    bool Evaluate(CancellationToken stop)
    {
        try
        {
            var hasOrders = orders.Evaluate(stop);
            return automation.Evaluate(stop) | keeper.Evaluate(stop) | hasOrders;
        }
        // Nothing is done that cannot be written down. The watchers report the state of the journal.
        catch (JournalException)
        {
            return false;
        }
        // A defect in repairs must not end monitoring in the middle of a split.
        catch (Exception fault)
        {
            LogFailed(fault);
            return false;
        }
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "Automatic repair or the readiness check failed unexpectedly")]
    partial void LogFailed(Exception fault);
}
