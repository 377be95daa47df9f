using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Two or more members of the same database system accept writes.</summary>
internal static class MultiplePrimaries
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("multiple-primaries", Severity.Critical, Detect)
        {
            Title = (verdict, _) => $"{verdict.Subjects.Count} primaries",
            NextStep = _ => "Stop client writes to all but one primary.",
            IsConflict = true,
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (Of(view) is { } split)
            return Describe(split, PrimaryChoice.Of(split, history).Recommendation);

        // An unreachable former primary, or one with open sessions, may still commit. A split that was detected is
        // therefore not over when one of its primaries becomes unreachable.
        var suspects = view.PossiblyWritablePrimaries;
        if (Candidates(view).Count + suspects.Count > 1)
            return new Detection.Undetermined(
                $"{HumanReadable.List(suspects.Select(m => m.Id))} may still accept writes"
            );
        List<InstanceId>? repromoted = null;
        foreach (var member in view.Members)
        {
            if (MayBePromotedAgain(view, member, policy))
                (repromoted ??= []).Add(member.Id);
        }
        return repromoted is null
            ? Detection.None
            : new Detection.Undetermined($"{HumanReadable.List(repromoted)} may accept writes again");
    }

    /// <summary>
    /// Checks whether a former primary that was demoted may have been promoted again while it was unreachable.
    /// </summary>
    static bool MayBePromotedAgain(ClusterView view, Member member, AnalysisPolicy policy) =>
        member is { State: null, LastKnown: { Role: ServerRole.Standby, RoleChanged: true } seen }
        && (member.IsShuttingDown || (view.IsUnreachable(member) && WasBrieflyStandby(view, member, seen, policy)));

    /// <summary>
    /// Checks whether the member became unreachable so soon after its demotion that it cannot be trusted to have stayed
    /// a standby. An upstream that reports it as streaming proves that it has.
    /// </summary>
    static bool WasBrieflyStandby(ClusterView view, Member member, LastKnownState seen, AnalysisPolicy policy) =>
        seen.SeenAt - seen.RoleSince < policy.SwitchoverTolerance && view.Replication.SenderTo(member) is null;

    /// <summary>Returns the conflicting primaries of a view if there are two or more, otherwise null.</summary>
    internal static Contenders? Of(ClusterView view) => Candidates(view).Count > 1 ? view.GetOrCompute(Compare) : null;

    /// <summary>
    /// Returns the conflicting primaries. Primaries of different database systems are reported as foreign instead.
    /// </summary>
    static IReadOnlyList<Member> Candidates(ClusterView view) =>
        view.Primaries.Count < 2 ? view.Primaries : view.GetOrCompute(LargestGroup);

    static Member[] LargestGroup(ClusterView view) =>
        view
            .Primaries.GroupBy(m => m.State!.System)
            .OrderByDescending(group => group.Count())
            .Select(group => group.ToArray())
            .FirstOrDefault([]);

    static Contenders Compare(ClusterView view)
    {
        var candidates = Candidates(view);
        return new(view, candidates, Divergences.Between(view, candidates), VoteCounting.Of(view, candidates));
    }

    static Verdict Describe(Contenders split, PrimaryRecommendation recommendation)
    {
        var (view, candidates, divergences, votes) = split;
        var names = candidates.Select(m => m.Id).ToEquatableArray();
        var kind = SplitClassifier.Of(view, candidates, divergences);
        var silent = UnmanagedPrimary.FindSilentPatronis(view, candidates);
        var sides = candidates
            .Select(m => SplitImpact.Of(m, divergences) with { IsPatroniSilent = silent.Contains(m.Id) })
            .ToEquatableArray();
        var closed = ReplayedFence.FindNames(view.Standbys);
        var situation = DescribeSituation(sides, divergences, closed);
        return new Verdict
        {
            Code = VerdictCode.MultiplePrimaries,
            SubKind = kind.Kind,
            Causes = kind.Causes,
            Situation = situation,
            Summary = Summarize(situation, recommendation),
            Primaries = names,
            Subjects = names,
            Recommendation = recommendation,
            Divergences = divergences,
            Split = new SplitDetails
            {
                IsProven = kind.IsProven,
                Reason = kind.Reason,
                Since = SplitImpact.Since(view, candidates),
                Sides = sides,
                Votes = votes,
                ClosedStandbys = closed,
            },
            LazyEvidence = () =>
                [
                    new(null, $"{(kind.IsProven ? "" : "Perhaps ")}{kind.Kind.Slug}: {kind.Reason}"),
                    .. candidates.Select(m => MemberEvidence.Primary(view, m)),
                    .. candidates.Where(m => m.LastKnown is { RoleChanged: true }).Select(Promoted),
                    .. DuplicateInstanceDetection.Find(candidates),
                    .. divergences.Select(SplitDescription.Fork),
                    .. sides.Select(SplitDescription.Transactions).OfType<EvidenceItem>(),
                    .. votes.Where(vote => IsRelevant(view, vote)).Select(SplitDescription.Vote),
                    .. view.Unreachable.Select(MemberEvidence.Unanswered),
                    .. MemberEvidence.MissingPrivileges(view),
                    .. MemberEvidence.UnreadableWal(view, candidates),
                ],
        };
    }

    internal static Verdict With(Verdict split, PrimaryRecommendation recommendation) =>
        split with
        {
            Recommendation = recommendation,
            Summary = Summarize(split.Situation!, recommendation),
        };

    internal static Verdict WithSides(Verdict split, EquatableArray<SplitSide> sides)
    {
        if (split is not { Split: { } details, Recommendation: { } recommendation })
            return split;
        var situation = DescribeSituation(sides, split.Divergences, details.ClosedStandbys);
        return With(split with { Split = details with { Sides = sides }, Situation = situation }, recommendation);
    }

    static string DescribeSituation(
        EquatableArray<SplitSide> sides,
        EquatableArray<Divergence> divergences,
        string? closed
    ) =>
        $"{SplitDescription.Writers(sides)}: {SplitDescription.Outcome(divergences)}."
        + string.Concat(
            sides.Where(side => side.IsPatroniSilent).Select(side => $" Patroni on {side.Instance} does not respond.")
        )
        + (closed is null ? "" : $" The fence was replayed on {closed}, where connections are refused, too.");

    static string Summarize(string situation, PrimaryRecommendation recommendation) =>
        $"{situation} {SplitDescription.Recommendation(recommendation)}";

    static EvidenceItem Promoted(Member member) =>
        new(member.Id, $"{member.Id} was a standby until {member.LastKnown!.RoleSince:HH:mm:ss.fff} UTC.");

    /// <summary>
    /// Leaves out votes of primaries for themselves and of unreachable members, which other evidence items cover.
    /// </summary>
    static bool IsRelevant(ClusterView view, Vote vote) =>
        vote.Weight is not VoteWeight.Member
        || (
            vote.For is { } primary
                ? primary.Name != vote.Voter
                : view.Primaries.Any(one => view.FollowersOf(one).Any(m => m.Id.Name == vote.Voter))
        );
}

/// <summary>Detects one server that was declared twice, under two addresses.</summary>
internal static class DuplicateInstanceDetection
{
    /// <summary>Reports pairs that look like the same server. The alert is raised all the same.</summary>
    public static IEnumerable<EvidenceItem> Find(IReadOnlyList<Member> candidates) =>
        candidates.SelectMany(
            (one, i) =>
                candidates
                    .Skip(i + 1)
                    .Where(other => IsSameServer(one.State!, other.State!))
                    .Select(other => new EvidenceItem(
                        null,
                        $"{one.Id} and {other.Id} appear to be the same server: both were started at "
                            + $"{one.State!.StartedAt:HH:mm:ss.ffffff} UTC and have the address {one.State.Address}. If so, "
                            + "declare it once."
                    ))
        );

    static bool IsSameServer(ServerState one, ServerState other) =>
        one.Address is { }
        && (one.Address, one.StartedAt, one.System, one.Timeline)
            == (other.Address, other.StartedAt, other.System, other.Timeline);
}
