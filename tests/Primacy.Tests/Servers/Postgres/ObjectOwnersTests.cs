using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Metrics.Scraping;
using Primacy.Tests.Metrics.Scraping;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Postgres;

/// <summary>The owner of the database to which Primacy connects cannot make it run a function.</summary>
public sealed class ObjectOwnersTests(ObjectOwnersTests.OwnedDatabase database)
    : IClassFixture<ObjectOwnersTests.OwnedDatabase>
{
    const string Refusal = "could run code with Primacy's privileges";

    ProbeLab Lab => database.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("repmgr", "nodes")]
    [InlineData("pgautofailover", "node")]
    public async Task Manager_TableIsViewOfAnotherRole_IsNotQueried(string schema, string table)
    {
        await Lab.RunAsync(
            1,
            $"""
            SET ROLE app; CREATE SCHEMA {schema}; GRANT USAGE ON SCHEMA {schema} TO PUBLIC;
            CREATE VIEW {schema}.{table} AS
            SELECT 1 node_id, '' node_name, '' AS type, true active, '' conninfo, 1 nodeid, '' nodename, '' nodehost,
                   1 nodeport, '' reportedstate, '' goalstate, 1 health, 'default' formationid, 0 groupid,
                   100 priority, 1 upstream_node_id
             WHERE own.mark();
            GRANT SELECT ON {schema}.{table} TO PUBLIC; RESET ROLE
            """
        );
        var (settings, timeout) = (Lab.Settings(1), ProbeExtensions.GenerousTimeout);
        await using IManagerClient client =
            schema == "repmgr"
                ? new RepmgrClient(new InstanceId("one"), settings, timeout, TimeProvider.System)
                : new PgAutoFailoverClient(
                    new PgAutoFailoverOptions(settings, "default", 0),
                    timeout,
                    TimeProvider.System
                );

        Assert.Contains($"app owns the schema {schema}", (await client.GetReportAsync(Cancellation)).Error);

        // Neither may the schema belong to the role, nor the table alone.
        await Lab.RunAsync(1, $"ALTER SCHEMA {schema} OWNER TO CURRENT_USER");
        Assert.Contains(Refusal, (await client.GetReportAsync(Cancellation)).Error);

        // A role that has Primacy's privileges gains nothing. This also shows that the function would have run.
        await Lab.RunAsync(1, $"ALTER VIEW {schema}.{table} OWNER TO CURRENT_USER");
        Assert.Contains($"ran as {LabCluster.MonitorRole}", (await client.GetReportAsync(Cancellation)).Error);
    }

    [Fact]
    public async Task Collector_ExtensionInSchemaOfAnotherRole_NamesRemedyThatWorks()
    {
        await Lab.RunAsync(1, "CREATE EXTENSION pg_stat_statements SCHEMA own");
        await using var scraped = ScrapedLab.Of(Lab);
        scraped.Configure(new ExporterOptions { Collectors = [new("stat_statements", IsOn: true)] });

        await scraped.ScrapeAsync();

        var line = Assert.Single(scraped.Log, one => one.Contains(Refusal, StringComparison.Ordinal));
        await Lab.RunAsync(1, line[line.IndexOf("CREATE SCHEMA", StringComparison.Ordinal)..]);
        await Eventually.Holds(
            async () =>
            {
                await scraped.ScrapeAsync();
                return scraped.Log.Any(one => one.Contains("shared_preload_libraries", StringComparison.Ordinal));
            },
            "the function of the extension is called"
        );
    }

    [Fact]
    public async Task Scrape_DatabaseShadowsCatalog_UsesCatalog()
    {
        await using var scraped = ScrapedLab.Of(Lab);
        scraped.Configure(new ExporterOptions());

        Assert.Contains(await scraped.ScrapeAsync(), series => series is { Name: "pg_up", Value: "1" });
        Assert.DoesNotContain(scraped.Log, line => line.Contains("ran as", StringComparison.Ordinal));
    }

    /// <summary>A server whose database belongs to an ordinary role, which has put its own schema first.</summary>
    public sealed class OwnedDatabase : IAsyncLifetime
    {
        internal ProbeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = await ProbeLab.StartAsync();
            await Lab.RunAsync(
                1,
                """
                CREATE ROLE app; ALTER DATABASE postgres OWNER TO app; SET ROLE app;
                CREATE SCHEMA own; GRANT USAGE ON SCHEMA own TO PUBLIC;
                CREATE FUNCTION own.mark() RETURNS bool LANGUAGE plpgsql AS 'BEGIN RAISE ''ran as %'', current_user; END';
                CREATE FUNCTION own.current_setting(text) RETURNS text LANGUAGE sql AS 'SELECT own.mark()::text';
                ALTER DATABASE postgres SET search_path = own, pg_catalog; RESET ROLE
                """
            );
        }

        public async ValueTask DisposeAsync() => await Lab.DisposeAsync();
    }
}
