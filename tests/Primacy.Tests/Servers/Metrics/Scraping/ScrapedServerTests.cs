using Microsoft.Extensions.Logging;
using Primacy.Metrics.Scraping;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Scraping of servers that restart, freeze or are unreachable.</summary>
public sealed class ScrapedServerTests
{
    const string Healthy = "well: { query: SELECT 1 AS v, metrics: [{ v: { usage: GAUGE } }] }";

    [Fact]
    public async Task Restarted_server_is_scraped_without_an_error()
    {
        await using var lab = await ScrapedLab.StartAsync();
        lab.Configure($"customMetrics: {{ {Healthy} }}");
        await lab.ScrapeAsync();

        await lab.Servers.RestartAsync(1);

        var page = await lab.ScrapeAsync();
        Assert.Equal("1", page.Value("well_v"));
        Assert.Empty(lab.Log);
    }

    [Fact]
    public async Task Frozen_server_only_exports_pg_up_and_does_not_affect_others()
    {
        await using var lab = await ScrapedLab.StartAsync(instances: 2);
        lab.ConnectTimeout = TimeSpan.FromSeconds(5);
        lab.Configure($"customMetrics: {{ {Healthy} }}");
        await Eventually.Holds(
            async () => (await lab.ScrapeAsync()).Count(series => series is { Name: "pg_up", Value: "1" }) == 2,
            "both are up"
        );
        var before = lab.Log.Count;

        lab.Servers.Lab.Freeze(1);
        var page = await lab.ScrapeAsync();
        lab.Servers.Lab.Thaw(1);

        var (gone, there) = ($"server={lab.Target(1).Server}", $"server={lab.Target(2).Server}");
        Assert.Equal("0", page.Value("pg_up", gone));
        Assert.Equal("1", page.Value("pg_up", there));
        Assert.Equal(there, Assert.Single(page, series => series.Name == "well_v").Labels.Split(',')[1]);
        Assert.Contains("cannot be scraped", Assert.Single(lab.Log.Skip(before)), StringComparison.Ordinal);

        await Eventually.Holds(
            async () => (await lab.ScrapeAsync()).Value("pg_up", gone) == "1",
            "the thawed server is scraped again"
        );
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, null)]
    public async Task Unexpected_exception_costs_a_server_its_metrics_but_not_the_page(int failures, int? scrapes)
    {
        // // Nothing listens on this port. The failure is logged, and logging fails too.
        var nowhere = new ConnectionSettings
        {
            Host = "127.0.0.1",
            Port = 1,
            User = "nobody",
        };
        await using var scrapers = new ConfiguredTargets(
            new(TimeProvider.System),
            TimeProvider.System,
            new FailingLog(failures)
        );
        scrapers.Configure(
            ScrapedLab.Read($"customMetrics: {{ {Healthy} }}"),
            [new("orders", "a", "127.0.0.1", nowhere)]
        );

        var broken = await scrapers.ScrapeAsync(null, null);
        Assert.Equal(scrapes, broken?.Scrapes.Count);
        var next = await scrapers.ScrapeAsync(null, null);
        Assert.Contains(ScrapeFamilies.Up, next!.Scrapes[0].ScrapeMetrics.Families.ToArray());
    }

    [Fact]
    public async Task Idle_connection_is_closed_and_reopened_on_demand()
    {
        await using var lab = await ScrapedLab.StartAsync();
        lab.Configure(
            ScrapedLab.Read($"customMetrics: {{ {Healthy} }}") with
            {
                Times = new ScrapeTimeouts { Idle = TimeSpan.FromMilliseconds(50) },
            }
        );
        await lab.ScrapeAsync();

        await Eventually.Holds(
            async () =>
                await lab.Servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_activity WHERE usename = 'primacy'")
                    is "0",
            "the connection is closed"
        );
        Assert.Equal("1", (await lab.ScrapeAsync()).Value("well_v"));
    }

    /// <summary>A logger whose first calls throw.</summary>
    sealed class FailingLog(int failures) : ILogger<ConfiguredTargets>
    {
        int _left = failures;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (Interlocked.Decrement(ref _left) >= 0)
                throw new IOException("no space left on device");
        }
    }
}
