using Primacy.Metrics.Scraping;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Effects of slow queries on other queries and on the server.</summary>
public sealed class SlowQueryTests(SharedServers servers) : IClassFixture<SharedServers>
{
    const string Healthy = "well: { query: SELECT 1 AS v, metrics: [{ v: { usage: GAUGE } }] }";

    [Theory]
    [InlineData(null)]
    [InlineData("-c statement_timeout=0")]
    [Trait("Category", "Long")]
    public async Task Query_that_times_out_runs_last_in_the_next_scrape(string? sessionOptions)
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        // // The statement timeout of the user's options only applies to probes.
        lab.Adjust = settings => settings with { Options = sessionOptions };
        lab.Configure(
            $"{{ timeout: 5s, customMetrics: {{ slow: {{ query: 'SELECT pg_sleep(60), 1 AS v' }}, {Healthy} }} }}"
        );

        for (var i = 0; i < 2; i++)
        {
            var page = await lab.ScrapeAsync(ProbeExtensions.GenerousTimeout);
            Assert.Equal("1", page.Value("well_v"));
            Assert.Equal("0", page.Value("pg_scrape_collector_success", "collector=custom.slow"));
        }
        // // If the slow query ran first, it would use up the whole timeout.
        var hurried = await lab.ScrapeAsync(TimeSpan.FromSeconds(5));
        Assert.Equal("1", hurried.Value("well_v"));
    }

    [Fact]
    public async Task Request_that_joins_a_scrape_has_its_own_timeout()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Configure("customMetrics: { slow: { query: 'SELECT pg_sleep(1)::text AS s, 1 AS v' } }");

        var first = lab.BeginAsync();
        var hurried = await lab.BeginAsync(TimeSpan.FromMilliseconds(1));

        Assert.Equal(ScrapeFamilies.Error, Assert.Single(hurried!.Scrapes[0].ScrapeMetrics.Families.ToArray()));
        Assert.NotEmpty((await first)!.Scrapes[0].Batches);
    }

    [Fact]
    public async Task Statement_timeout_in_the_users_options_does_not_override_the_limit()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Adjust = settings => settings with { Options = "-c statement_timeout=0" };
        lab.Configure(
            "{ timeout: 4s, customMetrics: { limit: { query: SELECT setting AS ms FROM pg_settings WHERE name = 'statement_timeout' } } }"
        );

        Assert.Equal("4000", (await lab.ScrapeAsync()).Value("limit_ms"));
    }

    [Fact]
    public async Task Query_that_the_server_still_executes_is_not_started_again()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Configure("{ timeout: 2m, customMetrics: { piled: { query: 'SELECT pg_sleep(99), 1 AS v' } } }");
        Task<string> CountAsync() =>
            lab.Servers.QueryAsync(
                1,
                "SELECT count(*)::text FROM pg_stat_activity WHERE state = 'active' AND query LIKE '%pg_sleep(99)%' AND pid <> pg_backend_pid()"
            );
        var patience = TimeSpan.FromSeconds(8);
        await Eventually.Holds(
            async () =>
            {
                await lab.ScrapeAsync(patience);
                return await CountAsync() is not "0";
            },
            "the query runs"
        );

        for (var i = 0; i < 2; i++)
        {
            var page = await lab.ScrapeAsync(patience);
            Assert.Equal("1", page.Value("pg_up"));
            Assert.Equal("0", page.Value("pg_scrape_collector_success", "collector=custom.piled"));
        }
        Assert.Equal("1", await CountAsync());
    }
}
