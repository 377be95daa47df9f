using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Rows;
using Xunit;
using static Primacy.Tests.Recovery.Terminal;

namespace Primacy.Tests.Recovery;

/// <summary>The order of node-3 is merged into node-1, which then loses against node-2.</summary>
[Trait("Category", "Slow")]
public sealed class LostMergeTests
{
    const string Database = "postgres";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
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

        Task<CliRun> RunAsync(int on, params string[] options) =>
            terminal.RecoverAsync([.. options, "--yes", "--primary", $"host=127.0.0.1 port={ports[on - 1]}"]);

        async Task AssertOrdersAsync(int on, string expected) =>
            Assert.Equal(
                expected,
                await lab.ListAsync(on, Database, "SELECT mark FROM orders UNION ALL SELECT n::text FROM stock")
            );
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
        await File.WriteAllTextAsync(DecisionsOf(lab), "add stock.n");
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

    static string DecisionsOf(MergeLab lab) => lab.FindFile(Database, "decisions.txt", "first");

    static string Order(string mark) => $"INSERT INTO orders (mark) VALUES ('{mark}'); UPDATE stock SET n = n - 1";
}
