using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Finds the files of the tables that software writes by itself on every primary: the schema of repmgr in any database,
/// the logs of job schedulers, and the configured tables. What cannot be read counts as the work of clients.
/// </summary>
internal sealed class BookkeepingReader(EquatableArray<TablePattern> tables, TimeProvider time)
{
    /// <summary>Each database takes a connection. Those that are known to have bookkeeping come first.</summary>
    const int DatabasesMax = 8;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Any owner of a database can create a schema of that name, but not the extension.</summary>
    const string IsOfRepmgr = "n.oid IN (SELECT extnamespace FROM pg_extension WHERE extname = 'repmgr')";

    /// <summary>True if a result may lack files because a server was slow.</summary>
    public bool HasTimedOut { get; private set; }

    /// <summary>True if a result may lack files for any reason.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>
    /// The files of another server, which were read earlier; null if there are none. Only their databases are read.
    /// </summary>
    public IReadOnlySet<RelationFile>? Known { get; init; }

    /// <summary>
    /// Returns the files that are bookkeeping on all servers. After the fork, a number may mean different tables.
    /// </summary>
    /// <param name="servers">Servers that are identified, and do not stream yet.</param>
    public async Task<IReadOnlySet<RelationFile>> ReadAsync(ComparedServer[] servers, CancellationToken cancellation)
    {
        if (Known is { Count: 0 })
            return Known;
        using var deadline = new Deadline(Timeout, time, cancellation);
        var sides = await Task.WhenAll(servers.Select(server => ReadAsync(server, deadline.Token)));
        HasTimedOut |= deadline.HasExpired;
        return sides.Aggregate(Known ?? sides[0], Enumerable.Intersect).ToHashSet();
    }

    /// <summary>Uses the open connection: a fence waits for this, and a server gets one login at a time.</summary>
    async Task<IEnumerable<RelationFile>> ReadAsync(ComparedServer server, CancellationToken cancellation)
    {
        var databases = await OrNoneAsync(server.QueryRowsAsync(DatabasesSql, cancellation));
        var files = await Task.WhenAll(databases.Select(row => OrNoneAsync(ReadFilesAsync(row[0]!))));
        return files.SelectMany(rows => rows).Select(row => new RelationFile(Oid(row[0]), Oid(row[1]), Oid(row[2])));

        async Task<IReadOnlyList<string?[]>> ReadFilesAsync(string database)
        {
            // A query that is given up must not keep its WAL sender.
            var limit = $"SET LOCAL lock_timeout = {(int)Timeout.TotalMilliseconds}";
            if (database == server.Settings.Database)
                return await server.QueryRowsAsync($"{limit}; {FilesSql(database)}", cancellation);
            var login = server.Settings with { Database = database };
            await using var connection = await PostgresConnection.OpenAsync(login, Timeout, cancellation);
            return (await connection.QueryAsync(FilesSql(database))).Rows;
        }
    }

    string DatabasesSql =>
        $"""
            SELECT datname::text FROM pg_database AS d
            WHERE NOT datistemplate AND datallowconn AND has_database_privilege(oid, 'CONNECT') AND {IsKnownDatabase}
            ORDER BY datname IN ({string.Join(", ", NamedDatabases.Select(SqlLiteral.Of))})
                     OR oid IN (SELECT datid FROM pg_stat_activity WHERE {SessionQueries.IsRepmgr}) IS TRUE DESC, oid
            LIMIT {DatabasesMax + NamedDatabases.Count() - 1}
            """;

    string IsKnownDatabase =>
        Known is null ? "true" : $"oid IN ({string.Join(", ", Known.Select(file => file.Database).Distinct())})";

    IEnumerable<string> NamedDatabases =>
        tables.Select(one => one.Database).OfType<string>().Append("repmgr").Distinct();

    /// <summary>A table includes its partitions, its TOAST table and the sequences of its columns.</summary>
    string FilesSql(string database)
    {
        var conditions = tables
            .Concat(JobLogs.Tables)
            .Where(one => one.Database is null || one.Database == database)
            .Select(one =>
                $"(n.nspname = {SqlLiteral.Of(one.Schema)}"
                + (one.Name is { } name ? $" AND c.relname = {SqlLiteral.Of(name)})" : ")")
            );
        return $"""
            WITH RECURSIVE listed AS (
                SELECT c.oid FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
                WHERE {string.Join(" OR ", conditions.Append(IsOfRepmgr))}
                UNION SELECT i.inhrelid FROM pg_inherits AS i JOIN listed ON i.inhparent = listed.oid
            ), parts AS (
                SELECT oid FROM listed
                UNION SELECT reltoastrelid FROM pg_class JOIN listed USING (oid)
                UNION SELECT objid FROM pg_depend JOIN listed ON refobjid = listed.oid
                      WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype = 'i'
                UNION SELECT refobjid FROM pg_depend JOIN pg_attrdef AS a ON a.oid = objid JOIN listed ON a.adrelid = listed.oid
                      WHERE classid = 'pg_attrdef'::regclass AND refobjid IN (SELECT seqrelid FROM pg_sequence)
            )
            SELECT coalesce(nullif(c.reltablespace, 0), d.dattablespace)::text, d.oid::text, c.relfilenode::text
            FROM pg_class AS c JOIN parts USING (oid) JOIN pg_database AS d ON d.datname = current_database()
            WHERE c.relfilenode >= 16384
            """;
    }

    async Task<IReadOnlyList<string?[]>> OrNoneAsync(Task<IReadOnlyList<string?[]>> query)
    {
        try
        {
            return await query;
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            HasFailed = true;
            // The server has the same limit, and its error can arrive before the deadline's timer has fired.
            if (ProbeFailureClassifier.Classify(fault, "").Failure is ProbeFailure.TimedOut)
                HasTimedOut = true;
            return [];
        }
    }

    static uint Oid(string? text) => uint.Parse(text ?? "", NumberStyles.None, CultureInfo.InvariantCulture);
}
