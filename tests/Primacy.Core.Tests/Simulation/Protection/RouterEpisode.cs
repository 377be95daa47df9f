using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// One fault after which pgpool serves no client, only seems to serve none, or lacks a standby. No operator helps, and
/// neither does pgpool's liveness probe.
/// </summary>
sealed class RouterEpisode(ProtectionHistory history, ProtectedCluster cluster, SimulatedPgpool pgpool)
{
    public const int LengthMilliseconds = 120_000;

    /// <summary>Enough for some inspections, and the start of a new pod.</summary>
    const int ReplacementMilliseconds = 15_000;

    /// <summary>Without pcp, Primacy waits for the cache of DNS, and gives pgpool time to recover.</summary>
    const int SlowReplacementMilliseconds = 60_000;

    /// <summary>Enough for a choice, a fence, a replacement and a move, but not for 30 s of waiting.</summary>
    const int SplitMilliseconds = 28_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly SimulatedServer _old = cluster.Leader;
    readonly SimulatedServer _next = cluster.Model.Servers[1];

    SimulatedWorker Worker => history.Services[0].Workers[0];

    public void Begin(int seed)
    {
        cluster.Episode = new() { IsBusy = true, FailingPlans = 0 };
        cluster.HasPcp = true;
        Action[] faults = [Restart, PromoteDetached, Freeze, Break, BreakEveryPod, Fill, Hide, DetachStandby];
        _scheduler.Within(3000, 6000, faults[Math.Abs(seed % faults.Length)]);
    }

    /// <summary>The primary returns without a failover, long before its name does.</summary>
    void Restart()
    {
        cluster.HasPcp = _scheduler.Chance(0.7);
        Crash();
        _scheduler.Within(3000, 10_000, Start);
        _scheduler.After(11_000, AwaitName);

        void AwaitName()
        {
            if (pgpool.HasName(_old))
                ExpectClients(cluster.HasPcp ? ReplacementMilliseconds : SlowReplacementMilliseconds);
            else
                _scheduler.After(250, AwaitName);
        }
    }

    /// <summary>pgpool has detached the standby that is promoted, and the old primary returns at once.</summary>
    void PromoteDetached()
    {
        pgpool.Detach(_next);
        Crash();
        _scheduler.After(4000, Promote);
        _scheduler.Within(4500, 5500, Start);
        _scheduler.After(6000, () => ExpectClients(Worker.HasReliableEvidence ? SplitMilliseconds : 100_000));
    }

    void Freeze()
    {
        cluster.Trace($"{_old.Name} freezes");
        foreach (var standby in cluster.Model.Standbys)
            standby.Receive(_old);
        _old.IsFrozen = true;
        _scheduler.Within(
            10_000,
            30_000,
            () =>
            {
                Promote();
                ExpectClients(8000);
            }
        );
    }

    void Break()
    {
        cluster.Trace("pgpool cannot start");
        (cluster.HasPcp, pgpool.IsBroken) = (_scheduler.Chance(0.7), true);
        ExpectClients(2 * ReplacementMilliseconds);
    }

    void BreakEveryPod()
    {
        cluster.Trace("no pod of pgpool can start");
        (pgpool.IsBroken, pgpool.StaysBroken) = (true, true);
        _scheduler.After(
            LengthMilliseconds - 7000,
            () =>
            {
                Require(pgpool.Deletions.Count == 3, $"12: pgpool was replaced {pgpool.Deletions.Count} times");
                Require(cluster.Episode.RouterAlerts == 1, $"12: {cluster.Episode.RouterAlerts} requests for help");
            }
        );
    }

    /// <summary>The pod becomes unready while its clients commit.</summary>
    void Fill()
    {
        cluster.Trace("pgpool has no free process");
        (cluster.HasPcp, pgpool.IsFull) = (_scheduler.Chance(0.5), true);
    }

    void Hide()
    {
        cluster.Trace("Primacy cannot reach pgpool, whose clients are idle");
        (pgpool.IsHidden, cluster.Episode.IsBusy) = (true, false);
    }

    void DetachStandby()
    {
        cluster.Trace($"pgpool detaches {_next.Name}");
        pgpool.Detach(_next);
        _scheduler.After(90_000, () => Require(pgpool.IsAttached(_next), $"12: {_next.Name} stays detached"));
    }

    void Crash()
    {
        cluster.Trace($"{_old.Name} crashes");
        foreach (var standby in cluster.Model.Standbys)
            standby.Receive(_old);
        _old.Mode = ServerMode.Down;
    }

    void Start() => new PlannedOperations(_scheduler, cluster.Model).Start(_old, afterCrash: true);

    void Promote()
    {
        _next.Promote();
        cluster.Leader = _next;
        foreach (var standby in cluster.Model.Standbys)
            cluster.Model.Connect(standby, _next);
    }

    void ExpectClients(int milliseconds) =>
        _scheduler.After(
            milliseconds,
            () =>
                Require(
                    pgpool is { IsReady: true, CarriesCommits: true } && cluster.Target.TryCommit(),
                    $"12: clients do not reach the primary after {milliseconds} ms"
                )
        );
}
