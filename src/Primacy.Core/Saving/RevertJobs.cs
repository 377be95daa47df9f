using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>The jobs for a primary that may return from a snapshot, on the same timeline.</summary>
internal static class RevertJobs
{
    /// <summary>After so many failures, a verification no longer keeps recordings from being released.</summary>
    const int FailuresMax = 5;

    static readonly TimeSpan RetryPauseMin = TimeSpan.FromSeconds(2);
    static readonly TimeSpan RetryPauseMax = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Keeps the last segment of each standby while its primary is away. A standby requests that whole segment again,
    /// so a reverted primary may overwrite it before Primacy has seen the revert.
    /// </summary>
    public static void KeepSegments(SavingStep step)
    {
        var view = step.Facts.View;
        var isActive = step.Facts is { Policy.SavesRows: true, IsLeader: true };
        foreach (var job in step.State.Attempts.Keys.OfType<SavingJob.KeepSegment>())
        {
            if (!isActive || !IsStillLast(job, view))
                step.Cancel(job);
        }
        if (!isActive || !step.Facts.IsComplete || view.Primaries.Count > 0 || !view.Members.Any(view.WasPrimary))
            return;
        foreach (var standby in view.Standbys.Where(one => !view.IsRemote(one.Id)))
        {
            var isKept = step.State.IsAnyRunning(job =>
                job is SavingJob.KeepSegment kept && kept.Standby == standby.Id
            );
            if (!isKept && standby.State is { } state && ReplaysStream(state) && HasLostStream(view, standby))
                step.TryStart(new SavingJob.KeepSegment(standby.Id, state.StartedAt, state.WalEnd), PauseAfter);
        }
    }

    /// <summary>Looks for the reverts that the positions of the primary alone do not show.</summary>
    public static void Verify(SavingStep step)
    {
        var (view, branches) = (step.Facts.View, step.Facts.Branches);
        if (branches.WaitingSince is not null || FindPrimary(view, branches) is not { State: { } server } primary)
            return;
        if (FindRestart(view, branches) is { } restart)
            step.TryStart(restart, PauseAfter);
        foreach (var standby in view.Standbys)
        {
            if (standby.State is { } state && IsStuck(standby, state, server) && IsNews(step.Facts, standby, primary))
                step.TryStart(new SavingJob.Verify(primary.Id, server.StartedAt, standby.Id, state.Lsn), PauseAfter);
        }
    }

    /// <summary>Checks for a restart of the primary that may yet turn out to be a revert.</summary>
    public static bool AwaitsVerification(SavingState state, ClusterView view, BranchTracker branches) =>
        FindRestart(view, branches) is { } job
        && state.Attempts.GetValueOrDefault(job) is not ({ Outcome: JobOutcome.Done } or { Failures: >= FailuresMax });

    public static TimeSpan PauseAfter(Attempt last) =>
        last.Outcome is JobOutcome.Done ? TimeSpan.MaxValue : last.BackOff(RetryPauseMin, RetryPauseMax);

    /// <summary>WAL that a standby receives, but cannot replay, may be that of a reverted primary.</summary>
    static bool IsStillLast(SavingJob.KeepSegment job, ClusterView view) =>
        view[job.Standby] is { LastKnown: { Role: ServerRole.Standby } known, IsShuttingDown: false }
        && known.StartedAt == job.StartedAt
        && known.Lsn <= job.End;

    /// <summary>Only its replay shows that a copy is outdated, so a delayed standby gets none.</summary>
    static bool ReplaysStream(ServerState state) =>
        state is { IsReplayPaused: false, Setup: not { IsDelayed: true } } && state.ReceivedLsn >= state.Lsn;

    /// <summary>
    /// A standby reports a stream for another minute if the machine of its primary was switched off. If it has advanced
    /// since the last answer of that primary, only Primacy is cut off.
    /// </summary>
    static bool HasLostStream(ClusterView view, Member standby)
    {
        var advancedAt = standby.LastKnown?.LsnAdvancedAt;
        var answeredAt = view.Members.Where(view.WasPrimary).Max(one => one.LastKnown?.SeenAt);
        return standby.State is { Upstream: null, IsReplicationHidden: false }
            || (HasLasted(standby, advancedAt) && advancedAt - answeredAt < ReplicationStatus.SilenceMax);
    }

    static bool HasLasted(Member member, DateTimeOffset? since) =>
        member.LastKnown?.SeenAt - since >= ReplicationStatus.SilenceMax;

    public static Member? FindPrimary(ClusterView view, BranchTracker branches) =>
        view.Primaries is [var only] && only.Id == branches.Undisputed && !view.IsRemote(only.Id) ? only : null;

    static SavingJob.Verify? FindRestart(ClusterView view, BranchTracker branches) =>
        branches.Branches is [{ BeforeRestart.Reached: { } reached, StartedAt: { } start } branch]
        && FindPrimary(view, branches)?.KnownStart == start
            ? new(branch.Instance, start, branch.Instance, reached)
            : null;

    /// <summary>Checks for a standby that is ahead, or that does not replay what it has received.</summary>
    static bool IsStuck(Member standby, ServerState state, ServerState primary) =>
        state.Lsn > primary.Lsn
            ? HasLasted(standby, standby.LastKnown?.LsnAdvancedAt)
            : state is { IsReplayPaused: false, ReplayWait: ReplayWait.None }
                && HasLasted(standby, standby.LastKnown?.ReplayPendingSince);

    /// <summary>Checks for a change since the first observation that no history, split or entry explains.</summary>
    static bool IsNews(SavingFacts facts, Member standby, Member primary)
    {
        var (view, known) = (facts.View, standby.LastKnown);
        return Lineage.Of(view, primary) is { } lineage
            && lineage == Lineage.Of(view, standby)
            && (known?.LsnAdvancedAt > known?.RoleSince || primary.LastKnown?.PreviousPostmasterSeenAt is not null)
            && view.DivergedMembers.All(one => one.Instance != standby.Id)
            && !facts.Ledger.Losses.Any(one => one.Timeline == lineage.Timeline && Explains(one));

        bool Explains(Loss loss) =>
            loss.Branch.Revert is null
                ? loss.Outcome is null || loss.Branch.Reached >= known?.Lsn
                : loss.Copies.Holders.Contains(standby.Id);
    }
}
