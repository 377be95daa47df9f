using System.Globalization;
using System.Net.Sockets;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

// The detachment of a silent standby. Primacy only does earlier what pgpool's health check would do anyway.
//
// A process of pgpool that already waits for the standby keeps waiting after pcp_detach_node. The health check has the
// same effect if its connection fails. But if it runs into health_check_timeout, it restarts all processes, and a
// detachment before that would prevent this cure: with all processes waiting, no client could log in any more. See
// do_health_check_child and kill_failover_children in pgpool's source.
internal sealed partial class PgpoolRouter
{
    /// <summary>Detaches a standby whose host does not respond, in those of these pgpools where that is safe.</summary>
    /// <param name="addresses">The pgpools, by the host and port of their clients.</param>
    public async Task<StepResult> DetachAsync(
        ClusterView view,
        InstanceId standby,
        InstanceId primary,
        EquatableArray<string> addresses,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        if (lookup.FindCluster(view.Cluster) is not { Managers.Pcp: not null } cluster)
            return StepResult.Failed(NoLogin);
        var pgpools = cluster.Managers.Pgpools.Where(one => addresses.Contains(one.HostAndPort)).ToArray();
        return pgpools is []
            ? StepResult.Failed("That pgpool is no longer configured.")
            : StepResult.OfAll(await Task.WhenAll(pgpools.Select(DetachInAsync)));

        async Task<StepResult> DetachInAsync(ConnectionSettings pgpool)
        {
            StepResult? result = null;
            // pgpool restarts its pcp process after the change, so an error at the end of the session does not count.
            var error = await UseAsync(cluster, pgpool, RequestAsync, cancellation);
            return result is null
                ? StepResult.Failed(error!)
                : result with
                {
                    Outcome = $"{NameOf(cluster, pgpool)} {result.Outcome}.",
                };

            async Task RequestAsync(PcpConnection connection, CancellationToken deadline)
            {
                var next = await ReadDetachmentAsync(view, cluster, pgpool, connection, standby, primary, deadline);
                if (next.Result is null && objection() is { } reason)
                    next = Change.Failed($"was not asked to {next}: {reason.TrimEnd('.')}");
                if (next.Result is null)
                    await connection.RequestAsync(next.Request, next.Id, deadline);
                result = next.Result ?? StepResult.Done($"has accepted the request to {next}");
            }
        }
    }

    async Task<Change> ReadDetachmentAsync(
        ClusterView view,
        ClusterOptions cluster,
        ConnectionSettings pgpool,
        PcpConnection connection,
        InstanceId standby,
        InstanceId primary,
        CancellationToken cancellation
    )
    {
        var settings = await connection.ReadSettingsAsync(cancellation);
        if (FindRiskOfDetaching(settings) is { } risk)
            return Decline(risk);
        var count = await connection.CountBackendsAsync(cancellation);
        if (FindId(standby) is not { } standbyId || FindId(primary) is not { } primaryId)
            return Decline($"lacks a backend for {standby} or {primary}");
        // pgpool pings the standby for its connect_timeout, so the other facts are read after that.
        var backend = await connection.ReadBackendAsync(standbyId, cancellation);
        if (!backend.IsAttached)
            return Change.Done($"has already detached {standby}");
        if (backend.IsReachable is not false)
            return Decline(
                backend.IsReachable is true
                    ? $"reaches {standby}"
                    : $"shows only from 4.3 on, and with a health check, whether it reaches {standby}"
            );
        if (!await DropsConnectionsAsync(view[standby]!.Instance, pgpool, cancellation))
            return Decline(
                $"may end its waiting sessions with its health check, because the host of {standby} responds"
            );
        // Without a primary, a detachment starts a search for one, and then runs follow_primary_command.
        return await connection.ReadBackendAsync(primaryId, cancellation) switch
        {
            not { IsAttached: true, IsPrimary: true } => Decline($"does not send writes to {primary}"),
            not { IsReachable: true } => Decline($"does not reach {primary} either"),
            _ when IsAttaching(pgpool) => Decline("is attaching a backend"),
            _ => Change.Of(PcpRequest.Detach, new(backend, view[standby])),
        };

        Change Decline(string obstacle) => Change.Failed($"{obstacle}, so {standby} was not detached");

        int? FindId(InstanceId member) =>
            (
                from id in Enumerable.Range(0, count)
                let host = settings.GetValueOrDefault($"backend_hostname{id}", "")
                let port = ReadNumber(settings, $"backend_port{id}") ?? 0
                where Identify(view, cluster.Managers, new(id, host, port, false, false)).Member?.Id == member
                select (int?)id
            ).FirstOrDefault();
    }

    /// <summary>Returns why a detachment may be worse than waiting, as a predicate of pgpool; otherwise null.</summary>
    static string? FindRiskOfDetaching(Dictionary<string, string> settings)
    {
        var connectMilliseconds = ReadNumber(settings, "connect_timeout");
        var checkSeconds = ReadNumber(settings, "health_check_timeout");
        return settings.GetValueOrDefault("failover_command") is not ""
                ? "would run its failover_command, which may promote a server or drop a replication slot"
            : settings.GetValueOrDefault("use_watchdog") is not ("0" or "off")
                ? "has a watchdog, whose leader may run a failover_command"
            : connectMilliseconds.MayBeAtMost(0)
            || (checkSeconds != 0 && (checkSeconds * 1000L).MayBeAtMost(connectMilliseconds))
                ? "may end its waiting sessions with its health check, because connect_timeout is not below health_check_timeout"
            : null;
    }

    static int? ReadNumber(Dictionary<string, string> settings, string name) =>
        int.TryParse(settings.GetValueOrDefault(name), CultureInfo.InvariantCulture, out var number) ? number : null;

    /// <summary>Checks that a host neither accepts nor refuses a connection. A frozen server's host accepts.</summary>
    async Task<bool> DropsConnectionsAsync(Instance server, ConnectionSettings pgpool, CancellationToken cancellation)
    {
        using var deadline = new Deadline(PingTimeout, time, cancellation);
        try
        {
            var target = pgpool with { Host = server.Host, Port = server.Port };
            var session = new SessionParameters(default, PingTimeout, PingTimeout);
            using var socket = await ServerSocket.ConnectAsync(target, session, time, deadline.Token);
            return false;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            return deadline.HasExpired
                || fault
                    is SocketException
                    {
                        SocketErrorCode: SocketError.TimedOut
                            or SocketError.HostUnreachable
                            or SocketError.NetworkUnreachable
                    };
        }
    }
}
