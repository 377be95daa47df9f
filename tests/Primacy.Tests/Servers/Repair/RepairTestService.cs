using Microsoft.Extensions.DependencyInjection;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The real service, which monitors a lab and can stop its servers.</summary>
sealed class RepairTestService : IAsyncDisposable
{
    public const string Cluster = "orders";

    static readonly TimeSpan Deadline = TimeSpan.FromSeconds(120);

    /// <summary>Generous limits for a busy test machine.</summary>
    static readonly RepairTimeouts Times = new()
    {
        Rows = TimeSpan.FromMinutes(1),
        Availability = TimeSpan.FromSeconds(30),
        Observation = TimeSpan.FromMinutes(1),
    };

    readonly string _state;
    readonly CancellationToken _cancellation;
    WatchHost? _host;

    RepairTestService(LabCluster lab, string state, CancellationToken cancellation) =>
        (Fence, _state, _cancellation) = (new LabFence(lab), state, cancellation);

    public LabFence Fence { get; }

    /// <summary>Files of recorded branches.</summary>
    public IEnumerable<string> RecordedFiles =>
        Directory.EnumerateFiles(Path.Combine(_state, "branches"), "*", SearchOption.AllDirectories);

    public RepairCoordinator Repairs => _host!.Repairs;

    public RowComparisonReport? Divergence => _host!.Divergences.GetLatest(Cluster);

    public ClusterSnapshot? Newest => _host!.Feed.Newest.GetValueOrDefault(Cluster);

    /// <param name="lab">The monitored servers.</param>
    /// <param name="state">The state directory.</param>
    /// <param name="cancellation">Ends all waiting.</param>
    /// <param name="user">The role for monitoring; the lab's default one may not change databases.</param>
    /// <param name="login">The role for repairs; null for that of monitoring.</param>
    /// <param name="hasLabFence">Whether the lab's own fence is available in addition to the product's.</param>
    public static async Task<RepairTestService> StartAsync(
        LabCluster lab,
        string state,
        CancellationToken cancellation,
        string user = LabCluster.MonitorRole,
        RepairLogin? login = null,
        bool hasLabFence = true
    )
    {
        var service = new RepairTestService(lab, state, cancellation);
        service._host = await TestService.StartAsync(
            new WatchOptions
            {
                Clusters = [OptionsOf(lab, user) with { RepairLogin = login }],
                StateDirectory = state,
                Listen = null,
            },
            more =>
            {
                more.AddSingleton(Times);
                if (hasLabFence)
                    more.AddSingleton<IFence>(service.Fence);
            }
        );
        return service;
    }

    /// <summary>Waits for two healthy observations that started after the call.</summary>
    public async Task HealthyAsync()
    {
        var since = Newest?.Cycle ?? 0;
        await WaitAsync(
            () =>
                Newest is { IsComplete: true, Incidents: [], Assessment.Headline.Code: VerdictCode.Healthy } now
                && now.Cycle > since + 1,
            "the cluster is healthy"
        );
    }

    /// <summary>Waits until the fences were checked with observations that started after the call.</summary>
    public async Task HasCheckedFencesAsync()
    {
        var until = TimeProvider.System.GetUtcNow() + 2 * Times.BreachCheck;
        await WaitAsync(() => Newest?.View.At > until, "the fences were checked");
    }

    /// <summary>Waits for an observation with a number of primaries.</summary>
    public Task PrimariesAsync(int count) =>
        WaitAsync(() => Newest?.View.Primaries.Count == count, $"{count} primaries are seen");

    /// <summary>Waits for a plan.</summary>
    public async Task<RepairStatus> PlanAsync()
    {
        RepairStatus? shown = null;
        await WaitAsync(
            async () =>
            {
                shown = await Repairs.GetStatusAsync(Cluster, null, _cancellation);
                return shown is { Plan: { } };
            },
            "there is a plan"
        );
        return shown!;
    }

