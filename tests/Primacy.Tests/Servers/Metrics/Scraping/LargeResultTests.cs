using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Memory usage of queries with very large results.</summary>
[Collection(nameof(Alone))]
public sealed class LargeResultTests(SharedServers servers) : IClassFixture<SharedServers>
{
    const string Healthy = "well: { query: SELECT 1 AS v, metrics: [{ v: { usage: GAUGE } }] }";

    /// <summary>Much less than reading the whole result would allocate.</summary>
    const long AllocatedBytesMax = 200_000_000;

    [Theory]
    [InlineData("SELECT i AS l, 1 AS v FROM generate_series(1, 3000000) AS i")]
    [InlineData("SELECT repeat(i::text, 500000) AS l, 1 AS v FROM generate_series(1, 1000) AS i")]
    [InlineData("SELECT repeat('x', 20000000) AS l, 1 AS v")]
    public async Task Result_above_the_size_limit_is_dropped_without_affecting_other_queries(string sql)
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Configure(
            $"customMetrics: {{ big: {{ query: \"{sql}\", metrics: [{{ l: {{ usage: LABEL }} }}, {{ v: {{ usage: GAUGE }} }}] }}, {Healthy} }}"
        );

        for (var i = 0; i < 2; i++)
        {
            var before = GC.GetTotalAllocatedBytes();
            var page = await lab.ScrapeAsync();
            Assert.InRange(GC.GetTotalAllocatedBytes() - before, 0, AllocatedBytesMax);
            Assert.Equal("1", page.Value("well_v"));
            Assert.DoesNotContain(page, series => series.Name == "big_v");
            Assert.Equal("0", page.Value("pg_scrape_collector_success", "collector=custom.big"));
            Assert.Equal("1", page.Value("primacy_collector_fault", "fault=too-long"));
        }
        Assert.Contains("more than 100000 rows or 16777216 bytes", Assert.Single(lab.Log), StringComparison.Ordinal);
    }
}
