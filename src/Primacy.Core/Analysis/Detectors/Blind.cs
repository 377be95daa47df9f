using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Too few members are reachable to determine the state of the cluster.</summary>
internal static class Blind
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("blind", Severity.Warning, Detect)
        {
            Title = VerdictTitles.Fixed("too few servers respond"),
            NextStep = _ => "Find out why the servers do not respond; until they do, a split brain cannot be detected.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Unreachable.Count == 0)
            return Detection.None;
        // Members that the primary reports as streaming are accounted for, even if Primacy cannot reach them.
        var unaccounted = view.Unreachable.Where(m => view.Replication.SenderTo(m) is null).ToArray();
        if (unaccounted.Length == 0)
            return Detection.None;
        var isMajority = unaccounted.Length * 2 > view.Members.Count;
        // A primary that is lost to its standbys as well is reported as no-primary, not as blind.
        var hasNoPrimary =
            view.Primaries.Count == 0
            && !view.Standbys.Any(m => m.State is { Upstream.IsStreaming: true })
            && !NoPrimary.IsLostToStandbys(view)
            && !StandbyClusters.IsDeclared(view, policy);
        return isMajority || hasNoPrimary ? Describe(view, unaccounted) : Detection.None;
    }

    /// <summary>Builds the headline for a view in which no detector finds anything.</summary>
    public static Verdict Unproven(ClusterView view) => Describe(view, [.. view.Unreachable]);

    static Verdict Describe(ClusterView view, Member[] unaccounted) =>
        new()
        {
            Code = VerdictCode.Blind,
            Summary = Summary(view, unaccounted.Length),
            Primaries = view.Primaries.Select(m => m.Id).ToEquatableArray(),
            Subjects = unaccounted.Select(m => m.Id).ToEquatableArray(),
            LazyEvidence = () =>
                [
                    .. unaccounted.Select(MemberEvidence.Unanswered),
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. MemberEvidence.MissingPrivileges(view),
                    .. MemberEvidence.UnavailableManagers(view),
                ],
        };

    static string Summary(ClusterView view, int unaccounted) =>
        (view.Members.Count, unaccounted) switch
        {
            (1, 1) => "The only member is unreachable: the state of the cluster is unknown.",
            var (all, none) when all == none =>
                $"All {all} members are unreachable: the state of the cluster is unknown.",
            (_, 0) when view.Members.Any(m => m.State is { IsReplicationHidden: true }) =>
                "All members respond, but the monitoring role may not see replication: the cluster may not be healthy.",
            (_, 0) => "No member is unreachable, but the responses do not show that the cluster is healthy.",
            var (all, missing) =>
                $"Only {all - missing} of {all} members are accounted for: the state of the cluster is unknown.",
        };
}
