using System.Globalization;
using Primacy.Export.RowComparison;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.Reading;

/// <summary>
/// A read-only transaction in one database. Its snapshot stays the same, so that names, keys and rows match the WAL up
/// to that moment while clients continue to write.
/// </summary>
/// <param name="owner">The connection, or its loan if it is a reserved one.</param>
internal sealed class DatabaseSession(PostgresConnection connection, IAsyncDisposable owner, TimeProvider time)
    : IAsyncDisposable
{
    /// <summary>
    /// row_security makes a query fail that would otherwise hide rows. Views cannot be read, so that a table that was
    /// replaced by one does not run functions with Primacy's rights. Settings that the version lacks are skipped.
    /// The session is idle while the other side is read, but must not hold back VACUUM forever if Primacy is cut off.
    /// With thousands of tables, compiling a query of the catalog would take far longer than running it.
    /// </summary>
    const string Begin = """
        BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
        SET LOCAL row_security = off;
        SET LOCAL datestyle = 'ISO, YMD';
        SET LOCAL intervalstyle = 'postgres';
        SET LOCAL timezone = 'UTC';
        SET LOCAL bytea_output = 'hex';
        SET LOCAL extra_float_digits = 1;
        SET LOCAL constraint_exclusion = off;
        SET LOCAL jit = off;
        SET LOCAL lock_timeout = '1s';
        SET LOCAL max_parallel_workers_per_gather = 0;
        SET LOCAL idle_in_transaction_session_timeout = '10min';
        SELECT set_config(s.name, own.value, true)
          FROM pg_settings AS s
          JOIN (VALUES ('restrict_nonsystem_relation_kind', 'view, foreign-table'),
                       ('transaction_timeout', '0')) AS own (name, value) USING (name);
        """;

    const string EndReading = "ROLLBACK TO reading; RELEASE reading";

    const string SnapshotSql = """
        SELECT pg_current_snapshot()::text,
               CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END::text
        """;

    const string FlushedSql = """
        SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END::text
        """;

    /// <summary>Asynchronous commits are visible before they are flushed, for three times wal_writer_delay.</summary>
    const int FlushAttemptsMax = 10;

    static readonly TimeSpan FlushInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Mapped catalogs have no relfilenode. Large objects are data of users; 2 is the OID of the heap access method.
    /// </summary>
    const string RelationsSql = """
        SELECT c.oid::int8, n.nspname::text, c.relname::text,
               c.relkind = 'r' AND c.relpersistence = 'p' AND (c.oid >= 16384 OR c.relname = 'pg_largeobject'),
               coalesce(nullif(c.reltablespace, 0), d.dattablespace)::int8,
               coalesce(nullif(c.relfilenode, 0), pg_relation_filenode(c.oid), 0)::int8,
               c.relkind = 'r' AND c.relpersistence = 'p' AND c.relam <> 2,
               has_table_privilege(c.oid, 'SELECT'), c.relisshared,
               n.oid IN (SELECT extnamespace FROM pg_extension WHERE extname = 'repmgr'), c.relkind = 'm'
          FROM pg_class AS c
          JOIN pg_namespace AS n ON n.oid = c.relnamespace
          JOIN pg_database AS d ON d.datname = current_database()
         WHERE c.relkind IN ('r', 't', 'm') AND c.relpersistence <> 't'
        """;

    /// <summary>
    /// The planner evaluates the constant parts of a table's indexes and statistics objects, and of the checks of their
    /// domains. Roles that have all rights of Primacy's role gain nothing by that.
    /// </summary>
    const string ForeignFunctionsSql = """
        WITH RECURSIVE used (relation, class, object) AS (
            SELECT indrelid, 'pg_class'::regclass::oid, indexrelid FROM pg_index
             WHERE num_nonnulls(indexprs, indpred) > 0
            UNION SELECT stxrelid, tableoid, oid FROM pg_statistic_ext
            UNION SELECT relation, next.* FROM used, LATERAL (
                SELECT refclassid, refobjid FROM pg_depend
                 WHERE classid = class AND objid = object AND class <> 'pg_proc'::regclass
                   AND refclassid = ANY ('{pg_proc,pg_operator,pg_type}'::regclass[]::oid[])
                UNION ALL SELECT tableoid, oid FROM pg_constraint
                 WHERE class = 'pg_type'::regclass AND contypid = object) AS next)
        SELECT relation::int8, min(p.oid::regprocedure::text)
          FROM used JOIN pg_proc AS p ON class = 'pg_proc'::regclass AND p.oid = object
         WHERE NOT pg_has_role(proowner, current_user, 'USAGE') GROUP BY 1
        """;

    /// <summary>The two lists of a merge may be unlogged, and only repeat its journals.</summary>
    const string UnloggedSql = """
        SELECT c.oid::regclass::text FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
         WHERE c.relkind = 'r' AND c.relpersistence = 'u' AND pg_relation_size(c.oid) > 0
           AND NOT (n.nspname = 'primacy_merge' AND c.relname IN ('transactions', 'keys'))
         ORDER BY 1
        """;

    /// <summary>With a working synchronous standby, each commit waits for a moment.</summary>
    const string WaitingSql = """
        SELECT FROM pg_stat_activity
         WHERE wait_event = 'SyncRep' AND datname = current_database() AND query_start < now() - interval '1 second'
         LIMIT 1
        """;

    const string SequencesSql = """
        SELECT n.nspname::text, c.relname::text,
               has_sequence_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'),
               c.relfilenode::int8, c.oid::int8,
               EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
          FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
         WHERE c.relkind = 'S' AND c.relpersistence = 'p'
        """;

    /// <summary>A server has room for few locks, and a long UNION is slow to plan.</summary>
    const int SequencesPerQuery = 50;

    /// <summary>Rows have only the lower half of an ID. The status of a very old transaction is null.</summary>
    const string CommittedSql = """
        SELECT id FROM ids, CAST(pg_snapshot_xmax(pg_current_snapshot())::text AS int8) AS next,
                       CAST(next - ((next - id) & 4294967295) AS int8) AS whole
         WHERE CASE WHEN whole > 0 THEN coalesce(pg_xact_status(whole::text::xid8), 'committed') = 'committed' END
        """;

    /// <summary>The end of the WAL that contains everything in the snapshot.</summary>
    Lsn _snapshotLsn;

    List<SequenceState>? _sequences;
    List<SequenceState>? _sequencesWithValues;

    public required uint Oid { get; init; }

    public required string Name { get; init; }

    public TransactionSnapshot Snapshot { get; private set; } = null!;

    public static async Task<DatabaseSession> OpenAsync(
        ConnectionSettings settings,
        uint oid,
        string name,
        TimeSpan timeout,
        TimeProvider time,
        ReservedSessions? reserved,
        CancellationToken cancellation
    )
    {
        settings = settings with { Database = name };
        var loan = reserved is null ? null : await reserved.BorrowAsync(settings, cancellation);
        var connection = loan?.Connection ?? await PostgresConnection.OpenAsync(settings, timeout, cancellation);
        connection.MessageBytesMax = 2 * RowSource.RowBytesMax;
        var owner = (IAsyncDisposable?)loan ?? connection;
        var session = new DatabaseSession(connection, owner, time) { Oid = oid, Name = name };
        try
        {
            await connection.QueryAsync(Begin);
            var row = await connection.QueryRowAsync(SnapshotSql);
            session.Snapshot =
                TransactionSnapshot.Parse(row[0] ?? "") ?? throw new InvalidDataException($"its snapshot is {row[0]}");
            session._snapshotLsn = Lsn.Parse(row[1]);
            return session;
        }
        catch
        {
            await session.DisposeAsync();
            throw;
        }
    }

    /// <summary>Reads the relations with rows, and the names of tables whose changes WAL does not show.</summary>
    public async Task<(CatalogDatabase Relations, IReadOnlyList<string> Opaque)> ReadRelationsAsync()
    {
        var relations = new List<CatalogRelation>();
        var opaque = new List<string>();
        var functions = await ReadAsync(ForeignFunctionsSql)
            .ToDictionaryAsync(row => row.GetInt64(0), row => row.GetString(1));
        await foreach (var row in ReadAsync(RelationsSql))
        {
            var (schema, name) = (row.GetString(1), row.GetString(2));
            var file = new RelationFile((uint)row.GetInt64(4), row.GetBoolean(8) ? 0 : Oid, (uint)row.GetInt64(5));
            relations.Add(
                new CatalogRelation((uint)row.GetInt64(0), schema, name, row.GetBoolean(3), file)
                {
                    IsReadable = row.GetBoolean(7),
                    IsOfRepmgr = row.GetBoolean(9),
                    IsView = row.GetBoolean(10),
                    ForeignFunction = functions.GetValueOrDefault(row.GetInt64(0)),
                }
            );
            if (row.GetBoolean(6))
                opaque.Add($"{schema}.{name}");
        }
        return (new CatalogDatabase(Oid, Name, relations), opaque);
    }

    /// <summary>Returns why the changed rows of a table cannot or must not be queried; null if they may.</summary>
    public static string? FindObstacle(ComparedTable table) => FindObstacle(table.One) ?? FindObstacle(table.Other);

    /// <inheritdoc cref="FindObstacle(ComparedTable)"/>
    public static string? FindObstacle(TableChanges table)
    {
        if (!table.HasPositions)
            return "the table was rewritten";
        return table.Relation?.ForeignFunction is { } function
            ? $"a query could run {function} of another role. Connect as its owner, or let a superuser own it"
            : null;
    }

    /// <summary>Returns those transactions that this server had committed at the time of the snapshot.</summary>
    public ValueTask<HashSet<uint>> FindCommittedAsync(IEnumerable<uint> transactions)
    {
        var ids = string.Join(',', transactions.Distinct().Where(Snapshot.Contains));
        return ReadAsync($"WITH ids (id) AS (SELECT unnest('{{{ids}}}'::int8[])) {CommittedSql}")
            .Select(row => (uint)row.GetInt64(0))
            .ToHashSetAsync();
    }

    /// <summary>Checks that neither a table nor one of its indexes is locked or damaged.</summary>
    public async Task<bool> CanQueryAsync(CatalogRelation table) =>
        await TryReadTableAsync(
            this,
            null,
            () => connection.QueryAsync($"SELECT FROM ONLY {SqlText.QuoteName(table)} LIMIT 0")
        )
            is null;

    /// <summary>Reads the names of unlogged tables that contain rows.</summary>
    public ValueTask<List<string>> ReadUnloggedTablesAsync() =>
        ReadAsync(UnloggedSql).Select(row => row.GetString(0)).ToListAsync();

    /// <summary>Checks for commits that are in the WAL, but not visible until a synchronous standby has them.</summary>
    public async Task<bool> HasWaitingCommitsAsync() => await ReadAsync(WaitingSql).AnyAsync();

    /// <summary>Returns the sequences without their values, which takes no locks.</summary>
    public async Task<IReadOnlyList<SequenceState>> ListSequencesAsync() =>
        _sequences ??= await ReadAsync(SequencesSql)
            .Select(row => new SequenceState(
                row.GetString(0),
                row.GetString(1),
                row.GetBoolean(2),
                Value: null,
                (uint)row.GetInt64(3),
                (uint)row.GetInt64(4)
            )
            {
                IsOfExtension = row.GetBoolean(5),
            })
            .ToListAsync();

    /// <summary>Returns the sequences with values that are at least as new as the snapshot.</summary>
    /// <param name="isTrial">True to return the first batch only: each value costs the server a page.</param>
    public async Task<IReadOnlyList<SequenceState>> ReadSequencesAsync(bool isTrial = false)
    {
        if (_sequencesWithValues is { } known)
            return known;
        if (!isTrial)
            return _sequencesWithValues = await ReadSequencesAsync(_ => true);
        var all = await ListSequencesAsync();
        return await ReadValuesAsync([.. all.Where(one => one.IsReadable).Take(SequencesPerQuery)]);
    }

    /// <summary>Returns the selected sequences with their values, and all that the role may not read.</summary>
    public async Task<List<SequenceState>> ReadSequencesAsync(Func<SequenceState, bool> isSelected)
    {
        var all = await ListSequencesAsync();
        List<SequenceState> read = [.. all.Where(one => !one.IsReadable)];
        foreach (var batch in all.Where(one => one.IsReadable && isSelected(one)).Chunk(SequencesPerQuery))
            read.AddRange(await ReadValuesAsync(batch));
        return read;
    }

    /// <summary>
    /// Reads sequences like tables, whose locks end with a savepoint. Those of pg_sequence_last_value would last until
    /// the end of the transaction. A sequence that was dropped or renamed since the snapshot is left out.
    /// </summary>
    async Task<SequenceState[]> ReadValuesAsync(SequenceState[] sequences)
    {
        if (sequences is [])
            return [];
        var queries = sequences.Select(
            (one, index) =>
                $"SELECT {index}, CASE WHEN is_called THEN last_value END "
                + $"FROM {SqlText.QuoteName(one.Schema, one.Name)}"
        );
        try
        {
            var sql = $"SAVEPOINT reading; {string.Join(" UNION ALL ", queries)}; {EndReading}";
            return
            [
                .. from row in (await connection.QueryAsync(sql)).Rows
                select sequences[int.Parse(row[0]!, CultureInfo.InvariantCulture)] with
                {
                    Value = row[1] is { } value ? long.Parse(value, CultureInfo.InvariantCulture) : null,
                },
            ];
        }
        catch (ServerErrorException error) when (error.SqlState is SqlStates.UndefinedTable)
        {
            await EndTableAsync();
            var half = sequences.Length / 2;
            return half == 0
                ? []
                : [.. await ReadValuesAsync(sequences[..half]), .. await ReadValuesAsync(sequences[half..])];
        }
    }

    /// <summary>
    /// Runs a query whose result may be of any size. Types write their values as text themselves: a cast could call a
    /// user's function.
    /// </summary>
    public IAsyncEnumerable<ResultRow> ReadAsync(string sql) => new RowReader(connection).ReadAllAsync(sql);

    /// <summary>
    /// Reads a table on one or two sides, which stay usable if a query fails. Returns the error of a server, without
    /// its message, which may contain values; null if there is none.
    /// </summary>
    public static async Task<string?> TryReadTableAsync(DatabaseSession one, DatabaseSession? other, Func<Task> read)
    {
        await Task.WhenAll(one.BeginTableAsync(), other?.BeginTableAsync() ?? Task.CompletedTask);
        try
        {
            await read();
            return null;
        }
        catch (ServerErrorException error)
        {
            return error.SqlState switch
            {
                "42501" => "permission denied, or row-level security hides rows",
                "42703" => "a column does not exist",
                "55P03" => "the table is locked",
                SqlStates.QueryCanceled => "a query was cancelled, or has exceeded its time limit",
                _ when error.IsLockTableFull => ServerErrorException.FullLockTable,
                var state => $"the server reports error {state}",
            };
        }
        finally
        {
            await Task.WhenAll(one.EndTableAsync(), other?.EndTableAsync() ?? Task.CompletedTask);
        }
    }

    /// <summary>
    /// Marks the start of reading a table, which <see cref="EndTableAsync"/> ends. With its usual costs, the planner
    /// would scan the whole table for each batch of positions.
    /// </summary>
    public Task BeginTableAsync() => connection.QueryAsync("SAVEPOINT reading; SET LOCAL random_page_cost = 0");

    /// <summary>
    /// Releases the lock of a table, for which its clients might wait, and makes the transaction usable again after a
    /// query has failed.
    /// </summary>
    Task<QueryResult> EndTableAsync() => connection.QueryAsync(EndReading);

    /// <summary>Commits without changes: on a fenced server, a rollback would look like a failing client.</summary>
    public async ValueTask DisposeAsync()
    {
        await ReservedSessions.TryQueryAsync(connection, "COMMIT");
        await owner.DisposeAsync();
    }

    /// <summary>
    /// Returns the end of the WAL of the snapshot, or of flushed WAL if only unfinished transactions are missing.
    /// </summary>
    public async Task<Lsn> WaitForFlushAsync(CancellationToken cancellation)
    {
        for (var attempt = 1; ; attempt++)
        {
            var flushed = Lsn.Parse((await connection.QueryRowAsync(FlushedSql))[0]);
            if (flushed >= _snapshotLsn)
                return _snapshotLsn;
            if (attempt == FlushAttemptsMax)
                return flushed;
            await Task.Delay(FlushInterval, time, cancellation);
        }
    }
}

/// <summary>A sequence of a database.</summary>
/// <param name="Value">Its last value; null if it was never used, or was not read.</param>
/// <param name="File">The number of its file.</param>
internal sealed record SequenceState(string Schema, string Name, bool IsReadable, long? Value, uint File, uint Oid)
{
    public bool IsOfExtension { get; init; }
}
