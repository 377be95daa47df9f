using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>The input of <see cref="SavingStateMachine"/> for one cluster.</summary>
/// <param name="View">The members of all sites.</param>
/// <param name="Ledger">It must not be older than the view, whose abandoned branches it has.</param>
/// <param name="Clock">A time that never jumps, for pauses.</param>
internal sealed record SavingFacts(
    ClusterView View,
    BranchTracker Branches,
    LossLedger Ledger,
    SavingPolicy Policy,
    TimeSpan Clock
)
{
    /// <summary>True once every member was probed, and the state of the other sites is known.</summary>
    public bool IsComplete { get; init; } = true;

    /// <summary>The members of this site, and whether all were probed; null if there is no other site.</summary>
    public (ClusterView View, bool IsComplete)? Site { get; init; }

    /// <summary>Of several replicas only one records, because a server has few WAL senders and slots.</summary>
    public bool IsLeader { get; init; } = true;

    /// <summary>False without a budget, and for a read-only role, from which the WAL is withheld on purpose.</summary>
    public bool MaySave =>
        Policy.HasBudget
        && !(
            Policy.IsReadOnly
            && View.Evidence.TimelineHistories is [_, ..] histories
            && histories.All(one => one.MissingPrivileges.Count > 0)
        );

    /// <summary>The firing incident of multiple primaries; null if there is none.</summary>
    public Incident? Split { get; init; }

    public EquatableArray<MemberHooks> Hooks { get; init; }

    /// <summary>The servers whose WAL a plan is streaming.</summary>
    public EquatableArray<RepairTarget> TakenOver { get; init; }

    /// <summary>The readings of the diverged servers; null if there are no such servers.</summary>
    public SideReadings? Sides { get; init; }

    /// <summary>True while files are fetched for any cluster. One member is asked at a time.</summary>
    public bool IsFetching { get; init; }

    /// <summary>True while a recording of any cluster is decoded, which takes much memory.</summary>
    public bool IsDecoding { get; init; }
}
