using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Choice;

/// <summary>The cases of <see cref="PrimaryChoice"/> that weigh the work of clients and the votes of members.</summary>
internal sealed class WorkCases
{
    /// <summary>A comparison ends after 30 seconds at the latest; then the WAL counts as unreadable.</summary>
    static readonly TimeSpan ComparisonMax = TimeSpan.FromSeconds(35);

    /// <summary>Time in which pgpool serves clients again after the restart of a server, if it does at all.</summary>
    static readonly TimeSpan RouterMax = TimeSpan.FromSeconds(30);

    /// <summary>Comparisons are repeated every second.</summary>
    static readonly TimeSpan ComparisonAgeMax = TimeSpan.FromSeconds(5);

    readonly ClusterView _view;
    readonly IReadOnlyList<Member> _primaries;
    readonly EquatableArray<Divergence> _pairs;
    readonly EquatableArray<Vote> _votes;

    /// <summary>
    /// The primary with a majority of the declared members, not just of the reachable ones: itself and its followers.
    /// </summary>
    readonly Member? _supported;

    readonly Lossless? _lossless;

    public WorkCases(Contenders split)
    {
        (_view, _primaries, _pairs, _votes) = split;
        _supported = _primaries.FirstOrDefault(one => VoteCounting.HasMajority(_view, _votes, one.Id));
        _lossless = FindLossless();
    }

    /// <summary>
    /// A successor with client work is kept whatever the other side has, so this need not wait for that count. If the
    /// count proves that nothing is lost, that is the stronger reason.
    /// </summary>
    public PrimaryRecommendation.Keep? Returned()
    {
        if (ReturnedPrimary.Recommend(_view, _pairs) is not { } successor)
            return null;
        var isProven = (PossibleDrill() ?? IdleWithClients() ?? CountBehind()) is null;
        return isProven && _lossless?.Primary.Id == successor.Instance ? NothingLost() : successor;
    }

    /// <summary>The weaker cases wait, because the comparison could overrule them a moment later.</summary>
    public PrimaryRecommendation.Undecidable? AwaitComparison()
    {
        var since = new[] { ManagerVotes.Since(_primaries), _view.Evidence.CollectedSince }.Max();
        return _pairs.Any(pair => !pair.IsCounted && IsPending(_view[pair.Older]!, _view[pair.Newer]!, since))
            ? PrimaryRecommendation.Pending("their WAL is being compared, which shows where clients have written")
            : null;
    }

    /// <summary>If nothing is lost with the others, a later case keeps the same primary for that reason.</summary>
    public PrimaryRecommendation.Keep? LeftBehind()
    {
        if (_supported is not { Id: var keep } || _lossless?.Primary.Id == keep)
            return null;
        Rival[] rivals = [.. Rivals(_supported)];
        if (
            !rivals.All(one =>
                one.Pair is { } pair && pair.Newer == keep && Incumbent.IsLeftBehind(_view, pair, _votes)
            )
        )
            return null;
        return new(
            keep,
            $"{CountVotes(_supported)} of {_view.Members.Count} members and the application's address have left "
                + $"{HumanReadable.List(rivals.Select(one => one.Name))} for it",
            RecommendationBasis.LeftBehind
        );
    }

    public PrimaryRecommendation.Undecidable? PossibleDrill() =>
        _lossless is { Primary: var used, Incumbent: { } incumbent } && IsInService(incumbent)
            ? new(
                $"only {used.Id} has client work, which may be a drill: {incumbent.Id} never failed, and has clients",
                Basis: RecommendationBasis.Open
            )
            : null;

    /// <summary>Without a count of its own transactions, connected clients are the only sign of use.</summary>
    public PrimaryRecommendation.Undecidable? IdleWithClients() =>
        _lossless is not null
        && !_lossless.Rivals.All(r => r.IsCounted)
        && FindUsedRival(_lossless.Primary) is { } other
            ? ClientsElsewhere($"{other.Id} has no client work so far", other)
            : null;

    public PrimaryRecommendation.Undecidable? CountBehind() =>
        _lossless is not null && !_lossless.Rivals.All(r => r.IsNothingLost)
            ? new(
                DescribeVotes("the newest WAL of the other side is not counted yet"),
                _lossless.Primary.Id,
                RecommendationBasis.Open
            )
            : null;

    /// <summary>
    /// While clients have committed nowhere, a router that cannot be moved decides with their next commit. To recommend
    /// another primary than it uses would be taken back within seconds. In pods, a move is not tried in advance,
    /// and a pgpool without a primary is not waited for: it is moved or replaced after the choice.
    /// </summary>
    public PrimaryRecommendation.Undecidable? AwaitRouter() =>
        _lossless is { Primary.Id: var keep }
        && _pairs.All(pair => pair.IsNothingLostSoFar(pair.Older) && pair.IsNothingLostSoFar(pair.Newer))
        && _view.At - ManagerVotes.Since(_primaries) < RouterMax
        && _view.Evidence.ManagerReports.FirstOrDefault(report =>
            report.IsRouter
            && (_view.InPods ? !_view.LeadsNowhere(report) : !report.CanBeMoved)
            && !(report.IsFresh(_view.At) && _view.IsNamedPrimary(report, keep))
        )
            is { } router
            ? PrimaryRecommendation.Pending(
                $"no client has committed on any side, and the next commit through {router.Manager} decides"
            )
            : null;

