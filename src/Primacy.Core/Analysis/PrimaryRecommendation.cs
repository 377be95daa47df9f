using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>A recommendation which primary to keep. It is never a guess.</summary>
internal abstract record PrimaryRecommendation
{
    PrimaryRecommendation(string reason, RecommendationBasis basis) => (Reason, Basis) = (reason, basis);

    public string Reason { get; init; }

    /// <summary>The strength of the evidence, which decides whether it replaces an earlier recommendation.</summary>
    public RecommendationBasis Basis { get; init; }

    /// <summary>True until the evidence that decides has been read, which takes seconds.</summary>
    public bool IsPending => Basis is RecommendationBasis.Pending;

    /// <summary>True if clients lose nothing with any of the other primaries.</summary>
    public bool LosesNothing => Basis is RecommendationBasis.NothingLost or RecommendationBasis.IdleIncumbent;

    /// <summary>The primary to keep, or the tentative choice; null if there is neither.</summary>
    public InstanceId? Favourite => (this as Keep)?.Instance ?? (this as Undecidable)?.TentativeChoice;

    /// <summary>One primary is the right one according to a rule.</summary>
    public sealed record Keep(InstanceId Instance, string Reason, RecommendationBasis Basis = default)
        : PrimaryRecommendation(Reason, Basis)
    {
        /// <summary>True if it rests on an earlier observation.</summary>
        public bool IsHeld { get; init; }
    }

    /// <summary>The evidence does not decide; an operator has to.</summary>
    /// <param name="TentativeChoice">
    /// The primary to keep if the transactions that are not counted yet change nothing; null if there is none.
    /// </param>
    public sealed record Undecidable(
        string Reason,
        InstanceId? TentativeChoice = null,
        RecommendationBasis Basis = default
    ) : PrimaryRecommendation(Reason, Basis)
    {
        /// <summary>The primary that gets the clients meanwhile, because the others are blocked.</summary>
        public InstanceId? InUse { get; init; }
    }
}

/// <summary>The evidence for a recommendation, weakest first.</summary>
internal enum RecommendationBasis
{
    /// <summary>Recorded by a version that did not store it.</summary>
    Unknown,

    /// <summary>The evidence is still being collected.</summary>
    Pending,

    /// <summary>The others were fenced for lack of client work, and got some in their last moment.</summary>
    Fenced,

    /// <summary>There is no majority, and the data does not decide.</summary>
    Open,

    /// <summary>
    /// Clients hang on the primary whose earlier commits would be lost. They are sent to the only one that can
    /// acknowledge commits, and an operator chooses.
    /// </summary>
    Blocked,

    /// <summary>A majority of the declared members, while the WAL cannot be compared.</summary>
    MajorityAlone,

    /// <summary>The majority supports a primary, while another one has the clients or most of their work.</summary>
    ClientsElsewhere,

    /// <summary>A majority of the declared members; clients have committed on several sides.</summary>
    Majority,

    /// <summary>
    /// Nothing is lost with the others, but one is an incumbent that has not been left. This is advice for a person:
    /// the incumbent keeps its route, and is not fenced automatically.
    /// </summary>
    IdleIncumbent,

    /// <summary>Only it can acknowledge commits, and those of the others still wait for standbys.</summary>
    Acknowledging,

    /// <summary>The others were down while it was promoted, and it has served clients since.</summary>
    Returned,

    /// <summary>No client transaction is lost with any other primary.</summary>
    NothingLost,

    /// <summary>Patroni cannot be asked, and runs on only one of them, which the data would not choose.</summary>
    OnlyManaged,

    /// <summary>An HA manager with a quorum.</summary>
    Quorum,

    /// <summary>It was promoted during the split, and the others are fenced. It ends with their fences.</summary>
    Remaining,

    /// <summary>An operator has approved the fence of the others. It lasts as long as that fence.</summary>
    Chosen,
}

