using Primacy.Evidence;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Wal;

namespace Primacy.Export.Decoding;

/// <summary>
/// Tells the columns that the kept primary has added from those that it has altered, which only its own WAL shows.
/// A lost row that does not store a column gets the default of an added one, but not that of an altered one.
/// </summary>
/// <param name="gaps">Gets the columns that stay in doubt.</param>
internal sealed class KeptColumns(TimeSpan timeout, TimeProvider time, List<Gap> gaps, CancellationToken cancellation)
{
    const int RowsMax = 200_000;

    /// <summary>The last value is true if rows that do not store the column are read as NULL.</summary>
    const string ColumnsSql = """
        SELECT ctid, attnum::int4, attname::text, NOT (atthasmissing OR attnotnull) FROM pg_attribute
         WHERE (atthasdef OR atthasmissing) AND attgenerated = '' AND NOT attisdropped
        """;

    Task<BranchChanges?>? _changes;

    /// <summary>Returns the number of columns that a table certainly had at the fork.</summary>
    /// <param name="certain">The number that the catalog proves.</param>
    public async Task<int> CountAsync(ExportedSide side, uint oid, int certain)
    {
        if (
            side.Database.Relations.FirstOrDefault(one => one.Oid == oid) is not { } table
            || side.Wal.Changes.Files.GetValueOrDefault(table.File)?.Rows is not { InsertedCount: > 0 }
        )
            return certain;
        var columns = await side
            .Session.ReadAsync($"{ColumnsSql} AND attrelid = {oid} AND attnum > {certain} ORDER BY attnum DESC")
            .Select(row => (RowPosition.Parse(row.Bytes(0)), row.GetInt32(1), row.GetString(2), row.GetBoolean(3)))
            .ToListAsync(cancellation);
        foreach (var (at, number, name, isNull) in columns)
        {
            var isAltered = await IsUpdatedAsync(side, at);
            if (isAltered is true)
                return number;
            if (isAltered is null && isNull)
                AddGap(side, $"{table.Schema}.{table.Name}", name);
        }
        return certain;
    }

    void AddGap(ExportedSide side, string table, string column) =>
        gaps.Add(
            new(
                GapKind.UnreadDefinitions,
                side.SubjectOf(table),
                $"Lost rows that do not store {table}.{column} in database {side.Database.Name} get its default. "
                    + "If that column is older than the failover, they had NULL."
            )
        );

    /// <summary>Checks whether a row of pg_attribute replaces one of the fork; null if that is unknown.</summary>
    async Task<bool?> IsUpdatedAsync(ExportedSide side, RowPosition at)
    {
        var changes = await (_changes ??= ReadAsync(side.Wal));
        var catalog = side.Database.Relations.FirstOrDefault(one => one.Oid == CatalogFiles.Columns);
        return changes?.Files.GetValueOrDefault(catalog?.File ?? default) is { IsCreated: false } file
            ? file.Rows.Present.Where(row => row.At == at).Select(row => (bool?)row.Origin.HasValue).FirstOrDefault()
            : null;
    }

    async Task<BranchChanges?> ReadAsync(BranchReader lost)
    {
        await using var server = new ComparedServer(new("the primary"), lost.Settings, timeout, time);
        var reader = new BranchReader(server, RowsMax, logsTransactions: false);
        try
        {
            await server.IdentifyAsync(cancellation);
            if (server.Error is not null)
                return null;
            await reader.ReadAsync(lost.Changes.Fork, null, cancellation);
            return reader.FindGaps().Any(gap => gap.Kind is GapKind.MissingWal) ? null : reader.Changes;
        }
        catch (Exception fault) when (DivergenceReader.IsServerError(fault, cancellation))
        {
            return null;
        }
    }
}
