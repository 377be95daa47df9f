using System.Diagnostics.Metrics;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Repair.Readiness;

namespace Primacy.Hosting;

/// <summary>
/// Runs automatic repairs, standing orders and readiness checks, keeps fences, and exports their metrics.
/// </summary>
internal sealed partial class RepairService(
    ServerLookup lookup,
    RepairAutomation automation,
    StandingOrderExecutor orders,
    DirectFence fence,
    FenceKeeper keeper,
    SnapshotFeed feed,
    RepairReadinessMonitor readiness,
    IMeterFactory meters,
    IHostApplicationLifetime lifetime,
    TimeProvider time,
    ILogger<RepairService> logger
) : DeferredService(lifetime)
{
    static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(50);

    protected override ILogger Logger => logger;

    public override Task StartAsync(CancellationToken cancellationToken)
    {
        var meter = meters.Create("Primacy");
        meter.CreateObservableGauge(
            "primacy_repair_ready",
            MeasureReadiness,
            description: "1 if the instance could be repaired if it lost a split, else 0."
        );
        meter.CreateObservableGauge(
            "primacy_repair_disarmed",
            MeasureAutomation,
            description: "1 if automatic repair is off after a failure, until it is re-armed."
        );
        meter.CreateObservableGauge(
            "primacy_repair_objection",
            MeasureObjections,
            description: "1 for each reason why automatic repair does not act now."
        );
        return base.StartAsync(cancellationToken);
    }

    protected override async Task RunAsync(CancellationToken stoppingToken)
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

    IEnumerable<Measurement<long>> MeasureReadiness() =>
        from cluster in lookup.Clusters
        where cluster.Repair is not RepairMode.Observe
        from member in readiness.GetLatest(cluster.Name)?.Members ?? []
        select new Measurement<long>(
            member.IsReady ? 1 : 0,
            Label("cluster", cluster.Name),
            Label("server", member.Instance.Name)
        );

    IEnumerable<Measurement<long>> MeasureAutomation() =>
        from cluster in lookup.Clusters
        let status = automation.GetStatus(cluster)
        where status is not null
        select new Measurement<long>(status.State is AutomationState.Disarmed ? 1 : 0, Label("cluster", cluster.Name));

    IEnumerable<Measurement<long>> MeasureObjections() =>
        from cluster in lookup.Clusters
        from code in (automation.GetStatus(cluster)?.Objections ?? []).Select(one => one.Code).Distinct()
        select new Measurement<long>(1, Label("cluster", cluster.Name), Label("code", code));

    static KeyValuePair<string, object?> Label(string name, string value) => new(name, value);

    [LoggerMessage(Level = LogLevel.Error, Message = "Automatic repair or the readiness check failed unexpectedly")]
    partial void LogFailed(Exception fault);
}
