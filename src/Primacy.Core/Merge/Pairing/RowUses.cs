namespace Primacy.Merge.Pairing;

/// <summary>Finds the rows of a pair that other lost transactions change, or may refer to.</summary>
internal sealed class RowUses
{
    const int NamedLengthMax = 200;

    readonly ContentIndex _index;
    readonly bool _isWholeLoss;
    readonly ILookup<(string? Parent, string Value), long> _references;
    readonly ILookup<(ComparedTable, string), LostModification> _changes;

    public RowUses(ContentIndex index, bool isWholeLoss)
    {
        (_index, _isWholeLoss) = (index, isWholeLoss);
        _references = (
            from row in index.Work.Values.SelectMany(work => work.Rows)
            from cell in row.Cells
            where cell.Column.Role is not ColumnRole.Key || cell.Column.Parent is not null
            from reference in ListReferences(cell.Column, cell.Value)
            select (Reference: reference, row.Transaction)
        ).ToLookup(one => one.Reference, one => one.Transaction);
        _changes = index.Work.Values.SelectMany(work => work.Modifications).ToLookup(one => one.Before.Identity);
    }

    /// <summary>Nobody misses rows that the loser has deleted again, so an equal row is new work.</summary>
    public bool IsTakenBack(LostWork work) =>
        work.Inserts.All(row => IsRemoved(row) && ListOtherPlaces(row).All(IsRemoved));

    /// <summary>A twin that is in another partition already repeats the move, and not the insert.</summary>
    public bool CanMoveTwins(WorkPair pair) =>
        !pair.Findings.Any(one =>
            one is { Lost: { } row, Column.IsNaming: true, Likeness: > Likeness.Irrelevant }
            && IsRemoved(row)
            && ListOtherPlaces(row).Any()
        );

    /// <summary>Checks whether two inserts are those of one row in two partitions.</summary>
    public bool IsSameRow(ComparedRow one, ComparedRow other) =>
        ListOtherPlaces(one).Contains(other) || ListOtherPlaces(other).Contains(one);

    public WorkPair AddTo(WorkPair pair)
    {
        HashSet<long> own = [.. pair.Work.Select(work => work.Id)];
        ComparedRow[] rows = [.. pair.Twins.All.Keys.Where(row => row.Table.Columns.Any(column => column.IsNaming))];
        var findings = pair.Findings.Where(one => one.Column is not null).ToLookup(one => one.Lost);
        return pair with
        {
            Dependents = rows.SelectMany(FindDependents).Except(own).Count(),
            LaterChanges =
            [
                .. rows.SelectMany(row => _changes[row.Identity]).Where(IsMoreThanATouch).Select(CompleteMove),
            ],
            NeededRows =
            [
                .. from row in rows
                where !_isWholeLoss || !FindDependents(row).Concat(FindMentions(row)).All(own.Contains)
                select new NeededRow(row, [.. findings[row].Where(IsNeeded).Select(one => one.Column!)]),
            ],
        };
    }

    bool IsRemoved(ComparedRow row) => _changes[row.Identity].Any(one => one.After is null);

    /// <summary>A move to another partition is a deletion, and an insert with the same generated key.</summary>
    IEnumerable<ComparedRow> ListOtherPlaces(ComparedRow row) =>
        from key in _index.KeysOf(row)
        from same in _index.LostKeys[key.Value]
        where same.Column == key.Column && same.Row.Identity != row.Identity
        where
            _index
                .Work[same.Row.Transaction]
                .Modifications.Any(one =>
                    one.After is null && one.Before.Table == row.Table && one.Before.ValueOf(key.Column) == key.Value
                )
        select same.Row;

    /// <summary>Shows a move as the update that it was.</summary>
    LostModification CompleteMove(LostModification change) =>
        change with
        {
            After =
                change.After
                ?? ListOtherPlaces(change.Before).FirstOrDefault(row => row.Transaction == change.Before.Transaction),
        };

    IEnumerable<(string?, string)> ListReferences(ComparedColumn column, string value) =>
        column.Parent is null
            ? ValuePattern.ListPossibleKeys(value).Select(part => ((string?)null, part))
            : _index
                .FindParents(column, value)
                .Select(key => key.Column.FullName)
                .Append(column.Parent)
                .Select(parent => ((string?)parent, value));

    IEnumerable<long> FindDependents(ComparedRow row) =>
        row
            .Cells.SelectMany(cell => _references[(cell.Column.FullName, cell.Value)])
            .Concat(_changes[row.Identity].Select(one => one.Before.Transaction));

    bool IsMoreThanATouch(LostModification change) =>
        change.After is not { } after
        || change.Changed.Any(one => !_index.PatternOf(one, after.ValueOf(one) ?? "").IsClockTime);

    IEnumerable<long> FindMentions(ComparedRow row) =>
        row
            .Cells.Where(cell => cell.Column.Parent is null && IsPartOfKey(row, cell.Column))
            .SelectMany(cell => _references[(null, cell.Value)]);

    /// <summary>
    /// A later change starts from the twin's own references and times, so that these are not conflicts. A time that
    /// is updated may have moved on, and must not be set back.
    /// </summary>
    bool IsNeeded(PairFinding finding)
    {
        var column = finding.Column!;
        if (column.IsNaming)
            return true;
        if (
            (finding.Lost!.ValueOf(column), finding.Again!.ValueOf(column)) is not ({ } lost, { } again)
            || lost == again
        )
            return false;
        if (IsPartOfKey(finding.Lost, column))
            return column.Role is not ColumnRole.Secret || _references.Contains((column.FullName, lost));
        var isUpdatedTime = _index.IsUpdated(column) && _index.PatternOf(column, lost).Parts.Any(part => part.IsTime);
        return finding.Likeness <= Likeness.Irrelevant
            && _changes.Contains(finding.Lost.Identity)
            && column.Role is not ColumnRole.Secret
            && again.Length <= NamedLengthMax
            && !isUpdatedTime;
    }

    static bool IsPartOfKey(ComparedRow row, ComparedColumn column) =>
        column.Role is ColumnRole.Key || row.Table.Keys.Any(key => key.Columns.Contains(column));
}

/// <summary>A lost row whose twin a merge has to know, by these columns.</summary>
internal sealed record NeededRow(ComparedRow Row, ComparedColumn[] Columns);
