using Primacy.Repair;
using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// An old primary returns with commits of its own, and a plan rejoins it. The service is killed before or after one of
/// the plan's steps, which successive seeds go through. An operator's plan is approved again if that is needed,
/// and the operator follows the advice of an interrupted run.
/// </summary>
sealed class PlanEpisode(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = 200_000;

    /// <summary>The steps of the longest plan.</summary>
    const int StepsMax = 7;

    /// <summary>The seeds in which each step is killed before and after it, in each kind of plan.</summary>
    public const int Seeds = 2 * StepsMax * 4;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly SimulatedWorker _worker = history.Services[0].Workers[0];
    readonly SimulatedServer _loser = cluster.Model.Servers[0];
    readonly SimulatedServer _kept = cluster.Model.Servers[1];
    bool _wasKilled;

    public static bool IsInPods(int seed) => seed / (2 * StepsMax) % 2 == 1;

    public void Begin(int seed)
    {
        var (step, isAfter, isManual) = (seed / 2 % StepsMax, seed % 2 == 1, seed / (4 * StepsMax) % 2 == 1);
        cluster.Episode = new() { IsBusy = true, FailingPlans = 0 };
        cluster.Configuration = cluster.Configuration with
        {
            Mode = isManual ? RepairMode.Propose : RepairMode.Protect,
            Options = cluster.Configuration.Options with
            {
                MaxLostTransactions = RepairOptions.Unlimited,
                SequenceGap = 0,
            },
        };
        _worker.Stepping += (run, isDone) =>
        {
            if (_wasKilled || run.Index != step % run.Plan.Steps.Count || isDone != isAfter)
                return;
            _wasKilled = true;
            history.Services[0].Restart(_scheduler.Random.Next(5000));
        };
        _worker.Stepping += (_, isDone) => StepClock(isDone && seed % 3 == 0);
        _scheduler.After(3000, Crash);
        for (var at = 20_000; isManual && at < LengthMilliseconds - 30_000; at += 10_000)
            _scheduler.After(at, ApproveIfNeeded);
        _scheduler.After(LengthMilliseconds - 30_000, FollowAdvice);
        _scheduler.After(LengthMilliseconds - 1000, CheckEnd);
    }

    /// <summary>A jump of the clock between two steps must not end the plan.</summary>
    void StepClock(bool isDue)
    {
        if (isDue && _loser.Mode is ServerMode.Down)
            _scheduler.Within(0, 500, () => _worker.StepClock(300_000));
    }

    void Crash()
    {
        foreach (var standby in cluster.Model.Standbys)
            standby.Receive(_loser);
        _loser.TryCommit();
        _loser.Mode = ServerMode.Down;
        _scheduler.After(2000, Promote);
        _scheduler.After(
            10_000,
            () => new PlannedOperations(_scheduler, cluster.Model).Start(_loser, afterCrash: true)
        );
    }

    void Promote()
    {
        _kept.Promote();
        cluster.Leader = cluster.Target = _kept;
        foreach (var standby in cluster.Model.Standbys)
            cluster.Model.Connect(standby, _kept);
    }

    void ApproveIfNeeded()
    {
        if (_worker.Runs is not [.., { State: RepairRunState.Running }])
            _worker.Approve(_kept, rejoins: true);
    }

    /// <summary>The operator does no more than the run's outcome advises, which must not lose a commit.</summary>
    void FollowAdvice()
    {
        if (
            _loser.Mode is not ServerMode.Down
            || _worker.Runs is not [.., { State: RepairRunState.Interrupted, Outcome: { } advice }]
        )
            return;
        if (advice.Contains("copy its data directory", StringComparison.Ordinal))
            cluster.Episode.SavedCommits[_loser] = _loser.CountCommitsNotIn(_kept);
        if (advice.Contains("rejoin it by hand", StringComparison.Ordinal))
            _worker.RejoinByHand(_loser, _kept);
    }

    void CheckEnd()
    {
        // An export that keeps failing leaves the loser fenced, for a person.
        if (cluster.Episode.FailedExports >= 3 && _loser is { Mode: ServerMode.Primary, Fence: > SimulatedFence.None })
            return;
        Require(_wasKilled, $"10: no plan has reached the step");
        Require(_kept.TryCommit(), $"2: the application cannot commit");
        Require(cluster.Model.FollowersOf(_kept).Contains(_loser), $"10: {_loser.Name} is not rejoined");
        Require(_worker.Runs.All(run => run.State is not RepairRunState.Running), $"10: a run has no end");
    }
}
