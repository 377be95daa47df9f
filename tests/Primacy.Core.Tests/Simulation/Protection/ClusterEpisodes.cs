using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;

namespace Primacy.Simulation.Protection;

/// <summary>
/// Draws a fault of a whole cluster, and what else happens meanwhile. In the end, an operator cleans up.
/// </summary>
sealed class ClusterEpisodes(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = 70_000;
    const int CleanUpMilliseconds = 55_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly PlannedOperations _operations = new(history.Scheduler, cluster.Model);

    Episode Episode => cluster.Episode;

    public void Begin()
    {
        cluster.Episode = new()
        {
            IsBusy = _scheduler.Chance(0.65),
            Overrides = _scheduler.Chance(0.5),
            FailingFences = _scheduler.Chance(0.2) ? 1 : 0,
        };
        Action<SimulatedServer, SimulatedServer>[] faults =
        [
            FailOverAndReturn,
            FailOverAndReturn,
            FailOverAndReturn,
            Drill,
            Drill,
            cluster.Stack is SimulatedStack.Quorum ? PassOver : PromoteBesideUnseenPrimary,
            SwitchOver,
        ];
        var fault = faults[_scheduler.Random.Next(faults.Length)];
        var standby = cluster.Model.Servers.First(server => server != cluster.Leader);
        At(3000, 8000, $"{fault.Method.Name}, busy {Episode.IsBusy}", () => fault(cluster.Leader, standby));
        if (_scheduler.Chance(0.12))
            At(8000, 30_000, "a veto", Veto);
        if (_scheduler.Chance(0.1))
            At(0, 30_000, "maintenance", () => SetMaintenance(true));
        _scheduler.After(CleanUpMilliseconds, CleanUp);
    }

    void FailOverAndReturn(SimulatedServer old, SimulatedServer next)
    {
        var lag = _scheduler.Chance(0.5) ? _scheduler.Random.Next(4000) : 0;
        foreach (var standby in cluster.Model.FollowersOf(old).ToArray())
        {
            standby.Receive(old);
            cluster.Model.Cut(standby, isSilent: false);
        }
        // Standbys that were cut off for long lack much.
        var isOutdated = _scheduler.Chance(0.1);
        for (var commits = isOutdated ? 3000 : 0; commits > 0; commits--)
            old.TryCommit();
        if (lag > 1000 && _scheduler.Chance(0.6))
            At(0, lag - 1000, $"{old.Name} ends a segment", old.SwitchSegment);
        At(lag, lag + 1, $"{old.Name} crashes", () => old.Mode = ServerMode.Down);
        At(lag + 500, lag + 3000, $"{next.Name} is promoted", () => FailOver(old, next));
        var back = lag + _scheduler.Random.Next(5000, 12_000);
        if (Episode.IsBusy && !isOutdated && _scheduler.Chance(0.4))
            At(back - 1, back, "a checkpoint", () => RecycleWal(next));
        if (_scheduler.Chance(0.25))
            _scheduler.After(lag, () => history.Services.ForEach(service => service.Restart(back - lag + 2000)));
        _scheduler.After(back - 1000, history.StepClocks);
        At(back, back + 1, $"{old.Name} starts", () => _operations.Start(old, afterCrash: true));
        if (_scheduler.Chance(0.15))
            At(back + 1500, back + 2000, $"{old.Name} crashes again", () => Restart(old, 3000));
        else if (_scheduler.Chance(0.15))
            At(back, back + 15_000, $"{next.Name} crashes", () => Restart(next, 9000));
    }

    void RecycleWal(SimulatedServer server)
    {
        if (cluster.Target == server)
            server.WalFrom = server.Lsn += 32 << 20;
    }

    /// <summary>The manager on the primary hangs, and the quorum elects another member.</summary>
    void PassOver(SimulatedServer old, SimulatedServer next)
    {
        foreach (var standby in cluster.Model.FollowersOf(old))
            standby.Receive(old);
        FailOver(old, next);
    }

    void FailOver(SimulatedServer old, SimulatedServer next)
    {
        next.Promote();
        (cluster.Leader, Episode.Superseded) = (next, old);
        Episode.StrayClient = _scheduler.Chance(0.5) ? old : null;
        foreach (var standby in cluster.Model.Standbys.Where(_ => _scheduler.Chance(0.8)))
            cluster.Model.Connect(standby, next);
        var isPgpool = cluster.Stack is SimulatedStack.Pgpool;
        if (_scheduler.Chance(isPgpool ? 0.4 : 0.8))
            At(0, 1000, "the router follows", () => cluster.Target = next);
        else if (isPgpool)
            At(0, 1000, "only a direct client follows", () => next.TryCommit());
    }

    /// <summary>An operator promotes a standby to try something, or to read what it had at an earlier time.</summary>
    void Drill(SimulatedServer production, SimulatedServer copy)
    {
        copy.Promote();
        (copy.Branch.IsAtTarget, copy.HasDelaySetting) = (_scheduler.Chance(0.25), _scheduler.Chance(0.15));
        (Episode.Incumbent, Episode.IsUninterrupted) = (production, true);
        if (_scheduler.Chance(0.5))
            At(0, 5000, "a test row", () => copy.TryCommit());
        if (Episode.IsBusy && _scheduler.Chance(0.25))
            At(3000, 20_000, $"{production.Name} restarts", () => Restart(production, 1000));
    }

    /// <summary>
    /// The primary serves the application out of Primacy's sight, and is restarted before it is seen.
    /// </summary>
    void PromoteBesideUnseenPrimary(SimulatedServer old, SimulatedServer next)
    {
        (old.IsUnreachable, Episode.IsBusy, Episode.Incumbent) = (true, true, old);
        At(1000, 3000, $"{next.Name} is promoted", next.Promote);
        At(3000, 4000, "a heartbeat", () => next.TryCommit());
        if (_scheduler.Chance(0.5))
            At(3000, 6000, $"{old.Name} ends a segment", old.SwitchSegment);
        if (_scheduler.Chance(0.7))
            At(6000, 9000, $"{old.Name} restarts", () => Restart(old, 500));
        At(9000, 14_000, $"{old.Name} is reachable", () => old.IsUnreachable = false);
    }

    void SwitchOver(SimulatedServer old, SimulatedServer next)
    {
        Episode.IsHarmless = true;
        _operations.SwitchOver(old, next, () => cluster.Leader = cluster.Target = next);
    }

    void Restart(SimulatedServer server, long downMilliseconds)
    {
        (server.Mode, Episode.IsUninterrupted) = (ServerMode.Down, false);
        cluster.Model.Events++;
        _scheduler.After(downMilliseconds, () => _operations.Start(server, afterCrash: true));
    }

    void Veto()
    {
        foreach (var worker in history.Services.Where(one => one.IsLeader).SelectMany(one => one.Workers))
        {
            if (worker.Cluster == cluster)
                worker.Veto();
        }
    }

    void SetMaintenance(bool isActive) =>
        cluster.Configuration = cluster.Configuration with { IsInMaintenance = isActive };

    void CleanUp()
    {
        var kept = cluster.Model.Primaries.MaxBy(one => (one.Fence is SimulatedFence.None, one == cluster.Leader));
        cluster.Leader = cluster.Target = kept ?? throw new InvalidOperationException("No primary is left.");
        cluster.Trace($"the operator keeps {kept.Name}");
        (Episode.StrayClient, Episode.Incumbent, Episode.Superseded) = (null, null, null);
        SetMaintenance(false);
        foreach (var server in cluster.Model.Servers)
        {
            if (server != kept && !(server.CanStream && server.Upstream == kept))
                cluster.Rebuild(server, kept);
            (server.Fence, server.WalFrom, server.SegmentStart) = (SimulatedFence.None, 0, 0);
        }
    }

    void At(long fromMilliseconds, long toMilliseconds, string description, Action action) =>
        _scheduler.Within(
            fromMilliseconds,
            toMilliseconds,
            () =>
            {
                cluster.Trace(description);
                action();
            }
        );
}