    /// <summary>Against an incumbent that has not been left, this is only advice for a person.</summary>
    public PrimaryRecommendation.Keep? NothingLost()
    {
        if (_lossless is null)
            return null;
        var reason = _lossless.Rivals.All(r => r.Bytes == 0)
            ? "the other side has written nothing past the fork"
            : "no client has committed anything on the other side since the fork";
        var detail = _lossless.IsChosenForClients ? ", and only it has clients" : "";
        return new(
            _lossless.Primary.Id,
            $"{reason}{detail}, so nothing would be lost",
            _lossless.Incumbent is null ? RecommendationBasis.NothingLost : RecommendationBasis.IdleIncumbent
        );
    }

    /// <summary>Standbys that were cut off together form a majority, which must not discard most of the work.</summary>
    public PrimaryRecommendation.Undecidable? Outdated() =>
        _pairs.FirstOrDefault(ReturnedPrimary.IsOutdated) is { } pair
        && (_supported is null || _supported.Id == pair.Newer)
            ? new(
                $"{pair.Newer} lacks much of the work of {pair.Older}, and has little of its own",
                Basis: RecommendationBasis.ClientsElsewhere
            )
            : null;

    public PrimaryRecommendation.Undecidable? MajorityOutweighed() =>
        _supported is not null && ClientWork.FindBusierRival(_view, _pairs, _supported.Id) is { } busier
            ? new(
                $"{DescribeSupport(_supported)}, but clients have done most of their work on {busier}",
                Basis: RecommendationBasis.ClientsElsewhere
            )
            : null;

    public PrimaryRecommendation.Undecidable? MajorityUnused() =>
        _supported is not null && !_pairs.All(pair => pair.IsCounted) && FindUsedRival(_supported) is { } other
            ? ClientsElsewhere(DescribeSupport(_supported), other)
            : null;

    /// <summary>The fence of that successor would stop the clients of the address until a person moves it.</summary>
    public PrimaryRecommendation.Undecidable? MajorityBypassed() =>
        _supported is not null && Incumbent.FindSuccessorAtAddress(_view, _pairs, _supported.Id) is { } successor
            ? new(
                $"{DescribeSupport(_supported)}, but an address of the application has moved to {successor}",
                Basis: RecommendationBasis.ClientsElsewhere
            )
            : null;

    public PrimaryRecommendation.Keep? Majority()
    {
        if (_supported is null)
            return null;
        var support = $"{CountVotes(_supported)} of {_view.Members.Count} members are on its side";
        return new(
            _supported.Id,
            _pairs.Any(HasTransactionsOnBothSides) ? $"{support}, but clients have committed on both sides" : support,
            _pairs.All(pair => pair.IsCounted) ? RecommendationBasis.Majority : RecommendationBasis.MajorityAlone
        );
    }

    /// <summary>A person is not asked to choose while standbys are about to form a majority.</summary>
    public PrimaryRecommendation.Undecidable? AwaitVotes() =>
        VoteCounting.FindPending(_view, _primaries, _votes) is [_, ..] pending
        && (_primaries.Max(CountVotes) + pending.Length) * 2 > _view.Members.Count
            ? PrimaryRecommendation.Pending(
                $"the side that {HumanReadable.List(pending.Select(one => one.Id))} will follow may decide"
            )
            : null;

    public PrimaryRecommendation.Undecidable Undecided()
    {
        var data =
            _pairs.All(d => d is { NothingLostWithOlder: true, NothingLostWithNewer: true })
                ? "no client has committed anything on any side"
            : _pairs.Any(HasTransactionsOnBothSides) ? "clients have committed on both sides"
            : _pairs.Any(d => d.State is DivergenceState.Diverged) ? "both sides have WAL that the other lacks"
            : "neither side is proven to have no data of its own";
        return new(DescribeVotes(data), Basis: RecommendationBasis.Open);
    }

    /// <summary>
    /// Checks whether the WAL of a pair has not been compared yet, or only up to an earlier position.
    /// </summary>
    bool IsPending(Member older, Member newer, DateTimeOffset? since) =>
        _view.WalComparisonOf(older, newer) switch
        {
            null => since is { } start && (_view.At - start).Duration() < ComparisonMax,
            { Relation: WalRelation.Same, UnknownReason: null } known => (_view.At - known.At).Duration()
                < ComparisonAgeMax,
            _ => false,
        };

