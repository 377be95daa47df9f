using System.Text.RegularExpressions;
using Primacy.Losses;
using Primacy.Rows.Merging;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Tidy;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Rows.MergeLab;

namespace Primacy.Tests.Rows;

/// <summary>The effects of a merge script on other sessions and other scripts.</summary>
public sealed partial class MergeSafetyTests
{
    internal const string Database = "shop";

    const string Shop = """
        CREATE TABLE customer (id serial PRIMARY KEY, name text);
        CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customer, note text)
        """;

    const string Ann = "INSERT INTO customer (name) VALUES ('ann')";
    const string Bob = "INSERT INTO customer (name) VALUES ('bob')";
    const string Order = "INSERT INTO orders (customer, note) VALUES (1, 'ann')";
    const string Orders = "SELECT name, note FROM customer AS c LEFT JOIN orders ON customer = c.id";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Merge_AnotherSessionHasItsLock_NamesThatSessionAndWaits()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        await using var holder = await lab.Servers.ConnectAsync(Kept, Database);
        await WalEvidenceLab.RunAsync(holder, "BEGIN; SELECT pg_advisory_xact_lock(hashtext('primacy_merge'))");

        var merge = lab.TryMergeAsync(Database);
        await WaitForLockAsync(lab);
        await WalEvidenceLab.RunAsync(holder, "ROLLBACK");

        Assert.Contains($"process {holder.ProcessID}", (await merge).StandardError, StringComparison.Ordinal);
        Assert.Equal("(ann,ann) (bob,)", await lab.ListAsync(Kept, Database, Orders));
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task MergeHistory_ShowsOnlyRealRunsOfItsBranchThatASuperuserRecorded(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        var fork = await lab.Servers.ForkByHistoryAsync(Kept);
        var order = await lab.RunAsync(Lost, Database, "SELECT xmin FROM orders");

        await lab.MergeAsync(Database, "dry_run=1");
        Assert.Empty(await ReadAsync(fork, 1));
        await lab.MergeAsync(Database, $"skip={order}");
        Assert.Equal(["shop: 1 and 1 of 2"], await ReadAsync(fork, 1));
        await lab.MergeAsync(Database);
        await lab.Servers.RunAsync(Kept, "CREATE DATABASE copied TEMPLATE shop");
        Assert.Equal(["shop: 2 and 0 of 2"], await ReadAsync(fork, 1));
        Assert.Equal(["shop: 2 and 0 of 2"], await ReadAsync(fork, 1, "dropped", Database));
        Assert.Empty(await ReadAsync(fork, 2));
        Assert.Empty(await ReadAsync(new(fork.Value + 8), 1));
        // A second revert to one snapshot leaves another branch with this fork and timeline.
        const string ResultOfTwin = """
            DO $$ DECLARE notes text := obj_description('primacy_merge'::regnamespace, 'pg_namespace'); BEGIN
                EXECUTE format('COMMENT ON SCHEMA primacy_merge IS %L', notes || chr(10)
                    || substring(notes FROM 'database=[^ ]+ fork=[^ ]+ timeline=[^ ]*')
                    || ' time=1 carried=1 held=0 exported=1 end=0/8');
            END $$
            """;
        await lab.RunAsync(Kept, Database, ResultOfTwin);
        await lab.UndoAsync(Database);
        var lines = Assert.Single(await ReadLogsAsync(fork, 1, [Database])).Lines;
        Assert.Equal([0, 0, 0, 1], lines.Select(line => line.Undone));
        Assert.Equal("0/8", lines[2].Result.End);
        Assert.Equal(Assert.IsType<string>(lines[1].Result.End), lines[3].UndoneEnd);
        Assert.Equal(["shop: 1 and 1 of 2"], await ReadAsync(fork, 1));
        await lab.RunAsync(Kept, Database, "CREATE ROLE app; ALTER SCHEMA primacy_merge OWNER TO app");
        Assert.Empty(await ReadAsync(fork, 1));

        Task<IReadOnlyList<MergeLog>> ReadLogsAsync(Lsn at, uint timeline, string[] databases) =>
            new MergeReader(TimeProvider.System).ReadAsync(
                "orders",
                new(new("node-1"), new("node-2"), new(timeline), at) { Count = new() { Databases = [.. databases] } },
                WalEvidenceLab.Settings(lab.Servers.Lab, Kept),
                isRequested: true,
                Cancellation
            );

        async Task<IEnumerable<string>> ReadAsync(Lsn at, uint timeline, params string[] databases)
        {
            var merges = (await ReadLogsAsync(at, timeline, databases)).Select(log => log.Fullest).OfType<LossMerge>();
            return merges.Select(one => $"{one.Database}: {one.Carried} and {one.Held} of {one.Exported}");
        }
    }

