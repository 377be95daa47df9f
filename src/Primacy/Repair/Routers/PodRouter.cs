using System.Net;
using System.Text.RegularExpressions;
using Primacy.Kubernetes.Discovery;
using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>Leads the pgpools in pods to the primary: through pcp, by ending sessions, or by a new pod.</summary>
internal sealed partial class PodRouter(ServerLookup lookup, PgpoolRouter pcp, SqlFence fence, TimeProvider time)
{
    static readonly TimeSpan FailoverTimeout = TimeSpan.FromSeconds(5);
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Reads the state of some pgpools through pcp, and their sessions from the primary.</summary>
    public Task<RouterInspection[]> InspectAsync(
        ClusterView view,
        RepairTarget keep,
        EquatableArray<string> pods,
        CancellationToken cancellation
    )
    {
        return Task.WhenAll(
            from pod in lookup.FindPgpools(view.Cluster)
            join login in lookup.FindCluster(view.Cluster)?.Managers.Pgpools ?? [] on pod.Address equals login.Host
            where pods.Contains(pod.Pod)
            select InspectOneAsync(pod, login)
        );

        async Task<RouterInspection> InspectOneAsync(PgpoolAddress pod, ConnectionSettings login)
        {
            var (state, reaches) = await pcp.ReadStateAsync(view, login, keep.Instance, cancellation);
            return new(pod.Pod, state, reaches, await MayHaveSessionsAsync(keep, pod, cancellation));
        }
    }

    /// <summary>Deletes pods of pgpool, which their Deployment creates again.</summary>
    public async Task<StepResult> ReplaceAsync(
        RepairTarget keep,
        EquatableArray<string> pods,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var (client, results) = (new PgpoolPods(lookup, keep, _ => objection()), new List<StepResult>());
        foreach (var pod in lookup.FindPgpools(keep.Cluster).Where(one => pods.Contains(one.Pod)))
        {
            var error = await client.DeleteAsync(pod, "", cancellation);
            results.Add(new(error is null, error ?? $"The pod {pod.Pod} is being replaced."));
        }
        return StepResult.OfAll(results);
    }

    /// <summary>
    /// Checks the primary for a session of a pgpool that is in a transaction, was used lately, or may have been. The
    /// connections of pgpool's own checks are new. A pod that is not ready gets only probes, so the clients that have
    /// left it do not count.
    /// </summary>
    async Task<bool> MayHaveSessionsAsync(RepairTarget primary, PgpoolAddress pod, CancellationToken cancellation)
    {
        if (lookup.FindConnection(primary) is not { } settings)
            return true;
        var sql = $"""
            SELECT count(*) FROM pg_stat_activity
             WHERE datid IS NOT NULL
               AND (query = '<insufficient privilege>'
                    OR client_addr = '{IPAddress.Parse(pod.Address)}'
                       AND backend_start < now() - interval '1 s'
                       AND (state ~ '^(idle in transaction|disabled)'
                            OR (state = 'active' OR state_change > now() - interval '10 s')
                               AND query !~ '^ *($|SET application_name{(pod.IsReady ? "" : "|DISCARD ALL")})'))
            """;
        using var deadline = new Deadline(QueryTimeout, time, cancellation);
        try
        {
            await using var session = await PostgresConnection.OpenAsync(settings, QueryTimeout, deadline.Token);
            return (await session.QueryRowAsync(sql))[0] is not "0";
        }
        catch (Exception fault) when (deadline.HasExpired || ConnectionErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            return true;
        }
    }

    public async Task<StepResult> CorrectAsync(
        ClusterView view,
        RepairTarget wrong,
        InstanceId keep,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var moved = await pcp.PointToAsync(view, keep, objection, cancellation);
        if (moved.IsDone || view[wrong.Instance]?.State is not { Role: ServerRole.Primary, IsFenced: true })
            return moved;
        var results = await Task.WhenAll(
            from pgpool in lookup.FindCluster(view.Cluster)?.Managers.Pgpools ?? []
            where
                FindReport(view, pgpool) is { } report
                && RouterCorrection.CanFailOver(view, report, wrong.Instance, keep)
            select FailOverAsync(pgpool, wrong, objection, cancellation)
        );
        return results is [] ? moved : StepResult.OfAll(results);
    }

    /// <summary>
    /// pgpool takes a terminated session for the shutdown of its backend. It does not notice that on a connection which
    /// it only caches, so Primacy keeps a session of its own open meanwhile.
    /// </summary>
    async Task<StepResult> FailOverAsync(
        ConnectionSettings pgpool,
        RepairTarget fenced,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var (name, hasEnded) = ($"pgpool ({pgpool.Host})", false);
        using var deadline = new Deadline(FailoverTimeout, time, cancellation);
        try
        {
            var login = pgpool with { IsRouter = true };
            await using var session = await PostgresConnection.OpenAsync(login, FailoverTimeout, deadline.Token);
            var command = (await session.QueryRowAsync("PGPOOL SHOW failover_command"))[0] ?? "";
            if (!OnlyLogs().IsMatch(command))
                return StepResult.Failed($"{name} was left alone, because its failover_command may promote a standby.");
            var address = IPAddress.Parse(pgpool.Host);
            if (await fence.EndSessionsFromAsync(fenced, address, objection, deadline.Token) is { } error)
                return StepResult.Failed($"The sessions of {name} were not ended. {error}");
            hasEnded = true;
            // A failover closes this session.
            while (true)
            {
                await Task.Delay(PollInterval, time, deadline.Token);
                await session.QueryAsync("SELECT 1");
            }
        }
        catch (Exception fault) when (deadline.HasExpired || ConnectionErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            return hasEnded
                ? StepResult.Done($"Ended the sessions of {name} on {fenced.Instance}, so that it leaves that server.")
                : StepResult.Failed($"{name} cannot be queried: {ConnectionErrors.Describe(fault)}.");
        }
    }

    static ManagerReport? FindReport(ClusterView view, ConnectionSettings pgpool) =>
        view.Evidence.ManagerReports.FirstOrDefault(report => report.Source == $"{pgpool.Host}:{pgpool.Port}");

    /// <summary>Matches no command, and that of Bitnami's image, which prints a line.</summary>
    [GeneratedRegex("""^(echo "[^"$`]*")?$""")]
    private static partial Regex OnlyLogs();
}
