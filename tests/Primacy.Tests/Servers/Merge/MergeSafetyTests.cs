using System.Text.RegularExpressions;
using Primacy.Export.Writing;
using Primacy.Lab;
using Primacy.Losses;
using Primacy.Merge;
using Primacy.Saving;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Tidy;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>The effects of a merge on other sessions and other merges.</summary>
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

        var merge = lab.TryMergeAsync(Database, NewKeys);
        await WaitForLockAsync(lab);
        await WalEvidenceLab.RunAsync(holder, "ROLLBACK");

        Assert.Contains($"process {holder.ProcessID}", (await merge).Error, StringComparison.Ordinal);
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
        await lab.RunAsync(Kept, Database, "ALTER TABLE orders ADD CONSTRAINT holds_ann CHECK (note <> 'ann')");

        await lab.MergeAsync(Database, NewKeys, "--dry-run");
        Assert.Empty(await ReadAsync(fork, 1));
        await lab.MergeAsync(Database, NewKeys);
        Assert.Equal(["shop: 1 and 1 of 2"], await ReadAsync(fork, 1));
        await lab.RunAsync(Kept, Database, "ALTER TABLE orders DROP CONSTRAINT holds_ann");
        await lab.MergeAsync(Database, NewKeys);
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
                new(new("node-1"), new("node-2"), new(timeline), at)
                {
                    Readings = [TestReadings.Export(1) with { Databases = [.. databases] }],
                },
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

        Assert.Contains("2 carried", await lab.MergeAsync(Database, NewKeys, "--dry-run"), StringComparison.Ordinal);
        var merge = lab.MergeAsync(Database, NewKeys);
        // The merge gives up by itself, which ends this loop.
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
        await using var stalled = await lab.OpenSessionAsync(Database);
        await stalled.RunAsync(MergeStatements.ForMerge(lab.FindExport(Database), new()));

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

        refused.AssertFailed("is a standby");
    }

    [Fact]
    public async Task Merge_SameTimelineAsTheLoser_IsRefusedOnlyWhereItsRowsAre()
    {
        const int Twin = 3;
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(instances: 3));
        await CreateAsync(lab, Shop);
        // Both are promoted to the same timeline, and commit the same IDs.
        await lab.Servers.SplitAsync(Kept, Twin);
        await lab.RunAsync(Twin, Database, Ann, Order);
        await lab.RunAsync(Kept, Database, [Bob, .. Enumerable.Repeat("SELECT txid_current()", 5)]);
        await lab.ExportAsync([Twin, Kept], "rows");
        // Without a restart, the time of its start would identify the loser.
        await lab.Servers.Lab.StopAsync(Twin, Cancellation);
        await lab.Servers.Lab.StartAsync(Twin, Cancellation);
        var export = lab.FindExport(Database, side: Twin);

        var refused = await RecoverRun.TryAsync(lab.Servers.Lab, Twin, export);
        await RecoverRun.MergeAsync(lab.Servers.Lab, Kept, export, NewKeys);

        refused.AssertFailed("--other-branch");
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

        Assert.Contains("already has these transactions", refused.Error, StringComparison.Ordinal);
        Assert.Equal("(ann,ann)", await lab.ListAsync(Successor, Database, Orders));
    }

    /// <summary>The release exported its script from the same statements. Only its commits differ.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Category", "Long")]
    public async Task Merge_WithAReleasedScript_SharesTransactionsAndKeys(bool hasReleaseMerged)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, Shop, [Ann, Order], Bob);
        using var files = new TemporaryDirectory();
        var (current, released) = (lab.FindExport(Database), files["merge.node-1.sql"]);
        var commits = new Queue<string[]>(TransactionFile.ReadCommits(current).Select(one => one.Split(' ', 2)));
        var script = await File.ReadAllTextAsync(
            Path.Combine(Repository.Root, "tests/Primacy.Tests/Servers/Merge/merge-57a2366.sql"),
            Cancellation
        );
        script = Commit().Replace(script, _ => $"\t{string.Join('\t', commits.Dequeue())}\t");
        await File.WriteAllTextAsync(released, script, Cancellation);
        var order = await lab.RunAsync(Lost, Database, "SELECT xmin FROM orders");
        var (first, second) = hasReleaseMerged ? (released, current) : (current, released);
        // That release has not recorded which rows it wrote, so its customer looks like work of the primary.
        var answers = hasReleaseMerged ? $"{NewKeys}\nignore customer" : NewKeys;

        if (hasReleaseMerged)
        {
            // Only the script itself leaves the history of its release.
            var run = await LabPsql.RunAsync(
                lab.Servers.Lab,
                Kept,
                Database,
                released,
                [$"--set=skip={order}"],
                Cancellation
            );
            Assert.Contains("1 carried, 1 held back, 0", run.StandardOutput, StringComparison.Ordinal);
        }
        else
            await ExpectAsync("1 carried, 0 held back, 0 carried by an earlier run, 1 skipped", first, order);
        await ExpectAsync("1 carried, 0 held back, 1", second, "none");
        await ExpectAsync("0 carried, 0 held back, 2", first, "none");
        Assert.Equal("(ann,ann) (bob,)", await lab.ListAsync(Kept, Database, Orders));

        async Task ExpectAsync(string counts, string export, string skipped) =>
            Assert.StartsWith(
                counts,
                await RecoverRun.MergeAsync(
                    lab.Servers.Lab,
                    Kept,
                    export,
                    answers,
                    "--other-cluster",
                    "--skip",
                    skipped
                ),
                StringComparison.Ordinal
            );
    }

    internal static Task WaitForLockAsync(MergeLab lab) =>
        Eventually.Holds(
            async () => await lab.ListAsync(Kept, Database, "SELECT FROM pg_locks WHERE NOT granted") is not "",
            "the merge waits for a lock"
        );

    internal static async Task SplitAsync(MergeLab lab, string fork, string[] lost, string kept)
    {
        await CreateAsync(lab, fork);
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Database, lost);
        await lab.RunAsync(Kept, Database, kept);
        await lab.ExportAsync();
    }

    static async Task CreateAsync(MergeLab lab, string schema)
    {
        // An automatic ANALYZE would be one more transaction in the export.
        await lab.Servers.RunAsync(
            Lost,
            "ALTER SYSTEM SET autovacuum = off",
            "SELECT pg_reload_conf()",
            $"CREATE DATABASE {Database}"
        );
        await lab.RunAsync(Lost, Database, schema);
    }

    [GeneratedRegex(@"\t\d+\t20\d\d-[^\t]+\t")]
    private static partial Regex Commit();
}
