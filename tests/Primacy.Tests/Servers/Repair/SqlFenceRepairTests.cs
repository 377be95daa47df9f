using Npgsql;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Repairs a real split by SQL: the loser is blocked and its branch recorded.</summary>
public sealed class SqlFenceRepairTests(ServiceLab fixture) : IClassFixture<ServiceLab>, IDisposable
{
    readonly TemporaryDirectory _state = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _state.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Repair_BySql_BlocksLoserAndRecordsBranch()
    {
        var lab = fixture.Lab;
        await lab.ExecuteAsync(
            1,
            $"ALTER ROLE {LabCluster.MonitorRole} REPLICATION; CREATE ROLE seller LOGIN",
            Cancellation
        );
        await lab.ExecuteAsync(1, "CREATE DATABASE shop OWNER seller", Cancellation);
        // The role for monitoring needs no privileges for repairs.
        await lab.ExecuteAsync(
            1,
            "CREATE ROLE fencer LOGIN PASSWORD 'fences' IN ROLE seller, pg_signal_backend",
            Cancellation
        );
        await File.WriteAllTextAsync(_state["repair.password"], "fences", Cancellation);
        await fixture.CaughtUpAsync(2);
        await using var service = await RepairTestService.StartAsync(
            lab,
            _state.Path,
            Cancellation,
            login: new RepairLogin("fencer", _state["repair.password"]),
            hasLabFence: false
        );
        await service.HealthyAsync();
        await lab.PromoteAsync(2, Cancellation);
        // Clients have written on both sides, so that the majority decides.
        await lab.ExecuteAsync(1, "CREATE TABLE bought (x int)", Cancellation);
        await using var client = await ConnectAsync(2);
        await WalEvidenceLab.RunAsync(client, "CREATE TABLE sold (x int)");

        var started = await service.ApproveAsync();
        var run = await service.RunAsync(seen =>
            seen.Steps[3].State is not (RepairStepState.Waiting or RepairStepState.Begun)
        );

        Assert.Equal("node-2", started.Loser);
        Assert.All(run.Steps.Take(4), step => Assert.Equal(RepairStepState.Done, step.State));
        Assert.Contains("Connections to shop are rejected", run.Steps[1].Outcome, StringComparison.Ordinal);
        var refused = await Assert.ThrowsAsync<PostgresException>(() => ConnectAsync(2));
        Assert.Equal(PostgresErrorCodes.ObjectNotInPrerequisiteState, refused.SqlState);
        var kept = Assert.Single(Directory.GetDirectories(Path.Combine(_state.Path, "branches", "orders")));
        Assert.Contains(kept, run.Steps[3].Outcome, StringComparison.Ordinal);
        Assert.NotEmpty(Directory.GetFiles(kept, "00000002*"));

        // A superuser may read the rows, but as soon as clients can write again, the repair has failed.
        await lab.ExecuteAsync(2, "ALTER DATABASE shop CONNECTION LIMIT 0", Cancellation);
        await lab.ExecuteAsync(2, "ALTER DATABASE shop ALLOW_CONNECTIONS true", Cancellation);
        await service.HasCheckedFencesAsync();
        Assert.True(service.Repairs.GetLatestRun(RepairTestService.Cluster)!.IsVerifying);
        await lab.ExecuteAsync(2, "ALTER DATABASE shop CONNECTION LIMIT -1", Cancellation);
        var breached = await service.RunAsync(seen => seen.State is not RepairRunState.Running);
        Assert.Contains(
            "shop on node-2 accept connections of clients again",
            breached.Outcome,
            StringComparison.Ordinal
        );

        var second = await service.ApproveAsync();
        await service.RunAsync(seen => seen.Id == second.Id && seen.IsVerifying);
        // The next approval replaces a run that only waits.
        var third = await service.ApproveAsync();
        await service.RunAsync(seen => seen.Id == third.Id && seen.IsVerifying);
        await lab.RejoinAsync(2, 1, Cancellation);
        var ended = await service.RunAsync(seen => seen.State is not RepairRunState.Running);
        Assert.Equal((third.Id, RepairRunState.Verified), (ended.Id, ended.State));
    }

    async Task<NpgsqlConnection> ConnectAsync(int number)
    {
        var instance = fixture.Lab.Instances[number - 1];
        var connection = new NpgsqlConnection(
            $"Host={instance.SocketDirectory};Port={instance.RealPort};Username=seller;Database=shop;Pooling=false"
        );
        await connection.OpenAsync(Cancellation);
        return connection;
    }
}
