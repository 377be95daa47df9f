using System.Net;
using System.Text.RegularExpressions;
using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>Makes the pgpools in pods leave a server: through pcp, or else by ending their sessions there.</summary>
internal sealed partial class PodRouter(ServerLookup lookup, PgpoolRouter pcp, SqlFence fence, TimeProvider time)
{
    static readonly TimeSpan FailoverTimeout = TimeSpan.FromSeconds(5);
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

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
                view.Evidence.ManagerReports.Any(report =>
                    report.Source == $"{pgpool.Host}:{pgpool.Port}"
                    && RouterCorrection.CanFailOver(view, report, wrong.Instance, keep)
                )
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

    /// <summary>Matches no command, and that of Bitnami's image, which prints a line.</summary>
    [GeneratedRegex("""^(echo "[^"$`]*")?$""")]
    private static partial Regex OnlyLogs();
}
