namespace Primacy.Merge.Pairing;

/// <summary>
/// Starts from one lost row and its supposed twin, and finds a twin for the other rows of its transaction. The primary
/// has no list of a transaction's rows, because each update overwrites a row's writer.
/// </summary>
/// <param name="earlier">The twins of the pairs that were found before.</param>
internal sealed class TwinSearch(ContentIndex index, TwinMap earlier)
{
    /// <summary>A value that more rows have does not lead to a twin.</summary>
    public const int CandidatesMax = 50;

    const int TransactionsMax = 10;

    readonly List<LostWork> _work = [];
    readonly TwinMap _twins = new();

    /// <summary>The rows that twins refer to, where their lost rows refer to a row that has no twin yet.</summary>
    readonly Dictionary<ComparedRow, List<ComparedRow>> _referred = [];

    long _firstWriter = long.MaxValue;

    /// <summary>Returns null if the work was not repeated with this twin.</summary>
    public WorkPair? Run(ComparedRow lost, ComparedRow again)
    {
        if (!IsFree(again) || Rate(lost, again) is null)
            return null;
        _work.Add(index.Work[lost.Transaction]);
        Assign(lost, again);
        // Most equal items belong to the order of another customer.
        if (_referred.Any(parent => parent.Value.TrueForAll(other => Rate(parent.Key, other) is null)))
            return null;
        var hasAssigned = true;
        while (hasAssigned)
            hasAssigned = AssignRest(breaksTies: false) || AssignRest(breaksTies: true);
        var pair = new WorkPair([.. _work.OrderBy(one => one.Committed)], _twins, [.. ListFindings()]);
        return pair.IsConvincing ? pair : null;
    }

    /// <summary>Returns the values by which a row's twin can be found, with the keys of twins for lost ones.</summary>
    public IEnumerable<(ComparedColumn Column, string Lost, string Again)> ListTerms(ComparedRow row)
    {
        foreach (var (column, value) in row.Cells.Where(cell => !IsSerial(cell.Column, cell.Value)))
        {
            LostKey[] parents = [.. index.FindParents(column, value)];
            foreach (var key in parents.Select(one => TwinOf(one.Row)?.ValueOf(one.Column)).OfType<string>())
                yield return (column, value, key);
            if (column.Parent is not null && parents is not [])
                continue;
            foreach (var term in index.ListTerms(column, value))
                yield return (column, term, term);
        }
    }

    bool IsSerial(ComparedColumn column, string value) =>
        column.Role is ColumnRole.Key && !index.PatternOf(column, value).IsToken;

    IEnumerable<ComparedRow> Unassigned => _work.SelectMany(one => one.Inserts).Where(row => TwinOf(row) is null);

    ComparedRow? TwinOf(ComparedRow lost) => _twins.Find(lost) ?? earlier.Find(lost);

    bool IsFree(ComparedRow row) => !_twins.IsTaken(row) && !earlier.IsTaken(row);

    /// <summary>Rows that nothing tells apart are paired in their order, after all others.</summary>
    bool AssignRest(bool breaksTies)
    {
        var hasAssigned = false;
        foreach (var row in Unassigned.ToArray())
        {
            var best = ListCandidates(row)
                .GroupBy(candidate => Rate(row, candidate))
                .Where(equals => equals.Key is not null)
                .MinBy(equals => equals.Key);
            if (best is null || (!breaksTies && (best.Count() > 1 || best.Key!.Value.IsUnrelated)))
                continue;
            Assign(row, best.First());
            hasAssigned = true;
        }
        return hasAssigned;
    }

    IEnumerable<ComparedRow> ListCandidates(ComparedRow row)
    {
        var byWriter = index.ByWriter[(row.Table, _firstWriter)].Where(IsFree).Take(CandidatesMax);
        var byValue = ListTerms(row)
            .Select(term => index.Primary[(term.Column, term.Again)])
            .Where(rows => rows.Count() <= CandidatesMax)
            .SelectMany(rows => rows);
        return byWriter.Union(_referred.GetValueOrDefault(row, [])).Union(byValue).Where(IsFree);
    }

    /// <summary>Returns a lower value for a likelier twin, and null for a row with other content.</summary>
    (bool IsUnrelated, int Cost, int Distance)? Rate(ComparedRow lost, ComparedRow again)
    {
        var (cost, isDistinctive) = (0, false);
        foreach (var likeness in new RowComparer(index, MayCorrespond).Compare(lost, again))
        {
            if (likeness is Likeness.Different)
                return null;
            cost += WorkPair.CostOf(likeness);
            isDistinctive |= likeness is Likeness.Distinctive;
        }
        var isReferred = _referred.TryGetValue(lost, out var referred) && referred.Contains(again);
        var hasSameWriter = again.Transaction == _firstWriter;
        var isRelated = isReferred || hasSameWriter || (isDistinctive && cost == 0);
        return (!isRelated, cost, (isReferred ? 0 : 1) + (hasSameWriter ? 0 : 1));
    }

