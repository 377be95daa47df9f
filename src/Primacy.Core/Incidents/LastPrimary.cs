using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Facts about the only primary that explain an outage, and that no view has once it is gone.</summary>
/// <param name="IsArchiveFailing">True if its last attempt to archive WAL had failed.</param>
internal sealed record LastPrimary(InstanceId Instance, bool IsArchiveFailing)
{
    /// <summary>A burst of writes that is shorter may well end at the moment when Primacy is cut off.</summary>
    static TimeSpan SteadyTime => TimeSpan.FromSeconds(15);

    /// <summary>The start of the last period in which its WAL has advanced without a pause.</summary>
    public DateTimeOffset WritingSince { get; init; }

    /// <summary>The end of that period.</summary>
    public DateTimeOffset WritingUntil { get; init; }

    public static LastPrimary? Update(LastPrimary? last, ClusterView view)
    {
        if (view.Primaries is not [var primary])
            return view.Primaries.Count == 0 ? last : null;
        var (seenAt, advancedAt) = (primary.Newest!.At, primary.LastKnown?.LsnAdvancedAt ?? default);
        var hasContinued =
            last?.Instance == primary.Id && (seenAt - last.WritingUntil).Duration() <= PrimaryUnreachable.PauseMax;
        return new(primary.Id, primary.State!.Setup?.Archiver?.FailingFile is not null)
        {
            WritingSince = hasContinued ? last!.WritingSince : advancedAt,
            WritingUntil = advancedAt,
        };
    }

    public Assessment Apply(Assessment assessment, ClusterView view)
    {
        if (view.Primaries.Count > 0 || view[Instance] is not { State: null })
            return assessment;
        assessment = JudgeSilence(assessment, view);
        if (!IsArchiveFailing || assessment.Of(VerdictCode.NoPrimary) is not Detection.Present { Verdict: var outage })
            return assessment;
        var cause = $"{Instance} was failing to archive its WAL before it stopped responding. Check its free space.";
        // The reason why no standby is promoted comes first, because removing it ends the outage.
        var summary = outage.Has(CauseCode.PromotionWithheld)
            ? $"{outage.Summary} {cause}"
            : $"{cause} {outage.Summary}";
        return assessment.WithFault(
            outage with
            {
                Summary = summary,
                Causes = [.. outage.Causes, new(CauseCode.ArchivingFailed, [Instance])],
            }
        );
    }

    /// <summary>
    /// Reports an outage if a steady flow of WAL has ended for every standby when the primary became unreachable. The
    /// silence of an idle primary proves nothing, so there the standbys' own timeout decides.
    /// </summary>
    Assessment JudgeSilence(Assessment assessment, ClusterView view)
    {
        if (
            WritingUntil - WritingSince < SteadyTime
            || assessment.Of(VerdictCode.PrimaryUnreachable) is not Detection.Present
            || view.Unreachable is not [{ LastKnown: { } known }]
            || known.Instance != Instance
            || AddressFaults.FindServedBySilentPrimary(view) is not null
        )
            return assessment;
        if (PrimaryUnreachable.IsHeardAfter(view, known.SeenAt))
            return assessment.With(VerdictCode.NoPrimary, Detection.None);
        if (!PrimaryUnreachable.IsSilentToAll(view))
            return assessment;
        const string Proof = "which was writing steadily, and no standby has received anything from it since";
        return assessment
            .With(VerdictCode.PrimaryUnreachable, Detection.None)
            .WithFault(NoPrimary.DescribeSilence(view, Proof));
    }
}
