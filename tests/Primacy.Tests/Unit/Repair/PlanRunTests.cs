using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Hosting;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Runs during which the cluster or the recording changes.</summary>
public sealed class PlanRunTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    readonly SnapshotFeed _feed = new();
    readonly ScriptedFence _fence = new();
    readonly List<IRejoiner> _rejoiners = [];
    readonly LogLines _log = new();
    readonly List<IncidentEvent> _notified = [];

    /// <summary>Held while publishing an observation that depends on the progress of the run.</summary>
    readonly Lock _looking = new();
    readonly CancellationTokenSource _stop = new();
    ServiceProvider _services = null!;
    SqliteJournal _journal = null!;
    RepairLog _repairLog = null!;
    RepairCoordinator _repairs = null!;

    static TimeProvider Time => TimeProvider.System;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    RepairWorkers Workers => _services.GetRequiredService<RepairWorkers>();

    public ValueTask InitializeAsync()
    {
        _journal = SqliteJournal.Open(_directory.Path, Time);
        // Long enough that no observation expires on a busy machine.
        _repairs = RepairsWith(look: TimeSpan.FromSeconds(30));
        Look();
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        _fence.Away.TrySetResult();
        await _stop.CancelAsync();
        await Workers.EndAsync();
        await _services.DisposeAsync();
        _stop.Dispose();
        _journal.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Run_ClusterChangesBeforeFence_Stops()
    {
        _fence.Fence = order =>
        {
            lock (_looking)
            {
                Look(members: 1);
                return Task.FromResult(order.Objection());
            }
        };
        var ended = await WaitForEndAsync(await ApproveAsync());
        Assert.Equal(RepairRunState.Stopped, ended.State);
        Assert.Contains("The plan is no longer valid.", ended.Outcome, StringComparison.Ordinal);
        Assert.Contains("run 'primacy plan orders'.", ended.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Run_ClusterIsRemovedDuringItsFence_CompletesTheFenceAndStops()
    {
        var (started, fenced) = await RemoveClusterDuringFenceAsync();
        Workers.Step(_stop.Token);
        Assert.Equal(RepairRunState.Running, _repairs.GetLatestRun("orders")!.State);

        fenced.SetResult(null);

        var ended = await WaitForEndAsync(started, isLooking: () => false);
        Assert.StartsWith(
            "Stopped before step 3, count-rows: orders is no longer monitored. Monitor it again",
            ended.Outcome,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Run_ClusterIsRemovedAndTheJournalFails_DoesNotEndTheLoop()
    {
        var (_, fenced) = await RemoveClusterDuringFenceAsync();
        using var file = new SqliteConnection($"Data Source={_journal.File.Path};Pooling=False");
        file.Open();
        file.Execute("ALTER TABLE repair RENAME TO unreadable");

        Assert.Null(Record.Exception(() => Workers.Step(_stop.Token)));

        fenced.SetResult(null);
    }

    [Fact]
    public async Task Run_IsVetoedWhileItsFenceIsPrepared_Stops()
    {
        _fence.WhenFenced = Veto;
        _fence.Fence = order => Task.FromResult(order.Objection());

        var ended = await WaitForEndAsync(await ApproveAsync());

        Assert.Contains("nothing was changed: anna vetoed it.", ended.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Run_ObservationExpiresBeforeFence_Stops()
    {
        await _services.DisposeAsync();
        _repairs = RepairsWith(look: TimeSpan.FromSeconds(3));
        _fence.Fence = async order =>
        {
            var objection = order.Objection();
            Assert.Null(objection);
            await Eventually.Holds(() => (objection = order.Objection()) is not null, "the observation has expired");
            return objection;
        };
        var ended = await WaitForEndAsync(await ApproveAsync(), isLooking: () => _fence.Fenced == 0);
        Assert.Equal(RepairRunState.Stopped, ended.State);
        Assert.Contains("orders was not checked for 3 s.", ended.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Run_RecordingFailsBeforeFence_Stops()
    {
        _fence.Fence = order =>
        {
            _fence.Fault = "its disk is full.";
            return Task.FromResult(order.Objection());
        };
        var ended = await WaitForEndAsync(await ApproveAsync());
        Assert.Contains("Saving the WAL has stopped: its disk is full.", ended.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Run_RecordingDoesNotCatchUp_StopsBeforeFence()
    {
        _fence.CatchUp = "the disk is full.";
        var ended = await WaitForEndAsync(await ApproveAsync());
        Assert.StartsWith("Stopped at step 1, keep-branch", ended.Outcome, StringComparison.Ordinal);
        Assert.Equal(0, _fence.Fenced);
    }

    [Fact]
    public async Task Run_OnAFullDisk_FencesWithoutARecordingOrARejoin()
    {
        _fence.Recording = new ActionAvailability.Impossible("It is full.", "Free space.") { LacksSpace = true };
        _fence.Breach = "It ends the run.";
        _rejoiners.Add(new FailingRejoiner());

        var ended = await WaitForEndAsync(await ApproveAsync());

        Assert.Equal(
            ["fence Done", "count-rows Done", "verify Failed"],
            ended.Steps.Select(one => $"{one.Slug} {one.State}")
        );
    }

    [Fact]
    public async Task Run_FenceIsBreached_EndsAndNotifies()
    {
        const string InEffect = " In effect when it ended: fence (sql): " + ScriptedFence.Evidence;
        var started = await ApproveAsync();
        await Eventually.Holds(
            () =>
            {
                Look();
                return _repairs.GetLatestRun("orders") is { IsVerifying: true };
            },
            "the run waits for its result"
        );
        var interrupted = _repairs.GetLatestRun("orders")!.AsInterrupted(Time.GetUtcNow());
        Assert.Contains(InEffect, interrupted.Outcome, StringComparison.Ordinal);
        _fence.Breach = "shop accepts connections.";
        var ended = await WaitForEndAsync(started, isLooking: () => true);
        Assert.Equal(RepairRunState.NotVerified, ended.State);
        Assert.Contains(_fence.Breach, ended.Outcome, StringComparison.Ordinal);
        Assert.Contains(InEffect, ended.Outcome, StringComparison.Ordinal);
        Assert.Collection(
            _notified.Select(one => one.Incident.Repair!.Summary),
            approved =>
                Assert.StartsWith("anna approved a repair: keep db2, stop db1", approved, StringComparison.Ordinal),
            delayed => Assert.StartsWith("db1 is fenced. ", delayed, StringComparison.Ordinal),
            stopped => Assert.StartsWith("db1 is fenced. ", stopped, StringComparison.Ordinal),
            failed => Assert.Contains(_fence.Breach, failed, StringComparison.Ordinal)
        );
        Assert.Contains("primacy rejoin -D DIR", _notified[2].Incident.Repair!.Next, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Run_IncidentEndsWithoutStandby_IsNotVerified()
    {
        var started = await ApproveAsync();
        await Eventually.Holds(
            () =>
            {
                Look();
                return _repairs.GetLatestRun("orders") is { IsVerifying: true };
            },
            "the run waits for its result"
        );
        await Eventually.Holds(
            () =>
            {
                _feed.Publish(SplitSnapshots.At(Time.GetUtcNow()) with { Incidents = [] });
                Workers.Step(_stop.Token);
                return _repairs.GetLatestRun("orders") is { State: not RepairRunState.Running };
            },
            "the run has ended"
        );
        var ended = _repairs.GetLatestRun("orders")!;
        Assert.Equal((started.Id, RepairRunState.NotVerified), (ended.Id, ended.State));
        Assert.Contains("db1 does not stream.", ended.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Run_UnexpectedError_IsLogged()
    {
        _fence.Fence = _ => Task.FromResult<string?>("Not now.");
        _fence.WhenDisposed = () => throw new IOException("The disk is gone.");
        var ended = await WaitForEndAsync(await ApproveAsync());
        Assert.Equal(RepairRunState.Stopped, ended.State);
        await Eventually.Holds(
            () =>
                _log.All.Any(line =>
                    line.Contains($"orders: repair {ended.Id} failed unexpectedly", StringComparison.Ordinal)
                ),
            "the error is logged"
        );
    }

    [Fact]
    public async Task Run_PreviousRecordingStillClosing_StaysVisible()
    {
        _fence.IsSlowToEnd = true;
        _fence.Fence = _ => Task.FromResult<string?>("Not now.");
        await WaitForEndAsync(await ApproveAsync());
        var forever = new TaskCompletionSource<string?>();
        _fence.Fence = _ => forever.Task;
        var second = await ApproveAsync();
        await Eventually.Holds(
            () =>
            {
                Look();
                return _fence.Fenced == 2;
            },
            "the second run is at its fence"
        );
        _fence.Away.TrySetResult();
        await Eventually.Holds(() => _fence.Disposed == 1, "the first recording is disposed of");
        Look();
        var shown = await _repairs.GetStatusAsync("orders", null, Cancellation);
        Assert.StartsWith("A repair of orders has been in progress", shown!.Objection, StringComparison.Ordinal);
        Assert.Equal(
            (second.Id, RepairRunState.Running),
            (_repairs.GetLatestRun("orders")!.Id, _repairs.GetLatestRun("orders")!.State)
        );
        forever.SetResult("Not now.");
        await WaitForEndAsync(second);
    }

    [Theory]
    [InlineData("loss", "Client transactions on db1: 2, but the plan allows 1.")]
    [InlineData("recording", "which may be incomplete: It crashed.")]
    [InlineData("breach", "shop is open.")]
    [InlineData("veto", "anna vetoed it.")]
    [InlineData("nothing", "Stopped at step 5, rejoin (scripted): It was called.")]
    public async Task Rejoin_DataNotSafeOrVetoed_IsNotStarted(string obstacle, string outcome)
    {
        _rejoiners.Add(new FailingRejoiner());
        _fence.Breach = obstacle is "breach" ? "shop is open." : null;
        _fence.Incomplete = obstacle is "recording" ? "It crashed." : null;
        var plan = (await _repairs.GetStatusAsync("orders", null, Cancellation))!.Plan!;
        var approval = new PlanApproval("orders", "", null, "x", RepairRun.Automation);
        _fence.WhenFenced = obstacle is "veto" ? Veto : () => { };

        var started = _repairs.Start(plan with { LossLimit = obstacle is "loss" ? 1 : 2 }, approval);
        var run = await WaitForEndAsync(Assert.IsType<OperationResult<RepairRun>.Succeeded>(started).Value);

        Assert.Contains(outcome, run.Outcome, StringComparison.Ordinal);
        Assert.Equal(obstacle is "nothing" ? RepairStepState.Failed : RepairStepState.Waiting, run.Steps[4].State);
    }

    [Theory]
    [InlineData(false, "It was called.")]
    [InlineData(true, "anna vetoed it.")]
    public async Task Approval_OverrulesAVeto_UnlessThatIsRepeated(bool isRepeated, string outcome)
    {
        _rejoiners.Add(new FailingRejoiner());
        Veto();

        var started = await ApproveAsync();
        if (isRepeated)
            Veto();

        Assert.Contains(outcome, (await WaitForEndAsync(started)).Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task PodDeletion_AfterWhichTheLoserIsAPrimaryAgain_IsNotOfferedAgain()
    {
        (_fence.Name, _fence.Effect) = ("pod", FenceEffect.RestartsServer);
        _fence.Breach = "Clients can write again.";
        var run = await WaitForEndAsync(await ApproveAsync());
        Assert.Equal(RepairRunState.NotVerified, run.State);

        var shown = await _repairs.GetStatusAsync("orders", null, Cancellation);

        var refusal = Assert.Single(Assert.IsType<PlanResult.Refused>(shown!.Proposal).Refusals);
        Assert.Contains("has started as a primary again", refusal.Reason, StringComparison.Ordinal);
        Assert.EndsWith($"kubectl delete pod {run.Loser}", refusal.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejoin_ApprovedByAPerson_IsRepeatedWhileItsFailureIsPassing()
    {
        _rejoiners.Add(new FailingRejoiner(passingFailures: 2));

        var run = await WaitForEndAsync(await ApproveAsync());

        Assert.Contains("It was called.", run.Outcome, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, "It was called.")]
    [InlineData(true, "at the top of the configuration. If db1 is stopped, rejoin it by hand.")]
    [Trait("Category", "Slow")]
    public async Task Rejoin_ThatWaits_IsGivenUpOnlyIfAnObjectionLasts(bool lasts, string outcome)
    {
        var waits = 0;
        _rejoiners.Add(new FailingRejoiner { WaitReason = () => _fence.Fenced > 0 ? Wait() : null });

        var run = await WaitForEndAsync(await ApproveAsync());

        Assert.Contains(outcome, run.Outcome, StringComparison.Ordinal);

        string? Wait()
        {
            _repairs.Policy.IsDisabled = ++waits is 2 or 4 || (lasts && waits > 2);
            return waits < 4 ? "Later." : null;
        }
    }

    [Fact]
    public async Task Rejoin_FenceIsLiftedDuringItsWait_IsNotStarted()
    {
        _rejoiners.Add(new FailingRejoiner { WaitReason = WaitOnce });

        var run = await WaitForEndAsync(await ApproveAsync());

        Assert.Contains(
            "Stopped before step 5, rejoin (scripted): shop is open.",
            run.Outcome,
            StringComparison.Ordinal
        );

        string? WaitOnce()
        {
            if (_fence.Fenced == 0 || _fence.Breach is not null)
                return null;
            _fence.Breach = "shop is open.";
            return "Later.";
        }
    }

    RepairCoordinator RepairsWith(TimeSpan look)
    {
        var times = new RepairTimeouts
        {
            Observation = look,
            Verify = TimeSpan.FromSeconds(1),
            BreachCheck = TimeSpan.Zero,
            Retry = TimeSpan.FromMilliseconds(10),
        };
        ClusterOptions cluster = new()
        {
            Name = "orders",
            Instances = [],
            Repair = RepairMode.Propose,
        };
        var services = new ServiceCollection().AddLogging();
        RepairServices.Add(services);
        _services = services
            .AddSingleton(times)
            .AddSingleton(Time)
            .AddSingleton(_feed)
            .AddSingleton<IRepairStore>(_journal.Repairs)
            .AddSingleton<WatchedClusters>(() => [cluster])
            .AddSingleton<DeliveryCheck>((_, _) => true)
            .AddSingleton<ILogger<RepairLog>>(new Logger<RepairLog>(_log))
            .AddSingleton(new ActiveMutes(_ => []))
            .AddSingleton(new RepairNotifier(_feed, _ => null, _notified.Add, Time))
            .AddSingleton(new RepairTools([_fence], _rejoiners, _fence))
            .BuildServiceProvider();
        _repairLog = _services.GetRequiredService<RepairLog>();
        return _services.GetRequiredService<RepairCoordinator>();
    }

    async Task<(RepairRun Run, TaskCompletionSource<string?> Fenced)> RemoveClusterDuringFenceAsync()
    {
        var fenced = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _fence.Fence = _ => fenced.Task;
        var started = await ApproveAsync();
        await Eventually.Holds(
            () =>
            {
                Look();
                return _fence.Fenced == 1;
            },
            "the run is at its fence"
        );
        _feed.Remove("orders");
        return (started, fenced);
    }

    void Veto()
    {
        var snapshot = _feed.Newest["orders"];
        _repairLog.Write(snapshot, new("repair.veto", "x"), known => known.WithVeto(snapshot.FindSplit()!.Key, "anna"));
    }

    /// <summary>Publishes a poll, and lets the worker take a step.</summary>
    void Look(int members = 3)
    {
        _feed.Publish(SplitSnapshots.At(Time.GetUtcNow(), members: members));
        Workers.Step(_stop.Token);
    }

    async Task<RepairRun> ApproveAsync()
    {
        Look();
        var shown = await _repairs.GetStatusAsync("orders", null, Cancellation);
        var approval = new PlanApproval("orders", shown!.Hash!, null, "x", new Actor("anna", "token", "127.0.0.1"));
        var result = await _repairs.ApproveAsync(approval, Cancellation);
        return Assert.IsType<OperationResult<RepairRun>.Succeeded>(result).Value;
    }

    async Task<RepairRun> WaitForEndAsync(RepairRun started, Func<bool>? isLooking = null)
    {
        await Eventually.Holds(
            () =>
            {
                if (
                    _repairs.GetLatestRun("orders") is { State: not RepairRunState.Running } ended
                    && ended.Id == started.Id
                )
                    return true;
                // Prevents publishing a stale observation after the one that the fence has published.
                lock (_looking)
                {
                    if (isLooking?.Invoke() ?? _fence.Fenced == 0 || _fence.Fence is null)
                        Look();
                }
                Workers.Step(_stop.Token);
                return false;
            },
            "the run has ended"
        );
        return _repairs.GetLatestRun("orders")!;
    }
}
