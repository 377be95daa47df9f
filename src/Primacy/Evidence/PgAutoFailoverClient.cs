using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Queries the monitor of pg_auto_failover, a PostgreSQL server that assigns the role of each node.</summary>
/// <remarks>
/// The report has no quorum: the monitor is a single server, which may see another part of the network than clients do.
/// See https://pg-auto-failover.readthedocs.io/en/main/failover-state-machine.html.
/// </remarks>
internal sealed class PgAutoFailoverClient(PgAutoFailoverOptions options, TimeSpan timeout, TimeProvider time)
    : SqlManagerClient("pg_auto_failover", source: null, options.Monitor, timeout, time)
{
    readonly string _query = $"""
        SELECT nodename, nodehost, nodeport, reportedstate, goalstate, health
          FROM pgautofailover.node
         WHERE formationid = {SqlText.QuoteLiteral(options.Formation)}
           AND groupid = {options.Group}
         ORDER BY nodeid LIMIT {MembersMax}
        """;

    protected override async Task<ManagerReport> ReadAsync(ManagerReport empty, CancellationToken cancellation)
    {
        await CheckOwnersAsync("pgautofailover", "node", [], cancellation);
        var result = await Connection.QueryAsync(_query, cancellation);
        if (result.Rows.Count == 0)
            return empty with
            {
                Error = $"has no nodes in group {options.Group} of the formation '{options.Formation}'",
            };
        EquatableArray<ReportedMember> members = [.. result.Rows.Select(row => ReadMember(result, row))];
        // During a failover, for up to half a minute, no node is assigned to be the primary.
        return empty with { Members = members, IsPartial = !members.Any(member => member.Role is ServerRole.Primary) };
    }

    static ReportedMember ReadMember(QueryResult result, string?[] row)
    {
        var (reported, assigned) = (result.Get(row, "reportedstate") ?? "", result.Get(row, "goalstate") ?? "");
        var isHealthy = result.Get(row, "health") != "0";
        return new ReportedMember(
            UntrustedText.Sanitize(result.Get(row, "nodename") ?? ""),
            UntrustedText.SanitizeHost(result.Get(row, "nodehost")),
            int.TryParse(result.Get(row, "nodeport"), CultureInfo.InvariantCulture, out var port) ? port : null,
            FindRole(reported, assigned, isHealthy),
            UntrustedText.Sanitize(
                (reported == assigned ? reported : $"{reported}, to become {assigned}")
                    + (isHealthy ? "" : ", unhealthy")
            )
        );
    }

    /// <summary>
    /// Returns the role of a node; null while it changes from one to the other. An unreachable node keeps the state
    /// that it reported last, which then proves nothing.
    /// </summary>
    internal static ServerRole? FindRole(string reported, string assigned, bool isHealthy) =>
        isHealthy && RoleOf(reported) == RoleOf(assigned) ? RoleOf(reported) : null;

    static ServerRole? RoleOf(string state) =>
        state switch
        {
            "single" or "wait_primary" or "primary" or "join_primary" or "apply_settings" => ServerRole.Primary,
            "secondary" or "catchingup" or "join_secondary" or "wait_maintenance" => ServerRole.Standby,
            _ => null,
        };

    protected override string? Explain(Exception error) =>
        IsTableMissing(error)
            ? $"is not a monitor: its database {Settings.Database} has no table pgautofailover.node"
            : ExplainDenial(error, "pgautofailover", "node");
}
