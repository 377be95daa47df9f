using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Facts about the only primary that explain an outage, and that no view has once it is gone.</summary>
/// <param name="IsArchiveFailing">True if its last attempt to archive WAL had failed.</param>
internal sealed record LastPrimary(InstanceId Instance, bool IsArchiveFailing)
{
    public static LastPrimary? Update(LastPrimary? last, ClusterView view)
    {
        if (view.Primaries is not [var primary])
            return view.Primaries.Count == 0 ? last : null;
        return new(primary.Id, primary.State!.Setup?.Archiver?.FailingFile is not null);
    }

    public Assessment Apply(Assessment assessment, ClusterView view)
    {
        if (view.Primaries.Count > 0 || view[Instance] is not { State: null })
            return assessment;
        if (!IsArchiveFailing || assessment.Of(VerdictCode.NoPrimary) is not Detection.Present { Verdict: var outage })
            return assessment;
        var cause = $"{Instance} was failing to archive its WAL before it stopped answering: check its free space.";
        return WithOutage(assessment, outage with { Summary = $"{cause} {outage.Summary}" });
    }

    static Assessment WithOutage(Assessment assessment, Verdict outage)
    {
        var findings = assessment.With(VerdictCode.NoPrimary, outage).Findings;
        return new(findings.Select(one => one.Detection).OfType<Detection.Present>().First().Verdict, findings);
    }
}
