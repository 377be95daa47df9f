using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Simulation.Checks;
using Primacy.Simulation.Model;

namespace Primacy.Simulation.Advice;

/// <summary>Clients whose commits wait for one standby. Some cancel a long wait, which counts as a success.</summary>
sealed class SynchronousClients(
    EventScheduler scheduler,
    SimulatedCluster cluster,
    Action<WalBranch, ulong> acknowledge
)
{
    const int SessionsMax = 3;
    const int CancelMilliseconds = 8000;

    /// <summary>The time that Primacy gets to notice which primary can acknowledge commits.</summary>
    const int NoticeMilliseconds = 15_000;

    (SimulatedServer? Server, long Since) _hanging;

    public void Commit(SimulatedServer primary)
    {
        var waiting = primary.WaitingCommits;
        if (
            waiting is [var oldest, ..]
            && primary.ClockMilliseconds - oldest.ClockMilliseconds > CancelMilliseconds
            && scheduler.Chance(0.1)
        )
        {
            acknowledge(primary.Branch, oldest.End);
            waiting.RemoveAt(0);
        }
        if (primary.HasClients && waiting.Count < SessionsMax && primary.TryCommit())
            waiting.Add(new(primary.Lsn, IsOfClient: true, primary.ClockMilliseconds));
        if (primary.Fence is not SimulatedFence.None)
            waiting.Clear();
        else if (cluster.FollowersOf(primary).FirstOrDefault() is { } standby)
        {
            standby.Receive(primary);
            waiting.ForEach(commit => acknowledge(primary.Branch, commit.End));
            waiting.Clear();
        }
        primary.Sessions = waiting.Count;
    }

    /// <summary>Checks that neither advice nor route leads to hanging commits while the other primary works.</summary>
    public void Check(ClusterStep step, PrimarySuccession succession)
    {
        var hanging = FindHangingBesideWorking();
        if (hanging != _hanging.Server)
            _hanging = (hanging, scheduler.NowMilliseconds);
        if (hanging is null || scheduler.NowMilliseconds - _hanging.Since < NoticeMilliseconds)
            return;
        var (split, route) = (step.Assessment.Split, ClientRouting.Of(step.View, step.State.Incidents, succession));
        Invariant.Require(
            (split?.Recommendation as PrimaryRecommendation.Keep)?.Instance.Name != hanging.Name,
            $"Commits hang on the recommended primary: {split?.Summary}"
        );
        Invariant.Require(
            !route.IsKnown || route.Primary?.Id.Name != hanging.Name,
            $"Commits hang on {hanging.Name}, which has the route: {split?.Summary}"
        );
    }

    SimulatedServer? FindHangingBesideWorking() =>
        cluster.Primaries.OrderBy(one => one.WaitingCommits.Count).ToArray()
            is [{ Fence: SimulatedFence.None } working, { WaitingCommits.Count: > 0 } hanging]
        && cluster.FollowersOf(working).Any()
            ? hanging
            : null;
}
