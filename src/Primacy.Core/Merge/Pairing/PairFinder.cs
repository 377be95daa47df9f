namespace Primacy.Merge.Pairing;

/// <summary>
/// Finds lost transactions that were done again on the primary. Equal content can be a second order, so a pair waits
/// for a person, however often that content has occurred before.
/// </summary>
internal sealed class PairFinder
{
    /// <summary>The number of rare texts, and of other rare values, from which a search starts.</summary>
    const int StartingValues = 4;

    readonly ContentIndex _index;
    readonly RowUses _uses;
    readonly TwinMap _twins = new();

    PairFinder(ContentIndex index, RowUses uses) => (_index, _uses) = (index, uses);

    /// <param name="lost">The transactions in the order of their commits, so that parents are paired first.</param>
    /// <param name="primary">Its rows, in the order of their keys. Older ones only show what a column contains.</param>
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

    /// <summary>Returns the newer work that fits best.</summary>
    WorkPair? FindPair(LostWork work)
    {
        List<(Start Start, WorkPair Pair)> found = [];
        foreach (var start in ListStarts(work))
        {
            if (found.Exists(one => one.Pair.Cost == 0 && one.Pair.Twins.IsTaken(start.Again)))
                continue;
            if (Search(start.Lost, start.Again) is not { } pair)
                continue;
            if (pair is { Cost: 0, SharesUniqueText: true })
                return pair;
            found.Add((start, pair));
            if (Rank(pair) is (0, 0, _))
                break;
        }
        var (origin, best) = found.OrderBy(one => Rank(one.Pair)).FirstOrDefault();
        return best is null || HasLostRival(origin, best) ? null : best;
    }

    /// <summary>
    /// Checks whether the twin belongs to other lost work. Of a few equal orders, the first gets it, unless another
    /// fits better, or only the first was cancelled or changed later.
    /// </summary>
    bool HasLostRival(Start start, WorkPair pair) =>
        Rank(pair) is not (0, 0, false)
        && start
            .Similar.Where(row => pair.Work.All(work => work.Id != row.Transaction))
            .Where(row => !_twins.Covers(_index.Work[row.Transaction]) && !_uses.IsSameRow(row, start.Lost))
            .Take(TwinSearch.CandidatesMax)
            .Select(row => Search(row, start.Again))
            .OfType<WorkPair>()
            .Any(rival => Rank(rival).CompareTo(Rank(pair)) < 0);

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
            where count is > 0 and <= TwinSearch.CandidatesMax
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