    bool Corresponds(LostKey key, string value) => TwinOf(key.Row)?.ValueOf(key.Column) == value;

    bool MayCorrespond(LostKey key, string value) =>
        TwinOf(key.Row) is null ? index.Primary[(key.Column, value)].Any(IsFree) : Corresponds(key, value);

    /// <summary>A parent without content of its own, such as an empty cart, joins the pair of its child.</summary>
    void Assign(ComparedRow lost, ComparedRow again)
    {
        _twins.Add(lost, again);
        _firstWriter = Math.Min(_firstWriter, again.Transaction);
        foreach (var (column, value) in lost.Cells.Where(cell => IsLastingReference(cell.Column)))
        foreach (var parent in index.FindParents(column, value).Where(key => TwinOf(key.Row) is null))
        {
            _referred.TryAdd(parent.Row, []);
            _referred[parent.Row].AddRange(index.Primary[(parent.Column, again.ValueOf(column) ?? "")]);
            var work = index.Work[parent.Row.Transaction];
            if (_work.Count < TransactionsMax && !_work.Contains(work) && !earlier.Covers(work))
                _work.Add(work);
        }
    }

    bool IsLastingReference(ComparedColumn column) => column.Parent is not null && !index.IsUpdated(column);

    IEnumerable<PairFinding> ListFindings()
    {
        var comparer = new RowComparer(index, Corresponds);
        foreach (var (lost, again) in _twins.All)
        foreach (var (column, likeness) in lost.Table.Columns.Zip(comparer.Compare(lost, again)))
            yield return new(likeness, lost, again, column);
        // A job or a message may be gone by now. Another row in its place is other content.
        foreach (var row in Unassigned)
        {
            var isReplaced = index.ByWriter.Contains((row.Table, _firstWriter));
            yield return new(isReplaced ? Likeness.Different : Likeness.Explained, row, null, null);
        }
        foreach (var row in ListFurtherChildren())
            yield return new(Likeness.Minor, null, row, null);
        foreach (var change in _work.SelectMany(one => one.Modifications))
        foreach (var finding in CompareModification(change, comparer))
            yield return finding;
    }

    /// <summary>Returns the rows by which the newer work is larger, such as a third item of an order.</summary>
    IEnumerable<ComparedRow> ListFurtherChildren()
    {
        HashSet<(string?, string)> keys =
        [
            .. _twins.All.Values.SelectMany(index.KeysOf).Select(key => (key.Column.FullName, key.Value)),
        ];
        return _twins
            .All.Keys.Select(row => row.Table)
            .Distinct()
            .SelectMany(table => index.ByWriter[(table, _firstWriter)].Take(CandidatesMax))
            .Where(row => IsFree(row) && row.Cells.Any(cell => keys.Contains((cell.Column.Parent, cell.Value))));
    }

    /// <summary>A repetition has written the same rows, whose values may have changed again since.</summary>
    IEnumerable<PairFinding> CompareModification(LostModification change, RowComparer comparer)
    {
        var lost = change.After ?? change.Before;
        ComparedColumn[] changed =
        [
            .. change.Changed.Where(one => !index.PatternOf(one, lost.ValueOf(one) ?? "").IsClockTime),
        ];
        var inserted = index
            .KeysOf(change.Before)
            .SelectMany(key => index.LostKeys[key.Value].Where(one => one.Column == key.Column))
            .FirstOrDefault();
        var kept = inserted is null ? change.Kept : TwinOf(inserted.Row);
        var isUnwritten = kept is { IsOld: true } || (inserted is not null && kept is null);
        if (change.After is null ? kept is not null : changed is not [] && isUnwritten)
            return [new(Likeness.Minor, lost, null, null)];
        return from column in changed
            where kept is not null && !column.IsSum
            let likeness = comparer.Compare(lost, column, lost.ValueOf(column), kept!.ValueOf(column))
            where likeness > Likeness.Irrelevant
            // Other work may have added to a number.
            let isAmount = column is { IsNumber: true, Role: ColumnRole.Content }
            select new PairFinding(isAmount ? Likeness.Expected : Likeness.Explained, lost, kept, column);
    }
}

/// <summary>Lost rows and the rows of the primary that repeat them, one to one.</summary>
internal sealed class TwinMap
{
    readonly Dictionary<ComparedRow, ComparedRow> _twins = [];
    readonly HashSet<ComparedRow> _taken = [];

    public IReadOnlyDictionary<ComparedRow, ComparedRow> All => _twins;

    public ComparedRow? Find(ComparedRow lost) => _twins.GetValueOrDefault(lost);

    public bool IsTaken(ComparedRow again) => _taken.Contains(again);

    public bool Covers(LostWork work) => work.Inserts.Any(_twins.ContainsKey);

    public void Add(ComparedRow lost, ComparedRow again)
    {
        _twins.Add(lost, again);
        _taken.Add(again);
    }
}
