using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Queries the state of the backends of one pgpool.</summary>
/// <remarks>
/// The report has no quorum: it is the view of a single pgpool, and SQL does not show whether its watchdog has a
/// majority. See https://www.pgpool.net/docs/latest/en/html/sql-show-pool-nodes.html.
/// </remarks>
internal sealed class PgpoolClient(ConnectionSettings settings, TimeSpan timeout, TimeProvider time) : IManagerClient
{
    readonly ReconnectingConnection _connection = new(settings, timeout, time);

    /// <inheritdoc cref="ManagerReport.CanBeMoved"/>
    public bool CanBeMoved { get; init; }

    public async Task<ManagerReport> GetReportAsync(CancellationToken cancellation)
    {
        var queriedAt = time.GetUtcNow();
        try
        {
            var result = await _connection.QueryAsync("SHOW POOL_NODES", cancellation);
            return result.Rows.Count > 0
                ? CreateReport(queriedAt, [.. result.Rows.Select(row => ReadMember(result, row))], null)
                : CreateReport(queriedAt, [], "returns no backends");
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            return CreateReport(queriedAt, [], DescribeError(e));
        }
    }

    public ValueTask DisposeAsync() => _connection.DisposeAsync();

    /// <summary>Reads columns by name, since 4.0 to 4.6 inserted some in the middle.</summary>
    static ReportedMember ReadMember(QueryResult result, string?[] row)
    {
        var (role, status) = (result.Get(row, "role"), result.Get(row, "status"));
        return new ReportedMember(
            UntrustedText.Sanitize($"node {result.Get(row, "node_id") ?? "?"}"),
            UntrustedText.SanitizeHost(result.Get(row, "hostname")),
            int.TryParse(result.Get(row, "port"), CultureInfo.InvariantCulture, out var port) ? port : null,
            RoleOf(role, status),
            UntrustedText.Sanitize($"{role ?? "no role"}, {status ?? "no status"}")
        );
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

    string DescribeError(Exception exception) =>
        exception is ServerErrorException { SqlState: SqlStates.UndefinedObject }
            ? "is not pgpool but PostgreSQL itself: configure the port of pgpool, which is 9999 by default"
            : $"cannot be queried: {_connection.Classify(exception).Detail}";

    ManagerReport CreateReport(DateTimeOffset queriedAt, EquatableArray<ReportedMember> members, string? fault) =>
        new()
        {
            Manager = "pgpool",
            Source = string.Create(CultureInfo.InvariantCulture, $"{settings.Host}:{settings.Port}"),
            At = queriedAt,
            IsRouter = true,
            CanBeMoved = CanBeMoved,
            Members = members,
            Error = fault,
        };
}
