using System.Text.Json;
using Microsoft.Data.Sqlite;
using Primacy.Lab;
using Primacy.Storage;
using Primacy.Tests.Cli;
using Primacy.Tests.Hosting;
using Primacy.Tests.Repair;
using Primacy.Web.Api;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The post-mortem of a crash whose old primary returns, and of another failover right after it.</summary>
public sealed class PostmortemTests(ServiceLab servers) : IClassFixture<ServiceLab>
{
    LabCluster Lab => servers.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Postmortem_OfAnyKey_HasTheWholeEventWithItsMerges_AndNotTheNextOne()
    {
        await using var service = await CrashAndReturnAsync();
        var directory = Path.GetDirectoryName(service.ConfigFile);
        var terminal = new Terminal(new() { ["PGPASSWORD"] = Lab.Password, ["SUDO_USER"] = "carla" });
        string[] orders = ["orders", "--url", $"{service.Address}", "--token-file", $"{directory}/token"];
        await AssertOneStoryAsync(service, options => terminal.RecoverAsync([.. orders, .. options]));
        string[] merge = [.. orders, "--yes", "--decisions", $"{directory}/answers"];
        const string Answers = "add stock.amount # for ann@example.com\nsequence users.id default";
        await File.WriteAllTextAsync(merge[^1], $"{Answers}\nrepeated users.email", Cancellation);
        Expect(await terminal.RecoverAsync(merge), 0);
        await File.WriteAllTextAsync(merge[^1], Answers, Cancellation);
        Expect(await terminal.RecoverAsync([.. orders, "--yes", "--undo"]), 0);
        await Lab.RejoinAsync(1, 2, Cancellation);
        await service.NotifiedAsync("One primary again");
        var split = (await ListAsync(service, "incidents?all=true")).Single(key => key.Contains("multiple-primaries"));
        await service.PageShowsAsync($"/incidents/{split}", "node-1 was rewound");

        await Lab.StopAsync(2, Cancellation);
        await Lab.PromoteAsync(1, Cancellation);
        await service.PageShowsAsync("/api/v1/failovers", "node-1 took over from node-2");
        await terminal.RecoverAsync(merge);
        Assert.Equal(33, await Lab.QueryScalarAsync<int>(1, "SELECT amount FROM stock", Cancellation));

        var failovers = await ListAsync(service, "failovers");
        var report = JsonSerializer.Deserialize(
            await ShowAsync(service, split, "json"),
            ApiJson.Compact.IncidentTimelineReport
        )!;
        Assert.Equal([failovers[1]], report.Incidents!.Intersect(failovers));
        foreach (var key in report.Incidents!)
        {
            foreach (var format in (string[])["text", "markdown", "json"])
                AssertWholeEvent(await ShowAsync(service, key, format));
        }
        Assert.DoesNotMatch("was fenced|anna merged|node-2 took over", await ShowAsync(service, failovers[0], "text"));
        var audit = await service.GetAsync("/api/v1/audit");
        Assert.Matches("merge.apply.*merge.undo.*merge.apply", audit);
        Assert.DoesNotContain("example.com", audit, StringComparison.Ordinal);
        var options = Assert.Single(report.ReportCommands!).Split(' ')[3..^2];
        Assert.Single(report.Moments, one => one.Text.StartsWith("node-1 was rewound", StringComparison.Ordinal));
        Assert.Distinct(report.Summary!.Select(one => one.Name));
        // The sign-up that a person has called a repetition stays skipped after the undo.
        Expect(await terminal.RecoverAsync([.. orders, .. options]), 2, "1  will be skipped", "bob@example.com");

        await using var journal = new SqliteConnection($"Data Source={directory}/state/primacy.db;Pooling=false");
        await journal.OpenAsync(Cancellation);
        journal.Execute($"CREATE TRIGGER refuse BEFORE INSERT ON audit BEGIN SELECT raise(ABORT, 'refused'); END");
        Expect(await terminal.RecoverAsync([.. orders, "--yes", "--undo"]), 0, "not in the audit log");
        Assert.Equal(35, await Lab.QueryScalarAsync<int>(1, "SELECT amount FROM stock", Cancellation));
    }

