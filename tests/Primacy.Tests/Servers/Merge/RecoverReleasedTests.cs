using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Upgrades;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary><c>primacy recover</c> on the state directories of earlier releases.</summary>
public sealed class RecoverReleasedTests
{
    [Fact]
    public async Task ExportsAndDecisions_OfEarlierReleases_AreAppliedAndUndone()
    {
        using var split = new TemporaryDirectory();
        using var loss = new TemporaryDirectory();
        var sample = new ReleaseSample("2860df0/loss");
        sample.ExtractState(loss);
        new ReleaseSample("57a2366").ExtractState(split);
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        var servers = lab.Servers.Lab;
        await lab.RunAsync(1, "postgres", "CREATE DATABASE shop");
        await LabPsql.RunAsync(
            servers,
            1,
            "shop",
            sample["new-primary.sql"],
            [],
            TestContext.Current.CancellationToken
        );
        await lab.RunAsync(1, "shop", "CREATE TABLE orders (id int PRIMARY KEY, what text)");
        var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Password });
        string[] primary = ["--yes", "--primary", $"host=127.0.0.1 port={servers.Instances[0].RealPort}"];
        string[] ofLoss = [.. primary, "--from", loss.Path, "--decisions", sample["decisions.txt"]];
        string[] ofSplit = [.. primary, "--from", split.Path, "--other-cluster"];

        Expect(await terminal.RecoverAsync(ofLoss), 1, "repeat with --other-cluster");
        await terminal.RecoverAsync([.. ofLoss, "--other-cluster"]);
        Expect(await terminal.RecoverAsync(ofSplit), 1, "--side 127.0.0.1:36000", "--side 127.0.0.1:36001");
        Expect(await terminal.RecoverAsync([.. ofSplit, "--side", "127.0.0.1:36001"]), 0);
        Assert.Equal("(1,lost)", await lab.ListAsync(1, "shop", "TABLE orders"));
        Expect(await terminal.RecoverAsync([.. primary, "--undo"]), 0);

        Assert.Equal("", await lab.ListAsync(1, "shop", "TABLE orders"));
        Assert.Equal(
            "15",
            await lab.RunAsync(1, "shop", "SELECT count(*) FROM notes JOIN t ON t.id = t_id WHERE mark <> 'kept'")
        );
    }
}
