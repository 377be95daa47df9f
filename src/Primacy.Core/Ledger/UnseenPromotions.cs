using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Adds the branch of a standby that was promoted, and has rejoined, between two of its answers. The history of the
/// primary does not show that, only the files on its host.
/// </summary>
internal static class UnseenPromotions
{
    /// <summary>Adds the histories whose WAL a hook has kept, unless they have an entry.</summary>
    public static LossLedger AddKept(this LossLedger ledger, RestartedStandby standby, IEnumerable<Lineage> kept)
    {
        foreach (var lineage in kept)
        {
            var isOfPrimary = standby
                .History.Switches.Select(standby.History.Before)
                .Append(standby.History)
                .Contains(lineage);
            if (!isOfPrimary)
                ledger = ledger.AddUnknown(standby, lineage);
        }
        return ledger;
    }

    /// <summary>Adds a history whose WAL a member has kept, unless it has an entry.</summary>
    public static LossLedger AddUnknown(this LossLedger ledger, RestartedStandby holder, Lineage lineage) =>
        ledger.HasEntry(holder, lineage)
            ? ledger
            : ledger.Add(ToLoss(holder, lineage, lineage.FindFork(holder.History)));

    public static bool HasEntry(this LossLedger ledger, RestartedStandby holder, Lineage lineage) =>
        ListOwn(ledger, holder).Any(one => MayBeOf(one.Loss, lineage, lineage.FindFork(holder.History)));

    /// <summary>Adds an unknown loss, unless a known fork explains a run of pg_rewind.</summary>
    /// <param name="checkpoint">The last checkpoint before the fork.</param>
    public static LossLedger AddRewind(
        this LossLedger ledger,
        RestartedStandby standby,
        DateTimeOffset at,
        Lsn checkpoint
    )
    {
        var isExplained =
            standby.History.Switches.Any(one => one.At >= checkpoint)
            || ListOwn(ledger, standby).Any(one => Explains(one.Loss, one.ClosedAt));
        // Without a fork, only the time distinguishes this loss from an earlier one that a replica shares.
        return isExplained ? ledger : ledger.Add(ToLoss(standby with { SeenAt = at }, null, null));

        bool Explains(Loss loss, DateTimeOffset? closedAt)
        {
            var wasClosedBeforeRewind = closedAt < at;
            if (loss.Fork is not { } fork)
                return loss.Instance == standby.Member && !wasClosedBeforeRewind;
            // After a restore, entries that were closed long ago have later forks than the primary.
            var wasClosedLongAgo = closedAt < standby.SeenAt;
            var mayHaveHeldBranch = loss.Copies.Holders.Contains(standby.Member) || !wasClosedLongAgo;
            return fork >= checkpoint && mayHaveHeldBranch;
        }
    }

    /// <summary>A rewind removes the history file, so the next promotion may choose the same timeline.</summary>
    static bool MayBeOf(Loss loss, Lineage lineage, Lsn? fork) =>
        loss.Timeline == lineage.Timeline
        && loss switch
        {
            { Branch.Lineage: { } own } => own == lineage,
            { Origin: LossOrigin.Rescue, Fork: { } reported } => reported == fork,
            _ => true,
        };

    static IEnumerable<(Loss Loss, DateTimeOffset? ClosedAt)> ListOwn(LossLedger ledger, RestartedStandby standby) =>
        from entry in ledger.Entries
        where entry.Loss.IsOfSystem(standby.System)
        select (entry.Loss, entry.Incident.ResolvedAt);

    /// <summary>The member may only have followed the promoted one, so the end of the branch stays unknown.</summary>
    static Loss ToLoss(RestartedStandby standby, Lineage? lineage, Lsn? fork) =>
        new(standby.Member, standby.Primary, lineage?.Timeline, fork)
        {
            Branch = new()
            {
                System = standby.System,
                Lineage = lineage,
                SeenAt = lineage is null ? standby.SeenAt : null,
            },
        };
}

/// <summary>A member whose files are searched, usually a standby that streams again after a restart.</summary>
/// <param name="SeenAt">An earlier time at which it was a standby. Older files are no evidence.</param>
/// <param name="History">That of the primary.</param>
internal sealed record RestartedStandby(
    InstanceId Member,
    DateTimeOffset SeenAt,
    SystemIdentifier System,
    InstanceId Primary,
    Lineage History
);
