using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;
using Primacy.Lab;
using Primacy.Tests.Hosting;
using Xunit;
using static Primacy.Tests.Failovers.FailoverServiceTests;

namespace Primacy.Tests.Failovers;

/// <summary>The summary of a post-mortem, compared with the times that a client has measured.</summary>
public sealed class PostmortemOutageTests
{
    const string Sell = "INSERT INTO sold DEFAULT VALUES";

    const string Pause =
        "SELECT extract(epoch FROM max(at) - min(at))::float8 FROM (TABLE sold ORDER BY at DESC LIMIT 2) t";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Outage_ClientReachesTheNewPrimaryLate_EndsWithItsFirstCommit()
    {
        await using var lab = await WatchedLab.StartAsync(instances: 2);
        var servers = lab.Servers.Lab;
        using var watcher = lab.Watch();
        await ShowsAsync(watcher, "/clusters/orders", "db2 can take over from db1");
        await SellAsync(servers);

        await servers.StopAsync(1, Cancellation);
        await servers.PromoteAsync(2, Cancellation);
        // These write WAL, and are not the work of a client.
        await lab.Servers.RunAsync(2, "ANALYZE sold");
        await lab.Servers.RunAsync(2, "CHECKPOINT");
        await ShowsAsync(watcher, "/metrics", "primacy_failovers_total{cluster=\"orders\"} 1");
        var report = await FindReportAsync(watcher);
        await ShowsAsync(watcher, report, "For at least");
        var unused = await ReadSecondsAsync();
        await Eventually.Holds(async () => await ReadSecondsAsync() > unused + 3, "the outage goes on");
        await servers.ExecuteAsync(2, Sell, Cancellation);

        await ShowsAsync(watcher, report, "between two commits of clients");
        var pause = await servers.QueryScalarAsync<double>(2, Pause, Cancellation);
        Assert.InRange(await ReadSecondsAsync(), pause - 2, pause + 2);

        Task<double> ReadSecondsAsync() => ReadOutageAsync(watcher, report);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Outage_PrimacyIsDownDuringThePromotion_EndsWithTheFirstCommit()
    {
        await using var lab = await WatchedLab.StartAsync(instances: 2);
        var servers = lab.Servers.Lab;
        using (var first = lab.Watch())
        {
            await ShowsAsync(first, "/clusters/orders", "db2 can take over from db1");
            await SellAsync(servers);
            await servers.StopAsync(1, Cancellation);
            await ShowsAsync(first, "/api/v1/incidents", "\"phase\":\"firing\"");
            first.Signal(PosixSignal.SIGTERM);
            await first.ExitAsync();
        }
        await servers.PromoteAsync(2, Cancellation);
        await servers.ExecuteAsync(2, Sell, Cancellation);
        var pause = await servers.QueryScalarAsync<double>(2, Pause, Cancellation);
        await servers.ExecuteAsync(
            2,
            $"DO $$BEGIN FOR n IN 1..50 LOOP {Sell}; COMMIT; PERFORM pg_sleep(0.3); END LOOP; END$$",
            Cancellation
        );

        using var watcher = lab.Watch();
        var report = await FindReportAsync(watcher);

        await ShowsAsync(watcher, report, "between two commits of clients");
        Assert.InRange(await ReadOutageAsync(watcher, report), pause - 2, pause + 2);
    }

    static async Task SellAsync(LabCluster servers)
    {
        await servers.ExecuteAsync(1, "CREATE TABLE sold (at timestamptz DEFAULT clock_timestamp())", Cancellation);
        await servers.ExecuteAsync(1, $"DO $$BEGIN FOR n IN 1..150 LOOP {Sell}; COMMIT; END LOOP; END$$", Cancellation);
    }

    static async Task<string> FindReportAsync(WatchProcess watcher)
    {
        await ShowsAsync(watcher, "/api/v1/failovers", "db2 took over");
        var key = (string)JsonNode.Parse(await watcher.AnswerAsync("/api/v1/failovers"))![0]!["key"]!;
        return $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report";
    }

    static async Task<double> ReadOutageAsync(WatchProcess watcher, string report)
    {
        var text = (string)JsonNode.Parse(await watcher.AnswerAsync(report))!["summary"]![0]!["text"]!;
        return double.Parse(text.Split(" s")[0].Split(' ')[^1], CultureInfo.InvariantCulture);
    }
}
