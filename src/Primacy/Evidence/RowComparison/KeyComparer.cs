using Npgsql;
using Primacy.Analysis;
using Primacy.RowComparison;

namespace Primacy.Evidence.RowComparison;

/// <summary>
/// Finds unique keys that different rows of a table got on two sides, so that not both rows can be kept.
/// </summary>
internal sealed class KeyComparer(DatabaseSession one, DatabaseSession other)
{
    /// <summary>Rows per query. They are read by position, which needs no index and no scan of the table.</summary>
    public const int RowsPerQuery = 10_000;

    /// <summary>
    /// One row per column of a valid unique index; then the condition of a partial index, whether NULLs are equal, and
    /// whether the index uses functions, operators or domains that are not part of PostgreSQL. Those are not called,
    /// because they would run with the rights of Primacy's role.
    /// </summary>
    const string IndexesSql = """
        SELECT i.indexrelid::int8, i.indexrelid::regclass::text, pg_get_indexdef(i.indexrelid, k, true),
               pg_get_expr(i.indpred, i.indrelid), coalesce(to_jsonb(i) ->> 'indnullsnotdistinct' = 'true', false),
               EXISTS (SELECT FROM pg_depend AS d
                        WHERE d.classid = 'pg_class'::regclass AND d.objid = i.indexrelid
                          AND (d.refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
                               OR d.refclassid = 'pg_type'::regclass
                                  AND d.refobjid IN (SELECT oid FROM pg_type WHERE typtype = 'd')))
          FROM pg_index AS i, generate_series(1, i.indnkeyatts) AS k
         WHERE i.indisunique AND i.indisvalid AND i.indrelid =
        """;

    readonly List<string> _gaps = [];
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
        if (!table.One.HasPositions || !table.Other.HasPositions)
        {
            _gaps.Add($"New keys of {table.Schema}.{table.Name} were not compared, because the table was rewritten.");
            return null;
        }
        // The rows of new tables do not count towards the limit while WAL is read.
        if (Math.Max(table.One.Inserted, table.Other.Inserted) > DivergenceReader.SizeMaxDefault)
        {
            _gaps.Add($"New keys of {table.Schema}.{table.Name} were not compared, because there are too many.");
            return null;
        }
        await Task.WhenAll(one.BeginTableAsync(), other.BeginTableAsync());
        try
        {
            var clashes = new List<KeyClash>();
            foreach (var key in await ReadIndexesAsync(first))
                await FindAsync(key, table, clashes);
            return clashes;
        }
        catch (PostgresException e)
        {
            _gaps.Add($"New keys of {table.Schema}.{table.Name} were not compared: {DatabaseSession.Describe(e)}.");
            return null;
        }
        finally
        {
            await Task.WhenAll(one.EndTableAsync(), other.EndTableAsync());
        }
    }

    /// <summary>Returns what could not be compared, one sentence each.</summary>
    public IEnumerable<string> FindGaps() =>
        _unreadable == 0
            ? _gaps
            : _gaps.Append(
                $"New keys of {HumanReadable.Count(_unreadable, "table")} in database {one.Name} were not compared, "
                    + "because Primacy's role may not read them. Grant it pg_read_all_data, or SELECT on each table."
            );

    static bool HasNew(TableChanges changes) => changes.Inserted + changes.Updated > 0;

    async Task FindAsync(UniqueKey key, ComparedTable table, List<KeyClash> clashes)
    {
        var sides = await Task.WhenAll(
            ReadKeysAsync(one, table.One, key).ToListAsync().AsTask(),
            ReadKeysAsync(other, table.Other, key).ToListAsync().AsTask()
        );
        var rows = new Dictionary<string, ChangedRow>(sides[0].Count);
        foreach (var (text, row) in sides[0])
            rows[text] = row;
        foreach (var (text, row) in sides[1])
        {
            // The same row with the same key on both sides is no clash, even if both have changed it.
            if (rows.TryGetValue(text, out var first) && (first.Origin is null || first.Origin != row.Origin))
                clashes.Add(new KeyClash(first.At, row.At));
        }
    }

    async Task<IReadOnlyList<UniqueKey>> ReadIndexesAsync(CatalogRelation table)
    {
        var columns = new List<(long Index, string Expression, string? Condition, bool HasEqualNulls)>();
        await foreach (var row in one.ReadAsync($"{IndexesSql} {table.Oid} ORDER BY 1, k"))
        {
            if (row.GetBoolean(5))
                _gaps.Add($"New keys of index {row.GetString(1)} were not compared, because it uses own functions.");
            else
                columns.Add(
                    (row.GetInt64(0), row.GetString(2), row.IsNull(3) ? null : row.GetString(3), row.GetBoolean(4))
                );
        }
        return
        [
            .. columns
                .GroupBy(column => column.Index)
                .Select(index => new UniqueKey(
                    [.. index.Select(column => column.Expression)],
                    index.First().Condition,
                    index.First().HasEqualNulls
                )),
        ];
    }

    /// <summary>Reads the keys of the inserted and updated rows.</summary>
    static async IAsyncEnumerable<(string Key, ChangedRow Row)> ReadKeysAsync(
        DatabaseSession session,
        TableChanges changes,
        UniqueKey key
    )
    {
        var sql =
            $"SELECT ctid, ROW({string.Join(", ", key.Expressions)})::text "
            + $"FROM ONLY {SqlText.QuoteName(changes.Relation!)} WHERE {key.Filter}";
        if (changes.Rows is not { } rows)
        {
            await foreach (var row in session.ReadAsync(sql))
                yield return (row.GetString(1), new ChangedRow(RowPosition.Parse(row.GetString(0)), null));
            yield break;
        }
        foreach (var some in rows.Present.Chunk(RowsPerQuery))
        {
            var rowsByPosition = new Dictionary<RowPosition, ChangedRow>(some.Length);
            foreach (var row in some)
                rowsByPosition[row.At] = row;
            var positions = SqlText.TidArray(some.Select(row => row.At.ToString()));
            await foreach (var row in session.ReadAsync($"{sql} AND ctid = ANY ({positions})"))
                yield return (row.GetString(1), rowsByPosition[RowPosition.Parse(row.GetString(0))]);
        }
    }

    /// <summary>The expressions of a unique index, and the condition of a partial one.</summary>
    sealed record UniqueKey(IReadOnlyList<string> Expressions, string? Condition, bool HasEqualNulls)
    {
        /// <summary>Selects the rows in the index. Those with a NULL in their key never clash by default.</summary>
        public string Filter =>
            string.Join(
                " AND ",
                Expressions
                    .Where(_ => !HasEqualNulls)
                    .Select(expression => $"({expression}) IS NOT NULL")
                    .Append($"({Condition ?? "true"})")
            );
    }
}

/// <summary>Two different rows with the same unique key.</summary>
/// <param name="One">Position on the first side.</param>
/// <param name="Other">Position on the second side.</param>
internal readonly record struct KeyClash(RowPosition One, RowPosition Other);