/// <summary>Selects the primary to keep.</summary>
internal sealed class PrimarySelection(
    ClusterView view,
    IReadOnlyList<Member> candidates,
    EquatableArray<Divergence> divergences,
    EquatableArray<Vote> votes
)
{
    /// <summary>A comparison ends after 30 seconds at the latest; then the WAL counts as unreadable.</summary>
    static readonly TimeSpan ComparisonMax = TimeSpan.FromSeconds(35);

    /// <summary>Time in which pgpool serves clients again after the restart of a server, if it does at all.</summary>
    static readonly TimeSpan RouterMax = TimeSpan.FromSeconds(30);

    /// <summary>Comparisons are repeated every second.</summary>
    static readonly TimeSpan ComparisonAgeMax = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Applies the rules in this order: quorum of an HA manager, the only one under Patroni, the only one that can
    /// acknowledge commits, no data loss, successor of a returned primary, majority of the declared members. As long as
    /// a quorum has not been queried or the WAL has not been compared, the weaker rules wait, because the answer could
    /// overrule them a moment later.
    /// </summary>
    public PrimaryRecommendation Choose() =>
        ByQuorum()
        ?? AwaitQuorum()
        ?? UnmanagedPrimary.Overrule(
            BlockedPrimary.Overrule(ByMembers(), view, candidates, divergences),
            view,
            candidates
        );

    PrimaryRecommendation ByMembers() =>
        ByReturn()
        ?? AwaitComparison()
        ?? AwaitRouter(ByNothingLost())
        ?? ExplainOutdated()
        ?? ByMajority()
        ?? AwaitVotes()
        ?? ExplainUndecidable();

    /// <summary>
    /// Checks that no counted client transaction is lost with the other primary. The newest WAL may not be counted yet.
    /// </summary>
    public static bool IsNothingLostSoFar(Divergence pair, InstanceId discarded)
    {
        var (bytes, wrote) =
            discarded == pair.Older ? (pair.OlderBytes, pair.OlderWrote) : (pair.NewerBytes, pair.NewerWrote);
        return pair.IsExact && (wrote is null ? bytes == 0 : wrote.ClientCommits == 0);
    }

    PrimaryRecommendation.Keep? ByQuorum() =>
        ManagerVotes.QuorumChoice(votes) is var (instance, manager)
            ? new(instance, $"{manager} names it as the only primary, with a quorum", RecommendationBasis.Quorum)
            : null;

    /// <summary>
    /// A successor with client work is kept whatever the other side has, so this need not wait for that count.
    /// </summary>
    PrimaryRecommendation.Keep? ByReturn()
    {
        if (ReturnedPrimary.Recommend(view, divergences) is not { } successor)
            return null;
        var lossless = ByNothingLost() as PrimaryRecommendation.Keep;
        return lossless?.Instance == successor.Instance ? lossless : successor;
    }

    PrimaryRecommendation.Undecidable? AwaitQuorum() =>
        ManagerVotes.PendingQuorum(view, candidates) is { } manager
            ? Pending(
                $"{manager} has not been asked since the last of them became a primary, and its answer may decide"
            )
            : null;

    /// <summary>
    /// While clients have committed nowhere, a router that cannot be moved decides with their next commit. To recommend
    /// another primary than it uses would be taken back within seconds. In pods, a move is not tried in advance,
    /// and a pgpool without a primary is not waited for: it is moved or replaced after the choice.
    /// </summary>
    PrimaryRecommendation? AwaitRouter(PrimaryRecommendation? lossless) =>
        lossless is PrimaryRecommendation.Keep { Instance: var keep }
        && divergences.All(pair => IsNothingLostSoFar(pair, pair.Older) && IsNothingLostSoFar(pair, pair.Newer))
        && view.At - ManagerVotes.Since(candidates) < RouterMax
        && view.Evidence.ManagerReports.FirstOrDefault(report =>
            report.IsRouter
            && (view.InPods ? !view.LeadsNowhere(report) : !report.CanBeMoved)
            && !(report.IsFresh(view.At) && view.IsNamedPrimary(report, keep))
        )
            is { } router
            ? Pending($"no client has committed on any side, and the next commit through {router.Manager} decides")
            : lossless;

    /// <summary>A person is not asked to choose while standbys are about to form a majority.</summary>
    PrimaryRecommendation.Undecidable? AwaitVotes() =>
        VoteCounting.FindPending(view, candidates, votes) is [_, ..] pending
        && (candidates.Max(CountVotes) + pending.Length) * 2 > view.Members.Count
            ? Pending($"the side that {HumanReadable.List(pending.Select(one => one.Id))} will follow may decide")
            : null;

    PrimaryRecommendation.Undecidable? AwaitComparison()
    {
        var since = ManagerVotes.Since(candidates);
        foreach (var pair in divergences)
        {
            if (!pair.IsCounted && IsPending(view[pair.Older]!, view[pair.Newer]!, since))
                return Pending("their WAL is being compared, which shows where clients have written");
        }
        return null;
    }

    /// <summary>
    /// Checks whether the WAL of a pair has not been compared yet, or only up to an earlier position.
    /// </summary>
    bool IsPending(Member older, Member newer, DateTimeOffset? since) =>
        view.WalComparisonOf(older, newer) switch
        {
            null => since is { } start && (view.At - start).Duration() < ComparisonMax,
            { Relation: WalRelation.Same, UnknownReason: null } known => (view.At - known.At).Duration()
                < ComparisonAgeMax,
            _ => false,
        };

    /// <summary>
    /// Selects the primary whose rivals hold no client transactions of their own, wherever the majority is. If clients
    /// have committed nowhere, it selects the one that clients use, then the majority's, then an
    /// incumbent with clients, then the newest.
    /// </summary>
    PrimaryRecommendation? ByNothingLost()
    {
        Member[] possible = [.. candidates.Where(c => Rivals(c).All(r => r.IsNothingLostSoFar))];
        var supported = possible.FirstOrDefault(HasMajority);
        var (keep, detail) = possible switch
        {
            [] => (null, ""),
            [var only] => (only, ""),
            // A single session does not outweigh the majority: it may be that of the operator who promoted the server.
            _ when OnlyOneWithClients() is { } used
                    && possible.Contains(used)
                    && (used.State!.Clients > 1 || supported is null) => (used, ", and only it has clients"),
            _ => (supported ?? possible.FirstOrDefault(IsInService) ?? possible.FirstOrDefault(IsSuccessorOfAll), ""),
        };
        if (keep is null)
            return null;
        Rival[] rivals = [.. Rivals(keep)];
        var incumbent = FindIncumbent(keep, rivals);
        if (incumbent is not null && IsInService(incumbent))
            return new PrimaryRecommendation.Undecidable(
                $"only {keep.Id} has client work, which may be a drill: {incumbent.Id} never failed, and has clients",
                Basis: RecommendationBasis.Open
            );
        // Without a count of its own transactions, connected clients are the only sign of use.
        if (!rivals.All(r => r.IsCounted) && FindUsedRival(keep) is { } other)
            return ClientsElsewhere($"{other.Id} has no client work so far", other);
        if (!rivals.All(r => r.IsNothingLost))
            return new PrimaryRecommendation.Undecidable(
                DescribeVotes("the newest WAL of the other side is not counted yet"),
                keep.Id,
                RecommendationBasis.Open
            );
        var reason = rivals.All(r => r.Bytes == 0)
            ? "the other side has written nothing past the fork"
            : "no client has committed anything on the other side since the fork";
        return new PrimaryRecommendation.Keep(
            keep.Id,
            $"{reason}{detail}, so nothing would be lost",
            incumbent is null ? RecommendationBasis.NothingLost : RecommendationBasis.IdleIncumbent
        );
    }

    /// <summary>
    /// Returns a rival that is an incumbent, and that neither the routers nor the majority have left.
    /// </summary>
    Member? FindIncumbent(Member keep, Rival[] rivals) =>
        rivals
            .Select(rival => rival.Pair is { } pair ? Incumbent.Of(view, pair) : null)
            .FirstOrDefault(one => one is not null && one.Id != keep.Id && !Incumbent.IsLeft(view, one, votes));

    bool IsInService(Member candidate) =>
        candidate.State?.Clients > 0
        && Incumbent.FindUninterrupted(view, divergences)?.Id == candidate.Id
        && !Incumbent.IsLeft(view, candidate, votes);

    /// <summary>Standbys that were cut off together form a majority, which must not discard most of the work.</summary>
    PrimaryRecommendation.Undecidable? ExplainOutdated() =>
        divergences.FirstOrDefault(ReturnedPrimary.IsOutdated) is { } pair
        && !candidates.Any(one => one.Id != pair.Newer && HasMajority(one))
            ? new(
                $"{pair.Newer} lacks much of the work of {pair.Older}, and has little of its own",
                Basis: RecommendationBasis.ClientsElsewhere
            )
            : null;

    /// <summary>
    /// Requires a majority of the declared members, not just of the reachable ones: the primary itself and its
    /// followers. At most one primary can have it. The operator may overrule it.
    /// </summary>
    PrimaryRecommendation? ByMajority()
    {
        if (candidates.FirstOrDefault(HasMajority) is not { } keep)
            return null;
        var support = $"{CountVotes(keep)} of {view.Members.Count} members are on its side";
        if (ClientWork.FindBusierRival(view, divergences, keep.Id) is { } busier)
            return new PrimaryRecommendation.Undecidable(
                $"{CountVotes(keep)} of {view.Members.Count} members support {keep.Id}, but clients have done most of "
                    + $"their work on {busier}",
                Basis: RecommendationBasis.ClientsElsewhere
            );
        var isCounted = divergences.All(d => d.IsCounted);
        if (!isCounted && FindUsedRival(keep) is { } other)
            return ClientsElsewhere($"{CountVotes(keep)} of {view.Members.Count} members support {keep.Id}", other);
        return new PrimaryRecommendation.Keep(
            keep.Id,
            divergences.Any(HasTransactionsOnBothSides)
                ? $"{support}, but clients have committed on both sides"
                : support,
            isCounted ? RecommendationBasis.Majority : RecommendationBasis.MajorityAlone
        );
    }

    static PrimaryRecommendation.Undecidable Pending(string reason) => new(reason, Basis: RecommendationBasis.Pending);

    static PrimaryRecommendation.Undecidable ClientsElsewhere(string otherwise, Member used) =>
        new($"{otherwise}, but clients are connected to {used.Id} only, and their transactions cannot be counted")
        {
            Basis = RecommendationBasis.ClientsElsewhere,
        };

    PrimaryRecommendation.Undecidable ExplainUndecidable()
    {
        var data =
            divergences.All(d => d is { NothingLostWithOlder: true, NothingLostWithNewer: true })
                ? "no client has committed anything on any side"
            : divergences.Any(HasTransactionsOnBothSides) ? "clients have committed on both sides"
            : divergences.Any(d => d.State is DivergenceState.Diverged) ? "both sides have WAL that the other lacks"
            : "neither side is proven to have no data of its own";
        return new(DescribeVotes(data), Basis: RecommendationBasis.Open);
    }

    string DescribeVotes(string data)
    {
        var counts = string.Join(", ", candidates.Select(c => $"{c.Id} has {CountVotes(c)}"));
        return candidates.Any(HasMajority)
            ? data
            : $"no majority of the {view.Members.Count} declared members ({counts}), and {data}";
    }

    /// <summary>Returns the only candidate with clients; null if the role may not count them everywhere.</summary>
    Member? OnlyOneWithClients() =>
        candidates.All(c => c.State!.Clients is not null)
        && candidates.Where(c => BlockedPrimary.CountServedClients(view, c) > 0).ToArray() is [var used]
            ? used
            : null;

    /// <summary>Returns the only candidate with clients if it is not the one to keep.</summary>
    Member? FindUsedRival(Member keep) => OnlyOneWithClients() is { } used && used.Id != keep.Id ? used : null;

    /// <summary>Checks whether the history of the newest primary contains all others up to their forks.</summary>
    bool IsSuccessorOfAll(Member candidate) =>
        divergences[0].Newer == candidate.Id
        && divergences.Where(d => d.Newer == candidate.Id).All(d => d is { IsNested: true });

    /// <summary>
    /// Returns the other primaries as compared with this one. With many primaries, not every pair was compared.
    /// </summary>
    IEnumerable<Rival> Rivals(Member candidate)
    {
        var names = divergences.SelectMany(d => (InstanceId[])[d.Older, d.Newer]).Distinct();
        return names
            .Where(name => name != candidate.Id)
            .Select(name => new Rival(
                name,
                divergences.FirstOrDefault(d =>
                    (d.Older == name && d.Newer == candidate.Id) || (d.Newer == name && d.Older == candidate.Id)
                )
            ));
    }

    static bool HasTransactionsOnBothSides(Divergence d) =>
        d is { OlderWrote.ClientCommits: > 0, NewerWrote.ClientCommits: > 0 };

    bool HasMajority(Member candidate) => CountVotes(candidate) * 2 > view.Members.Count;

    int CountVotes(Member candidate) => votes.Count(v => v.Weight is VoteWeight.Member && v.For == candidate.Id);

    /// <summary>What would be lost with another primary.</summary>
    /// <param name="Pair">Its comparison with the candidate; null if there is none.</param>
    sealed record Rival(InstanceId Name, Divergence? Pair)
    {
        public ulong? Bytes => Name == Pair?.Older ? Pair.OlderBytes : Pair?.NewerBytes;

        public bool IsCounted => Pair is { IsCounted: true };

        public bool IsNothingLost =>
            Pair is { } pair && (Name == pair.Older ? pair.NothingLostWithOlder : pair.NothingLostWithNewer);

        public bool IsNothingLostSoFar => Pair is { } pair && PrimarySelection.IsNothingLostSoFar(pair, Name);
    }
}
