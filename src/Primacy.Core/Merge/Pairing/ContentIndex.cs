namespace Primacy.Merge.Pairing;

/// <summary>The rows of both servers by their values, and what these values show about their columns.</summary>
internal sealed class ContentIndex
{
    const int SampleSize = 200;
    const int SecretLengthMin = 8;

    readonly DateTimeOffset _loss;
    readonly Dictionary<string, ValuePattern> _patterns = [];
    readonly Dictionary<ComparedColumn, HashSet<string>> _vocabularies = [];
    readonly Dictionary<string, ComparedColumn> _columns;
    readonly ILookup<ComparedColumn, string> _primaryValues;
    readonly HashSet<ComparedColumn> _random;
    readonly HashSet<ComparedColumn> _updated;
    readonly HashSet<string> _sharedTokens;

    public ContentIndex(IReadOnlyList<LostWork> lost, IReadOnlyList<ComparedRow> primary)
    {
        ComparedRow[] inserts = [.. lost.SelectMany(work => work.Inserts)];
        ComparedRow[] newer = [.. primary.Where(row => !row.IsOld)];
        _loss = lost[0].Committed;
        _columns = inserts
            .SelectMany(row => row.Table.Columns)
            .DistinctBy(column => column.FullName)
            .ToDictionary(column => column.FullName);
        _primaryValues = primary.SelectMany(row => row.Cells).ToLookup(cell => cell.Column, cell => cell.Value);
        _random = [.. _primaryValues.Where(IsRandom).Select(values => values.Key)];
        _updated = [.. lost.SelectMany(work => work.Modifications).SelectMany(one => one.Changed)];
        _sharedTokens = [.. ListTokens(lost.SelectMany(work => work.Rows)).Intersect(ListTokens(newer))];
        Work = lost.ToDictionary(work => work.Id);
        Lost = IndexByValue(inserts);
        Primary = IndexByValue(newer);
        ByWriter = newer.ToLookup(row => (row.Table, row.Transaction));
        LostKeys = inserts.SelectMany(KeysOf).ToLookup(key => key.Value);
    }

    public IReadOnlyDictionary<long, LostWork> Work { get; }

    /// <summary>The lost inserts, by each value and by its wording.</summary>
    public ILookup<(ComparedColumn Column, string Value), ComparedRow> Lost { get; }

    /// <summary>The newer rows of the primary, by each value and by its wording.</summary>
    public ILookup<(ComparedColumn Column, string Value), ComparedRow> Primary { get; }

    public ILookup<(ComparedTable, long), ComparedRow> ByWriter { get; }

    public ILookup<string, LostKey> LostKeys { get; }

    public ValuePattern PatternOf(ComparedColumn column, string value)
    {
        if (_random.Contains(column) || (column.Role is ColumnRole.Secret && value.Length >= SecretLengthMin))
            return ValuePattern.OfToken(value);
        if (!_patterns.TryGetValue(value, out var pattern))
            _patterns[value] = pattern = ValuePattern.Parse(value, _loss);
        return pattern;
    }

    public bool IsKey(ComparedColumn column, string value) =>
        column.Role is ColumnRole.Key
        || (column is { IsUnique: true, Role: not ColumnRole.Reference } && PatternOf(column, value).IsToken);

    public IEnumerable<LostKey> KeysOf(ComparedRow row) =>
        row
            .Cells.Where(cell => IsKey(cell.Column, cell.Value))
            .Select(cell => new LostKey(row, cell.Column, cell.Value));

    /// <summary>Returns the lost keys that a value, or a part of it, may refer to.</summary>
    public IEnumerable<LostKey> FindParents(ComparedColumn column, string value) =>
        LostKeys[value].Where(key => column.Parent is null || RefersTo(column, key.Column));

    /// <summary>Checks whether the application changes a column after the insert, as far as the log shows.</summary>
    public bool IsUpdated(ComparedColumn column) => _updated.Contains(column);

    /// <summary>A token that both servers have was not drawn at random for one row.</summary>
    public bool IsRandomToken(ValuePart part) => part.Kind is PartKind.Token && !_sharedTokens.Contains(part.Text);

    public bool HasWordOnPrimary(ComparedColumn column, string word)
    {
        if (!_vocabularies.TryGetValue(column, out var words))
            _vocabularies[column] = words = [.. _primaryValues[column].SelectMany(one => PatternOf(column, one).Words)];
        return words.Contains(word);
    }

    /// <summary>The parent may be a reference itself, and such a chain may be a circle.</summary>
    bool RefersTo(ComparedColumn column, ComparedColumn key)
    {
        HashSet<string> seen = [];
        var parent = column.Parent;
        while (parent is not null && parent != key.FullName && seen.Add(parent))
            parent = _columns.GetValueOrDefault(parent)?.Parent;
        return parent == key.FullName;
    }

    static bool IsRandom(IGrouping<ComparedColumn, string> values)
    {
        string[] sample = [.. values.Where(value => value is not "").Take(SampleSize)];
        return values.Key.Role is ColumnRole.Content
            && sample.Distinct().Count() == sample.Length
            && 2 * sample.Count(ValuePattern.LooksRandom) > sample.Length;
    }

    IEnumerable<string> ListTokens(IEnumerable<ComparedRow> rows) =>
        from row in rows
        from cell in row.Cells
        from part in PatternOf(cell.Column, cell.Value).Parts
        where part.Kind is PartKind.Token
        select part.Text;

    ILookup<(ComparedColumn, string), ComparedRow> IndexByValue(IEnumerable<ComparedRow> rows) =>
        (
            from row in rows
            from cell in row.Cells
            from term in ListTerms(cell.Column, cell.Value)
            select (Term: (cell.Column, term), Row: row)
        ).ToLookup(entry => entry.Term, entry => entry.Row);

    /// <summary>Returns the texts by which a value is found.</summary>
    public string[] ListTerms(ComparedColumn column, string value) =>
        PatternOf(column, value) switch
        {
            _ when column.Role is ColumnRole.Key => [value],
            { IsClockTime: true } => [],
            { HasWords: true, Parts: [_, ..], Wording: var wording } => [value, wording],
            _ => ValuePattern.IsBlank(value) ? [] : [value],
        };
}

/// <summary>A generated key of a row that a lost transaction has inserted.</summary>
internal sealed record LostKey(ComparedRow Row, ComparedColumn Column, string Value);
