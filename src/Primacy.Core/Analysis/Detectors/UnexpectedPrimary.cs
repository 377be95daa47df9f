using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>A member of a standby cluster is a primary, while the source of the cluster may still have one.</summary>
internal static class UnexpectedPrimary
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("unexpected-primary", Severity.Critical, Detect)
        {
            Title = (verdict, _) => IsBetweenSites(verdict) ? "two sites accept writes" : "unexpected-primary",
            NextStep = verdict =>
                IsBetweenSites(verdict)
                    ? "Choose the site to keep. At the other one, stop the HA manager and then all servers, and do not "
                        + "rewind or clone them until 'primacy recover' has brought their commits back."
                    : "Make sure that the primary of the other site is stopped; after a planned change of sites, end "
                        + "the standby cluster in the configuration.",
        };

    /// <summary>Checks whether the primary of another monitored site is among the subjects, which proves it.</summary>
    public static bool IsBetweenSites(Verdict verdict) =>
        verdict.Code is VerdictCode.UnexpectedPrimary && verdict.Subjects.Count > verdict.Primaries.Count;

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (!StandbyClusters.IsDeclared(view, policy))
            return Detection.None;
        var primaries = view.Primaries;
        if (primaries.Count == 0)
            return Detection.NoneUnlessSilent(view.UnreachablePrimaries);
        var names = primaries.Select(m => m.Id).ToEquatableArray();
        return new Verdict
        {
            Code = VerdictCode.UnexpectedPrimary,
            Summary =
                $"{HumanReadable.List(names)} {(names.Count == 1 ? "is a primary" : "are primaries")}, "
                + $"but this is a standby cluster: {DescribeSource(view)}.",
            Primaries = names,
            Subjects = names,
            LazyEvidence = () =>
                [
                    .. primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. StandbyClusters
                        .StatusOf(view)
                        .Where(m => m.Member.State is not { Role: ServerRole.Primary })
                        .Select(m => MemberEvidence.Replication(m.Member, m.Status)),
                ],
        };
    }

    static string DescribeSource(ClusterView view) =>
        view.Standbys.FirstOrDefault(m => StandbyClusters.HasLiveOutsideSource(view, m)) is { } follower
            ? $"its source still runs, as {follower.Id} streams from {follower.State!.Upstream!.Host}"
            : "unless its source was stopped, both accept writes";
}
