using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// The facts of a firing incident that decide what a person does next. Sentences and growing numbers are not among
/// them.
/// </summary>
internal sealed class Digest(Incident incident)
{
    Verdict Verdict => incident.Verdict;

    public VerdictCode Code => Verdict.Code;

    public Severity Severity => Verdict.Severity;

    public bool IsOutage => Verdict.IsOutage;

    public bool IsSplit => Code is VerdictCode.MultiplePrimaries;

    public EquatableArray<InstanceId> Subjects => Verdict.Subjects;

    public EquatableArray<InstanceId> Primaries => Verdict.Primaries;

    /// <summary>The servers that are at fault or at risk.</summary>
    public IEnumerable<InstanceId> Endangered => IsSplit || IsOutage ? Subjects.Union(Primaries) : Subjects;

    /// <summary>The primaries on which clients commit in spite of a fence.</summary>
    public IEnumerable<InstanceId> Leaking => Subjects.Where(Verdict.IsLeaking);

    /// <inheritdoc cref="IncidentStatus.IsContained"/>
    public bool IsContained => IsSplit && IncidentStatus.Of(incident).IsContained;

    public PrimaryRecommendation? Advice => Verdict.Recommendation;

    /// <summary>The primary to keep; null if none is recommended.</summary>
    public InstanceId? Keep => (Advice as PrimaryRecommendation.Keep)?.Instance;

    /// <summary>True if the data of the primaries has been compared, as far as that is possible.</summary>
    public bool IsCompared => Advice is { IsPending: false } && !Verdict.IsInterruptedSplit;

    /// <summary>True if clients lose nothing by following the advice.</summary>
    public bool LosesNothing => Advice is { LosesNothing: true };

    /// <summary>The state of each pair of primaries.</summary>
    public IEnumerable<DivergenceState> Pairs => Verdict.Divergences.Select(pair => pair.State);

    /// <summary>Whether the kind of a split is proven or only likely; null without a split.</summary>
    public bool? IsKindProven => Verdict.Split?.IsProven;

    /// <summary>True if it names a reason, and not only a symptom.</summary>
    public bool HasCause =>
        Code switch
        {
            VerdictCode.NoPrimary => NoPrimary.HasCause(Verdict),
            VerdictCode.WritesBlocked => WritesBlocked.HasCause(Verdict),
            VerdictCode.ReplicationBroken => Verdict.Causes.Count > 0,
            _ => Verdict.IsSplitAtAddress,
        };

    /// <summary>The advice to stay on a cut-off primary is wrong once the clients have left it.</summary>
    public bool RefutesCause => Verdict.Has(CauseCode.AddressHasLeft);

    public bool IsSplitAtAddress => Verdict.IsSplitAtAddress;

    /// <summary>True if a standby was promoted beside a primary that may still accept writes.</summary>
    public bool HasSilentRival => Verdict.Has(CauseCode.SilentPrimaryReplaced);

    /// <summary>What it says about the clients, beyond that which its code implies.</summary>
    public (bool AwaitAddress, bool StillWrite) Clients =>
        (Verdict.Has(CauseCode.AwaitsAddress), Verdict.Has(CauseCode.WritesContinue));

    /// <summary>True if the writes that went on beside a failing address have ended.</summary>
    public bool HaveWritesEnded => Verdict.Has(CauseCode.WritesEnded);

    public RepairProgress? Repair => incident.Repair;

    public Loss? Loss => incident.Loss;

    /// <summary>Checks whether it takes back the primary to keep, or that nothing would be lost.</summary>
    public bool Withdraws(Digest earlier) => CurrentAdvice.IsWithdrawn(earlier.Verdict, Verdict);
}
