using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>
/// Queries one member's copy of repmgr's metadata. It is a replicated table, so it belongs to the member's branch of
/// history: after a split there are two versions, and neither has a quorum.
/// </summary>
/// <param name="instance">The member.</param>
/// <param name="settings">Connection settings of the member, with repmgr's database.</param>
/// <param name="timeout">Time limit of a query.</param>
/// <param name="time">The clock.</param>
internal sealed class RepmgrClient(
    InstanceId instance,
    ConnectionSettings settings,
    TimeSpan timeout,
    TimeProvider time
) : IManagerClient
{
    const int MembersMax = 256;

    /// <summary>
    /// The schema always has this name. See https://www.repmgr.org/docs/current/repmgr-administration-manual.html.
    /// </summary>
    static readonly string Query = string.Create(
        CultureInfo.InvariantCulture,
        $"""
        SELECT node_name::text, type::text, active, left(conninfo, 2000),
            has_function_privilege(to_regprocedure('repmgr.repmgrd_is_paused()')::oid, 'EXECUTE')
        FROM repmgr.nodes ORDER BY node_id LIMIT {MembersMax}
        """
    );

    /// <summary>Ten minutes of polls. Each failed call is an error in the server's log.</summary>
    const int PollsAfterPauseError = 300;

    readonly ReconnectingConnection _connection = new(settings, timeout, time);

    int _pollsWithoutPause;

    RepmgrEventReader Events => field ??= new(_connection, time);

    public async Task<ManagerReport> GetReportAsync(CancellationToken cancellation)
    {
        var queriedAt = time.GetUtcNow();
        try
        {
            var result = await _connection.QueryAsync(Query, cancellation);
            EquatableArray<ReportedMember> nodes = [.. result.Rows.Select(ReadMember)];
            return nodes.Count > 0
                ? CreateReport(queriedAt, nodes, null) with
                {
                    IsPaused = result.Rows[0] is [_, _, _, _, "t"] && await IsPausedAsync(cancellation),
                    Promotion = await Events.ReadAsync(nodes, cancellation),
                }
                : CreateReport(
                    queriedAt,
                    [],
                    "has no nodes: repmgr.nodes is empty; is this the database in repmgr.conf's conninfo?"
                );
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            return CreateReport(queriedAt, [], DescribeError(e));
        }
    }

    public ValueTask DisposeAsync() => _connection.DisposeAsync();

    /// <summary>Reads the pause of this member's repmgrd, which is null if the library is not preloaded.</summary>
    async Task<bool> IsPausedAsync(CancellationToken cancellation)
    {
        if (_pollsWithoutPause > 0 && --_pollsWithoutPause > 0)
            return false;
        try
        {
            return (await _connection.QueryAsync("SELECT repmgr.repmgrd_is_paused()", cancellation)).Rows is [["t"]];
        }
        // The library is missing or has another version, so repmgrd cannot run here either.
        catch (ServerErrorException e) when (e.SqlState is ['4', '2', ..] or ['5', '8', ..] or ['X', 'X', ..])
        {
            _pollsWithoutPause = PollsAfterPauseError;
            return false;
        }
    }

    static ReportedMember ReadMember(string?[] row)
    {
        var (type, isActive) = (row[1] ?? "", row[2] == "t");
        // The conninfo may contain a password, so only host and port are used.
        var conninfo = row[3] ?? "";
        var host = Conninfo.Find(conninfo, "host") ?? Conninfo.Find(conninfo, "hostaddr");
        return new ReportedMember(
            UntrustedText.Sanitize(row[0] ?? ""),
            UntrustedText.SanitizeHost(host),
            host is null ? null : Port(Conninfo.Find(conninfo, "port")),
            isActive ? RoleOf(type) : null,
            UntrustedText.Sanitize($"{type}, {(isActive ? "active" : "inactive")}")
        );
    }

    /// <summary>
    /// Maps a role. A witness is a separate server outside the cluster. An inactive node has failed from repmgr's point
    /// of view and has no role here, although its row still contains the last one.
    /// </summary>
    static ServerRole? RoleOf(string type) =>
        type switch
        {
            "primary" => ServerRole.Primary,
            "standby" => ServerRole.Standby,
            _ => null,
        };

    static int? Port(string? text) =>
        text is null ? 5432
        : int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port is > 0 and < 65536
            ? port
        : null;

    string DescribeError(Exception exception)
    {
        var (failure, detail) = _connection.Classify(exception);
        return (exception, failure) switch
        {
            (ServerErrorException { SqlState: SqlStates.UndefinedTable or SqlStates.InvalidSchemaName }, _) =>
                $"has no nodes in database {settings.Database}: set the right one with managers: repmgr: database",
            (ServerErrorException { SqlState: SqlStates.InsufficientPrivilege, Routine: not "InitPostgres" }, _) =>
                $"cannot be queried, for lack of privileges in the database {settings.Database}: "
                    + $"GRANT USAGE ON SCHEMA repmgr TO {settings.QuotedUser}; GRANT SELECT ON repmgr.nodes TO {settings.QuotedUser}",
            (_, ProbeFailure.DatabaseMissing) =>
                $"cannot be queried: {detail}; set the right database with managers: repmgr: database",
            _ => $"cannot be queried: {detail}",
        };
    }

    ManagerReport CreateReport(DateTimeOffset queriedAt, EquatableArray<ReportedMember> members, string? fault) =>
        new()
        {
            Manager = "repmgr",
            Source = instance.Name,
            At = queriedAt,
            Members = members,
            Error = fault,
        };
}
