using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>There is a new primary, and the former one is unreachable: it may still accept writes.</summary>
/// <remarks>
/// One that was rewound unseen, and has not responded since, stays suspected until its upstream reports that it has
/// replayed more than it had written.
/// </remarks>
internal static class IsolatedPrimarySuspected
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("isolated-primary-suspected", Severity.Critical, Detect)
        {
            FiresAfter = TimeSpan.FromSeconds(5),
            Title = VerdictTitles.OfSubjects("may still accept writes", "may still accept writes"),
            NextStep = _ => "Find out whether the unreachable primary still accepts writes.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Primaries is not [var primary])
            return view.UnreachablePrimaries.Count > 1
                ? new Detection.Undetermined("more than one old primary is unreachable")
                : Detection.None;
        if (view.PossiblyWritablePrimaries.Count == 0)
            return Detection.None;
        var suspects = view.PossiblyWritablePrimaries.Where(m => MayAcceptWrites(view, m, policy)).ToArray();
        if (suspects.Length == 0)
            return Detection.None;
        var names = suspects.Select(m => m.Id).ToArray();
        return new Verdict
        {
            Code = VerdictCode.IsolatedPrimarySuspected,
            Summary = $"{primary.Id} is the primary now, while {HumanReadable.List(names)}, {Describe(suspects)}",
            Primaries = [primary.Id],
            Subjects = [.. names],
            LazyEvidence = () =>
                [
                    .. suspects.Select(MemberEvidence.Unanswered),
                    MemberEvidence.Primary(view, primary),
                    .. DivergedMemberDescription.MissingWal(view, primary),
                    .. MemberEvidence.MissingPrivileges(view),
                ],
        };
    }

    static string Describe(Member[] suspects) =>
        (suspects.Length, suspects.All(m => m.IsShuttingDown)) switch
        {
            (1, true) => "a primary when last reachable, is still shutting down: its open sessions may still commit.",
            (1, false) => $"a primary when last reachable, {suspects[0].Symptom}: "
                + "it may still accept writes from its side of the network.",
            (_, true) =>
                "primaries when last reachable, are still shutting down: their open sessions may still commit.",
            (_, false) => "primaries when last reachable, cannot be probed: "
                + "they may still accept writes from their side of the network.",
        };

    /// <summary>
    /// Decides whether a former primary may still commit transactions. Open sessions can commit during a shutdown,
    /// which takes minutes in smart mode, so a server that is still shutting down after the tolerance is suspected too.
    /// </summary>
    static bool MayAcceptWrites(ClusterView view, Member member, AnalysisPolicy policy) =>
        view.IsUnreachable(member)
            ? view.Replication.SenderTo(member) is null
            : (view.At - member.LastKnown!.SeenAt).Duration() >= policy.SwitchoverTolerance;
}
