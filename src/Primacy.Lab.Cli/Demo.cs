using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Lab.Cli;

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

    public static async Task<Demo> StartAsync(DemoOutput output, LabOptions options, CancellationToken cancellation)
    {
        output.WriteEvent("start", "blue", "Starting three PostgreSQL servers: a primary and two standbys.");
        var lab = await LabCluster.StartAsync(options, output, cancellation);
        try
        {
            var program = DemoService.Executable;
            await LabClients.PrepareAsync(lab, Primary, cancellation);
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

    /// <summary>Returns the clients of the first primary, when they commit and the cluster is healthy.</summary>
    public async Task<LabClients> BeginAsync()
    {
        var clients = StartClients(Primary, count: 2);
        var healthy = await UntilVerdictAsync(VerdictCode.Healthy);
        await UntilCommittedAsync(clients);
        output.WriteEvent("healthy", "green", $"{healthy.Summary} Two clients place orders there.");
        return clients;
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
        output.WriteEvent("end", "blue", "Removed all servers and files.");
    }

    LabClients StartClients(int server, int count)
    {
        _clients.Add(LabClients.Start(lab, server, count, TimeProvider.System));
        return _clients[^1];
    }

    /// <summary>Does what an HA manager and a router do when the primary dies.</summary>
    public async Task FailOverAsync(Func<Task>? beforePromotion = null)
    {
        await lab.KillAsync(Primary, cancellation);
        output.WriteEvent("crash", "yellow", $"{Name(Primary)} is killed. Its clients keep trying to reach it.");
        if (beforePromotion is not null)
            await beforePromotion();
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
        var clients = StartClients(Promoted, count: 3);
        await UntilCommittedAsync(clients);
        var promoted = await UntilAsync(service.GetClusterAsync, IsFailedOver, "a failover");
        await UntilAsync(
            service.GetClusterAsync,
            report => IsFailedOver(report) && report.At - promoted.At > FailoverTime,
            "a completed failover"
        );
        output.WriteEvent(
            "failover",
            "yellow",
            $"{Name(Promoted)} is promoted, {Name(Standby)} follows it, and other clients write there."
        );
    }

    /// <summary>Stops the clients, and returns how many of their orders the new primary lacks.</summary>
    public async Task<int> CountLostAsync(LabClients clients)
    {
        await clients.StopAsync();
        var lost = await clients.CountMissingAsync(lab, Promoted, cancellation);
        output.WriteEvent(
            "lost",
            "red",
            $"{Name(Promoted)} lacks {Orders(lost)} that {Name(Primary)} has acknowledged to its clients."
        );
        return lost;
    }

    /// <summary>Waits for the alert about lost commits, and returns its headline.</summary>
    public async Task<string> UntilAlertAsync()
    {
        var losses = await UntilAsync(service.GetLossesAsync, all => all.Any(IsFiring), "an alert");
        return losses.First(IsFiring).State.Headline;
    }

    /// <summary>Runs <c>primacy recover</c>, and asks the kept primary for the clients' orders.</summary>
    public async Task RecoverAsync(LabClients clients, int lost)
    {
        string[] command = ["recover", lab.Name, "--yes"];
        output.WriteEvent("recover", "blue", $"The operator runs: primacy {string.Join(' ', command)}");
        var result = await service.RunCommandAsync(lab, command, cancellation);
        if (await clients.CountMissingAsync(lab, Promoted, cancellation) is > 0 and var missing)
            throw new LabException(
                $"the demonstration failed: {Name(Promoted)} still lacks {Orders(missing)}\n"
                    + $"{result.StandardOutput}{result.StandardError}"
            );
        output.WriteEvent("MERGED", "green", $"{Name(Promoted)} has the {Orders(lost)} back. None is missing.");
        await UntilAsync(service.GetLossesAsync, all => !all.Any(IsFiring), "resolved");
        output.WriteEvent("resolved", "green", "Primacy has seen the merge, and resolved the alert.");
    }

    /// <summary>Waits until the service has exported the rows of the fenced primary.</summary>
    public async Task UntilSavedAsync()
    {
        if (RejoinObstacle is null)
            await UntilRunAsync(
                run => run.Steps.Any(one => one is { Kind: "count-rows", State: "done" }),
                "saved rows"
            );
        else
            // Without a way to rejoin there is no plan, and automation declines when the rows are saved.
            await UntilAsync(service.GetPlanAsync, plan => plan.Automation?.State == "declined", "saved rows");
    }

    public async Task<RunReport> UntilRunAsync(Func<RunReport, bool> isReached, string expected)
    {
        var run = await UntilAsync(service.GetRunAsync, run => isReached(run) || run.Outcome is not null, expected);
        return isReached(run) ? run : throw new TimeoutException($"the demonstration failed: {run.Outcome}");
    }

    public Task<ClusterReport> UntilVerdictAsync(VerdictCode code) =>
        UntilAsync(service.GetClusterAsync, report => report.Verdict == code.Slug, code.Slug);

    public async Task UntilCommittedAsync(LabClients clients, int orders = 1)
    {
        var wanted = clients.Rows + orders;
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
