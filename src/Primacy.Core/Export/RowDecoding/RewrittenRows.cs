using System.Globalization;
using Primacy.Export.RowComparison;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// Combines the changes of a table before and after its rewrites into one change for each row. A rewrite moves all
/// rows, so they are recognised by their key, or else by all of their values.
/// </summary>
/// <param name="bytesMax">The memory for the changes.</param>
internal sealed class RewrittenRows(TableHistory table, long bytesMax)
{
    /// <summary>Stands for a value that was not decoded. No value of PostgreSQL has this text.</summary>
    public const string Undecoded = "\0";

    const int BytesPerValue = 48;

    readonly ColumnHistory[] _columns = [.. table.Exported];
    readonly bool _hasKey = table.HasKey;
    readonly List<CombinedChange> _changes = [];

    /// <summary>The rows of earlier files that are still to be found, by their compared values.</summary>
    Dictionary<string, Stack<CombinedChange>> _earlier = [];
    int[] _compared = [];
    int[] _converted = [];

    /// <summary>The identifying columns with large values that only the copies of the present rewrite show.</summary>
    int[] _lacking = [];

    /// <summary>Their values in the first copy of each changed row.</summary>
    readonly Dictionary<string, string?[]> _supplied = [];

    /// <summary>True if rows could not be told apart, or did not fit. The changes must not be applied then.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>True if a row without a key still lacks a value, and so cannot be identified.</summary>
    public bool LacksValues => !_hasKey && _changes.Exists(change => change.Old?.Contains(Undecoded) is true);

    public long Bytes { get; private set; }

    public IReadOnlyList<CombinedChange> Changes => _changes;

    /// <summary>The pairs of transactions that have changed the same row.</summary>
    public List<(int Earlier, int Later)> Ties { get; } = [];

    /// <summary>The transactions whose rows have values that only fit the new definition.</summary>
    public HashSet<int> Converted { get; } = [];

    /// <summary>The transactions that have replaced a value of the fork whose converted form is unknown.</summary>
    public HashSet<int> Unconverted { get; } = [];

    /// <summary>A rewrite removes the values of dropped columns, and may compute generated ones again.</summary>
    int[] Lasting => field ??= Select(column => !column.IsDropped && !column.Versions[^1].IsGenerated);

    int[] Identity => field ??= _hasKey ? Select(column => column.IsKey) : Lasting;

    /// <summary>Goes on to the next file. Returns true if <see cref="AddCopy"/> needs its initial rows.</summary>
    public bool BeginRewrite(TableFile former, TableFile file)
    {
        _converted = Select(column => table.Converts(file, column) && !IsResizedKey(column));
        var changesIdentity = Identity.Intersect(_converted).Any(i => !_columns[i].IsAdded);
        foreach (var deleted in _changes.Where(one => changesIdentity && one is { Old: not null, New: null }))
            Unconverted.Add(deleted.History.Transaction);
        var compared = Identity.Intersect(_converted).Any() ? Lasting.Except(_converted) : Identity;
        _lacking = [.. compared.Where(i => table.Converts(file) && _changes.Exists(one => one.New?[i] is Undecoded))];
        IndexBy([.. compared.Except(_lacking)]);
        if (_earlier.Count == 0)
            return false;
        HasFailed |= _compared.Any(i => !TypeIn(former, _columns[i]).PrintsLike(TypeIn(file, _columns[i])));
        return table.Converts(file);

        // An identifying integer is expected to keep its value. Otherwise the copy of its row is not found.
        bool IsResizedKey(ColumnHistory column) =>
            (column.IsKey || !_hasKey)
            && TypeIn(former, column) is { IsInteger: true } before
            && TypeIn(file, column) is { IsInteger: true } after
            && before != after;
    }

    /// <summary>Takes the converted values of a changed row from the copy that ALTER TABLE has written.</summary>
    public void AddCopy(string?[] copy)
    {
        if (!_earlier.TryGetValue(KeyOf(copy), out var same))
            return;
        // Rows that are equal in the compared columns may differ in the converted ones.
        HasFailed |= same.Count != 1 && _converted is not [];
        if (!HasFailed && _lacking is not [] && !AgreesWithEarlierCopies(copy))
            HasFailed = true;
        if (HasFailed || !same.TryPop(out var change))
            return;
        foreach (var column in _lacking.Where(i => change.Old?[i] is Undecoded && change.New![i] is Undecoded))
            change.Old![column] = change.New![column] = copy[column];
        foreach (var column in _converted)
            Convert(change, column, copy[column]);
        HasFailed |= !Agree(change.New!, copy);
    }

