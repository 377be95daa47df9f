using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Queries the state of the backends of one pgpool.</summary>
/// <remarks>
/// The report has no quorum: it is the view of a single pgpool, and SQL does not show whether its watchdog has a
/// majority. See https://www.pgpool.net/docs/latest/en/html/sql-show-pool-nodes.html.
/// </remarks>
internal sealed class PgpoolClient(ConnectionSettings settings, TimeSpan timeout, TimeProvider time)
    : SqlManagerClient("pgpool", source: null, settings with { IsRouter = true }, timeout, time)
{
    /// <summary>A session that is kept also works while all new ones fail, so it is replaced after this time.</summary>
    static readonly TimeSpan SessionAgeMax = TimeSpan.FromSeconds(5);

    /// <summary>The login with which it can be moved; null if there is none.</summary>
    public PcpOptions? Pcp { get; init; }

    /// <summary>
    /// True to log in for each report. The kubelet restarts pgpool by a smart shutdown, in which it accepts no client
    /// and waits for every session.
    /// </summary>
    public bool IsInPod { get; init; }

    /// <summary>
    /// In other databases than postgres, each process of pgpool would cache its connections to the servers, and so
    /// repeated logins could use up max_connections.
    /// </summary>
    bool IsLoginDue =>
        Settings.Database is "postgres"
        && Connection.LoggedInAt is { } login
        && Time.GetElapsedTime(login) > SessionAgeMax;

    public override async Task<ManagerReport> GetReportAsync(CancellationToken cancellation)
    {
        if (IsLoginDue)
            await Connection.DisconnectAsync();
        var report = await base.GetReportAsync(cancellation);
        if (IsInPod)
            await Connection.DisconnectAsync();
        return report with { IsRouter = true, CanBeMoved = Pcp is not null };
    }

    protected override async Task<ManagerReport> ReadAsync(ManagerReport empty, CancellationToken cancellation)
    {
        var result = await Connection.QueryAsync("SHOW POOL_NODES", cancellation);
        if (result.Rows.Count == 0)
            return empty with { Error = "returns no backends" };
        return empty with
        {
            Members = [.. result.Rows.Select(row => ReadMember(result, row))],
            MissesBackend = result.Rows.Any(row =>
                result.Get(row, "status") is "up" or "waiting" && result.Get(row, "pg_status") is "down"
            ),
        };
    }

    /// <summary>Reads columns by name, since 4.0 to 4.6 inserted some in the middle.</summary>
    ReportedMember ReadMember(QueryResult result, string?[] row)
    {
        var (role, status) = (result.Get(row, "role"), result.Get(row, "status"));
        var login = Pcp is null ? "-p PCP_PORT -U PCP_USER" : $"-p {Pcp.Port} -U {ShellWord.Of(Pcp.User)}";
        return new ReportedMember(
            UntrustedText.Sanitize($"node {result.Get(row, "node_id") ?? "?"}"),
            UntrustedText.SanitizeHost(result.Get(row, "hostname")),
            int.TryParse(result.Get(row, "port"), CultureInfo.InvariantCulture, out var port) ? port : null,
            RoleOf(role, status),
            UntrustedText.Sanitize($"{role ?? "no role"}, {status ?? "no status"}")
        )
        {
            AttachCommand =
                status is "down" && byte.TryParse(result.Get(row, "node_id"), CultureInfo.InvariantCulture, out var id)
                    ? $"pcp_attach_node -h {ShellWord.Of(Settings.Host)} {login} -n {id}"
                    : null,
        };
    }

    /// <summary>
    /// Maps a role. A backend that pgpool has detached is shown as a standby whatever it was, so it has no role here.
    /// The roles of other modes than streaming replication ("main", "replica") do not imply recovery.
    /// </summary>
    static ServerRole? RoleOf(string? role, string? status) =>
        (role, status) switch
        {
            (_, not ("up" or "waiting")) => null,
            ("primary", _) => ServerRole.Primary,
            ("standby", _) => ServerRole.Standby,
            _ => null,
        };

    /// <summary>
    /// Only a failed login counts: SHOW POOL_NODES also waits for detached backends, which clients do not.
    /// </summary>
    protected override bool AffectsAllClients(Exception error) =>
        Connection.LoggedInAt is null && !LoginErrors.IsAboutOwnLogin(error);

    /// <summary>
    /// With failover_on_backend_error off, a login that misses the first backend makes the next one the main node. If
    /// the first returns, its answer is compared with one that is not read yet (pool_read_kind). That error has no code
    /// of its own.
    /// </summary>
    protected override bool IsStuck(Exception error) =>
        error is ServerErrorException { Detail: { } detail }
        && detail.StartsWith("kind does not match between main(0)", StringComparison.Ordinal);

    protected override string? Explain(Exception error) =>
        error switch
        {
            ServerErrorException { SqlState: SqlStates.UndefinedObject } =>
                "is not pgpool but PostgreSQL itself: configure the port of pgpool, which is 9999 by default",
            _ when IsStuck(error) => "rejects new sessions since a backend has returned, and needs a restart",
            _ => null,
        };
}
