using Primacy.Analysis;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// Finds the transactions in WAL that have dropped or truncated a table, dropped or converted a column, or updated or
/// deleted several rows. It keeps the last few for each table, kind and size, so that periodic jobs hide nothing else.
/// </summary>
/// <param name="databases">The databases to search, by their OIDs.</param>
internal sealed class DestructionSearch(Dictionary<uint, TableNames> databases, Decompressor zstd)
{
    /// <summary>The least number of rows that is listed, and the ratio of two classes of sizes.</summary>
    const int RowsMin = 5;

    /// <summary>Similar transactions within this time of each other are one series, such as a script's.</summary>
    const long PauseMicroseconds = 60_000_000;

    const int KeptMax = 3;
    const long PageBytesMax = 64 << 20;

    readonly RowDecoder _catalogs = new(
        (file, _) => databases.GetValueOrDefault(file.Database)?.FindLayout(file.Number) is not null,
        zstd,
        PageBytesMax
    );

    /// <summary>The number of rows for each effect of the open transactions and subtransactions.</summary>
    readonly Dictionary<uint, Dictionary<Effect, long>> _open = [];
    readonly Dictionary<(Effect Effect, int Size), List<Series>> _committed = [];

    enum Kind
    {
        DeletedRows,
        UpdatedRows,
        DroppedTable,
        DroppedColumn,
        ConvertedColumn,

        /// <summary>A truncation, unless the transaction also has a <see cref="Rewrite"/> of the table.</summary>
        NewFile,
        Rewrite,

        /// <summary>A change of pg_class on a page whose image precedes the WAL.</summary>
        Unknown,
    }

    /// <summary>The time of the first commit, in microseconds since 2000; null if there is none.</summary>
    public long? FirstCommit { get; private set; }

    public long LastCommit { get; private set; }

    /// <summary>Earlier commits are ignored.</summary>
    public Topology.Lsn Start { get; init; }

    public void Add(in WalRecord record)
    {
        foreach (var change in _catalogs.Decode(record))
        {
            if (FindEffect(change) is not { } effect)
                continue;
            if (!_open.TryGetValue(record.TransactionId, out var effects))
                _open[record.TransactionId] = effects = [];
            effects[effect] = effects.GetValueOrDefault(effect) + 1;
        }
        if (record.ResourceManager is ResourceManager.Transaction && TransactionEnd.TryRead(record, out var end))
            AddEnd(end, isSearched: record.Lsn >= Start);
    }

    /// <summary>Returns the transactions with their changes in words: DDL first, and then by size.</summary>
    public IEnumerable<(RecordedCommit Commit, string[] Changes)> List() =>
        from effect in _committed
        from series in effect.Value
        let names = databases[effect.Key.Effect.Database]
        from member in new[] { series.First, series.Largest }.Distinct()
        let text = Describe(names, effect.Key.Effect, member.Rows)
        where text is not null
        let rank = member == series.First ? "first" : "largest"
        let more = series.Count > 1 ? $" (the {rank} of {series.Count} similar transactions)" : ""
        group (Text: $"{text} in {names.Database}{more}", effect.Key.Size) by member.Commit into transaction
        orderby transaction.Max(one => one.Size) descending, transaction.Key.At descending
        select (transaction.Key, transaction.Select(one => one.Text).ToArray());

    static string? Describe(TableNames names, Effect effect, long rows) =>
        (effect.Kind, effect.IsOfRows ? names.DescribeFile(effect.Number) : names.FindTable(effect.Number)) switch
        {
            (Kind.Unknown, _) => "dropped, truncated or rewrote a relation",
            (_, null) => null,
            (Kind.DeletedRows, var table) => $"deleted {HumanReadable.Count(rows, "row")} of {table}",
            (Kind.UpdatedRows, var table) => $"updated {HumanReadable.Count(rows, "row")} of {table}",
            (Kind.DroppedTable, var table) => $"dropped {table}",
            (Kind.DroppedColumn, var table) => $"dropped the column {effect.Column} of {table}",
            (Kind.ConvertedColumn, var table) => $"changed the type of {table}.{effect.Column}",
            (Kind.NewFile, var table) => $"truncated {table}",
            _ => null,
        };