    public void EndCopies()
    {
        _supplied.Clear();
        HasFailed |= _earlier.Values.Any(same => same.Count > 0);
        IndexBy(Identity);
    }

    /// <summary>Adds the net change of a row within the present file.</summary>
    public void Add(CombinedChange change)
    {
        Bytes += Measure(change.Old) + Measure(change.New);
        HasFailed |= Bytes > bytesMax || (_earlier.Count > 0 && change.Old is not null && !IsDecoded(change.Old));
        if (HasFailed)
            return;
        if (change.Old is { } old && _earlier.TryGetValue(KeyOf(old), out var same) && same.TryPop(out var earlier))
            Continue(earlier, change);
        else
            _changes.Add(change);
    }

    static long Measure(string?[]? row) => row?.Sum(value => BytesPerValue + sizeof(char) * (value?.Length ?? 0L)) ?? 0;

    static bool IsSameNumber(string? one, string? other) =>
        decimal.TryParse(one, CultureInfo.InvariantCulture, out var first)
        && decimal.TryParse(other, CultureInfo.InvariantCulture, out var second)
        && first == second;

    bool AgreesWithEarlierCopies(string?[] copy)
    {
        var values = Array.ConvertAll(_lacking, i => copy[i]);
        if (!_supplied.TryAdd(KeyOf(copy), values))
            return _supplied[KeyOf(copy)].SequenceEqual(values);
        Bytes += Measure(values);
        HasFailed |= Bytes > bytesMax;
        return true;
    }

    void Convert(CombinedChange change, int column, string? value)
    {
        var (row, transaction) = (change.New!, change.History.Transaction);
        // A change of the unit leaves zero as it is, but not the value that it has replaced.
        if (IsSameNumber(value, "0") && change.Old is { } former && former[column] != row[column])
            Unconverted.Add(transaction);
        if (row[column] == value)
            return;
        Converted.Add(transaction);
        if (change.Old is { } old && old[column] == row[column])
            old[column] = value;
        else if (value is Undecoded || (change.Old is not null && !IsSameNumber(row[column], value)))
            Unconverted.Add(transaction);
        row[column] = value;
    }

    void Continue(CombinedChange earlier, CombinedChange later)
    {
        var (row, found) = (earlier.New!, later.Old!);
        HasFailed |= !Agree(row, found);
        Ties.Add((earlier.History.Transaction, later.History.Transaction));
        for (var i = 0; i < row.Length; i++)
        {
            // A large value is only decoded where it is written or replaced.
            if (earlier.Old is { } old && old[i] is Undecoded)
                old[i] = row[i] = found[i];
            if (later.New is { } next && next[i] != found[i])
                row[i] = next[i];
        }
        earlier.History = later.History;
        earlier.New = later.New is null ? null : row;
    }

    void IndexBy(int[] columns)
    {
        _compared = columns;
        var present = _changes.FindAll(change => change.New is not null);
        HasFailed |= !present.TrueForAll(change => IsDecoded(change.New!));
        _earlier = present
            .GroupBy(change => KeyOf(change.New!))
            .ToDictionary(same => same.Key, same => new Stack<CombinedChange>(same));
    }

    StoredType TypeIn(TableFile file, ColumnHistory column) => table.FindVersion(column, file).Type;

    int[] Select(Func<ColumnHistory, bool> isSelected) =>
        [.. Enumerable.Range(0, _columns.Length).Where(i => isSelected(_columns[i]))];

    bool IsDecoded(string?[] row) => _compared.All(i => row[i] is not Undecoded);

    bool Agree(string?[] one, string?[] other) =>
        Lasting.All(i => one[i] == other[i] || one[i] is Undecoded || other[i] is Undecoded);

    string KeyOf(string?[] row) => string.Concat(_compared.Select(i => $"{row[i]?.Length}:{row[i]},"));
}

/// <summary>The net change of a row across files. Without any values, it was inserted and deleted again.</summary>
internal sealed class CombinedChange(RowHistory history, string?[]? old, string?[]? row)
{
    /// <summary>Its changes in the last file that has any.</summary>
    public RowHistory History { get; set; } = history;

    public string?[]? Old => old;

    public string?[]? New { get; set; } = row;
}
