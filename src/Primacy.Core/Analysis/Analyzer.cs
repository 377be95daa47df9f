using Primacy.Analysis.Choice;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Runs every detector on a view.</summary>
internal static class Analyzer
{
    /// <summary>Analyzes a view on its own, without the earlier decisions about a split.</summary>
    public static Assessment Analyze(ClusterView view, AnalysisPolicy policy) =>
        Analyze(view, policy, SplitHistory.None);

    public static Assessment Analyze(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        var findings = new Finding[VerdictCodes.ByImportance.Count];
        Verdict? headline = null;
        var hasFault = false;
        for (var i = 0; i < findings.Length; i++)
        {
            var code = VerdictCodes.ByImportance[i];
            // Healthy comes last, so that every fault excludes it.
            var detection =
                code is VerdictCode.Healthy && hasFault
                    ? Detection.None
                    : code.Descriptor.Detect!(view, policy, history);
            findings[i] = new Finding(code, detection);
            headline ??= (detection as Detection.Present)?.Verdict;
            hasFault |= detection is Detection.Present && code.Severity >= Severity.Warning;
        }
        return headline is not null ? new Assessment(headline, [.. findings]) : Unproven(view, [.. findings]);
    }

    /// <summary>
    /// Reports blind when no detector finds anything. Without this, a gap between the detectors would go unnoticed.
    /// </summary>
    static Assessment Unproven(ClusterView view, EquatableArray<Finding> findings)
    {
        var blind = Blind.Unproven(view);
        return new Assessment(blind, findings).With(VerdictCode.Blind, blind);
    }
}

/// <summary>Thresholds of the analysis that an operator can configure.</summary>
internal sealed record AnalysisPolicy
{
    /// <summary>
    /// Time allowed for a change of primary before its side effects are reported as faults. Default 5 seconds.
    /// </summary>
    public TimeSpan SwitchoverTolerance { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Names or addresses of standbys that belong to other clusters, or "*" for all that are not declared.
    /// </summary>
    public EquatableArray<string> OtherStandbys { get; init; }

    public bool IsOtherStandby(Topology.StandbyLink link) =>
        OtherStandbys.Any(name => name == "*" || name == link.ApplicationName || name == link.ClientAddress);

    /// <summary>True if the cluster replicates from another one and has no primary of its own.</summary>
    public bool IsStandbyCluster { get; init; }

    /// <summary>True if it is configured as a standby cluster, but has taken over from the other site.</summary>
    public bool HasTakenOver { get; init; }
}
