using System.Text.Json.Nodes;
using Npgsql;
using Primacy.Lab;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Tests.Hosting;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Repairs of real split clusters by the real service.</summary>
public sealed class RepairEndToEndTests(ServiceLab fixture) : IClassFixture<ServiceLab>, IDisposable
{
    readonly TemporaryDirectory _state = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _state.Dispose();

    [Fact]
    public async Task Repair_LoserReturnsAsPrimary_EndsAtOnceAndIsRepeated()
    {
        await using var service = await StartAsync();
        await SplitAsync(service);
        var first = await service.ApproveAsync();
        await service.RunAsync(seen => seen.IsVerifying);
        Assert.NotEmpty(service.RecordedFiles);
        // What starts the server again may know nothing of the repair.
        await fixture.Lab.StartAsync(2, Cancellation);
        var failed = await service.RunAsync(seen => seen.State is not RepairRunState.Running);
        Assert.Equal((first.Id, RepairRunState.NotVerified), (failed.Id, failed.State));
        Assert.Contains("is a primary and accepts writes", failed.Outcome, StringComparison.Ordinal);

        var run = await service.ApproveAsync();
        await service.RunAsync(seen => seen.Id == run.Id && seen.IsVerifying);
        // What an operator, or the HA manager, does with a stopped server.
        await fixture.Lab.RejoinAsync(2, 1, Cancellation);
        var ended = await service.RunAsync(seen => seen.State is not RepairRunState.Running);
        Assert.Equal((run.Id, RepairRunState.Verified), (ended.Id, ended.State));
        Assert.All(ended.Steps, step => Assert.Equal(RepairStepState.Done, step.State));
        Assert.Equal(["node-2", "node-2"], service.Fence.Stopped);

        var (kept, audit) = await service.StopAsync();
        Assert.Equal(ended, kept);
        Assert.Equal(
            ["repair.end", .. Enumerable.Repeat("repair.step", 10), "repair.approve"],
            audit.Take(12).Select(entry => entry.Action)
        );
    }

    [Fact]
    public async Task Repair_AsSuperuser_BlocksWritesBeforeStoppingServer()
    {
        await using var service = await StartAsync(LabCluster.SuperuserRole);
        await SplitAsync(service);
        // Superusers are blocked, too.
        service.Fence.BeforeStop = async () => await Assert.ThrowsAsync<PostgresException>(() => WriteAsync(2));
        await service.ApproveAsync();
        await service.RunAsync(seen => seen.IsVerifying);
        await fixture.Lab.RejoinAsync(2, 1, Cancellation);
        var ended = await service.RunAsync(seen => seen.State is not RepairRunState.Running);

        Assert.Equal(
            ["keep-branch", "fence (sql)", "count-rows", "fence (stop)", "complete-branch", "verify"],
            ended.Steps.Select(step => step.Title)
        );
        Assert.Equal(RepairRunState.Verified, ended.State);
        Assert.Equal(["node-2"], service.Fence.Stopped);
    }

    [Fact]
    public async Task Repair_DisabledDuringRun_StopsBeforeNextFence()
    {
        await using var service = await StartAsync(LabCluster.SuperuserRole);
        await SplitAsync(service);
        service.Fence.BeforeStop = () =>
        {
            service.Repairs.Policy.IsDisabled = true;
            return Task.CompletedTask;
        };
        await service.ApproveAsync();
        var ended = await service.RunAsync(seen => seen.State is not RepairRunState.Running);

        Assert.Equal(RepairRunState.Stopped, ended.State);
        Assert.Contains("nothing was changed: Repairs are disabled", ended.Outcome, StringComparison.Ordinal);
        // The effect of the completed steps remains, and is reported.
        Assert.Contains("In effect when it ended: fence (sql): ", ended.Outcome, StringComparison.Ordinal);
        Assert.Contains($" in {_state.Path}", ended.Outcome, StringComparison.Ordinal);
        Assert.Empty(service.Fence.Stopped);
        await service.PrimariesAsync(2);
        await fixture.Lab.RejoinAsync(2, 1, Cancellation);
    }

    [Fact]
    public async Task Repair_ServiceStops_IsInterrupted()
    {
        await using var service = await StartAsync();
        await SplitAsync(service);
        service.Fence.BeforeStop = () =>
            Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, service.Fence.Cancellation);
        await service.ApproveAsync();
        await service.RunAsync(seen => seen.Steps[2].State is RepairStepState.Begun);

