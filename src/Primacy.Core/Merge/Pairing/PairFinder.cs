namespace Primacy.Merge.Pairing;

/// <summary>
/// Finds lost transactions that were done again on the primary. A pair is only a proposal: equal content can be a
/// second order, so a person decides.
/// </summary>
internal sealed class PairFinder
{
    /// <summary>The number of rare texts, and of other rare values, from which a search starts.</summary>
    const int StartingValues = 4;

    /// <summary>If more transactions of one server have the same content, that content is common.</summary>
    const int EqualWorkMax = 3;

    readonly ContentIndex _index;
    readonly RowUses _uses;
    readonly TwinMap _twins = new();

    PairFinder(ContentIndex index, RowUses uses) => (_index, _uses) = (index, uses);

    /// <param name="lost">The transactions in the order of their commits, so that parents are paired first.</param>
    /// <param name="primary">Its rows since the fork, in the order of their keys, and some older ones.</param>
    /// <param name="isWholeLoss">False if further lost transactions exist, which may need any twin.</param>
    public static IReadOnlyList<WorkPair> Find(
        IReadOnlyList<LostWork> lost,
        IReadOnlyList<ComparedRow> primary,
        bool isWholeLoss
    )
    {
        if (lost is [] || primary.All(row => row.IsOld))
            return [];
        var index = new ContentIndex(lost, primary);
        var uses = new RowUses(index, isWholeLoss);
        var finder = new PairFinder(index, uses);
        List<WorkPair> pairs = [];
        foreach (var work in lost.Where(one => !uses.IsTakenBack(one)))
        {
            if (finder._twins.Covers(work) || finder.FindPair(work) is not { } pair || !uses.CanMoveTwins(pair))
                continue;
            pairs.Add(pair);
            foreach (var (row, twin) in pair.Twins.All)
                finder._twins.Add(row, twin);
        }
        return pairs.ConvertAll(uses.AddTo);
    }

    /// <summary>
    /// Returns the newer work that fits best. A few rows that fit as well do not show that it is other work: an author
    /// may have written the lost text again, and then copied it. Only content that many rows have pairs nothing.
    /// </summary>
    WorkPair? FindPair(LostWork work)
    {
        List<(Start Start, WorkPair Pair)> found = [];
        foreach (var start in ListStarts(work))
        {
            if (found.Exists(one => one.Pair.Cost == 0 && one.Pair.Twins.IsTaken(start.Again)))
                continue;
            if (Search(start.Lost, start.Again) is not { } pair)
                continue;
            if (pair is { Cost: 0, IsOld: false, SharesUniqueText: true })
                return pair;
            found.Add((start, pair));
            if (IsCommon(found, cost: 0))
                return null;
        }
        var (origin, best) = found.Where(one => !one.Pair.IsOld).OrderBy(one => Rank(one.Pair)).FirstOrDefault();
        // A row from before the fork that fits better shows a habit, of which the newer row is only a variant.
        return
            best is null
            || found.Exists(one => one.Pair.Cost < best.Cost)
            || IsCommon(found, best.Cost)
            || HasLostRival(origin, best)
            ? null
            : best;
    }

    /// <summary>Counts the separate pieces of work on the primary that fit at least this well.</summary>
    static bool IsCommon(List<(Start Start, WorkPair Pair)> found, int cost)
    {
        List<WorkPair> separate = [];
        foreach (var (_, pair) in found.Where(one => one.Pair.Cost <= cost && !separate.Exists(one.Pair.Overlaps)))
            separate.Add(pair);
        return separate.Count > EqualWorkMax;
    }

    /// <summary>
    /// Checks whether the twin belongs to other lost work. Of a few equal orders, the first gets it, unless another
    /// fits better, or only the first was cancelled or changed later.
    /// </summary>
    bool HasLostRival(Start start, WorkPair pair) =>
        start
            .Similar.Where(row => pair.Work.All(work => work.Id != row.Transaction))
            .Where(row => !_twins.Covers(_index.Work[row.Transaction]) && !_uses.IsSameRow(row, start.Lost))
            .Take(TwinSearch.CandidatesMax)
            .Select(row => Search(row, start.Again))
            .OfType<WorkPair>()
            .Where(rival => rival.Cost <= pair.Cost)
            .Index()
            .Any(rival => rival.Index + 1 >= EqualWorkMax || Rank(rival.Item).CompareTo(Rank(pair)) < 0);

    /// <summary>Returns a lower value for a likelier pair.</summary>
    (int Cost, int Differences, bool IsChanged) Rank(WorkPair pair) =>
        (
            pair.Cost,
            pair.Findings.Count(one => one.Likeness is Likeness.Expected),
            _uses.AddTo(pair).LaterChanges is not []
        );

    WorkPair? Search(ComparedRow lost, ComparedRow again) => new TwinSearch(_index, _twins).Run(lost, again);

    IEnumerable<Start> ListStarts(LostWork work)
    {
        var search = new TwinSearch(_index, _twins);
        var values =
            from row in work.Inserts
            from term in search.ListTerms(row)
            let candidates = _index.Primary[(term.Column, term.Again)]
            let count = candidates.Count()
            where count <= TwinSearch.CandidatesMax && candidates.Any(one => !one.IsOld)
            orderby count, !term.Column.IsUnique
            let similar = _index.Lost[(term.Column, term.Lost)]
            group candidates.Select(again => new Start(row, again, similar)) by term.Lost.Any(char.IsLetter);
        return values
            .SelectMany(kind => kind.Take(StartingValues))
            .SelectMany(starts => starts)
            .DistinctBy(start => (start.Lost, start.Again));
    }

    /// <summary>Two rows that share a rare value, and the lost rows that have it, too.</summary>
    sealed record Start(ComparedRow Lost, ComparedRow Again, IEnumerable<ComparedRow> Similar);
}
