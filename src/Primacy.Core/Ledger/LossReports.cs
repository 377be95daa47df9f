using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Adds to the ledger what others report: a rescue on a member's host, or another replica of Primacy.
/// </summary>
internal static class LossReports
{
    /// <summary>A replica whose last sight of a branch is older by more than this has missed its return.</summary>
    static readonly TimeSpan ClockTolerance = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Checks that a rescue is about a known fork. It may arrive before the failover is seen, so one report at a time
    /// is accepted without that.
    /// </summary>
    public static bool Admits(this LossLedger ledger, Loss rescue, ClusterView view) =>
        ledger.Knows(rescue, view) || !ledger.Losses.Any(one => one is { Outcome: null, Origin: LossOrigin.Rescue });

    /// <summary>Checks whether an entry, or the history of a primary, has the fork of a rescue.</summary>
    public static bool Knows(this LossLedger ledger, Loss rescue, ClusterView view) =>
        ledger.Find(rescue) is not null
        || (
            rescue is { Timeline: { } timeline, Fork: { } fork }
            && view.Primaries.Any(one => view.HistoryOf(one)?.SwitchPointOf(timeline) == fork)
        );

    /// <summary>
    /// Adds a rescue as evidence: it lowers no count, and replaces no copy. It may be that of a standby, which has only
    /// a part of the branch. So its count is exact only if all members but the former primary are running.
    /// </summary>
    /// <param name="hasOnlyMergesOfRival">See <see cref="SavedCopy.HasOnlyMergesOfRival"/>.</param>
    public static LossLedger AddRescue(
        this LossLedger ledger,
        Loss rescue,
        ClusterView view,
        bool hasOnlyMergesOfRival = false
    )
    {
        var known = ledger.Find(rescue)?.Loss;
        if (hasOnlyMergesOfRival && rescue.Count.Prepared is [] && known is { Count.IsSplitWithoutClients: true })
            return ledger;
        var stopped = view.Members.Where(one => one.State is null).Select(one => one.Id).ToArray();
        var instance =
            known is { Branch.Reached: not null } ? known.Instance
            : stopped is [var only] ? only
            : rescue.Instance;
        var wasPrimary =
            known is { Branch.Reached: not null } || (view[instance] is { } member && view.WasPrimary(member));
        var isExact =
            rescue is { Count.ReachesEnd: true, Fork: not null } && wasPrimary && stopped.All(one => one == instance);
        // A complete rescue without commits does not indicate a loss.
        if (rescue is { Count: { Commits: 0, Prepared: [], ReachesEnd: true } } && !isExact)
            return ledger;
        return ledger.Add((isExact ? rescue : rescue.WithOpenEnd()) with { Instance = instance });
    }

    /// <summary>Returns a loss as other replicas get it: its copies have the name of this replica.</summary>
    public static Loss AsSharedBy(this Loss loss, string replica) =>
        loss with
        {
            Copies = loss.Copies with
            {
                Exports =
                [
                    .. loss
                        .Copies.Exports.Where(one => !one.IsOnReplica)
                        .Select(one => one with { Host = one.Host ?? replica, IsOnReplica = one.Host is null })
                        .Select(one => one with { Gaps = [.. one.Gaps.Take(1)] }),
                ],
                Recording = loss.Copies.Recording is { Replica: null } wal ? wal with { Replica = replica } : null,
                // Each replica reads these from the servers, and the Lease is limited in size.
                Holders = [],
                HeldTo = null,
                IsReadable = false,
                FetchObstacle = null,
                ReadingSince = null,
                CountableSince = null,
            },
            // Without them, a new replica would take the warning after a merge for a loss that is still to be merged.
            Merges = loss is { Outcome: null, IsMerged: true } ? loss.Merges : [],
            Readings = [.. loss.Readings.Select(one => one with { Tables = [], Period = null })],
            HasUnsentNews = false,
        };

    /// <summary>Adds a branch with its silent replica, also if a report or a split has opened its entry.</summary>
    public static LossLedger AddAbandoned(this LossLedger ledger, Loss branch)
    {
        ledger = ledger.Add(branch);
        return branch.Copies.SilentReplica is { } replica && ledger.Find(branch) is { Loss.Export: null } entry
            ? ledger.Update(entry.Key, loss => loss.WithSilentReplica(replica))
            : ledger;
    }

    /// <summary>Notes that a replica has an entry for a branch, which names all copies that it has.</summary>
    public static LossLedger WithAnswerOf(this LossLedger ledger, string replica, Loss shared) =>
        ledger.FindShared(shared) is { Loss.Copies.SilentReplica: { } silent } known && silent == replica
            ? ledger.Update(known.Key, loss => loss.WithSilentReplica(null))
            : ledger;

    public static Loss WithSilentReplica(this Loss loss, string? replica) =>
        loss with
        {
            Copies = loss.Copies with { SilentReplica = replica },
        };

    /// <summary>
    /// Adds the entry of another replica. Its dismissal applies if it covers all that is counted here.
    /// </summary>
    public static LossLedger AddShared(this LossLedger ledger, Loss shared)
    {
        if (ledger.FindShared(shared) is not { } known)
            return shared.Outcome is null ? ledger.Add(shared) : ledger;
        return ledger.Update(
            known.Key,
            loss =>
            {
                var isDismissal =
                    shared.Outcome?.Kind is LossEnding.Accepted
                    || (
                        shared is { Outcome.Kind: LossEnding.Merged, IsExact: false }
                        && loss.State is LossState.UnknownEnd
                    );
                var isAccepted =
                    isDismissal && !loss.HasMoreCommitsThan(shared) && shared.UndoneDismissals >= loss.UndoneDismissals;
                // Replicas probe at different moments, so another position does not show that a branch has grown.
                var account = shared with
                {
                    Branch = shared.Branch with
                    {
                        Reached = loss.Branch.Reached ?? shared.Branch.Reached,
                        SeenAt = null,
                        Split = null,
                    },
                    Copies = shared.Copies with { Failure = loss.Copies.Failure ?? shared.Copies.Failure },
                };
                if (shared.Branch.SeenAt + ClockTolerance < loss.Branch.SeenAt)
                    return loss.Join(account.WithOpenEnd());
                return loss.Join(account) with { Outcome = loss.Outcome ?? (isAccepted ? shared.Outcome : null) };
            }
        );
    }

    static Incident? FindShared(this LossLedger ledger, Loss shared) =>
        ledger.Find(shared)
        ?? ledger.Incidents.LastOrDefault(one => shared.Fork is null && one.Loss?.Label == shared.Label);
}
