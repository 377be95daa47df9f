using Primacy.Export.Reading;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Archive;

/// <summary>Finds the transactions in the primary's own WAL before which a restore may have to stop.</summary>
internal static class RestoreTargetFinder
{
    /// <summary>An archive can hold weeks, and a mistake is usually among its last files.</summary>
    public const int SegmentsMax = 1_000;

    const string DatabasesSql = "SELECT oid::int8, datname::text FROM pg_database WHERE datallowconn";

    const string RelationsSql = """
        SELECT oid::int8, relnamespace::int8, relname::text, relkind = 'r',
               coalesce(nullif(relfilenode, 0), pg_relation_filenode(oid), 0)::int8
          FROM pg_class WHERE relkind IN ('r', 't', 'm') AND relpersistence = 'p'
        """;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <param name="start">The position before which no commit is wanted.</param>
    public static async Task<RestoreTargetList> FindAsync(
        RecordedServer own,
        Lsn start,
        ConnectionSettings primary,
        Action<string> warn,
        CancellationToken cancellation
    )
    {
        var search = new DestructionSearch(await ReadDatabasesAsync(primary, warn, cancellation), Zstd.Decompress)
        {
            Start = start,
        };
        var reader = new WalReader(
            Lsn.Max(own.Wal.FindLastSegments(SegmentsMax), start.SegmentStart(own.Info.SegmentBytes))
        );
        while (reader.Error is null && own.Wal.TryReadInto(reader, new(ulong.MaxValue)))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
                search.Add(reader.Current);
        }
        if (reader.Error is not null && reader.Position <= own.Info.FlushedLsn)
            warn($"the search for destructive transactions has ended early: {reader.Error}");
        var targets = search
            .List()
            .Select(one => new RestoreTarget(
                one.Commit.Transaction,
                own.Info.Timeline!.Value.Value,
                TimePrinter.PrintTimestamp(one.Commit.At),
                one.Changes
            ));
        var last = TimePrinter.PrintTimestamp(search.LastCommit);
        return new(
            search.FirstCommit is { } first ? $"{TimePrinter.PrintTimestamp(first)} to {last}" : null,
            [.. targets]
        );
    }

    static async Task<Dictionary<uint, TableNames>> ReadDatabasesAsync(
        ConnectionSettings primary,
        Action<string> warn,
        CancellationToken cancellation
    )
    {
        await using var first = await PostgresConnection.OpenAsync(primary, Timeout, cancellation);
        Dictionary<uint, TableNames> databases = [];
        foreach (var (oid, name) in await ReadNamesAsync(first, DatabasesSql))
        {
            try
            {
                await using var connection = await PostgresConnection.OpenAsync(
                    primary with
                    {
                        Database = name,
                    },
                    Timeout,
                    cancellation
                );
                databases[oid] = await ReadTablesAsync(connection, name);
            }
            catch (ServerErrorException fault)
            {
                warn($"the database {name} is not searched: {ConnectionErrors.Describe(fault)}");
            }
        }
        return databases;
    }

    static async Task<TableNames> ReadTablesAsync(PostgresConnection connection, string database)
    {
        Dictionary<uint, List<StoredColumn>> layouts = [];
        foreach (var catalog in (uint[])[CatalogFiles.Relations, CatalogFiles.Columns])
            layouts[catalog] = await UnappliedReader.ReadColumnsAsync(new RowReader(connection).ReadAllAsync, catalog);
        var schemas = await ReadNamesAsync(connection, "SELECT oid::int8, nspname::text FROM pg_namespace");
        var names = new TableNames(database, schemas, layouts);
        await foreach (var row in new RowReader(connection).ReadAllAsync(RelationsSql))
            names.Add(
                (uint)row.GetInt64(0),
                (uint)row.GetInt64(4),
                (uint)row.GetInt64(1),
                row.GetBoolean(3) ? row.GetString(2) : null
            );
        return names;
    }

    static ValueTask<Dictionary<uint, string>> ReadNamesAsync(PostgresConnection connection, string sql) =>
        new RowReader(connection)
            .ReadAllAsync(sql)
            .ToDictionaryAsync(row => (uint)row.GetInt64(0), row => row.GetString(1));
}

/// <param name="Period">The times of the first and the last commit that was read; null if there was none.</param>
/// <param name="Targets">DDL first, and then by size.</param>
internal sealed record RestoreTargetList(string? Period, IReadOnlyList<RestoreTarget> Targets);

/// <summary>A destructive transaction, with the values for recovery_target_xid, _timeline and _time.</summary>
internal sealed record RestoreTarget(long Id, long Timeline, string Committed, IReadOnlyList<string> Changes);