    [Fact]
    public async Task Merge_BehindAnOpenTransaction_RehearsesAtOnceAndLetsWritersPass()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann, Order], "SELECT");
        await using var open = await lab.Servers.ConnectAsync(Kept, Database);
        await WalEvidenceLab.RunAsync(open, $"BEGIN; {Bob}");

        Assert.Contains("2 carried", await lab.MergeAsync(Database, "dry_run=1"), StringComparison.Ordinal);
        var merge = lab.MergeAsync(Database);
        // The script gives up by itself, which ends this loop.
        const string Pausing = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        while (!merge.IsCompleted && await lab.ListAsync(Kept, Database, Pausing) is "")
            await lab.RunAsync(Kept, Database, "UPDATE orders SET note = ''; UPDATE customer SET name = name");
        await WalEvidenceLab.RunAsync(open, "COMMIT");
        await merge;

        Assert.Equal("(ann,ann) (bob,)", await lab.ListAsync(Kept, Database, Orders));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_ClientStallsBeforeTheCommit_IsRolledBackAndLetsWritersPass()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann], "SELECT");
        await using var stalled = await lab.Servers.ConnectAsync(Kept, Database);
        foreach (var statement in MergeStatements.ForMerge(lab.FindFile(Database, "merge.node-1.sql"), new()))
        {
            if (statement.Data is null)
            {
                await WalEvidenceLab.RunAsync(stalled, statement.Sql);
                continue;
            }
            await using var copy = await stalled.BeginTextImportAsync(statement.Sql, Cancellation);
            await copy.WriteAsync(string.Concat(statement.Data.Select(line => $"{line}\n")));
        }

        var writer = lab.RunAsync(Kept, Database, Bob);
        await WaitForLockAsync(lab);
        await writer;

        Assert.Equal("(bob,)", await lab.ListAsync(Kept, Database, Orders));
    }

    [Fact]
    public async Task Merge_OnAStandby_NamesTheCause()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        await lab.Servers.Lab.HealAsync(Kept, Cancellation);
        await lab.Servers.Lab.RejoinAsync(Lost, Kept, Cancellation);

        var refused = await lab.TryMergeAsync(Database, on: Lost);

        Assert.Contains("This server is a standby", refused.StandardError, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merge_SameTimelineAsTheLoser_IsRefusedOnlyWhereItsRowsAre()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        await lab.RunAsync(Kept, Database, [.. Enumerable.Repeat("SELECT txid_current()", 5)]);
        var path = lab.FindFile(Database, "merge.node-1.sql");
        var script = await File.ReadAllTextAsync(path, Cancellation);

        // As after a restart of the loser, and after a promotion of both to the same timeline.
        await File.WriteAllTextAsync(
            path,
            StartAndTimeline().Replace(script, "'2020-01-01', '00000001'"),
            Cancellation
        );
        var refused = await lab.TryMergeAsync(Database, on: Lost);
        await File.WriteAllTextAsync(
            path,
            StartAndTimeline().Replace(script, "'2020-01-01', '00000002'"),
            Cancellation
        );
        await lab.MergeAsync(Database);

        Assert.Contains("-v other_branch=1", refused.StandardError, StringComparison.Ordinal);
        Assert.Equal("(ann,ann) (bob,)", await lab.ListAsync(Kept, Database, Orders));
    }

    [Fact]
    public async Task Merge_OnAServerThatHasTakenOverWithAllRows_IsRefused()
    {
        const int Successor = 3;
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(instances: 3));
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        await lab.Servers.SplitAsync(Successor);

        var refused = await lab.TryMergeAsync(Database, on: Successor);

        Assert.Contains("already has these transactions", refused.StandardError, StringComparison.Ordinal);
        Assert.Equal("(ann,ann)", await lab.ListAsync(Successor, Database, Orders));
    }

    /// <summary>The release exported its script from the same statements. Only its commits differ.</summary>
    [Theory]
    [InlineData("released", "rows")]
    [InlineData("rows", "released")]
    [Trait("Category", "Long")]
    public async Task Merge_WithAReleasedScript_SharesTransactionsAndKeys(string first, string second)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        var script = await File.ReadAllTextAsync(lab.FindFile(Database, "merge.node-1.sql"), Cancellation);
        var commits = new Queue<Match>(Commit().Matches(script));
        var released = await File.ReadAllTextAsync(
            Path.Combine(Repository.Root, "tests/Primacy.Tests/Servers/Rows/merge-57a2366.sql"),
            Cancellation
        );
        Directory.CreateDirectory(lab.FindFile(Database, "", "released"));
        await File.WriteAllTextAsync(
            lab.FindFile(Database, "merge.node-1.sql", "released"),
            Commit().Replace(released, _ => commits.Dequeue().Value),
            Cancellation
        );
        var order = await lab.RunAsync(Lost, Database, "SELECT xmin FROM orders");

        Assert.Contains(
            "1 carried, 1 held back, 0",
            await lab.MergeAsync(Database, $"skip={order}", first),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "1 carried, 0 held back, 1",
            await lab.MergeAsync(Database, "", second),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "0 carried, 0 held back, 2",
            await lab.MergeAsync(Database, "", first),
            StringComparison.Ordinal
        );
        Assert.Equal("(ann,ann) (bob,)", await lab.ListAsync(Kept, Database, Orders));
    }

    internal static Task WaitForLockAsync(MergeLab lab) =>
        Eventually.Holds(
            async () => await lab.ListAsync(Kept, Database, "SELECT FROM pg_locks WHERE NOT granted") is not "",
            "the script waits for a lock"
        );

    internal static async Task SplitAsync(MergeLab lab, string fork, string[] lost, string kept)
    {
        // An automatic ANALYZE would be one more transaction in the script.
        await lab.Servers.RunAsync(
            Lost,
            "ALTER SYSTEM SET autovacuum = off",
            "SELECT pg_reload_conf()",
            $"CREATE DATABASE {Database}"
        );
        await lab.RunAsync(Lost, Database, fork);
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Database, lost);
        await lab.RunAsync(Kept, Database, kept);
        await lab.ExportAsync();
    }

    [GeneratedRegex(@"\t\d+\t20\d\d-[^\t]+\t")]
    private static partial Regex Commit();

    [GeneratedRegex("'20[^']+', E?'00000001'")]
    private static partial Regex StartAndTimeline();
}