    public Task<OperationResult<RepairRun>> ApproveAsync(string hash) =>
        Repairs.ApproveAsync(
            new PlanApproval(Cluster, hash, null, "it came back", new Actor("anna", "token", "127.0.0.1")),
            _cancellation
        );

    /// <summary>
    /// Approves the current plan, and the next one if transaction counts have changed in the meantime.
    /// </summary>
    public async Task<RepairRun> ApproveAsync()
    {
        RepairRun? started = null;
        await WaitAsync(
            async () =>
            {
                started = (
                    await ApproveAsync((await PlanAsync()).Hash!) as OperationResult<RepairRun>.Succeeded
                )?.Value;
                return started is not null;
            },
            "a plan is approved"
        );
        return started!;
    }

    /// <summary>Waits until the run meets a condition.</summary>
    public async Task<RepairRun> RunAsync(Func<RepairRun, bool> condition)
    {
        await WaitAsync(() => condition(Repairs.GetLatestRun(Cluster)!), "the run meets the condition");
        return Repairs.GetLatestRun(Cluster)!;
    }

    /// <summary>Stops the service, and returns the last run and the audit log from its journal.</summary>
    public async Task<(RepairRun Run, IReadOnlyList<AuditEntry> Audit)> StopAsync()
    {
        await DisposeHostAsync();
        using var journal = SqliteJournal.Open(_state, TimeProvider.System);
        return (journal.Repairs.GetLatest(Cluster)!, journal.Mutes.ReadAudit(null, 100));
    }

    public async ValueTask DisposeAsync()
    {
        await DisposeHostAsync();
    }

    async Task DisposeHostAsync()
    {
        if (_host is not { } host)
            return;
        _host = null;
        await host.StopAsync();
        await host.DisposeAsync();
    }

    Task WaitAsync(Func<bool> condition, string what) => WaitAsync(() => ValueTask.FromResult(condition()), what);

    async Task WaitAsync(Func<ValueTask<bool>> condition, string what) =>
        Assert.True(
            await Polling.UntilAsync(condition, Deadline, TimeProvider.System, _cancellation),
            $"Waited {Deadline.TotalSeconds} s: {what}. {Newest?.Assessment.Headline.Summary} {Run()}"
        );

    string Run() => Repairs.GetLatestRun(Cluster) is { } run ? $"{run.State}: {run.Outcome} {run.Steps}" : "";

    static ClusterOptions OptionsOf(LabCluster lab, string user) =>
        new()
        {
            Name = Cluster,
            Repair = RepairMode.Propose,
            Instances =
            [
                .. lab.Instances.Select(server => new InstanceOptions(
                    new Instance(new InstanceId(server.Name), server.Host, server.Port),
                    new ConnectionSettings
                    {
                        Host = server.Host,
                        Port = server.Port,
                        User = user,
                        Password = lab.Password,
                        SslMode = SslMode.Disable,
                    }
                )),
            ],
        };
}

/// <summary>
/// A service in its own process, which approves the current plan and blocks while stopping the server, until it is
/// killed.
/// </summary>
static class RepairProcess
{
    /// <summary>
    /// The file that signals that the server is about to be stopped. The test runner uses standard output.
    /// </summary>
    public static string Sign(string state) => Path.Combine(state, "in-the-midst");

    /// <param name="argument">The lab's name and the state directory, with a line break between them.</param>
    public static void Run(string argument) => RunAsync(argument.Split('\n')).GetAwaiter().GetResult();

    static async Task RunAsync(string[] words)
    {
        var lab = await LabCluster.AttachAsync(words[0], null, TimeProvider.System, CancellationToken.None);
        await using var service = await RepairTestService.StartAsync(lab, words[1], CancellationToken.None);
        var forever = new TaskCompletionSource();
        service.Fence.BeforeStop = () =>
        {
            File.WriteAllText(Sign(words[1]), "");
            return forever.Task;
        };
        await service.ApproveAsync();
        await forever.Task;
    }
}
