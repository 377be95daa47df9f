using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Binaries;
using Primacy.Lab.Servers;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Merge;
using Primacy.Tests.Repair;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests;

/// <summary>The main ways through the product, judged by a client. Every <c>./test</c> runs them.</summary>
public sealed class MainWayTests : IAsyncLifetime
{
    LabCluster _lab = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        // The lab itself would skip the test without pg_rewind, or install a system package.
        var postgres = await PostgresSource.GetAsync(
            null,
            ServerAccount.Choose(),
            null,
            Cancellation,
            mayUseApt: false
        );
        Assert.True(postgres.IsComplete, "This test needs pg_rewind: install micromamba or PostgreSQL.");
        _lab = await RejoinedServer.StartLabAsync();
    }

    public ValueTask DisposeAsync() => _lab?.DisposeAsync() ?? ValueTask.CompletedTask;

    [Fact]
    public async Task ReturnedPrimary_IsFencedAndRejoined_AndItsLostOrderIsRecoveredAndUndone()
    {
        var hosts = new RejoinedServer(_lab);
        await _lab.CreateShopAsync(1, Cancellation);
        await _lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await _lab.RunAsClientAsync(1, "CREATE TABLE sold (id serial PRIMARY KEY, mark text)");
        await SellAsync(1, "early");
        await hosts.WaitForReplayAsync(2, primary: 1);
        await using var service = await ConfiguredRepairService.StartAsync(
            _lab.Instances.Select(one => one.Port),
            _lab.Password,
            "mode: protect",
            "managers: none"
        );

        await FailOverWithALossAsync(service);
        await _lab.StartAsync(1, Cancellation);
        await service.NotifiedAsync("multiple-primaries");
        await service.NotifiedAsync("node-1 stays fenced");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "refused"));
        await service.ExportsAsync("public.sold.node-1.jsonl", "lost");

        await hosts.RunAsync(1, primary: 2, expected: 0);
        await Eventually.Holds(() => service.Primaries is ["node-2"], "one primary is left");
        await service.NotifiedAsync("primacy recover orders");
        await AssertBothHaveAsync("early kept");

        var terminal = new Terminal(new() { ["PGPASSWORD"] = _lab.Password });
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        string[] orders = ["orders", "--url", $"{service.Address}", "--token-file", token];
        Expect(await terminal.RecoverAsync(orders, "y"), 0, "back on node-2");
        await SellAsync(2, "next");
        await AssertBothHaveAsync("early kept lost next");

        Expect(await terminal.RecoverAsync([.. orders, "--undo"], "y"), 0);
        await AssertBothHaveAsync("early kept next");
    }

    async Task FailOverWithALossAsync(ConfiguredRepairService service)
    {
        await _lab.StopAsync(2, Cancellation);
        await SellAsync(1, "lost");
        await _lab.KillAsync(1, Cancellation);
        await _lab.StartAsync(2, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        await SellAsync(2, "kept");
        await Eventually.Holds(() => service.RoutesAsync("primary/node-2"), "clients are sent to node-2");
        var seen = service.Cycle;
        await Eventually.Holds(() => service.Cycle > seen + 3, "node-2 was observed as the only primary");
    }

    async Task AssertBothHaveAsync(string marks)
    {
        const string Sql = "SELECT string_agg(mark, ' ' ORDER BY mark) FROM sold";
        Assert.Equal(marks, await _lab.RunAsClientAsync(2, Sql));
        await new RejoinedServer(_lab).WaitForReplayAsync(1, primary: 2);
        Assert.Equal(marks, await _lab.RunAsClientAsync(1, Sql));
    }

    Task<object?> SellAsync(int number, string mark) =>
        _lab.RunAsClientAsync(number, $"INSERT INTO sold (mark) VALUES ('{mark}')");
}
