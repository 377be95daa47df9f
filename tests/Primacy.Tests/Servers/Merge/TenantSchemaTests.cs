using Primacy.Configuration.Setup;
using Primacy.Lab;
using Primacy.Postgres;
using Primacy.Repair.Sequences;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>A database has more sequences than its server has locks, and than an ordinary result has rows.</summary>
public sealed class TenantSchemaTests
{
    const int Tenants = 150;
    const int SequencesPerTenant = 100;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task ManySequences_AreGrantedReadExportedAndMerged_EvenAfterAGapOnTheLoser()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(instances: 2));
        var columns = string.Join(", ", Enumerable.Range(1, SequencesPerTenant - 1).Select(one => $"c{one} serial"));
        await lab.RunAsync(
            Lost,
            "postgres",
            ForEachTenant(one =>
                $"CREATE SCHEMA t{one}; CREATE TABLE t{one}.wide ({columns}); INSERT INTO t{one}.wide DEFAULT VALUES; "
                + $"CREATE TABLE t{one}.orders (id serial PRIMARY KEY, mark text)"
            )
        );
        await lab.RunAsync(
            Lost,
            "postgres",
            "CREATE SEQUENCE tickets",
            "CREATE TABLE t140.customers (id int PRIMARY KEY)"
        );
        var superuser = WalEvidenceLab.Settings(lab.Servers.Lab, Lost) with { User = LabCluster.SuperuserRole };
        await using var session = await PostgresConnection.OpenAsync(
            superuser,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );
        var grants = await session.QueryAsync(SequenceGrants.QueryFor(LabCluster.MonitorRole, LabCluster.MonitorRole));
        foreach (var grant in grants.Rows)
            await session.QueryAsync(grant[0]!);
        Assert.Equal(Tenants * SequencesPerTenant + 1, (await SequenceCatalog.ReadAsync(session)).Count);
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(
            Lost,
            "postgres",
            [
                .. ForEachTenant(one => $"BEGIN; INSERT INTO t{one}.wide SELECT FROM generate_series(1, 40); ROLLBACK"),
                "BEGIN; SELECT nextval('tickets'), nextval('t140.orders_id_seq'); ROLLBACK",
                "INSERT INTO t140.customers VALUES (nextval('t140.orders_id_seq'))",
                "INSERT INTO t7.orders (mark) VALUES ('ticket ' || nextval('tickets'))",
            ]
        );
        await lab.RunAsync(Kept, "postgres", "INSERT INTO t7.orders (mark) VALUES ('kept')");

        Assert.Empty((await lab.ExportAsync()).NotCovered);
        await lab.MergeAsync("postgres", "plain *.*\nsequence t7.orders.id default");

        Assert.Equal("(1,kept) (2,\"ticket 2\")", await lab.ListAsync(Kept, "postgres", "TABLE t7.orders"));
        Assert.Equal("3", await lab.RunAsync(Kept, "postgres", "SELECT nextval('tickets')"));
        Assert.Equal("3", await lab.RunAsync(Kept, "postgres", "SELECT nextval('t140.orders_id_seq')"));
    }

    [Fact]
    public async Task OwnedSequence_ThatClientsDrawForAnotherTable_IsAskedAboutAndAdvanced()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(instances: 2));
        const string Insert = "INSERT INTO customers VALUES (nextval('hibernate_sequence'), ";
        await lab.RunAsync(
            Lost,
            "postgres",
            "CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE customers (id int PRIMARY KEY, mark text)",
            "CREATE SEQUENCE hibernate_sequence OWNED BY orders.id"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(
            Lost,
            "postgres",
            "BEGIN; SELECT nextval('hibernate_sequence'); ROLLBACK",
            $"{Insert}'clashes')",
            $"{Insert}'free')"
        );
        await lab.RunAsync(Kept, "postgres", $"{Insert}'first')", $"{Insert}'second')");
        await lab.ExportAsync();

        await lab.TryMergeAsync("postgres");

        var draft = await lab.DraftAsync("postgres");
        Assert.Contains("customers.id public.hibernate_sequence", draft, StringComparison.Ordinal);
        await lab.RunAsync(Kept, "postgres", $"{Insert}'later')");
        Assert.Equal(
            "(1,first) (2,second) (3,free) (4,later)",
            await lab.ListAsync(Kept, "postgres", "TABLE customers")
        );
    }

    static IEnumerable<string> ForEachTenant(Func<int, string> sql) => Enumerable.Range(1, Tenants).Select(sql);
}
