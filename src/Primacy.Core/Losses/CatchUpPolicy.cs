using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Decides whether a standby may get WAL before its promotion, and how much it is known to lack.</summary>
internal static class CatchUpPolicy
{
    const string SetAside =
        "it has not streamed since its start, and may have been stopped as a way back. "
        + "Otherwise, run 'primacy hooks catch-up' with --restarted";

    /// <param name="others">The other members that have answered just now.</param>
    public static CatchUpDecision Decide(
        WalHolder standby,
        IReadOnlyList<WalHolder> others,
        ClusterView view,
        IReadOnlyList<LiveBranch> branches,
        IReadOnlyList<Loss> losses
    )
    {
        if (!standby.IsStandby)
            return new("it is not a standby");
        var own = branches.Where(one => standby.IsOn(one.System, one.Timeline, one.Lineage)).ToArray();
        if (own is [] && branches.FirstOrDefault(one => HasLeft(one.Refresh(view), standby)) is { } newer)
            return new($"its history is not that of the last primary, {newer.Instance}") { IsOutdated = true };
        var peers = others.Where(one => standby.IsOn(one.System, one.Lineage.Timeline, one.Lineage)).ToArray();
        // The overlap cannot tell two continuations apart, and the rows of an abandoned one may have been merged.
        var isForked = own.Length > 1 || peers.Count(one => !one.IsStandby) > 1 || losses.Any(ForksAhead);
        var obstacle =
            standby.ReplayLimit
            ?? (
                isForked ? "its timeline has more than one continuation"
                : standby.MayBeSetAside ? SetAside
                : null
            );
        var silent =
            from known in view.Members.Select(one => one.LastKnown).OfType<LastKnownState>()
            where known.Role is ServerRole.Standby && known.Instance != standby.Id
            where standby.IsOn(known.System, known.Timeline ?? standby.Lineage.Timeline, null)
            where others.All(one => one.Id != known.Instance)
            select (known.Instance, known.Lsn);
        var observed = own.Where(IsUnconfirmed).Select(one => one.Refresh(view).Reached);
        return new(obstacle)
        {
            KnownEnd = peers.Select(one => (Lsn?)one.End).Concat(observed).Max(),
            // A primary that is being replaced may be struggling, so it supplies only the rest.
            Sources = [.. peers.Where(one => one.End > standby.End).OrderByDescending(one => (one.IsStandby, one.End))],
            Followers = [.. peers.Where(one => one.IsStandby).Select(one => (one.Id, one.End)), .. silent],
        };

        bool ForksAhead(Loss loss) =>
            loss.Outcome?.Kind is not LossEnding.Restored
            && standby.IsOn(loss.Branch.System, loss.Timeline, loss.Branch.Lineage)
            && loss.Fork.MayBeAtLeast(standby.End);

        // A running primary states its end itself, and a synchronous one has acknowledged only what a standby has.
        bool IsUnconfirmed(LiveBranch branch) =>
            !peers.Any(one => one.Id == branch.Instance && !one.IsStandby)
            && branch.Synchronous?.Covers(standby.End, branch.Instance, view, view[standby.Id]!) is not true;
    }

    /// <summary>A branch is updated only when the journal is written.</summary>
    static LiveBranch Refresh(this LiveBranch branch, ClusterView view) =>
        view[branch.Instance]?.LastKnown is { } known && branch.IsWrittenBy(known) ? branch.At(known) : branch;

    static bool HasLeft(LiveBranch branch, WalHolder standby) =>
        branch.System != standby.System
        || branch.Timeline > standby.Lineage.Timeline
        || branch.Reached > standby.Lineage.FindFork(branch.Lineage);
}

/// <summary>A running member and the end of its WAL.</summary>
internal sealed record WalHolder(InstanceId Id, SystemIdentifier System, Lineage Lineage, Lsn End, bool IsStandby)
{
    /// <summary>The reason why it stays in the past on purpose; null if it does not.</summary>
    public string? ReplayLimit { get; init; }

    /// <summary>True if it has not streamed since its start, and the operator has not asked for a catch-up.</summary>
    public bool MayBeSetAside { get; init; }

    /// <summary>Checks for the same history, as far as the other one is known.</summary>
    public bool IsOn(SystemIdentifier? system, TimelineId? timeline, Lineage? lineage) =>
        (system ?? System) == System && timeline == Lineage.Timeline && (lineage ?? Lineage) == Lineage;
}

/// <summary>The decision about a standby that asks for WAL.</summary>
/// <param name="Obstacle">The reason why it is left alone; null if it may get WAL.</param>
internal sealed record CatchUpDecision(string? Obstacle)
{
    /// <summary>True if it lacks the last primary's history, which no WAL of its own timeline changes.</summary>
    public bool IsOutdated { get; init; }

    /// <summary>The position that its timeline is known to have reached; null if none is known.</summary>
    public Lsn? KnownEnd { get; init; }

    /// <summary>The members that are ahead of it, in the order of use.</summary>
    public IReadOnlyList<WalHolder> Sources { get; init; } = [];

    /// <summary>The other standbys with its history, each with the end of its WAL as far as it is known.</summary>
    public IReadOnlyList<(InstanceId Id, Lsn End)> Followers { get; init; } = [];
}

/// <summary>The transactions that a standby has received from Primacy.</summary>
/// <param name="Standby">The standby before it received them.</param>
/// <param name="End">The end of its WAL afterwards.</param>
internal sealed record CatchUpReceipt(WalHolder Standby, Lsn End, long Transactions)
{
    /// <summary>Adds to a loss what its new primary has received, and has replayed before the fork.</summary>
    public static Loss AddTo(Loss loss, IEnumerable<CatchUpReceipt> receipts) =>
        loss with
        {
            Branch = loss.Branch with
            {
                CaughtUp = receipts
                    .Where(one => one.Standby.Id == loss.Kept && one.End <= loss.Fork)
                    .Where(one => one.Standby.IsOn(loss.Branch.System, loss.Timeline, loss.Branch.Lineage))
                    .Sum(one => one.Transactions),
            },
        };

    /// <summary>Returns the predicate of a sentence about the new primary; null if it has received nothing.</summary>
    public static string? Describe(Loss? loss) =>
        loss?.Branch.CaughtUp > 0
            ? $"received {HumanReadable.Count(loss.Branch.CaughtUp, "transaction")} from Primacy first"
            : null;
}