        var shown = await service.PlanAsync();
        Assert.StartsWith("A repair of orders has been in progress since", shown.Objection, StringComparison.Ordinal);
        Assert.IsType<OperationResult<RepairRun>.Rejected>(await service.ApproveAsync(shown.Hash!));
        var (run, audit) = await service.StopAsync();
        Assert.Equal((RepairRunState.Interrupted, "repair.end"), (run.State, audit[0].Action));
        AssertInterrupted(run);
        Assert.Empty(service.Fence.Stopped);
        await fixture.Lab.RejoinAsync(2, 1, Cancellation);
    }

    [Fact]
    public async Task Repair_ServiceKilled_IsInterruptedAndNotResumed()
    {
        await using (var service = await StartAsync())
            await SplitAsync(service);
        using (var child = ChildProcess.Start(nameof(RepairProcess), $"{fixture.Lab.Name}\n{_state.Path}"))
        {
            try
            {
                await Eventually.Holds(
                    () => File.Exists(RepairProcess.Sign(_state.Path)),
                    "it is about to stop the server"
                );
            }
            finally
            {
                child.Kill();
                await child.WaitForExitAsync(Cancellation);
            }
        }
        await using var again = await StartAsync();
        var found = await again.RunAsync(seen => seen.State is RepairRunState.Interrupted);
        AssertInterrupted(found);
        Assert.Equal("anna", found.Actor.Name);
        var shown = await again.PlanAsync();
        Assert.Equal((null, found), (shown.Objection, shown.Run));
        Assert.Empty(again.Fence.Stopped);
        var path = again.RecordedFiles.Single(file => Path.GetFileName(file) == "manifest.json");
        var manifest = JsonNode.Parse(await File.ReadAllTextAsync(path, Cancellation))!;
        Assert.Equal("incomplete", (string?)manifest["state"]);
        Assert.True(Lsn.Parse((string?)manifest["heldUpTo"]) > shown.Plan!.Case.Fork, $"{manifest}");

        var run = await again.ApproveAsync();
        await again.RunAsync(seen => seen.Id == run.Id && seen.IsVerifying);
        await fixture.Lab.RejoinAsync(2, 1, Cancellation);
        await again.RunAsync(seen => seen.State is RepairRunState.Verified);
        var (_, audit) = await again.StopAsync();
        Assert.Single(audit, entry => entry.Action == "repair.interrupted");
    }

    static void AssertInterrupted(RepairRun run)
    {
        Assert.StartsWith(
            "Interrupted at step 3, fence (stop): it is unknown whether it was completed.",
            run.Outcome,
            StringComparison.Ordinal
        );
        Assert.Equal(
            [
                RepairStepState.Done,
                RepairStepState.Done,
                RepairStepState.Begun,
                RepairStepState.Waiting,
                RepairStepState.Waiting,
            ],
            run.Steps.Select(step => step.State)
        );
    }

    Task<RepairTestService> StartAsync(string user = LabCluster.MonitorRole) =>
        RepairTestService.StartAsync(fixture.Lab, _state.Path, Cancellation, user);

    /// <summary>Promotes the second server. The other standby follows the first, and both primaries write.</summary>
    async Task SplitAsync(RepairTestService service)
    {
        await service.HealthyAsync();
        const string Known = "SELECT count(*) FROM pg_database WHERE datname = 'shop'";
        if (await fixture.Lab.QueryScalarAsync<long>(1, Known, Cancellation) == 0)
            await fixture.Lab.ExecuteAsync(1, "CREATE DATABASE shop", Cancellation);
        await fixture.CaughtUpAsync(2);
        await fixture.Lab.PromoteAsync(2, Cancellation);
        foreach (var number in (int[])[1, 2])
            await WriteAsync(number);
        // Until then, the sessions that promoted and wrote can decide which primary is kept.
        await Eventually.Holds(
            () => service.Newest?.Assessment.Split?.Split?.Sides is [{ ClientCommits: 1 }, { ClientCommits: 1 }],
            "the commit of each side is counted"
        );
    }

    /// <summary>Writes to the only user database.</summary>
    async Task WriteAsync(int number)
    {
        await using var client = new NpgsqlConnection(
            fixture.Lab.ConnectionString(number, LabCluster.SuperuserRole, "shop") + ";Pooling=false"
        );
        await client.OpenAsync(Cancellation);
        await using var write = new NpgsqlCommand($"CREATE TABLE written_{Guid.NewGuid():N} ()", client);
        await write.ExecuteNonQueryAsync(Cancellation);
    }
}

/// <summary>Shuts down a server of the lab, as an operator would.</summary>
sealed class LabFence(LabCluster lab) : IFence
{
    /// <summary>Runs during the fencing, before the last check for objections.</summary>
    public Func<Task> BeforeStop { get; set; } = () => Task.CompletedTask;

    /// <summary>Cancels <see cref="BeforeStop"/>.</summary>
    public CancellationToken Cancellation { get; private set; }

    /// <summary>Names of the servers that were stopped.</summary>
    public List<string> Stopped { get; } = [];

    public string Name => "stop";

    public FenceEffect Effect => FenceEffect.EndsServer;

    public ValueTask<ActionAvailability> CheckAvailabilityAsync(RepairTarget loser, CancellationToken cancellation) =>
        new(new ActionAvailability.Possible($"Shuts {loser.Instance} down.", ""));

    public async Task<FenceResult> FenceAsync(FenceRequest order, CancellationToken cancellation)
    {
        Cancellation = cancellation;
        await BeforeStop();
        if (order.Objection() is { } objection)
            return new FenceResult.Refused(objection);
        Stopped.Add(order.Loser.Instance.Name);
        await lab.StopAsync(NumberOf(order.Loser), cancellation);
        return new FenceResult.Fenced($"{order.Loser.Instance} was shut down and refuses connections.");
    }

    int NumberOf(RepairTarget target) => lab.Instances.Single(instance => instance.Port == target.Port).Number;
}
