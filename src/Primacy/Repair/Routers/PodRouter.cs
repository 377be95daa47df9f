using System.Collections.Concurrent;
using System.Net;
using System.Text.RegularExpressions;
using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>Leads the pgpools in pods to the primary: through pcp, by ending sessions, or by a new pod.</summary>
internal sealed partial class PodRouter(ServerLookup lookup, PgpoolRouter pcp, SqlFence fence, TimeProvider time)
{
    static readonly TimeSpan FailoverTimeout = TimeSpan.FromSeconds(5);
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>A pgpool that does not hang attaches the primary within this time.</summary>
    static readonly TimeSpan AttachTime = TimeSpan.FromSeconds(3);

    /// <summary>The pods that were deleted in favour of the current primary, by cluster.</summary>
    readonly ConcurrentDictionary<string, (RepairTarget Keep, int Count)> _deletions = new();

    /// <summary>
    /// Deletes the pods of the pgpools that hang during a move, and so serve no client. For one primary, it deletes at
    /// most as many as there are, because a new pod may not find that primary either.
    /// </summary>
    /// <param name="beforeDeletion">Receives the intent; returns why nothing may be done, or else null.</param>
    public async Task<List<StepResult>> ReplaceHangingAsync(
        Task move,
        ClusterView view,
        RepairTarget keep,
        Func<string, string?> beforeDeletion,
        CancellationToken cancellation
    )
    {
        if (await Task.WhenAny(move, Task.Delay(AttachTime, time, cancellation)) == move)
            return [];
        var (pods, results) = (new PgpoolPods(lookup, keep, beforeDeletion), new List<StepResult>());
        var logins = lookup.FindCluster(view.Cluster)?.Managers.Pgpools ?? [];
        var deleted = _deletions.TryGetValue(view.Cluster, out var known) && known.Keep == keep ? known.Count : 0;
        var ready =
            from pod in lookup.FindPgpools(view.Cluster)
            join login in logins on pod.Address equals login.Host
            where pod.IsReady
            select (pod, login);
        foreach (var (pod, login) in ready)
        {
            if (deleted >= logins.Count || !await pcp.IsHangingAsync(view, login, keep.Instance, cancellation))
                continue;
            var reason = $"pgpool has detached {keep.Instance}, and hangs in its search for a primary.";
            _deletions[view.Cluster] = (keep, ++deleted);
            var error = await pods.DeleteAsync(pod, reason, cancellation);
            results.Add(new(error is null, error ?? $"The pod {pod.Pod} is being replaced."));
        }
        return results;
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
