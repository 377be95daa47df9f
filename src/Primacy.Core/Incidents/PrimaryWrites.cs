using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Follows the writes on the only open primary. They are the second witness beside a failing address: the probe shows
/// what a new session gets, and they show whether clients are served all the same.
/// </summary>
/// <param name="Count">Its <see cref="ServerState.EndedTransactions"/>.</param>
/// <param name="At">The time of that count.</param>
/// <param name="Since">The time of its first count.</param>
internal sealed record PrimaryWrites(InstanceId Instance, long Count, DateTimeOffset At, DateTimeOffset Since)
{
    /// <summary>The last time after which a write is known to have ended; null if none was seen.</summary>
    public DateTimeOffset? WrittenAfter { get; init; }

    public static PrimaryWrites? Update(PrimaryWrites? known, ClusterView view)
    {
        if (
            view.Evidence.Addresses.Count == 0
            || WritesBlocked.ListUnfenced(view)
                is not [{ State.EndedTransactions: { } count, Newest.At: var at } primary]
        )
            return known;
        return known?.Instance != primary.Id
            ? new(primary.Id, count, at, at)
            : known with
            {
                Count = count,
                At = at,
                WrittenAfter = count > known.Count ? known.At : known.WrittenAfter,
            };
    }

    public PrimaryWrites Shift(TimeSpan step) =>
        new(Instance, Count, At + step, Since + step) { WrittenAfter = WrittenAfter + step };

    /// <summary>Limits the finding about a failing address to what both witnesses show.</summary>
    public Assessment Apply(Assessment assessment, EquatableArray<Incident> open, ClusterView view)
    {
        if (
            assessment.Of(VerdictCode.WritesBlocked) is not Detection.Present { Verdict.IsBlockedAtAddress: true }
            || WritesBlocked.ListUnfenced(view) is not [var primary]
            || primary.Id != Instance
        )
            return assessment;
        var incident = open.FirstOrDefault(one => one.Verdict.IsBlockedAtAddress);
        var failingSince = AddressFaults.FindBroken(view).Min(one => one.Report.FailingSince) ?? view.At;
        // What was seen before a restart of Primacy holds until new counts could have replaced it.
        var lastWrite =
            incident?.Verdict.Has(CauseCode.WritesContinue) is true ? WrittenAfter ?? Since
            : WrittenAfter > failingSince ? WrittenAfter
            : null;
        if (lastWrite is null)
            return assessment;
        var isWritten = At - lastWrite < Delays.Address;
        var finding = WritesBlocked.Describe(view, AddressFaults.DescribeBesideWrites(view, primary, isWritten));
        var isWarning =
            finding.Has(CauseCode.PoolerBusy)
            || (isWritten && !HasOtherWay(view) && view.At - (incident?.Since ?? failingSince) < Delays.Settling);
        return assessment.WithFault(finding with { IsUnconfirmed = isWarning });
    }

    /// <summary>Writes that another address explains show nothing about the clients of the failing one.</summary>
    static bool HasOtherWay(ClusterView view) =>
        Array.Exists(AddressStatus.OfAll(view), one => one.State is AddressState.Works);
}
