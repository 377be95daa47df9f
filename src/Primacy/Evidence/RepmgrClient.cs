using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>
/// Queries one member's copy of repmgr's metadata. It is a replicated table, so it belongs to the member's branch of
/// history: after a split there are two versions, and neither has a quorum.
/// </summary>
/// <param name="settings">Connection settings of the member, with repmgr's database.</param>
internal sealed class RepmgrClient(
    InstanceId instance,
    ConnectionSettings settings,
    TimeSpan timeout,
    TimeProvider time
) : SqlManagerClient("repmgr", instance.Name, settings, timeout, time)
{
    /// <summary>
    /// The schema always has this name. See https://www.repmgr.org/docs/current/repmgr-administration-manual.html.
    /// </summary>
    static readonly string Query = $"""
        SELECT node_name::text, type::text, active, left(conninfo, 2000), greatest(priority, 0),
            (SELECT upstream.node_name::text FROM repmgr.nodes AS upstream WHERE upstream.node_id = nodes.upstream_node_id),
            has_function_privilege(to_regprocedure('repmgr.repmgrd_is_paused()')::oid, 'EXECUTE'),
            has_function_privilege(to_regprocedure('repmgr.repmgrd_is_running()')::oid, 'EXECUTE')
        FROM repmgr.nodes ORDER BY node_id LIMIT {MembersMax}
        """;

    /// <summary>Ten minutes of polls. Each failed call is an error in the server's log.</summary>
    const int CallsAfterError = 600;

    int _callsToSkip;

    RepmgrEventReader Events => field ??= new(Connection, Time);

    protected override async Task<ManagerReport> ReadAsync(ManagerReport empty, CancellationToken cancellation)
    {
        const string NoNodes = "has no nodes: repmgr.nodes is empty; is this the database in repmgr.conf's conninfo?";
        await CheckOwnersAsync("repmgr", "nodes", ["events", "repmgrd_is_paused", "repmgrd_is_running"], cancellation);
        var result = await Connection.QueryAsync(Query, cancellation);
        if (result.Rows.Count == 0)
            return empty with { Error = NoNodes };
        EquatableArray<ReportedMember> nodes = [.. result.Rows.Select(ReadMember)];
        return empty with
        {
            Members = nodes,
            IsPaused = result.Rows[0] is [.., "t", _] && await CallAsync("repmgrd_is_paused", cancellation) is "t",
            IsStopped = result.Rows[0] is [.., "t"] && await CallAsync("repmgrd_is_running", cancellation) is "f",
            Promotion = await Events.ReadAsync(nodes, cancellation),
        };
    }

    /// <summary>Reads a state of this member's repmgrd, which is null if the library is not preloaded.</summary>
    async Task<string?> CallAsync(string function, CancellationToken cancellation)
    {
        if (_callsToSkip > 0 && --_callsToSkip > 0)
            return null;
        try
        {
            return (await Connection.QueryAsync($"SELECT repmgr.{function}()", cancellation)).Rows is [[var state]]
                ? state
                : null;
        }
        // The library is missing or has another version, so repmgrd cannot run here either.
        catch (ServerErrorException e) when (e.SqlState is ['4', '2', ..] or ['5', '8', ..] or ['X', 'X', ..])
        {
            _callsToSkip = CallsAfterError;
            return null;
        }
    }

    ReportedMember ReadMember(string?[] row)
    {
        var (type, isActive) = (row[1] ?? "", row[2] == "t");
        // The conninfo may contain a password, so only selected parameters are used.
        var conninfo = row[3] ?? "";
        var host = Conninfo.Find(conninfo, "host") ?? Conninfo.Find(conninfo, "hostaddr");
        return new ReportedMember(
            UntrustedText.Sanitize(row[0] ?? ""),
            UntrustedText.SanitizeHost(host),
            host is null ? null : Port(Conninfo.Find(conninfo, "port")),
            isActive ? RoleOf(type) : null,
            UntrustedText.Sanitize($"{type}, {(isActive ? "active" : "inactive")}")
        )
        {
            Priority = int.TryParse(row[4], CultureInfo.InvariantCulture, out var priority) ? priority : null,
            Upstream = isActive && row[5] is { } upstream ? UntrustedText.Sanitize(upstream) : null,
            Login = ReadLogin(conninfo),
        };
    }

    /// <summary>A record without a user means the server's owner, as in the advised command.</summary>
    EquatableArray<string> ReadLogin(string conninfo)
    {
        var own =
            from keyword in (string[])["user", "dbname", "passfile", "sslcert", "sslkey"]
            let value = Conninfo.Find(conninfo, keyword) ?? (keyword is "dbname" ? Settings.Database : null)
            where value is not null
            select $"{keyword}={Conninfo.Quote(value)}";
        return [.. own.Concat(ConnectionSecurity.Of(conninfo)).Select(one => UntrustedText.Sanitize(one))];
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

    protected override string? Explain(Exception error)
    {
        if (IsTableMissing(error))
            return $"has no nodes in database {Settings.Database}: set the right one with managers: repmgr: database";
        var (failure, detail) = Connection.Classify(error);
        return failure is ProbeFailure.DatabaseMissing
            ? $"cannot be queried: {detail}; set the right database with managers: repmgr: database"
            : ExplainDenial(error, "repmgr", "nodes");
    }
}
