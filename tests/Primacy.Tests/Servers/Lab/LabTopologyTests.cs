using Primacy.Lab;
using Xunit;

namespace Primacy.Tests.Lab;

public sealed class LabTopologyTests(LabFixture fixture) : IClassFixture<LabFixture>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Start_Instance1IsPrimaryAndOthersStream()
    {
        var lab = await fixture.HealthyAsync();

        var status = await lab.StatusAsync(Cancellation);

        Assert.Equal([true, false, false], status.Instances.Select(instance => instance.IsPrimary));
        Assert.Equal([null, "node-1", "node-1"], status.Instances.Select(instance => instance.Upstream));
        Assert.Equal([null, true, true], status.Instances.Select(instance => instance.IsStreaming));
        Assert.True(status.IsProxyRunning);
    }

    [Fact]
    public async Task Standbys_UseInstanceNameAsApplicationName()
    {
        var lab = await fixture.HealthyAsync();

        var names = await lab.QueryScalarAsync<string[]>(
            1,
            "SELECT array_agg(application_name ORDER BY application_name) FROM pg_stat_replication",
            Cancellation
        );

        Assert.Equal(["node-2", "node-3"], names!);
    }

    [Fact]
    public async Task PromoteAndRejoin_CreateAndResolveSplitBrain()
    {
        var lab = await fixture.HealthyAsync();
        var before = await lab.StatusAsync(Cancellation);

        await lab.PromoteAsync(2, Cancellation);
        await lab.ExecuteAsync(2, "CREATE TABLE written_on_the_wrong_side ()", Cancellation);
        var split = await lab.StatusAsync(Cancellation);
        var rejoined = await lab.RejoinAsync(2, cancellationToken: Cancellation);
        var after = await lab.StatusAsync(Cancellation);

        Assert.Equal([true, true, false], split.Instances.Select(instance => instance.IsPrimary));
        Assert.Equal(before.Instances[0].Timeline, split.Instances[0].Timeline);
        Assert.Equal(before.Instances[0].Timeline + 1, split.Instances[1].Timeline);
        Assert.Equal("node-1", rejoined.Primary.Name);
        Assert.Equal("node-2", Assert.Single(rejoined.Copied).Name);
        Assert.Equal([true, false, false], after.Instances.Select(instance => instance.IsPrimary));
        Assert.True(after.Instances[1].IsStreaming);
        Assert.Null(
            await lab.QueryScalarAsync<string>(2, "SELECT to_regclass('written_on_the_wrong_side')::text", Cancellation)
        );
    }

    [Fact]
    public async Task Rejoin_OldPrimary_AlsoCopiesItsStandbys()
    {
        var lab = await fixture.HealthyAsync();
        await lab.PromoteAsync(2, Cancellation);
        await lab.ExecuteAsync(1, "CREATE TABLE IF NOT EXISTS written_on_the_old_side ()", Cancellation);

        var rejoined = await lab.RejoinAsync(1, cancellationToken: Cancellation);
        await lab.ExecuteAsync(2, "CREATE TABLE IF NOT EXISTS written_after ()", Cancellation);

        Assert.Equal(["node-1", "node-3"], rejoined.Copied.Select(instance => instance.Name));
        var status = await lab.StatusAsync(Cancellation);
        Assert.Equal([false, true, false], status.Instances.Select(instance => instance.IsPrimary));
        Assert.Equal(["node-2", null, "node-2"], status.Instances.Select(instance => instance.Upstream));
        foreach (var standby in (int[])[1, 3])
            await LabPolling.UntilAsync(async () =>
                await lab.QueryScalarAsync<string>(standby, "SELECT to_regclass('written_after')::text", Cancellation)
                    is not null
            );
    }

    [Fact]
    public async Task Rejoin_SeveralPrimaries_RequiresSelection()
    {
        var lab = await fixture.HealthyAsync();
        await lab.PromoteAsync(2, Cancellation);

        var failure = await Assert.ThrowsAsync<LabException>(() => lab.RejoinAsync(3, cancellationToken: Cancellation));
        var rejoined = await lab.RejoinAsync(3, primaryNumber: 2, Cancellation);

        Assert.Contains("node-1 and node-2", failure.Message, StringComparison.Ordinal);
        Assert.Contains("--primary", failure.Message, StringComparison.Ordinal);
        Assert.Equal("node-2", rejoined.Primary.Name);
    }

    [Fact]
    public async Task Faults_NotApplicable_FailWithReason()
    {
        var lab = await fixture.HealthyAsync();

        await AssertFailsAsync("node-1 is already a primary", () => lab.PromoteAsync(1, Cancellation));
        await AssertFailsAsync("has no instance 4: its instances are 1 to 3", () => lab.KillAsync(4, Cancellation));
        await AssertFailsAsync("node-2 is already running", () => lab.StartAsync(2, Cancellation));
        await AssertFailsAsync(
            "No other reachable instance",
            () => lab.RejoinAsync(1, cancellationToken: Cancellation)
        );
        await AssertFailsAsync("node-3 is not a primary", () => lab.RejoinAsync(1, primaryNumber: 3, Cancellation));

        static async Task AssertFailsAsync(string words, Func<Task> action)
        {
            var failure = await Assert.ThrowsAsync<LabException>(action);
            Assert.Contains(words, failure.Message, StringComparison.Ordinal);
        }
    }
}
