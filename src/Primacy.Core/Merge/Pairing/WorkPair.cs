namespace Primacy.Merge.Pairing;

/// <summary>Lost work, usually one transaction, and the rows of the primary that seem to repeat it.</summary>
internal sealed record WorkPair(IReadOnlyList<LostWork> Work, TwinMap Twins, IReadOnlyList<PairFinding> Findings)
{
    const int EqualValuesPerMinorDifference = 6;

    public IReadOnlyList<NeededRow> NeededRows { get; init; } = [];

    /// <summary>The number of other lost transactions that change its rows, or are known to refer to them.</summary>
    public int Dependents { get; init; }

    /// <summary>The lost updates and deletions that would go to its twins.</summary>
    public IReadOnlyList<LostModification> LaterChanges { get; init; } = [];

    public int Cost => Findings.Sum(one => CostOf(one.Likeness));

    /// <summary>The table of its rarest content, and a parent before its children.</summary>
    public ComparedTable MainTable =>
        Findings
            .Where(one => one.Likeness <= Likeness.Equal)
            .GroupBy(one => one.Table)
            .OrderBy(table => table.Min(one => one.Likeness))
            .ThenBy(table => table.Key.Columns.Any(IsLinkToOwnRow))
            .First()
            .Key;

    /// <summary>Equal content is enough. Any difference needs distinctive words that outweigh it.</summary>
    public bool IsConvincing
    {
        get
        {
            var distinctive = CountColumns(Likeness.Distinctive);
            var equal = distinctive + CountColumns(Likeness.Equal);
            var hasHalfOfItsRows = 2 * Twins.All.Count >= Work.Sum(one => one.Inserts.Count);
            // A unique text may be a counted place, which says nothing against other words.
            var outweighsDifferences =
                distinctive > 0
                && (SharesUniqueText ? distinctive - 1 : distinctive) >= CountColumns(Likeness.Edited)
                && equal >= EqualValuesPerMinorDifference * CountColumns(Likeness.Minor)
                && CountColumns(Likeness.Different) == 0;
            return equal > 0 && hasHalfOfItsRows && (Cost == 0 || outweighsDifferences);
        }
    }

    /// <summary>True if the content is equal, with the same unique key that a decision "repeated" names.</summary>
    /// <param name="now">The time of the search, by the primary's clock.</param>
    public bool IsDecided(DateTimeOffset now) =>
        LaterChanges is []
        && Findings.All(one =>
            one.Likeness <= Likeness.Irrelevant || one is { Column.Role: ColumnRole.Secret, IsRandom: true }
        )
        && ListSharedKeys().Any(shared => shared.Key.ConfirmsPairs)
        && new RepeatedTimes(this, now).AreAllExplained;

    /// <summary>True if a twin has the same address or token, which no other row can have.</summary>
    public bool SharesUniqueText => ListSharedKeys().Any(shared => shared.IsDistinctive);

    public static int CostOf(Likeness likeness) => Math.Max(0, likeness - Likeness.Expected);

    IEnumerable<(UniqueKey Key, bool IsDistinctive)> ListSharedKeys() =>
        from finding in Findings
        where
            finding.Likeness <= Likeness.Equal
            && finding.Lost!.ValueOf(finding.Column!) == finding.Again!.ValueOf(finding.Column!)
        group finding by finding.Lost into row
        from key in row.Key!.Table.Keys
        let equal = row.Where(one => key.Columns.Contains(one.Column)).ToArray()
        where equal.Length == key.Columns.Length
        select (key, equal.Any(one => one.Likeness is Likeness.Distinctive));

    bool IsLinkToOwnRow(ComparedColumn link) =>
        Twins.All.Keys.Any(row => row.Table.Columns.Any(key => key.FullName == link.Parent));

    int CountColumns(Likeness likeness) =>
        Findings.Where(one => one.Likeness == likeness).DistinctBy(one => (one.Table, one.Column)).Count();
}

/// <summary>The comparison of one value, or without a column, a change that only one side has.</summary>
internal sealed record PairFinding(Likeness Likeness, ComparedRow? Lost, ComparedRow? Again, ComparedColumn? Column)
{
    public ComparedTable Table => (Lost ?? Again)!.Table;

    /// <summary>True if the values differ only by what each server has drawn at random.</summary>
    public bool IsRandom =>
        this is { Likeness: Likeness.Expected, Lost: { } lost, Again: { } again, Column: { } column }
        && ValuePattern.HasRandomPart(lost.ValueOf(column) ?? "")
        && ValuePattern.HasRandomPart(again.ValueOf(column) ?? "");
}
