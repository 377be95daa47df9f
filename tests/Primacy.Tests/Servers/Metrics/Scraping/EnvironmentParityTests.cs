using Primacy.Postgres;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Starts Primacy with nothing but the environment variables of a postgres_exporter.</summary>
public sealed class EnvironmentParityTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Peers")]
    public async Task Primacy_exports_the_same_with_the_environment_of_postgres_exporter()
    {
        PostgresExporter.Need();
        await using var lab = await ScrapedLab.StartAsync();
        foreach (var name in (string[])["one", "two"])
            await lab.Servers.RunAsync(1, $"CREATE DATABASE {name}");
        using var directory = new TemporaryDirectory();
        var settings = lab.Servers.Settings(1);
        await File.WriteAllTextAsync(directory["password"], settings.Password + "\n", Cancellation);
        await File.WriteAllTextAsync(
            directory["q.yaml"],
            """
            several:
              query: "SELECT current_database() AS datname, 1 AS v"
              metrics: [{ datname: { usage: LABEL } }, { v: { usage: GAUGE } }]
            """,
            Cancellation
        );
        (string, string)[] environment =
        [
            ("DATA_SOURCE_URI", $"{settings.Host}:{settings.Port}/postgres?sslmode=disable"),
            ("DATA_SOURCE_USER", settings.User),
            ("DATA_SOURCE_PASS_FILE", directory["password"]),
            ("PG_EXPORTER_EXTEND_QUERY_PATH", directory["q.yaml"]),
            ("PG_EXPORTER_DISABLE_DEFAULT_METRICS", "true"),
            ("PG_EXPORTER_DISABLE_SETTINGS_METRICS", "true"),
            ("PG_EXPORTER_AUTO_DISCOVER_DATABASES", "true"),
            ("PG_EXPORTER_EXCLUDE_DATABASES", "two"),
            ("PG_EXPORTER_CONSTANT_LABELS", "team=a"),
            ("PG_EXPORTER_COLLECTION_TIMEOUT", "30s"),
        ];
        using var exporter = PostgresExporter.StartIn(environment);
        using var primacy = TestService.StartProgramIn(
            environment,
            "--listen",
            "127.0.0.1:0",
            "--state",
            directory["state"],
            "--timeout",
            "20s"
        );
        await primacy.ReadyAsync();

        var (expected, actual) = (
            Names(await exporter.ScrapeAsync("pg_", "several")),
            Names(await ScrapeAsync(primacy))
        );

        Assert.Equal(
            ["several_v datname=one,team=a", "several_v datname=postgres,team=a"],
            actual.Where(name => name.StartsWith("several", StringComparison.Ordinal))
        );
        Assert.Empty(expected.Except(actual));
        Assert.All(actual.Except(expected), name => Assert.Contains(name.Split(' ')[0], Additional));
        Assert.Contains(
            "primacy: environment: using postgres_exporter variables: ",
            primacy.Errors,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain(settings.Password!, primacy.Errors, StringComparison.Ordinal);
    }

    /// <summary>The additional metrics of Primacy that docs/reference/metrics.md lists.</summary>
    static readonly string[] Additional =
    [
        "pg_replication_is_replica",
        "pg_replication_lag",
        "pg_scrape_collector_duration_seconds",
        "pg_scrape_collector_success",
    ];

    /// <summary>Returns the names of the built-in metrics; other tests compare expected labels and values.</summary>
    static string[] Names(IEnumerable<Series> page) =>
        [
            .. page.Select(series =>
                    series.Name is "several_v"
                        ? $"several_v {series.Without("cluster").Without("server").Labels}"
                        : series.Name
                )
                .Distinct()
                .Order(StringComparer.Ordinal),
        ];

    static async Task<IReadOnlyList<Series>> ScrapeAsync(WatchProcess primacy) =>
        [
            .. Series
                .Parse(await primacy.AnswerAsync("/metrics"))
                .Where(series =>
                    series.Name.StartsWith("pg_", StringComparison.Ordinal)
                    || series.Name.StartsWith("several", StringComparison.Ordinal)
                ),
        ];
}
