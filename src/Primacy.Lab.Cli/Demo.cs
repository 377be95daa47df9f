using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Lab.Cli;

/// <summary>Creates the database of a story's clients, before Primacy gets its privileges there.</summary>
internal delegate Task ShopSetup(LabCluster lab, int primary, CancellationToken cancellation);

/// <summary>
/// The servers, service and clients of a demonstration, and the steps that all stories share. Every number of orders
/// comes from the clients' own list.
/// </summary>
internal sealed class Demo(DemoOutput output, LabCluster lab, DemoService service, CancellationToken cancellation)
    : IAsyncDisposable
{
    public const int Primary = 1;
    public const int Promoted = 2;
    public const int Standby = 3;

    /// <summary>The demonstration fails if a step takes longer.</summary>
    static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Time for which the new primary is the only one, so that the failover is complete.</summary>
    static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(1);

    readonly List<LabClients> _clients = [];

    /// <summary>The reason why the plan cannot rejoin a server here; null if it can.</summary>
    public string? RejoinObstacle { get; private init; }

    public DemoOutput Output => output;

    public LabCluster Lab => lab;

    public DemoService Service => service;

    public CancellationToken Cancellation => cancellation;

    public static async Task<Demo> StartAsync(
        DemoOutput output,
        LabOptions options,
        ShopSetup prepare,
        CancellationToken cancellation
    )
    {
        output.WriteEvent("start", "blue", "Starting three PostgreSQL servers: a primary and two standbys.");
        var lab = await LabCluster.StartAsync(options, output, cancellation);
        try
        {
            var program = DemoService.Executable;
            await prepare(lab, Primary, cancellation);
            await lab.RunInitAsync(program, LabCluster.RepairRole, cancellation);
            var obstacle = await LabRejoinCommand.FindObstacleAsync(lab, program, cancellation);
            var service = new DemoService(lab, obstacle is null ? LabRejoinCommand.Create(lab, program) : []);
            output.WriteDetail($"PostgreSQL {lab.PostgresVersion}, monitored by Primacy. Web UI: {service.Address}");
            return new Demo(output, lab, service, cancellation) { RejoinObstacle = obstacle };
        }
        catch
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    /// <summary>Keeps everything running until it is cancelled.</summary>
    public async Task KeepRunningAsync()
    {
        output.WriteEvent(
            "keep",
            "blue",
            "The servers and the web UI keep running. To try an approval, cause a split:"
        );
        output.WriteDetail($"primacy lab promote {Standby} --name {lab.Name}");
        output.WriteDetail($"Then follow the button on {service.Address}clusters/{lab.Name}");
        output.WriteDetail($"Sign in with the token {service.Token}");
        output.WriteDetail("Press Ctrl-C to stop and remove everything.");
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var clients in _clients)
            await clients.DisposeAsync();
        await service.DisposeAsync();
        await lab.DisposeAsync();
        // Also printed after Ctrl-C, to confirm that nothing is left behind.
        output.WriteEvent("end", "blue", "Removed all servers and their files.");
    }

    public LabClients StartClients(int server, int count)
    {
        _clients.Add(LabClients.Start(lab, server, count, TimeProvider.System));
        return _clients[^1];
    }

    public async Task CrashAsync()
    {
        await lab.KillAsync(Primary, cancellation);
        output.WriteEvent("crash", "yellow", $"{Name(Primary)} is killed.");
    }

    /// <summary>Does what an HA manager does when the primary has died.</summary>
    public async Task PromoteAsync()
    {
        // A standby that has more WAL than the new primary could not follow it.
        await lab.FollowAsync(Standby, Promoted, cancellation);
        var replayed = await lab.QueryScalarAsync<string>(
            Standby,
            "SELECT pg_last_wal_replay_lsn()::text",
            cancellation
        );
        var sql = $"SELECT greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) >= '{replayed}'";
        var isLevel = await lab.QueryScalarAsync<bool>(Promoted, sql, cancellation);
        await lab.PromoteAsync(Promoted, cancellation);
        if (!isLevel)
            await lab.RejoinAsync(Standby, Promoted, cancellation);
    }

    public async Task UntilFailedOverAsync()
    {
        var promoted = await UntilAsync(service.GetClusterAsync, IsFailedOver, "a failover");
        await UntilAsync(
            service.GetClusterAsync,
            report => IsFailedOver(report) && report.At - promoted.At > FailoverTime,
            "a completed failover"
        );
        output.WriteEvent("failover", "yellow", $"{Name(Promoted)} is promoted, and {Name(Standby)} follows it.");
    }

    /// <summary>Waits for the alert about lost commits, and returns its headline.</summary>
    public async Task<string> UntilAlertAsync()
    {
        var losses = await UntilAsync(service.GetLossesAsync, all => all.Any(IsFiring), "an alert");
        return losses.First(IsFiring).State.Headline;
    }

    public async Task UntilResolvedAsync()
    {
        await UntilAsync(service.GetLossesAsync, all => !all.Any(IsFiring), "resolved");
        output.WriteEvent("resolved", "green", "Primacy has seen the merge, and resolved the alert.");
    }

    public Task<ClusterReport> UntilVerdictAsync(VerdictCode code) =>
        UntilAsync(service.GetClusterAsync, report => report.Verdict == code.Slug, code.Slug);

    public async Task UntilCommittedAsync(LabClients clients)
    {
        var wanted = clients.Rows + 1;
        if (!await Polling.UntilAsync(() => clients.Rows >= wanted, StepTimeout, TimeProvider.System, cancellation))
            throw new TimeoutException("the demonstration failed: no client could commit");
    }

    /// <summary>Repeats a request to the service until its response meets a condition.</summary>
    public async Task<T> UntilAsync<T>(
        Func<CancellationToken, Task<T?>> request,
        Func<T, bool> isReached,
        string expected
    )
        where T : class
    {
        T? response = null;
        if (await Polling.UntilAsync(IsReachedAsync, StepTimeout, TimeProvider.System, cancellation))
            return response!;
        var last = (await service.GetClusterAsync(cancellation))?.Summary ?? "nothing";
        throw new TimeoutException(
            $"the demonstration failed: expected '{expected}' within {StepTimeout.TotalSeconds:0} s, last state: {last}"
        );

        async ValueTask<bool> IsReachedAsync()
        {
            response = await request(cancellation);
            return response is not null && isReached(response);
        }
    }

    static bool IsFiring(LossReport loss) => loss.Phase == "firing";

    static bool IsFailedOver(ClusterReport report) =>
        report.Primaries.SequenceEqual([Name(Promoted)]) && report.Instances.Any(one => one.Upstream == Name(Promoted));

    public static string Orders(int count) => HumanReadable.Count(count, "order");

    public static string Name(int number) => LabInstance.NameOf(number);
}
