using Primacy.Analysis;
using Primacy.Export.RowComparison;
using Primacy.Postgres;

namespace Primacy.Export.Reading;

/// <summary>
/// Finds unique keys that different rows of a table got on two sides, so that not both rows can be kept.
/// </summary>
internal sealed class KeyComparer(DatabaseSession one, DatabaseSession other)
{
    /// <summary>Rows per query. They are read by position, which needs no index and no scan of the table.</summary>
    public const int RowsPerQuery = 10_000;

    readonly List<Gap> _gaps = [];
    int _unreadable;

    /// <summary>Returns the clashing keys of a table; null if they are unknown.</summary>
    public async Task<IReadOnlyList<KeyClash>?> FindAsync(ComparedTable table)
    {
        if (table.One.Relation is not { } first || table.Other.Relation is not { } second)
            return [];
        if (!HasNew(table.One) || !HasNew(table.Other))
            return [];
        if (!first.IsReadable || !second.IsReadable)
        {
            _unreadable++;
            return null;
        }
        var name = $"{table.Schema}.{table.Name}";
        // The rows of new tables do not count towards the limit while WAL is read.
        var hasTooMany = Math.Max(table.One.Inserted, table.Other.Inserted) > DivergenceReader.SizeMaxDefault;
        if ((DatabaseSession.FindObstacle(table) ?? (hasTooMany ? "there are too many" : null)) is { } obstacle)
        {
            _gaps.Add(
                new(
                    GapKind.UncomparedKeys,
                    $"{one.Name}/{name}",
                    $"New keys of {name} were not compared, because {obstacle}."
                )
            );
            return null;
        }
        var (keys, clashes) = (Enumerable.Empty<UniqueKey>(), new List<KeyClash>());
        var isComplete = await TryAsync(name, async () => keys = await ReadKeysAsync(first, second));
        // A key fails if the other side lacks its column. The remaining ones still count.
        foreach (var key in keys)
            isComplete &= await TryAsync($"index {key.Index}", () => FindAsync(key, table, clashes));
        return isComplete || clashes.Count > 0 ? clashes : null;
    }

    /// <summary>Returns what could not be compared.</summary>
    public IEnumerable<Gap> FindGaps() =>
        _unreadable == 0
            ? _gaps
            : _gaps.Append(
                new(
                    GapKind.UncomparedKeys,
                    one.Name,
                    $"New keys of {HumanReadable.Count(_unreadable, "table")} in database {one.Name} were not compared, "
                        + "because Primacy's role may not read them. Grant it pg_read_all_data, or SELECT on each table.",
                    _unreadable
                )
            );

    static bool HasNew(TableChanges changes) => changes.Inserted + changes.Updated > 0;

    /// <summary>Runs queries on both sides. Returns false after adding a gap if a server reports an error.</summary>
    async Task<bool> TryAsync(string subject, Func<Task> read)
    {
        if (await DatabaseSession.TryReadTableAsync(one, other, read) is not { } error)
            return true;
        _gaps.Add(
            new(GapKind.UncomparedKeys, $"{one.Name}/{subject}", $"New keys of {subject} were not compared: {error}.")
        );
        return false;
    }

    async Task FindAsync(UniqueKey key, ComparedTable table, List<KeyClash> clashes)
    {
        // Only the keys of the side with fewer are kept in memory.
        var isOneKept = table.One.Inserted + table.One.Updated <= table.Other.Inserted + table.Other.Updated;
        var (ones, others) = (ReadValuesAsync(one, table.One, key), ReadValuesAsync(other, table.Other, key));
        var rows = new Dictionary<string, ChangedRow>();
        await foreach (var (text, row) in isOneKept ? ones : others)
            rows[text] = row;
        await foreach (var (text, row) in isOneKept ? others : ones)
        {
            // The same row with the same key on both sides is no clash, even if both have changed it.
            if (rows.TryGetValue(text, out var kept) && (kept.Origin is null || kept.Origin != row.Origin))
                clashes.Add(isOneKept ? new KeyClash(kept.At, row.At) : new KeyClash(row.At, kept.At));
        }
    }

    /// <summary>Returns the keys that can be read. An index may exist on one side only.</summary>
    async Task<IEnumerable<UniqueKey>> ReadKeysAsync(CatalogRelation first, CatalogRelation second)
    {
        var sides = await Task.WhenAll(UniqueKey.ReadAsync(one, first), UniqueKey.ReadAsync(other, second));
        var keys = sides.SelectMany(side => side).DistinctBy(key => (key.Text, key.Filter)).ToArray();
        foreach (var key in keys.Where(key => key.UsesOwnFunctions))
            _gaps.Add(
                new(
                    GapKind.UncomparedKeys,
                    $"{one.Name}/{key.Index}",
                    $"New keys of index {key.Index} were not compared, because it uses own functions."
                )
            );
        return keys.Where(key => !key.UsesOwnFunctions);
    }

    /// <summary>Reads the keys of the inserted and updated rows.</summary>
    static async IAsyncEnumerable<(string Key, ChangedRow Row)> ReadValuesAsync(
        DatabaseSession session,
        TableChanges changes,
        UniqueKey key
    )
    {
        var sql = $"SELECT ctid, {key.Text} FROM ONLY {SqlText.QuoteName(changes.Relation!)} WHERE {key.Filter}";
        if (changes.Rows is not { } rows)
        {
            await foreach (var row in session.ReadAsync(sql))
                yield return (row.GetString(1), new ChangedRow(RowPosition.Parse(row.Bytes(0)), null));
            yield break;
        }
        foreach (var some in rows.Present.Chunk(RowsPerQuery))
        {
            var rowsByPosition = new Dictionary<RowPosition, ChangedRow>(some.Length);
            foreach (var row in some)
                rowsByPosition[row.At] = row;
            var positions = SqlText.TidArray(some.Select(row => row.At));
            await foreach (var row in session.ReadAsync($"{sql} AND ctid = ANY ({positions})"))
                yield return (row.GetString(1), rowsByPosition[RowPosition.Parse(row.Bytes(0))]);
        }
    }
}

/// <summary>Two different rows with the same unique key.</summary>
/// <param name="One">Position on the first side.</param>
/// <param name="Other">Position on the second side.</param>
internal readonly record struct KeyClash(RowPosition One, RowPosition Other);
