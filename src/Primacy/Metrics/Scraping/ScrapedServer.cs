using Primacy.Metrics.Collectors;
using Primacy.Postgres;
using Primacy.Postgres.Pipelining;
using Primacy.Topology;

namespace Primacy.Metrics.Scraping;

/// <summary>The state of a scraped server: its version and role, and a connection to each database.</summary>
internal sealed class ScrapedServer(
    ScrapeTarget target,
    ExporterOptions options,
    AdmissionControl admission,
    TimeProvider time
) : IScrapedServer, IAsyncDisposable
{
    const string IdentificationSql =
        "SELECT current_setting('server_version_num'), CASE WHEN pg_catalog.pg_is_in_recovery() THEN 't' END";

    /// <summary>An old version of an extension may lack its function, which any role could then create.</summary>
    static readonly string ExtensionsSql = $"""
        SELECT e.extname, e.extnamespace::regnamespace, {ObjectOwners.FindUntrusted("e.extnamespace", [])}
          FROM pg_extension AS e
          JOIN pg_depend AS d ON (d.classid, d.refobjid, d.deptype) = ('pg_proc'::regclass, e.oid, 'e')
          JOIN pg_proc AS p ON p.oid = d.objid AND p.pronamespace = e.extnamespace
         WHERE (e.extname, p.proname) IN (('pg_stat_statements', 'pg_stat_statements'),
                                          ('pg_buffercache', 'pg_buffercache_summary'))
        """;

    const string OtherDatabasesSql = """
        SELECT datname FROM pg_catalog.pg_database
         WHERE datallowconn AND NOT datistemplate AND datname <> current_database() ORDER BY datname
        """;

    readonly Dictionary<string, PipelinedSession> _sessions = [];
    readonly Dictionary<string, (string Name, string? UntrustedOwner)> _extensionSchemas = [];

    public ServerVersion Version { get; private set; }

    public ServerRole Role { get; private set; }

    public IReadOnlyList<string> Databases { get; private set; } = [target.Connection.Database];

    /// <summary>The monotonic timestamp of the last attempt to connect; 0 if there was none.</summary>
    public long LastConnectAttempt => _sessions.GetValueOrDefault(target.Connection.Database)?.LastConnectAttempt ?? 0;

    public StatementFilter Statements => options.Statements;

    public bool IsExcluded(string database) => options.Databases.Exclude.Contains(database);

    public string SchemaOf(string extension) =>
        _extensionSchemas.GetValueOrDefault(extension) switch
        {
            ({ } schema, { } owner) => throw ObjectOwners.Refusal(
                schema,
                owner,
                "as a superuser, run CREATE SCHEMA stats; GRANT USAGE ON SCHEMA stats TO PUBLIC; "
                    + $"ALTER EXTENSION {extension} SET SCHEMA stats"
            ),
            var (schema, _) => schema ?? "pg_catalog",
        };

    /// <summary>
    /// Reads version, role, extensions and databases. Returns the error message if the server cannot be reached.
    /// </summary>
    public async Task<string?> IdentifyAsync(CancellationToken cancellation)
    {
        var budget = new TimeBudget(target.ConnectTimeout);
        var identification = new PipelinedQuery(
            "identification",
            IdentificationSql,
            row =>
            {
                Version = new ServerVersion((int)row.Number(0, 0));
                Role = row.IsNull(1) ? ServerRole.Primary : ServerRole.Standby;
            },
            budget
        );
        var databases = new List<string> { target.Connection.Database };
        var others = new PipelinedQuery(
            "databases",
            OtherDatabasesSql,
            row =>
            {
                if (row.Text(0) is { } name && options.Databases.Includes(name))
                    databases.Add(name);
            },
            budget
        );
        var extensions = new PipelinedQuery(
            "extensions",
            ExtensionsSql,
            row => _extensionSchemas[row.Label(0)] = (row.Label(1), row.Text(2)),
            budget
        );
        _extensionSchemas.Clear();
        PipelinedQuery[] queries = options.Databases.IsDiscoveryEnabled
            ? [identification, extensions, others]
            : [identification, extensions];
        await SessionOf(target.Connection.Database).ExecuteAsync(queries, cancellation);
        if ((identification.Failure ?? extensions.Failure ?? others.Failure) is { } failure)
            return failure.Message;
        Databases = databases;
        foreach (var removed in _sessions.Keys.Except(databases).ToArray())
        {
            if (_sessions.Remove(removed, out var session))
                await session.DisposeAsync();
        }
        return null;
    }

    /// <summary>Runs the queries, database by database. Failures are recorded in the query concerned.</summary>
    public async Task QueryAsync(
        IEnumerable<(string Database, PipelinedQuery Query)> queries,
        CancellationToken cancellation
    )
    {
        foreach (var database in queries.GroupBy(one => one.Database))
            await SessionOf(database.Key).ExecuteAsync(database.Select(one => one.Query), cancellation);
    }

    /// <summary>Closes all connections; they are reopened on demand.</summary>
    public async Task DisconnectAsync()
    {
        foreach (var session in _sessions.Values)
            await session.DisconnectAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var session in _sessions.Values)
            await session.DisposeAsync();
        _sessions.Clear();
    }

    PipelinedSession SessionOf(string database)
    {
        if (_sessions.TryGetValue(database, out var known))
            return known;
        var settings = target.Connection with { Database = database };
        return _sessions[database] = new(settings, target.ConnectTimeout, options.Times.Collector, admission, time);
    }
}
