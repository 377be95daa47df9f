using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Simulation.Checks;
using Primacy.Simulation.Model;
using Primacy.Topology;

namespace Primacy.Simulation.Advice;

/// <summary>An operator who does what the most severe alert and its runbook say, and compares no data.</summary>
sealed partial class AdvisedOperator(EventScheduler scheduler, SimulatedCluster cluster, Action<string> trace)
{
    const int StepsMax = 8;

    readonly List<Loss> _losses = [];
    readonly HashSet<SimulatedServer> _givenUp = [];
    readonly Dictionary<WalBranch, string> _writers = [];
    SimulatedServer? _chosen;
    int _steps;

    public bool WasToldOf(WalBranch branch, ulong end) =>
        _losses.Exists(loss =>
            loss.Timeline?.Value == branch.Timeline
            && !(loss.Fork?.Value >= end)
            && loss.Instance.Name == WriterOf(branch)
        );

    public void Accept(Loss loss)
    {
        trace($"LOSS of {loss.Instance} on timeline {loss.Timeline} after {loss.Fork}");
        _losses.Add(loss);
    }

    /// <summary>Takes one step; false if no alert asks for one.</summary>
    public bool TryFollow(ClusterStep step)
    {
        var alert = step.State.Incidents.FirstOrDefault(one =>
            one.Phase is IncidentPhase.Firing && step.Assessment.Of(one.Code) is Detection.Present
        );
        if (alert is not { Verdict: { Recommendation: not { IsPending: true } } verdict })
            return false;
        trace($"ALERT {verdict.Code}: {verdict.Summary}");
        Invariant.Require(++_steps <= StepsMax, $"The advice has not ended after {StepsMax} steps");
        switch (verdict.Code)
        {
            case VerdictCode.MultiplePrimaries:
                EndSplit(alert, step.View);
                break;
            case VerdictCode.OutdatedPrimary:
                GiveUp(Find(verdict.Subjects[0]));
                Keep(Find(BetterCopy(), verdict)!);
                break;
            case VerdictCode.NoPrimary:
                MakePrimary(
                    Find(LastPrimary(), verdict) ?? cluster.Any(cluster.Standbys) ?? cluster.Any(cluster.Servers)!
                );
                break;
            case VerdictCode.StandbyOnLosingBranch or VerdictCode.ReplicationBroken:
                foreach (var subject in verdict.Subjects)
                    Rebuild(Find(subject));
                break;
            case VerdictCode.WritesBlocked:
                Rebuild(cluster.Servers.First(one => one.Mode is not ServerMode.Primary));
                break;
            default:
                throw new InvariantViolationException($"The alert {verdict.Code} has no cause");
        }
        return true;
    }

    public void Stop(SimulatedServer server)
    {
        trace($"{server.Name} stops at {new Lsn(server.Lsn)}");
        server.Mode = ServerMode.Down;
        server.WaitingCommits.Clear();
    }

    public void Start(SimulatedServer server)
    {
        trace($"{server.Name} starts");
        server.Mode = ServerMode.StartingUp;
        server.ComeUp(afterCrash: true);
    }

    public void MakePrimary(SimulatedServer server)
    {
        if (server.Mode is ServerMode.Down)
            Start(server);
        server.Promote();
        _writers[server.Branch] = server.Name;
        trace($"{server.Name} is a primary on timeline {server.Branch.Timeline}, from {new Lsn(server.Branch.Fork)}");
    }

    /// <summary>Approves the plan for the recommended primary, or else for any. Later stops the losers.</summary>
    void EndSplit(Incident split, ClusterView view)
    {
        var sides = split.Verdict.Subjects.Select(Find).ToList();
        if (_chosen is null)
        {
            _chosen = split.Verdict.Recommendation is PrimaryRecommendation.Keep keep
                ? Find(keep.Instance)
                : cluster.Any(sides)!;
            trace($"the plan to keep {_chosen.Name} is approved");
            foreach (var loser in sides.Where(one => one != _chosen))
                (loser.Fence, loser.IsFenceChosen) = (SimulatedFence.Settings, true);
            return;
        }
        Invariant.Require(
            FencedSplit.FindKept(split, view)?.Id.Name == _chosen.Name,
            $"The choice of {_chosen.Name} does not hold for 'primacy recover'"
        );
        foreach (var loser in sides.Where(one => one != _chosen))
            GiveUp(loser);
        _chosen = null;
    }

    void GiveUp(SimulatedServer server)
    {
        _givenUp.Add(server);
        Stop(server);
    }

    void Keep(SimulatedServer server)
    {
        Invariant.Require(!_givenUp.Contains(server), $"The advice has turned around to {server.Name}");
        MakePrimary(server);
    }

    void Rebuild(SimulatedServer server)
    {
        trace($"{server.Name} is cloned");
        server.CloneFrom(cluster.Primaries.Single());
        (server.Fence, server.IsFenceChosen) = (SimulatedFence.None, false);
        scheduler.After(2000, () => Start(server));
    }

    string WriterOf(WalBranch branch) => _writers.GetValueOrDefault(branch, cluster.Servers[0].Name);

    SimulatedServer Find(InstanceId id) => cluster.Servers.Single(one => one.Name == id.Name);

    SimulatedServer? Find(Regex advice, Verdict verdict) =>
        advice.Match(verdict.Summary) is { Success: true } match
            ? Find(new InstanceId(match.Groups["name"].Value))
            : null;

    [GeneratedRegex(@"(?<name>\w+) has the better copy")]
    private static partial Regex BetterCopy();

    [GeneratedRegex(@"(?<name>\w+), the last primary, .*: start \w+ if possible")]
    private static partial Regex LastPrimary();
}
