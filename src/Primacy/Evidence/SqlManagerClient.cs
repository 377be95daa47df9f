using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>A client of a manager whose state is read with SQL, over a connection that is kept.</summary>
/// <param name="source">The name of the server in reports; null for its host and port.</param>
internal abstract class SqlManagerClient(
    string manager,
    string? source,
    ConnectionSettings settings,
    TimeSpan timeout,
    TimeProvider time
) : IManagerClient
{
    protected const int MembersMax = 256;

    bool _hasAnswered;

    public QueryDefects? Defects
    {
        get => Connection.Defects;
        init => Connection.Defects = value;
    }

    protected ReconnectingConnection Connection { get; } = new(settings, timeout, time);

    protected ConnectionSettings Settings => settings;

    protected TimeProvider Time => time;

    public virtual async Task<ManagerReport> GetReportAsync(CancellationToken cancellation)
    {
        var empty = new ManagerReport
        {
            Manager = manager,
            Source = source ?? $"{settings.Host}:{settings.Port}",
            At = time.GetUtcNow(),
            Members = [],
        };
        try
        {
            var report = await ReadAsync(empty, cancellation);
            _hasAnswered = true;
            return report;
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            Defects?.Log(e);
            return empty with
            {
                Error = Explain(e) ?? $"cannot be queried: {Connection.Classify(e).Detail}",
                HasNeverAnswered = !_hasAnswered,
                IsStuck = IsStuck(e),
                AcceptsNoClients = AffectsAllClients(e),
                RefusesSessions =
                    AffectsAllClients(e) && e is ServerErrorException { SqlState: not SqlStates.TooManyConnections },
            };
        }
    }

    public ValueTask DisposeAsync() => Connection.DisposeAsync();

    /// <summary>Queries the manager, and adds its members or an error to an empty report.</summary>
    protected abstract Task<ManagerReport> ReadAsync(ManagerReport empty, CancellationToken cancellation);

    /// <summary>Returns the description of an error that has a remedy; null for others.</summary>
    protected abstract string? Explain(Exception error);

    /// <summary>Checks whether an error shows that clients cannot connect through this manager.</summary>
    protected virtual bool AffectsAllClients(Exception error) => false;

    /// <summary>Checks whether an error shows that this manager needs a restart.</summary>
    protected virtual bool IsStuck(Exception error) => false;

    /// <summary>Throws unless a table exists, and only trusted roles own it and the other objects of a query.</summary>
    protected async Task CheckOwnersAsync(string schema, string table, string[] others, CancellationToken cancellation)
    {
        var sql = $"""
            SELECT {ObjectOwners.FindUntrusted("n.oid", [table, .. others])}
              FROM pg_namespace AS n JOIN pg_class AS t ON t.relnamespace = n.oid
             WHERE n.nspname = '{schema}' AND t.relname = '{table}'
            """;
        var rows = (await Connection.QueryAsync(sql, cancellation)).Rows;
        if (rows.Count == 0)
            throw new ServerErrorException(SqlStates.UndefinedTable, $"{schema}.{table} does not exist");
        if (rows[0] is [{ } owner])
            throw ObjectOwners.Refusal(schema, owner, "give them to a superuser with ALTER ... OWNER TO");
    }

    protected static bool IsTableMissing(Exception error) =>
        error is ServerErrorException { SqlState: SqlStates.UndefinedTable or SqlStates.InvalidSchemaName };

    /// <summary>Names the grants that are needed if a query was denied, and not the login; otherwise null.</summary>
    protected string? ExplainDenial(Exception error, string schema, string table) =>
        error is ServerErrorException { SqlState: SqlStates.InsufficientPrivilege, Routine: not "InitPostgres" }
            ? $"cannot be queried, for lack of privileges in the database {settings.Database}: "
                + $"GRANT USAGE ON SCHEMA {schema} TO {settings.QuotedUser}; "
                + $"GRANT SELECT ON {schema}.{table} TO {settings.QuotedUser}"
            : null;
}