    /// <summary>
    /// Selects the primary whose rivals hold no client transactions of their own, wherever the majority is. If clients
    /// have committed nowhere, it selects the one that clients use, then the majority's, then an
    /// incumbent with clients, then the newest.
    /// </summary>
    Lossless? FindLossless()
    {
        Member[] possible = [.. _primaries.Where(c => Rivals(c).All(r => r.IsNothingLostSoFar))];
        var supported = possible.FirstOrDefault(one => one.Id == _supported?.Id);
        var (keep, isForClients) = possible switch
        {
            [] => (null, false),
            [var only] => (only, false),
            // A single session does not outweigh the majority: it may be that of the operator who promoted the server.
            _ when OnlyOneWithClients() is { } used
                    && possible.Contains(used)
                    && (used.State!.Clients > 1 || supported is null) => (used, true),
            _ => (
                supported ?? possible.FirstOrDefault(IsInService) ?? possible.FirstOrDefault(IsSuccessorOfAll),
                false
            ),
        };
        if (keep is null)
            return null;
        Rival[] rivals = [.. Rivals(keep)];
        return new(keep, rivals, FindIncumbent(keep, rivals), isForClients);
    }

    /// <summary>
    /// Returns a rival that is an incumbent, and that neither the routers nor the majority have left.
    /// </summary>
    Member? FindIncumbent(Member keep, Rival[] rivals) =>
        rivals
            .Select(rival => rival.Pair is { } pair ? Incumbent.Of(_view, pair) : null)
            .FirstOrDefault(one => one is not null && one.Id != keep.Id && !Incumbent.IsLeft(_view, one, _votes));

    bool IsInService(Member candidate) =>
        candidate.State?.Clients > 0
        && Incumbent.FindUninterrupted(_view, _pairs)?.Id == candidate.Id
        && !Incumbent.IsLeft(_view, candidate, _votes);

    static PrimaryRecommendation.Undecidable ClientsElsewhere(string otherwise, Member used) =>
        new($"{otherwise}, but clients are connected to {used.Id} only, and their transactions cannot be counted")
        {
            Basis = RecommendationBasis.ClientsElsewhere,
        };

    string DescribeSupport(Member primary) =>
        $"{CountVotes(primary)} of {_view.Members.Count} members support {primary.Id}";

    string DescribeVotes(string data)
    {
        var counts = string.Join(", ", _primaries.Select(c => $"{c.Id} has {CountVotes(c)}"));
        return _supported is not null
            ? data
            : $"no majority of the {_view.Members.Count} declared members ({counts}), and {data}";
    }

    /// <summary>Returns the only candidate with clients; null if the role may not count them everywhere.</summary>
    Member? OnlyOneWithClients() =>
        _primaries.All(c => c.State!.Clients is not null)
        && _primaries.Where(c => BlockedPrimary.CountServedClients(_view, c) > 0).ToArray() is [var used]
            ? used
            : null;

    /// <summary>Returns the only candidate with clients if it is not the one to keep.</summary>
    Member? FindUsedRival(Member keep) => OnlyOneWithClients() is { } used && used.Id != keep.Id ? used : null;

    /// <summary>Checks whether the history of the newest primary contains all others up to their forks.</summary>
    bool IsSuccessorOfAll(Member candidate) =>
        _pairs[0].Newer == candidate.Id && _pairs.Where(d => d.Newer == candidate.Id).All(d => d is { IsNested: true });

    /// <summary>
    /// Returns the other primaries as compared with this one. With many primaries, not every pair was compared.
    /// </summary>
    IEnumerable<Rival> Rivals(Member candidate)
    {
        var names = _pairs.SelectMany(d => (InstanceId[])[d.Older, d.Newer]).Distinct();
        return names
            .Where(name => name != candidate.Id)
            .Select(name => new Rival(
                name,
                _pairs.FirstOrDefault(d =>
                    (d.Older == name && d.Newer == candidate.Id) || (d.Newer == name && d.Older == candidate.Id)
                )
            ));
    }

    static bool HasTransactionsOnBothSides(Divergence d) =>
        d is { OlderWrote.ClientCommits: > 0, NewerWrote.ClientCommits: > 0 };

    int CountVotes(Member candidate) => _votes.Count(v => v.Weight is VoteWeight.Member && v.For == candidate.Id);

    /// <summary>The primary with which no counted client transaction is lost.</summary>
    /// <param name="Incumbent">A rival that is still in service; null if there is none.</param>
    /// <param name="IsChosenForClients">True if several qualify, and only this one has clients.</param>
    sealed record Lossless(Member Primary, Rival[] Rivals, Member? Incumbent, bool IsChosenForClients);

    /// <summary>What would be lost with another primary.</summary>
    /// <param name="Pair">Its comparison with the candidate; null if there is none.</param>
    sealed record Rival(InstanceId Name, Divergence? Pair)
    {
        public ulong? Bytes => Name == Pair?.Older ? Pair.OlderBytes : Pair?.NewerBytes;

        public bool IsCounted => Pair is { IsCounted: true };

        public bool IsNothingLost =>
            Pair is { } pair && (Name == pair.Older ? pair.NothingLostWithOlder : pair.NothingLostWithNewer);

        public bool IsNothingLostSoFar => Pair?.IsNothingLostSoFar(Name) is true;
    }
}
