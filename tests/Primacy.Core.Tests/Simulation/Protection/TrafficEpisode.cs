using Primacy.Analysis;
using Primacy.Repair;
using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// Successive failovers in pods, at 0 to 1,000 commits a second. Each old primary returns, and pgpool goes back to it,
/// while a long-lived client stays with the new one. Whatever limits the rejoin, the damage has to stop.
/// </summary>
sealed class TrafficEpisode(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = Rounds * RoundMilliseconds;
    const int Rounds = 2;
    const int RoundMilliseconds = 170_000;
    const int TickMilliseconds = 250;

    /// <summary>Enough for a comparison of WAL that runs into its deadline, and the next one.</summary>
    const int ChoiceMilliseconds = 45_000;

    /// <summary>From a clear choice on. It is shorter than the veto time, but enough for late answers.</summary>
    const int FenceMilliseconds = 12_000;

    /// <summary>Enough for several late reports of pgpool.</summary>
    const int MoveMilliseconds = 18_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly int _rate = ((int[])[0, 4, 20, 100, 1000])[history.Scheduler.Random.Next(5)];

    /// <summary>The old primary, until the evidence against it is clear. A comparison of WAL can be late.</summary>
    SimulatedServer? _undecided;

    SimulatedWorker Worker => history.Services[0].Workers[0];

    public void Begin()
    {
        var limit = ((long[])[0, 100, RepairOptions.Unlimited])[_scheduler.Random.Next(3)];
        cluster.Configuration = cluster.Configuration with
        {
            Options = cluster.Configuration.Options with { MaxLostTransactions = limit },
        };
        cluster.HasPcp = _scheduler.Chance(0.7);
        cluster.Trace($"{_rate} commits a second, limit {limit}, pcp {cluster.HasPcp}");
        Worker.Polled += FollowChoice;
        _scheduler.Every(TickMilliseconds, Commit);
        for (var start = 0; start < LengthMilliseconds; start += RoundMilliseconds)
            _scheduler.Within(start + 3000, start + 6000, Crash);
    }

    void Commit()
    {
        for (var count = _rate * TickMilliseconds / 1000; count > 0 && cluster.Episode.IsBusy; count--)
            (count % 2 == 0 ? cluster.Leader : cluster.Target).TryCommit();
    }

    void Crash()
    {
        var (old, next) = (cluster.Leader, cluster.Model.Servers.First(server => server != cluster.Leader));
        cluster.Episode = new() { IsBusy = _rate > 0, FailingPlans = 0 };
        cluster.Trace($"{old.Name} crashes");
        foreach (var standby in cluster.Model.Standbys)
            standby.Receive(old);
        old.Mode = ServerMode.Down;
        _scheduler.Within(2000, 4000, () => Promote(next));
        _scheduler.Within(8000, 12_000, () => Return(old));
        _scheduler.After(RoundMilliseconds - 25_000, () => CleanUp(old));
    }

    void Promote(SimulatedServer next)
    {
        next.Promote();
        cluster.Leader = cluster.Target = next;
        foreach (var standby in cluster.Model.Standbys)
            cluster.Model.Connect(standby, next);
    }

    void Return(SimulatedServer old)
    {
        cluster.Trace($"{old.Name} starts");
        new PlannedOperations(_scheduler, cluster.Model).Start(old, afterCrash: true);
        _undecided = old;
        _scheduler.After(ChoiceMilliseconds, () => Require(_undecided is null, $"4: no primary was chosen"));
        if (_rate > 0)
            _scheduler.Within(0, 6000, () => cluster.Target = old);
    }

    void FollowChoice(ClusterStep step)
    {
        var basis = (step.Assessment.Split?.Recommendation as PrimaryRecommendation.Keep)?.Basis;
        if (_undecided is not { } old || basis is not (RecommendationBasis.Returned or RecommendationBasis.NothingLost))
            return;
        _undecided = null;
        // Without any commit, the server with the clients is the right one until the other is fenced.
        if (_rate == 0)
            _scheduler.After(FenceMilliseconds, () => cluster.Target = old);
        _scheduler.After(FenceMilliseconds, () => Require(!old.TryCommit(), $"5: {old.Name} still commits"));
        _scheduler.After(FenceMilliseconds + MoveMilliseconds, CheckClients);
    }

    void CheckClients()
    {
        Require(cluster.Target == cluster.Leader && cluster.Target.TryCommit(), $"5: clients do not reach the primary");
        cluster.Episode.IsBusy = false;
    }

    /// <summary>An operator rejoins a server that a limit has left fenced.</summary>
    void CleanUp(SimulatedServer old)
    {
        if (old.Mode is not ServerMode.Primary)
            return;
        var lost = old.CountCommitsNotIn(cluster.Leader);
        var isFirst = Worker.LastRun is null;
        var canBeSaved = cluster.Episode.FailedExports < 3;
        var limit = isFirst && canBeSaved ? cluster.Configuration.Options.MaxLostTransactions : 0;
        Require(lost > limit, $"10: {old.Name} is not rejoined, with {lost} commits of its own");
        cluster.Rebuild(old, cluster.Leader);
    }
}
