using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>A merge of an earlier release can be undone, and is not applied twice.</summary>
public sealed class ReleasedMergeTests
{
    const string ShopSql = "SELECT (SELECT count(*) FROM t) || ' rows, stock ' || (SELECT n FROM stock)";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(ReleaseSample.MergesOnServers), MemberType = typeof(ReleaseSample))]
    public async Task Merge_OfEarlierRelease_IsRecognised_Undone_AndAppliedAgain(string release)
    {
        var sample = new ReleaseSample(release);
        using var state = new TemporaryDirectory();
        sample.ExtractState(state);
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major: 15, instances: 1));
        var server = await ReplaceDataAsync(lab.Servers.Lab, sample);
        var primary = $"host={server.SocketDirectory} port={server.RealPort} user=postgres";
        var export = Path.GetDirectoryName(
            Assert.Single(Directory.GetFiles(state.Path, "saved.json", SearchOption.AllDirectories))
        )!;
        await File.WriteAllTextAsync(state["add.txt"], $"add public.stock.n\n{MergeLab.NewKeys}", Cancellation);
        string[] merge = ["--from", export, "--decisions", state["add.txt"]];

        await RecoverAsync(merge);
        Assert.Equal("25 rows, stock 975", await lab.RunAsync(1, "shop", ShopSql));
        await RecoverAsync("--undo");
        Assert.Equal("5 rows, stock 995", await lab.RunAsync(1, "shop", ShopSql));
        await RecoverAsync(merge);
        Assert.Equal("25 rows, stock 975", await lab.RunAsync(1, "shop", ShopSql));

        // Up to 0.5, an export ties all orders by their stock, so the WAL beside it is used. A later export is used
        // itself, which the changed mark shows. A complete export proves its end.
        var mark = release is "9a9e75f/merge" or "d6a9583/merge" ? "lost" : "exported";
        await RecoverAsync("--undo");
        File.Delete(Path.Combine(export, "not-covered.txt"));
        var script = Assert.Single(Directory.GetFiles(export, "*.sql", SearchOption.AllDirectories));
        var text = await File.ReadAllTextAsync(script, Cancellation);
        Assert.Contains("\tlost", text, StringComparison.Ordinal);
        await File.WriteAllTextAsync(
            script,
            text.Replace("\tlost", "\texported", StringComparison.Ordinal),
            Cancellation
        );
        Assert.Equal(0, await RecoverAsync(["--from", Path.GetDirectoryName(export)!, .. merge[2..]]));
        Assert.Equal("20", await lab.RunAsync(1, "shop", $"SELECT count(*) FROM t WHERE mark = '{mark}'"));

        async Task<int> RecoverAsync(params string[] options)
        {
            var run = await CliRun.Of(["recover", "--yes", "--primary", primary, .. options]);
            // The recording of the sample ends before its server, which is exit code 3 after a merge.
            Assert.True(run.Exit is 0 or 3, run.Out + run.Error);
            return run.Exit;
        }
    }

    static async Task<LabInstance> ReplaceDataAsync(LabCluster lab, ReleaseSample sample)
    {
        var (server, account) = (lab.Instances[0], ServerAccount.Choose());
        using var data = new TemporaryDirectory();
        sample.Extract("primary-15.tar.xz", data);
        await lab.StopAsync(1, Cancellation);
        Directory.Delete(server.DataDirectory, recursive: true);
        new DataDirectoryCopy(account, isRunning: false).Copy(data.Path, server.DataDirectory);
        ServerConfiguration.Write(server, account);
        await lab.StartAsync(1, Cancellation);
        return server;
    }
}
