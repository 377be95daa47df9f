using Primacy.Export.RowComparison;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Export;

/// <summary>Changes definitions on real servers, and compares the report with the statements.</summary>
public sealed class DefinitionReaderTests
{
    static readonly string[] Schema =
    [
        "CREATE TYPE mood AS ENUM ('sad')",
        "CREATE TABLE orders (id serial PRIMARY KEY, total int, note text, old int)",
        "CREATE TABLE former_name (x int)",
        "CREATE TABLE dropped (id int PRIMARY KEY, note text DEFAULT '')",
        "CREATE VIEW totals AS SELECT total FROM orders",
        "CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM orders",
        "CREATE FUNCTION price() RETURNS int LANGUAGE sql AS 'SELECT 1'",
        "CREATE FUNCTION both_drop() RETURNS int LANGUAGE sql AS 'SELECT 1'",
        "INSERT INTO orders (total) VALUES (1)",
    ];

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Read_MigrationsOnBothSides_ListsEachObjectOnce(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        // Afterwards, the files of the catalogs no longer have their initial numbers.
        await servers.RunAsync(
            1,
            [.. Schema, "VACUUM FULL pg_proc", $"GRANT SELECT ON pg_authid TO {LabCluster.MonitorRole}"]
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(
            1,
            "ALTER TABLE orders ADD paid bool DEFAULT false, DROP old, ALTER total SET DEFAULT 0",
            "CREATE INDEX by_total ON orders (total)",
            "ALTER TABLE former_name RENAME TO new_name",
            "CREATE TABLE created (id int PRIMARY KEY REFERENCES orders, note text DEFAULT '')",
            "DROP TABLE dropped",
            "DROP FUNCTION both_drop",
            "BEGIN; CREATE SCHEMA never; ROLLBACK",
            "CREATE ROLE anna"
        );
        await servers.RunAsync(
            2,
            "ALTER TABLE orders ADD CONSTRAINT positive CHECK (total > 0)",
            "CREATE OR REPLACE VIEW totals AS SELECT total FROM orders WHERE id > 0",
            "CREATE OR REPLACE FUNCTION price() RETURNS int LANGUAGE sql AS 'SELECT 2'",
            "DROP FUNCTION both_drop",
            "ALTER TYPE mood ADD VALUE 'fine'",
            "GRANT SELECT ON t TO PUBLIC",
            "CREATE EXTENSION citext"
        );

        var result = await DivergenceReaderTests.ReadAsync(servers, 1, 2);

        Assert.Equal([], result.NotCovered);
        Assert.Equal(
            [
                "node-1 Created role anna in ",
                "node-1 Created index public.by_total in postgres",
                "node-1 Created table public.created in postgres",
                "node-1 Dropped table public.dropped in postgres",
                "node-1 Altered table public.new_name in postgres",
                "node-1 Dropped table column public.orders.old in postgres",
                "node-1 Created table column public.orders.paid in postgres",
                "node-1 Altered table column public.orders.total in postgres",
                "node-2 Created extension citext in postgres",
                "node-2 Created table constraint positive on public.orders in postgres",
                "node-2 Altered type public.mood in postgres",
                "node-2 Altered function public.price() in postgres",
                "node-2 Altered table public.t in postgres",
                "node-2 Altered view public.totals in postgres",
            ],
            result.Definitions.Select(Describe)
        );
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Read_MaintenanceAndTemporaryTables_ChangeNoDefinition(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, Schema);
        await servers.SplitAsync(2);
        await using var open = await servers.ConnectAsync(1);
        await WalEvidenceLab.RunAsync(open, "CREATE TEMPORARY TABLE scratch (id serial PRIMARY KEY, note text)");
        await servers.RunAsync(
            1,
            "VACUUM FULL orders",
            "REINDEX TABLE orders",
            "TRUNCATE dropped",
            "REFRESH MATERIALIZED VIEW counted",
            "VACUUM ANALYZE",
            "CREATE TABLE brief (x int); DROP TABLE brief"
        );

        var result = await DivergenceReaderTests.ReadAsync(servers, 1, 2);

        Assert.Equal([], result.NotCovered);
        Assert.Equal([], result.Definitions.Select(Describe));
    }

    /// <summary>Spilo runs such a script at every promotion.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Read_ScriptRunsAgain_ListsOnlyWhatDiffers(int? major)
    {
        string[] script =
        [
            "CREATE OR REPLACE FUNCTION price() RETURNS int LANGUAGE sql AS 'SELECT 1'",
            "CREATE OR REPLACE VIEW totals AS SELECT total FROM orders",
            "REVOKE ALL ON FUNCTION price FROM PUBLIC",
            "GRANT USAGE ON SCHEMA public TO pg_monitor",
        ];
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, [.. Schema, .. script]);
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, [.. script, "REVOKE ALL ON FUNCTION both_drop FROM PUBLIC"]);

        var result = await DivergenceReaderTests.ReadAsync(servers, 1, 2);

        Assert.Equal(["node-2 Altered function public.both_drop() in postgres"], result.Definitions.Select(Describe));
    }

    [Theory]
    [InlineData("VACUUM FULL pg_proc", "pg_proc was rewritten")]
    [InlineData("CREATE ROLE anna", "may not read pg_authid")]
    public async Task Read_CatalogCannotBeFollowed_IsIncomplete(string statement, string gap)
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, $"REVOKE pg_read_all_data FROM {LabCluster.MonitorRole}");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, statement);

        var result = await DivergenceReaderTests.ReadAsync(servers, 1, 2);

        Assert.Contains(gap, Assert.Single(result.NotCovered), StringComparison.Ordinal);
    }

    static string Describe(DefinitionChange change) =>
        $"{change.Instance} {change.Kind} {change.Type} {change.Name} in {change.Database}";
}
