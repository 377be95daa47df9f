using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// A split whose loser stays fenced, by automation or by an operator's choice, and a second failure during that time.
/// </summary>
sealed class SecondFailureEpisode(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = 110_000;

    const int SecondMilliseconds = 40_000;
    const int CleanUpMilliseconds = 90_000;

    /// <summary>Enough for some lost probes, and a restart of Primacy.</summary>
    const int SeenMilliseconds = 6000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly PlannedOperations _operations = new(history.Scheduler, cluster.Model);
    readonly SimulatedWorker _worker = history.Services[0].Workers[0];
    readonly SimulatedServer _loser = cluster.Model.Servers[0];
    readonly SimulatedServer _kept = cluster.Model.Servers[1];
    readonly SimulatedServer _third = cluster.Model.Servers[2];

    /// <summary>The condition for each poll from a time on, which returns a violation or null.</summary>
    (long From, Func<ClusterStep, string?> Find)? _expected;

    Episode Episode => cluster.Episode;

    public void Begin()
    {
        cluster.Episode = new() { IsBusy = true };
        _worker.Polled += Check;
        Action[] faults = [FailOverAgain, FailOverAgain, Drill, RestartPrimacy, ReplayFence, ShutDownAfterFence];
        var fault = faults[_scheduler.Random.Next(faults.Length)];
        if (fault == ShutDownAfterFence)
            fault();
        else
            At(SecondMilliseconds, fault.Method.Name, () => RunIfFenced(fault + (() => cluster.Model.Events++)));
        var isChosen = fault != ShutDownAfterFence && _scheduler.Chance(0.5);
        At(3000, isChosen ? "a partition" : "a crash", () => Split(isChosen, leavesThird: fault == ReplayFence));
        At(CleanUpMilliseconds, "the operator cleans up", CleanUp);
    }

    void Split(bool isChosen, bool leavesThird)
    {
        var isThirdAway = isChosen && !leavesThird;
        Replace(_loser, _kept, crashes: !isChosen);
        if (leavesThird)
            cluster.Model.Connect(_third, _loser);
        if (!isChosen)
            return;
        // Without a standby on either side, the evidence does not decide.
        foreach (var standby in cluster.Model.Standbys.Where(_ => isThirdAway))
            cluster.Model.Cut(standby, isSilent: false);
        Episode.StrayClient = _loser;
        At(1000, "a commit on each side", () => _ = (_loser.TryCommit(), _kept.TryCommit()));
        At(15_000, $"the operator keeps {_kept.Name}", Approve);
        At(20_000, "the standbys follow", () => Follow(_kept, except: leavesThird ? _third : null));
    }

    /// <summary>There is no plan while a primary has missed its probe.</summary>
    void Approve()
    {
        if (!_worker.Approve(_kept, rejoins: false) && _scheduler.NowMilliseconds < SecondMilliseconds / 2)
            _scheduler.After(500, Approve);
    }

    /// <summary>Promotes a standby that lacks a commit. A primary that has crashed returns later.</summary>
    void Replace(SimulatedServer old, SimulatedServer next, bool crashes)
    {
        foreach (var standby in cluster.Model.FollowersOf(old))
            standby.Receive(old);
        old.TryCommit();
        if (crashes)
            old.Mode = ServerMode.Down;
        Follow(next, except: next);
        _scheduler.After(crashes ? 1500 : 0, () => Promote(next));
        cluster.Model.Cut(next, isSilent: false);
        if (crashes)
            At(15_000, $"{old.Name} starts", () => Return(old));
    }

    void Promote(SimulatedServer next)
    {
        next.Promote();
        cluster.Leader = cluster.Target = next;
    }

    void Return(SimulatedServer old)
    {
        (Episode.Superseded, Episode.StrayClient) = (old, _scheduler.Chance(0.5) ? old : null);
        _operations.Start(old, afterCrash: true);
    }

    void Follow(SimulatedServer primary, SimulatedServer? except)
    {
        foreach (var standby in cluster.Model.Standbys.Where(one => one != except))
            cluster.Model.Connect(standby, primary);
    }

    /// <summary>Evidence that keeps failing delays the first fence.</summary>
    void RunIfFenced(Action fault)
    {
        if (_loser.Fence is not SimulatedFence.None)
            fault();
    }

    /// <summary><see cref="ProtectionChecks"/> requires the second fence, and the number in the resolution.</summary>
    void FailOverAgain()
    {
        Episode.Superseded = null;
        Replace(_kept, _third, crashes: true);
        if (_scheduler.Chance(0.3))
            At(6000, "a restart", () => history.Services[0].Restart(0));
        Expect(step => FindOtherChoice(step, _third), after: 5000);
        At(12_000, "its predecessor is about to start", () => _expected = null);
    }

    void Drill()
    {
        (Episode.IsBusy, Episode.Superseded) = (_scheduler.Chance(0.5), null);
        At(
            2000,
            $"{_third.Name} is promoted, and gets a test row",
            () =>
            {
                _third.Receive(_kept);
                _third.Promote();
                _third.TryCommit();
                (Episode.Incumbent, Episode.IsUninterrupted) = (_kept, true);
            }
        );
    }

    void RestartPrimacy()
    {
        history.Services[0].Restart(_scheduler.Random.Next(10_000));
        Expect(step => FindOtherChoice(step, _kept), after: 0);
    }

    void ReplayFence()
    {
        _third.Receive(_loser);
        (_loser.Fence, _third.HasReplayedFence) = (SimulatedFence.Closed, true);
        Expect(step => FindSilence(step, VerdictCode.MultiplePrimaries));
        At(
            15_000,
            $"only {_loser.Name} is rebuilt",
            () =>
            {
                cluster.Rebuild(_loser, _kept);
                Expect(step => FindSilence(step, VerdictCode.StandbyOnLosingBranch));
            }
        );

        string? FindSilence(ClusterStep step, VerdictCode code) =>
            step.View.Members.All(one => one.State is not null)
            && (step.Assessment.Of(code) as Detection.Present)?.Verdict.Summary.Contains(
                $"fence was replayed on {_third.Name}",
                StringComparison.Ordinal
            )
                is not true
                ? $"7: {code.Slug} does not report the fence on {_third.Name}"
                : null;
    }

    /// <summary>No probe sees the fence, because the server accepts no session during a smart shutdown.</summary>
    void ShutDownAfterFence() =>
        Episode.AfterFence = server =>
        {
            cluster.Trace($"{server.Name} shuts down");
            server.Mode = ServerMode.ShuttingDown;
            Expect(step =>
                FindStatus(step) is { IsContained: false } status ? $"7: '{status.Headline}' after the fence" : null
            );
        };

    static IncidentStatus? FindStatus(ClusterStep step) =>
        step.State.Incidents.FirstOrDefault(one => one.IsFiringSplit) is { } split ? IncidentStatus.Of(split) : null;

    /// <summary>A member whose probe is lost may be a primary, which leaves a choice open for that moment.</summary>
    static string? FindOtherChoice(ClusterStep step, SimulatedServer primary) =>
        step.Assessment.Split is { Recommendation: var advice } split
        && step.View.Unreachable.Count == 0
        && (advice as PrimaryRecommendation.Keep)?.Instance.Name != primary.Name
            ? $"11: the choice of {primary.Name} is open again: {split.Summary}"
            : null;

    void Expect(Func<ClusterStep, string?> find, long after = SeenMilliseconds) =>
        _expected = (_scheduler.NowMilliseconds + after, find);

    void Check(ClusterStep step)
    {
        if (_expected is var (from, find) && _scheduler.NowMilliseconds >= from && find(step) is { } violation)
            Require(false, $"{violation}");
    }

    void CleanUp()
    {
        (_expected, Episode.AfterFence) = (null, null);
        (Episode.StrayClient, Episode.Incumbent, Episode.Superseded) = (null, null, null);
        foreach (var server in cluster.Model.Servers)
        {
            if (server != cluster.Leader && !(server.CanStream && server.Upstream == cluster.Leader))
                cluster.Rebuild(server, cluster.Leader);
            server.Fence = SimulatedFence.None;
        }
    }

    void At(long milliseconds, string description, Action action) =>
        _scheduler.Within(
            milliseconds,
            milliseconds + 1000,
            () =>
            {
                cluster.Trace(description);
                action();
            }
        );
}
