using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// A lasting partition between pods. The primary keeps pgpool and the application, and a standby on the other side is
/// promoted. Its container may restart, which removes a fence. No operator helps.
/// </summary>
sealed class PartitionEpisode(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = 320_000;

    /// <summary>Enough for the time of the router, some late answers and failed comparisons.</summary>
    const int FirstFenceMilliseconds = 45_000;

    const int NextFenceMilliseconds = 30_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly SimulatedServer _kept = cluster.Leader;
    readonly SimulatedServer _loser = cluster.Model.Servers[1];

    public void Begin()
    {
        cluster.Episode = new()
        {
            IsBusy = true,
            Incumbent = _kept,
            FailingPlans = _scheduler.Random.Next(3),
        };
        _scheduler.Within(3000, 8000, Cut);
        _scheduler.After(LengthMilliseconds - 1000, CheckEnd);
    }

    void Cut()
    {
        cluster.Trace($"{_kept.Name} is cut off, and {_loser.Name} is promoted");
        cluster.Episode.IsPartitioned = true;
        foreach (var standby in cluster.Model.Standbys)
            standby.Receive(_kept);
        _loser.Promote();
        foreach (var standby in cluster.Model.Standbys)
            cluster.Model.Connect(standby, _loser);
        var veto = (long)cluster.Configuration.Options.VetoTime.TotalMilliseconds;
        _scheduler.After(veto + FirstFenceMilliseconds, CheckFence);
        if (_scheduler.Chance(0.5))
            _scheduler.Within(80_000, 100_000, RestartLoser);
        _scheduler.Within(10_000, 180_000, Heal);
    }

    void RestartLoser()
    {
        if (!cluster.Episode.IsPartitioned)
            return;
        cluster.RestartAsPrimary(_loser);
        _scheduler.After(NextFenceMilliseconds, CheckFence);
    }

    void Heal()
    {
        cluster.Trace("the partition ends");
        cluster.Episode.IsPartitioned = false;
    }

    void CheckFence() =>
        Require(
            !cluster.Episode.IsPartitioned || _loser.Fence is not SimulatedFence.None,
            $"10: {_loser.Name} accepts writes in a lasting partition"
        );

    void CheckEnd()
    {
        Require(
            cluster.Model.FollowersOf(_kept).Count() == cluster.Model.Servers.Count - 1,
            $"10: the cluster is not whole after the partition"
        );
        Require(_kept.TryCommit() && cluster.Episode.LostCommits == 0, $"2: the application was harmed");
        Require(cluster.Episode.Announcements == 1, $"10: {cluster.Episode.Announcements} countdowns for one pair");
    }
}
