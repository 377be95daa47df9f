using Primacy.Simulation.Model;

namespace Primacy.Simulation.Actors;

/// <summary>The operations and faults of a simulated cluster, which is managed by an HA manager or manually.</summary>
sealed class OperationSchedule
{
    readonly EventScheduler _scheduler;
    readonly SimulatedCluster _cluster;

    /// <summary>Creates a schedule, with or without faults.</summary>
    public OperationSchedule(EventScheduler scheduler, SimulatedCluster cluster, bool isFaultless)
    {
        (_scheduler, _cluster) = (scheduler, cluster);
        var (operations, network) = (new PlannedOperations(scheduler, cluster), new NetworkFaults(scheduler, cluster));
        var promotions = new PromotionFaults(scheduler, cluster, operations, network);
        var hosts = new ServerFaults(scheduler, cluster, operations, promotions, network);
        var kind = scheduler.Random.Next(3);
        var patroni = kind == 1 ? new SimulatedPatroni(scheduler, cluster, operations) : null;
        var repmgr = kind == 2 ? new SimulatedRepmgr(scheduler, cluster, operations, promotions) : null;
        if (!isFaultless)
            repmgr?.EnableFailover();
        Action switchOver =
            patroni is not null ? patroni.SwitchOver
            : repmgr is not null ? repmgr.SwitchOver
            : operations.SwitchOver;
        Managers = patroni is not null ? [patroni] : [.. repmgr?.Managers ?? []];
        Routine =
        [
            switchOver,
            switchOver,
            operations.RestartAny,
            operations.Clone,
            operations.SetClock,
            operations.RemoveOldWal,
        ];
        Action[] storeFaults = patroni is not null
            ? [patroni.DisconnectStore, patroni.DisconnectStore, patroni.PauseOrResume]
            : [];
        Splits = [.. promotions.All, hosts.CrashAndReturn];
        Faults =
        [
            switchOver,
            operations.SwitchOver,
            operations.RestartAny,
            operations.RemoveOldWal,
            operations.SetClock,
            .. promotions.All,
            .. hosts.All,
            .. network.All,
            .. storeFaults,
        ];
    }

    public IReadOnlyList<ISimulatedManager> Managers { get; }

    /// <summary>Correct operations, which must not cause notifications.</summary>
    public Action[] Routine { get; }

    /// <summary>Operations and faults that may overlap.</summary>
    public Action[] Faults { get; }

    /// <summary>Faults that usually lead to a second primary.</summary>
    public Action[] Splits { get; }

    public void RunAny(Action[] among)
    {
        _cluster.Events++;
        among[_scheduler.Random.Next(among.Length)]();
    }
}