    static Effect? FindEffectOnColumn(uint database, StoredCatalogRow old, StoredCatalogRow row)
    {
        var dropped = new Effect(database, Kind.DroppedColumn, row.GetNumber("attrelid"), old.GetText("attname"));
        if (row.Differs(old, "attisdropped"))
            return dropped;
        var isConverted = row.Differs(old, "atttypid") || row.Differs(old, "atttypmod");
        return isConverted ? dropped with { Kind = Kind.ConvertedColumn } : null;
    }

    Effect? FindEffectOnTable(StoredChange change, StoredCatalogRow? old, StoredCatalogRow? row)
    {
        var database = change.File.Database;
        var names = databases[database];
        foreach (var version in new[] { old, row }.OfType<StoredCatalogRow>())
            names.Add(version);
        if (change.Operation is RowOperation.Insert)
            return row?.GetNumber("relrewrite") is > 0 and var rewritten
                ? new(database, Kind.Rewrite, rewritten)
                : null;
        if (old is null)
            return new(database, Kind.Unknown, 0);
        if (names.FindTable(old.Oid) is null)
            return null;
        if (row is null)
            return new(database, Kind.DroppedTable, old.Oid);
        var hasNewFile = row.Differs(old, "relfilenode") && !row.Differs(old, "reltablespace");
        return hasNewFile ? new(database, Kind.NewFile, old.Oid) : null;
    }

    Effect? FindEffect(StoredChange change)
    {
        var (database, file) = (change.File.Database, change.File.Number);
        if (!databases.TryGetValue(database, out var names))
            return null;
        if (names.FindLayout(file) is not { } layout)
            return change.Operation switch
            {
                RowOperation.Delete => new(database, Kind.DeletedRows, file),
                RowOperation.Update => new(database, Kind.UpdatedRows, file),
                _ => null,
            };
        var old = change.Old is null ? null : StoredCatalogRow.Split(change.Old, layout);
        var row = change.New is null ? null : StoredCatalogRow.Split(change.New, layout);
        if (names.FindRelation(file) == CatalogFiles.Relations)
            return FindEffectOnTable(change, old, row);
        return old is null || row is null ? null : FindEffectOnColumn(database, old, row);
    }

    void AddEnd(in TransactionEnd end, bool isSearched)
    {
        var effects = _open.Remove(end.TransactionId, out var own) ? own : [];
        for (var i = 0; i < end.SubtransactionCount; i++)
        {
            foreach (var (effect, rows) in _open.Remove(end.Subtransaction(i), out var part) ? part : [])
                effects[effect] = effects.GetValueOrDefault(effect) + rows;
        }
        if (!isSearched || end is not { IsCommit: true, IsValid: true })
            return;
        FirstCommit ??= end.At;
        LastCommit = end.At;
        foreach (var (effect, rows) in effects)
        {
            var isHarmless = effect.Kind switch
            {
                Kind.NewFile => effects.ContainsKey(effect with { Kind = Kind.Rewrite }),
                Kind.Unknown => !end.DropsFiles,
                _ => effect.IsOfRows && rows < RowsMin,
            };
            if (!isHarmless)
                Keep(effect, new(end.TransactionId, end.At), rows);
        }
    }

    void Keep(Effect effect, RecordedCommit commit, long rows)
    {
        var key = (effect, effect.IsOfRows ? (int)Math.Log(rows, RowsMin) : int.MaxValue);
        if (!_committed.TryGetValue(key, out var kept))
            _committed[key] = kept = [];
        var member = new Member(commit, rows);
        if (kept is [.., var last] && commit.At - last.LastAt < PauseMicroseconds)
            kept[^1] = last with
            {
                Count = last.Count + 1,
                LastAt = commit.At,
                Largest = effect.IsOfRows && rows > last.Largest.Rows ? member : last.Largest,
            };
        else
            kept.Add(new(member, member, Count: 1, commit.At));
        if (kept.Count > KeptMax)
            kept.RemoveAt(0);
    }

    /// <param name="Number">The file of changed rows, or else the OID of a table.</param>
    readonly record struct Effect(uint Database, Kind Kind, uint Number, string? Column = null)
    {
        public bool IsOfRows => Kind is Kind.DeletedRows or Kind.UpdatedRows;
    }

    readonly record struct Member(RecordedCommit Commit, long Rows);

    /// <summary>
    /// Transactions with one effect and a similar size. If a script was wrong, a restore has to stop before the first.
    /// Among ordinary work, the largest may be the mistake.
    /// </summary>
    sealed record Series(Member First, Member Largest, long Count, long LastAt);
}
