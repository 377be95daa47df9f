using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The lists of lost rows after their merge.</summary>
public sealed partial class FateTests
{
    const string Schema = """
        CREATE TABLE customers (id serial PRIMARY KEY, email text, city text, api_token text);
        CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customers, item text);
        ALTER SEQUENCE orders_id_seq RESTART 7000000;
        INSERT INTO customers VALUES (DEFAULT, 'old@example.org', 'Oslo', 'secret-of-old')
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Lists_AfterTheMerge_NameEachRowWithItsFateAndItsKeyOnThePrimary()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, Schema, "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(
            1,
            "INSERT INTO orders (customer, item) VALUES (1, 'lamp')",
            "UPDATE customers SET city = 'Bergen'",
            "UPDATE customers SET city = 'Bodø'",
            "INSERT INTO customers VALUES (DEFAULT, 'new@example.org', 'Rome', 'secret-of-new')"
        );
        var mistake = await servers.QueryAsync(1, "INSERT INTO orders (item) VALUES ('test') RETURNING xmin::text");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "INSERT INTO orders (customer, item) VALUES (1, 'chair')");
        await service.NotifiedAsync("primacy recover orders");
        var answers = $"{token}.answers";
        await File.WriteAllLinesAsync(answers, [MergeLab.NewKeys, "ignore customers.city"], Cancellation);
        Expect(await RunAsync("ann", "--answers", "--decisions", answers), 0);

        Expect(
            await RunAsync("ann", "--yes", "--skip", $"{mistake}"),
            0,
            "To review: primacy recover orders --dry-run"
        );

        var key = await servers.QueryAsync(2, "SELECT id::text FROM orders WHERE item = 'lamp'");
        var csv = await RunAsync("bob", "--dry-run", "--output", "csv");
        Expect(csv, 2, "nothing more to merge");
        Assert.Matches($",earlier,.*lamp.*,applied,\"id 7000000 -> {key}\",", csv.Out);
        Assert.Matches(",skipped,.*test.*,skipped,,\"ann\",", csv.Out);
        Assert.Matches("Bodø.*,applied,.*old@example.org", csv.Out);
        Assert.DoesNotContain("secret-of-old", csv.Out, StringComparison.Ordinal);
        Expect(
            await RunAsync("bob", "--dry-run", "--show"),
            2,
            $"insert (id 7000000 -> {key})",
            "decided by ann",
            "api_token=***"
        );

        var unknown = await RunAsync("bob", "--dry-run", "--loss", "yesterday");
        Expect(unknown, 1, "has no loss 'yesterday'");
        var loss = OfferedLoss().Match(unknown.Error).Groups[1].Value;
        var json = await RunAsync("bob", "--dry-run", "--show", "--loss", loss, "--output", "json");
        var rows = JsonNode.Parse(json.Out)!["copies"]![0]!["databases"]![0]!["lostRows"]!.AsArray();
        Assert.Equal(key, $"{rows.Single(row => $"{row!["after"]?["item"]}" is "lamp")!["keys"]![0]!["new"]}");
        Assert.DoesNotContain("secret-of", json.Out, StringComparison.Ordinal);

        Expect(await RunAsync("bob", "--undo", "--yes"), 0);
        Assert.Matches("lamp.*,ready,", (await RunAsync("bob", "--dry-run", "--loss", loss, "--output", "csv")).Out);
        Assert.Equal("chair", await servers.QueryAsync(2, "SELECT string_agg(item, ' ') FROM orders"));

        async Task<CliRun> RunAsync(string user, params string[] options)
        {
            var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password, ["SUDO_USER"] = user });
            var run = await terminal.RecoverAsync([
                "orders",
                "--url",
                $"{service.Address}",
                "--token-file",
                token,
                .. options,
            ]);
            return run with { Out = terminal.Output };
        }
    }

    [GeneratedRegex("--loss '?(orders/[^' ]+)")]
    private static partial Regex OfferedLoss();
}
