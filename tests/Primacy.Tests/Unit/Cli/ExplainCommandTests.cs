using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Tests.Web;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary><c>explain</c> against the real endpoints, and against a journal without a service.</summary>
public sealed class ExplainCommandTests
{
    [Fact]
    public async Task Explain_MultiplePrimaries_PrintsAllEvidence()
    {
        await using var server = await WebServer.Start(null, "orders");
        server.Feed.Publish(Proofs.Split());

        var text = await CliRun.Of(["explain", "orders", "--url", server.Url]);
        var json = await CliRun.Of(["explain", "orders", "--url", server.Url, "-o", "json"]);

        Assert.Equal((0, ""), (text.Exit, text.Error));
        Golden.Verify("explain-split", text.Out);
        Assert.Equal((0, ""), (json.Exit, json.Error));
        Golden.Verify("explain-split-json", json.Out);
    }

    [Fact]
    public async Task Explain_HealthyCluster_HasNoMissingEvidence()
    {
        await using var server = await WebServer.Start(null, "orders");
        server.Feed.Publish(Snapshots.Healthy());

        var text = await CliRun.Of(["explain", "orders", "--url", server.Url]);

        Golden.Verify("explain-healthy", text.Out);
    }

    [Fact]
    public async Task Explain_AtTime_UsesSnapshotOfThatTime()
    {
        await using var server = await WebServer.Start(null, "orders");
        server.Feed.Publish(Snapshots.Healthy());
        server.Looks = (_, at) =>
            new HistoricalView(Proofs.Step(at: at.AddMinutes(-2)).View, TestIncidents.Start, TestIncidents.Start);

        var then = await CliRun.Of(["explain", "orders", "--at", "2026-03-01T03:02:00Z", "--url", server.Url]);
        var ago = await CliRun.Of(["explain", "orders", "--at", "-5m", "--url", server.Url, "-o", "json"]);

        Assert.StartsWith(
            "orders: Two primaries. Keep db2.\ncritical - multiple-primaries at 2026-03-01 03:00:00.000 UTC\n",
            then.Out,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "\nStored 2 min before 2026-03-01 03:02:00.000 UTC: the service ",
            then.Out,
            StringComparison.Ordinal
        );
        using var report = JsonDocument.Parse(ago.Out);
        var asked = report.RootElement.GetProperty("askedFor").GetDateTimeOffset();
        Assert.InRange(TimeProvider.System.GetUtcNow() - asked, TimeSpan.FromMinutes(5), TimeSpan.FromMinutes(6));
    }

    [Fact]
    public async Task Explain_WithoutSnapshot_PrintsAvailablePeriod()
    {
        await using var server = await WebServer.Start(null, "orders");
        server.Looks = (_, _) => new HistoricalView(null, TestIncidents.Start, TestIncidents.Start.AddHours(1));

        var then = await CliRun.Of(["explain", "orders", "--at", "2026-03-01 01:00", "--url", server.Url]);
        var now = await CliRun.Of(["explain", "orders", "--url", server.Url]);
        var nowhere = await CliRun.Of(["explain", "stock", "--url", server.Url]);

        Assert.Equal(1, then.Exit);
        Assert.Equal(
            "primacy: There is no data on 'orders' for 2026-03-01 01:00:00 UTC: the first stored check was at "
                + "2026-03-01 03:00:00 UTC, the last at 2026-03-01 04:00:00 UTC.\n",
            then.Error
        );
        Assert.Equal("primacy: The first check of cluster 'orders' has not finished yet.\n", now.Error);
        Assert.StartsWith("primacy: There is no cluster 'stock'.", nowhere.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("yesterday")]
    [InlineData("25:00")]
    [InlineData("-5")]
    [InlineData("-5y")]
    [InlineData("-99999999999d")]
    [InlineData("2026-02-30")]
    public async Task Explain_InvalidTime_PrintsAcceptedFormats(string at)
    {
        var run = await CliRun.Of(["explain", "orders", $"--at={at}"]);

        Assert.Equal(1, run.Exit);
        Assert.Contains($"got '{at}'", run.Error, StringComparison.Ordinal);
        Assert.Contains("-5m (s, m, h or d ago)", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Explain_WithStateDirectory_ReadsJournal()
    {
        using var directory = new TemporaryDirectory();
        using (var journal = SqliteJournal.Open(directory.Path, new FakeTimeProvider(TestIncidents.Start)))
        {
            var step = Proofs.Step();
            journal.Append("orders", LastKnownCluster.Empty, [], [], step.View);
        }

        var run = await CliRun.Of(["explain", "orders", "--state", directory.Path, "--at", "2026-03-01T03:00:00Z"]);
        var none = await CliRun.Of(["explain", "stock", "--state", directory.Path]);
        var nowhere = await CliRun.Of(["explain", "orders", "--state", directory["none"]]);

        Assert.Equal((0, ""), (run.Exit, run.Error));
        // The past has no next action.
        Golden.Verify("explain-split", $"{run.Out}\nNext: Fence db1:\n  primacy plan orders\n");
        Assert.Equal((1, "primacy: There is no stored check of a cluster 'stock'.\n"), (none.Exit, none.Error));
        Assert.StartsWith("primacy: There is no journal ", nowhere.Error, StringComparison.Ordinal);
    }
}