    /// <summary>Checks the fenced split before any <c>recover</c>, which would bring the ledger up to date.</summary>
    static async Task AssertOneStoryAsync(ConfiguredRepairService service, Func<string[], Task<CliRun>> recover)
    {
        var keys = await ListAsync(service, "incidents?all=true");
        var (split, loss) = (
            keys.Single(key => key.Contains("multiple-primaries")),
            (await ListAsync(service, "losses")).Single()
        );
        foreach (var key in (string[])[split, loss])
        {
            await service.PageShowsAsync($"/incidents/{key}", "<li class=\"done\">rows saved");
            var story = (await service.GetAsync($"/incidents/{key}")).Split("id=\"story\"")[0];
            Assert.Contains("3 transactions of node-1 are missing on node-2", story, StringComparison.Ordinal);
            Assert.DoesNotMatch("loss is unknown|primacy rescue|primacy dismiss|>Dismiss<|last copy", story);
            Assert.Single(story.Split("<dt>Cause</dt>")[1..]);
        }
        Assert.Matches(@"3\s+transactions\s+did\s+not", (await service.RunAsync(["status"])).Out);
        Assert.Matches(@"1\. keep-branch[\s\S]*2\. fence \(already done\)\s+3\. ", (await service.PlanAsync()).Out);
        var report = JsonSerializer.Deserialize(
            await ShowAsync(service, loss, "json"),
            ApiJson.Compact.IncidentTimelineReport
        )!;
        var listed = await recover(Assert.Single(report.ReportCommands!).Split(' ')[3..^2]);
        Assert.True(listed.Out.Contains("bob@example.com", StringComparison.Ordinal), listed.Error);
    }

    static void AssertWholeEvent(string report)
    {
        TestContext.Current.TestOutputHelper?.WriteLine(report);
        string[] parts =
        [
            "node-2 took over from node-1",
            "were primaries for",
            "node-1 was fenced at",
            "3 transactions of node-1, committed",
            "public.users in postgres: 2 inserted",
            "2 transactions, as of",
            "primacy recover orders --loss orders/lost-commits/",
            "Primacy has fenced node-1",
            "anna merged 2 transactions",
            "system user carla",
            "same for 1 transaction",
            "Decision: add stock.amount",
            "anna undid the merge of 2 transactions",
        ];
        Assert.All(parts, part => Assert.Contains(part, report, StringComparison.Ordinal));
        // The outage is exact if the commits of the set-up were close enough to count as steady writing.
        Assert.Matches(@"For (up to )?[\d.]+ s, (from|at) ", report);
        Assert.DoesNotMatch("node-1 took over|node-1 was promoted|example.com", report);
    }

    async Task<ConfiguredRepairService> CrashAndReturnAsync()
    {
        await Lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await RunAsync(
            1,
            // An automatic ANALYZE would be one more lost transaction.
            "ALTER SYSTEM SET autovacuum = off",
            "SELECT pg_reload_conf()",
            "CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE)",
            "CREATE TABLE stock (id int PRIMARY KEY, amount int); INSERT INTO stock VALUES (1, 40)",
            "CHECKPOINT"
        );
        await servers.CaughtUpAsync(2);
        var ports = Lab.Instances.Select(one => one.Port);
        var service = await ConfiguredRepairService.StartAsync(ports, Lab.Password, "mode: protect", "managers: none");
        await Lab.StopAsync(3, Cancellation);
        await Lab.StopAsync(2, Cancellation);
        await RunAsync(1, SignUp("bob"), SignUp("ann"), "UPDATE stock SET amount = amount - 2");
        await Lab.KillAsync(1, Cancellation);
        await Lab.StartAsync(2, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await RunAsync(2, SignUp("ann"), "UPDATE stock SET amount = amount - 5");
        await service.PageShowsAsync("/api/v1/losses", "lost-commits");
        var seen = service.Cycle;
        await Eventually.Holds(() => service.Cycle > seen + 3, "the new primary is seen to serve clients");
        var failover = Uri.EscapeDataString((await ListAsync(service, "failovers"))[0]);
        await service.PageShowsAsync($"/api/v1/incidents/{failover}/report", "when a client committed again");
        await Lab.StartAsync(1, Cancellation);
        await service.NotifiedAsync("node-1 stays fenced");
        return service;

        static string SignUp(string name) => $"INSERT INTO users (email) VALUES ('{name}@example.com')";
    }

    async Task RunAsync(int number, params string[] statements)
    {
        foreach (var sql in statements)
            await Lab.ExecuteAsync(number, sql, Cancellation);
    }

    static async Task<string[]> ListAsync(ConfiguredRepairService service, string list) =>
        [
            .. JsonElement
                .Parse(await service.GetAsync($"/api/v1/{list}"))
                .EnumerateArray()
                .Select(one => $"{one.GetProperty("key")}"),
        ];

    static async Task<string> ShowAsync(ConfiguredRepairService service, string key, string format)
    {
        var run = await service.RunAsync(["incidents", "show", key], "--output", format);
        Assert.Equal((0, ""), (run.Exit, run.Error));
        return run.Out;
    }
}
