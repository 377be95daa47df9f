using System.Globalization;
using System.Text.Json.Nodes;
using Primacy.Tests.Hosting;
using Xunit;
using static Primacy.Tests.Failovers.FailoverServiceTests;

namespace Primacy.Tests.Failovers;

/// <summary>The summary of a post-mortem, compared with the times that a client has measured.</summary>
public sealed class PostmortemOutageTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Outage_ClientReachesTheNewPrimaryLate_EndsWithItsFirstCommit()
    {
        await using var lab = await WatchedLab.StartAsync(instances: 2);
        var servers = lab.Servers.Lab;
        using var watcher = lab.Watch();
        await ShowsAsync(watcher, "/clusters/orders", "db2 can take over from db1");
        await servers.ExecuteAsync(1, "CREATE TABLE sold (at timestamptz DEFAULT clock_timestamp())", Cancellation);
        const string Sell = "INSERT INTO sold DEFAULT VALUES";
        await servers.ExecuteAsync(1, $"DO $$BEGIN FOR n IN 1..150 LOOP {Sell}; COMMIT; END LOOP; END$$", Cancellation);

        await servers.StopAsync(1, Cancellation);
        await servers.PromoteAsync(2, Cancellation);
        // These write WAL, and are not the work of a client.
        await lab.Servers.RunAsync(2, "ANALYZE sold");
        await lab.Servers.RunAsync(2, "CHECKPOINT");
        await ShowsAsync(watcher, "/metrics", "primacy_failovers_total{cluster=\"orders\"} 1");
        var key = (string)JsonNode.Parse(await watcher.AnswerAsync("/api/v1/failovers"))![0]!["key"]!;
        var report = $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report";
        await ShowsAsync(watcher, report, "For at least");
        var unused = await ReadSecondsAsync();
        await Eventually.Holds(async () => await ReadSecondsAsync() > unused + 3, "the outage goes on");
        await servers.ExecuteAsync(2, Sell, Cancellation);

        await ShowsAsync(watcher, report, "between two commits of clients");
        const string Pause =
            "SELECT extract(epoch FROM max(at) - min(at))::float8 FROM (TABLE sold ORDER BY at DESC LIMIT 2) t";
        var pause = await servers.QueryScalarAsync<double>(2, Pause, Cancellation);
        Assert.InRange(await ReadSecondsAsync(), pause - 2, pause + 2);

        async Task<double> ReadSecondsAsync()
        {
            var text = (string)JsonNode.Parse(await watcher.AnswerAsync(report))!["summary"]![0]!["text"]!;
            return double.Parse(text.Split(" s")[0].Split(' ')[^1], CultureInfo.InvariantCulture);
        }
    }
}
