using System.Text.RegularExpressions;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Saving.Copies;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Upgrades;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The order of node-3 is merged into node-1, which then loses against node-2.</summary>
public sealed class LostMergeTests
{
    const string Database = "postgres";

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Recover_BothCopiesInEitherOrder_BringsEachRowOnce(bool isRecorded)
    {
        await using var lab = await StartAsync();
        var ports = lab.Servers.Lab.Instances.Select(one => one.Port).ToArray();
        var terminal = new Terminal(new() { ["PGPASSWORD"] = lab.Servers.Lab.Password })
        {
            Meanwhile = () => lab.Servers.Lab.PromoteAsync(2, TestContext.Current.CancellationToken),
        };
        string[] both = ["--primary", $"host=127.0.0.1,127.0.0.1 port={ports[0]},{ports[1]}"];
        Expect(await terminal.RecoverAsync([.. From(lab, 3), .. both], "y"), 1, "has become a primary");
        await AssertOrdersAsync(1, "(40)");

        Expect(await RunAsync(1, From(lab, 3)), 0, "1 transaction is back");
        await lab.Servers.RunAsync(1, Order("later"));
        await lab.Servers.RunAsync(2, Order("kept"));
        await (isRecorded ? lab.ExportRecordingAsync() : (Task)lab.ExportAsync());
        // Without a service, the gaps of a recording count as missing.
        var exit = isRecorded ? 3 : 0;
        const string All = "(37) (first) (kept) (later)";

        Expect(await RunAsync(2, From(lab, 1)), exit, "2 transactions are back");
        await AssertOrdersAsync(2, All);
        Expect(await RunAsync(2, From(lab, 3)), 0, "An earlier merge has applied 1");
        await AssertOrdersAsync(2, All);
        Expect(await RunAsync(2, "--undo"), 0, "2 transactions are undone");
        await AssertOrdersAsync(2, "(39) (kept)");

        Expect(await RunAsync(2, From(lab, 3)), 0, "1 transaction is back");
        Expect(await RunAsync(2, From(lab, 1)), exit, "1 transaction is back", "An earlier merge has applied 1");
        await AssertOrdersAsync(2, All);
        Expect(await RunAsync(2, [.. From(lab, 1), "--definitions-applied"]), exit, "An earlier merge has applied 2");
        await AssertOrdersAsync(2, All);

        Task<CliRun> RunAsync(int on, params string[] options) => RecoverAsync(lab, on, options);

        async Task AssertOrdersAsync(int on, string expected) => Assert.Equal(expected, await ListOrdersAsync(lab, on));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Recover_LostUndo_IsHeldUntilItIsRepeated(bool isRecorded)
    {
        await using var lab = await StartAsync();
        Expect(await RecoverAsync(lab, 1, From(lab, 3)), 0);
        await lab.Servers.SplitAsync(2);
        Expect(await RecoverAsync(lab, 1, "--undo"), 0);
        await (isRecorded ? lab.ExportRecordingAsync() : (Task)lab.ExportAsync());

        Expect(await RecoverAsync(lab, 2, [.. From(lab, 1), "--definitions-applied"]), 3, "lost undo");
        Assert.Equal("(39) (first)", await ListOrdersAsync(lab, 2));
        Expect(await RecoverAsync(lab, 2, "--undo"), 0);
        Expect(await RecoverAsync(lab, 2, From(lab, 1)), isRecorded ? 3 : 0, "An earlier merge has applied 1");
        Assert.Equal("(40)", await ListOrdersAsync(lab, 2));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Repetition"])]
    public async Task Recover_OntoTheServerThatTheLostMergeCameFrom_DoublesNoRow(bool isRestarted)
    {
        await using var lab = await StartAsync();
        await lab.Servers.RunAsync(1, Order("other"));
        Expect(await RecoverAsync(lab, 1, From(lab, 3)), 0, "1 transaction is back");
        await lab.ExportAsync([1, 3], "rows");
        if (isRestarted)
        {
            await lab.Servers.Lab.StopAsync(3, TestContext.Current.CancellationToken);
            await lab.Servers.Lab.StartAsync(3, TestContext.Current.CancellationToken);
        }

        var run = await RecoverAsync(lab, 3, From(lab, 1));

        Assert.Equal("(38) (first) (other)", await ListOrdersAsync(lab, 3));
        Expect(run, isRestarted ? 3 : 0, isRestarted ? "--other-branch" : "1 transaction is back");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_EditAfterALostMerge_FollowsOnlyTheSameKey()
    {
        await using var lab = await StartAsync();
        await lab.Servers.SplitAsync(2);
        Expect(await RecoverAsync(lab, 1, From(lab, 3)), 0);
        await lab.Servers.RunAsync(1, "UPDATE orders SET mark = 'edited'");
        await lab.ExportAsync();
        var undecided = From(lab, 1)[..^2];

        Expect(await RecoverAsync(lab, 2, From(lab, 3)), 0);
        Expect(await RecoverAsync(lab, 2, undecided), 0, "1 transaction is back", "An earlier merge has applied 1");
        Expect(await RecoverAsync(lab, 2, From(lab, 1)), 0, "An earlier merge has applied 2");
        Assert.Equal("(39) (edited)", await ListOrdersAsync(lab, 2));

        Expect(await RecoverAsync(lab, 2, "--undo"), 0);
        Expect(await RecoverAsync(lab, 2, "--undo"), 0);
        // Another order with the same content takes the key.
        await lab.Servers.RunAsync(2, "INSERT INTO orders VALUES (1, 'first')");
        Expect(await RecoverAsOtherWorkAsync(3), 0);
        var held = await RecoverAsync(lab, 2, undecided);
        Expect(held, 3, "belongs to a lost merge");
        Assert.DoesNotContain("Add both", held.Out + held.Error, StringComparison.Ordinal);
        Expect(await RecoverAsync(lab, 2, From(lab, 1)), 3);
        Assert.Equal("(39) (first) (first)", await ListOrdersAsync(lab, 2));

        Expect(await RecoverAsync(lab, 2, "--undo"), 0);
        Expect(await RecoverAsOtherWorkAsync(1), 0);
        Assert.Equal("(39) (edited) (first)", await ListOrdersAsync(lab, 2));

        async Task<CliRun> RecoverAsOtherWorkAsync(int side)
        {
            var asked = await RecoverAsync(lab, 2, [.. From(lab, side), "--dry-run", "--output", "json"]);
            var other = Regex.Match(asked.Out, @"(distinct|unrelated) \d+ at [\d.]+").Value;
            var file = $"{DecisionsOf(lab)}.{side}";
            await File.WriteAllLinesAsync(
                file,
                ["add stock.n", MergeLab.NewKeys, other],
                TestContext.Current.CancellationToken
            );
            return await RecoverAsync(lab, 2, [.. From(lab, side)[..^1], file]);
        }
    }

    [Fact]
    public async Task Recover_MergeLostTwice_IsHeldOnTheServerThatItCameFrom()
    {
        await using var lab = await StartAsync();
        await lab.Servers.SplitAsync(2);
        Expect(await RecoverAsync(lab, 1, From(lab, 3)), 0, "1 transaction is back");
        await lab.ExportAsync();
        Expect(await RecoverAsync(lab, 2, From(lab, 1)), 0, "1 transaction is back");
        await lab.ExportAsync([2, 3], "again");

        var run = await RecoverAsync(lab, 3, ["--from", lab.FindFile("", "", "again"), .. From(lab, 2)[2..]]);

        Assert.Equal("(39) (first)", await ListOrdersAsync(lab, 3));
        Expect(run, 3, "--other-branch");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_SeveralLostMergesAndAnUndo_BringsEachRowOnce()
    {
        await using var lab = await StartAsync();
        await lab.Servers.RunAsync(3, Order("second"));
        await lab.ExportAsync([3, 1], "second");
        string[] second = ["--from", lab.FindFile("", "", "second"), .. From(lab, 3)[2..]];
        await lab.Servers.SplitAsync(2);
        foreach (var step in new[] { From(lab, 3), ["--undo"], From(lab, 3), second })
            Expect(await RecoverAsync(lab, 1, step), 0);
        await lab.ExportAsync();

        Expect(await RecoverAsync(lab, 2, From(lab, 1)), 0, "4 transactions are back");
        Expect(await RecoverAsync(lab, 2, second), 0, "An earlier merge has applied 2");

        Assert.Equal("(38) (first) (second)", await ListOrdersAsync(lab, 2));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Recover_LostMergeByAReleasedScript_BringsEachRowOnce(bool isRecorded)
    {
        using var state = new TemporaryDirectory();
        var sample = new ReleaseSample("2860df0/loss");
        sample.ExtractState(state);
        var script = CopyCatalog.FindExports(state.Path).Single().Files.Single().FullName;
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        // No service saves the lost WAL, so it is read from pg_wal.
        await lab.Servers.Lab.KeepWalAsync();
        await lab.Servers.RunAsync(1, "CREATE DATABASE shop");
        await RunScriptAsync(sample["new-primary.sql"]);
        await lab.Servers.RunAsync(1, "CHECKPOINT");
        await lab.Servers.SplitAsync(2);
        // Only the script itself leaves the history of its release.
        await RunScriptAsync(script);
        await (isRecorded ? lab.ExportRecordingAsync() : (Task)lab.ExportAsync());
        string[] lost = [.. From(lab, 1)[..^1], sample["decisions.txt"], "--definitions-applied"];
        string[] ofRelease = ["--decisions", sample["decisions.txt"], "--other-cluster"];
        var exit = isRecorded ? 3 : 0;

        Expect(await RecoverAsync(lab, 2, lost), exit, "back on");
        await RecoverRun.MergeAsync(lab.Servers.Lab, 2, script, "", ofRelease);
        Assert.Equal(await ListNotesAsync(1), await ListNotesAsync(2));

        Expect(await RecoverAsync(lab, 2, "--undo"), 0);
        await RecoverRun.MergeAsync(lab.Servers.Lab, 2, script, "", ofRelease);
        Expect(await RecoverAsync(lab, 2, lost), exit, "An earlier merge has applied 1");
        Assert.Equal(await ListNotesAsync(1), await ListNotesAsync(2));

        Task<string> ListNotesAsync(int on) =>
            lab.ListAsync(on, "shop", "SELECT mark FROM notes JOIN t ON t.id = t_id");

        async Task RunScriptAsync(string path)
        {
            string[] options = [$"--set=decisions={sample["decisions.txt"]}"];
            var result = await LabPsql.RunAsync(
                lab.Servers.Lab,
                1,
                "shop",
                path,
                options,
                TestContext.Current.CancellationToken
            );
            Assert.True(result.IsSuccess, result.StandardError);
        }
    }

    /// <summary>Returns servers of which node-2 follows node-1, and the export of an order on node-3.</summary>
    internal static async Task<MergeLab> StartAsync()
    {
        var lab = new MergeLab(await WalEvidenceLab.StartAsync(instances: 3, segmentMebibytes: 1));
        await lab.Servers.RunAsync(
            1,
            "CREATE TABLE orders (id serial PRIMARY KEY, mark text)",
            "CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (7, 40)",
            "CHECKPOINT"
        );
        await lab.Servers.SplitAsync(3);
        await lab.Servers.RunAsync(3, Order("first"));
        await lab.ExportAsync([3, 1], "first");
        await File.WriteAllTextAsync(DecisionsOf(lab), $"add stock.n\n{MergeLab.NewKeys}\n");
        // This gives node-2 a later fork than node-3, as on a server with clients.
        await lab.Servers.RunAsync(1, "CHECKPOINT");
        await lab.Servers.CatchUpAsync(1, 2);
        return lab;
    }

    internal static string[] From(MergeLab lab, int side) =>
        [
            "--from",
            lab.FindFile("", "", side == 3 ? "first" : "rows").TrimEnd('/'),
            "--side",
            $"node-{side}",
            "--decisions",
            DecisionsOf(lab),
        ];

    static Task<CliRun> RecoverAsync(MergeLab lab, int on, params string[] options) =>
        new Terminal(new() { ["PGPASSWORD"] = lab.Servers.Lab.Password }).RecoverAsync([
            .. options,
            "--yes",
            "--primary",
            $"host=127.0.0.1 port={lab.Servers.Lab.Instances[on - 1].RealPort}",
        ]);

    static Task<string> ListOrdersAsync(MergeLab lab, int on) =>
        lab.ListAsync(on, Database, "SELECT mark FROM orders UNION ALL SELECT n::text FROM stock");

    static string DecisionsOf(MergeLab lab) => lab.FindFile(Database, "decisions.txt", "first");

    static string Order(string mark) => $"INSERT INTO orders (mark) VALUES ('{mark}'); UPDATE stock SET n = n - 1";
}
