using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>
/// Compares custom queries with a real postgres_exporter that uses the same file on the same servers: names, types,
/// labels and values.
/// </summary>
public sealed class CustomQueryParityTests
{
    const string Vacuumed =
        "SELECT (vacuum_count = 1 AND last_analyze IS NOT NULL)::text FROM pg_stat_user_tables WHERE relname = 't'";

    [Theory]
    [Trait("Category", "Peers")]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Custom_queries_export_the_same_as_postgres_exporter(int? major)
    {
        PostgresExporter.Need();
        await using var lab = await ScrapedLab.StartAsync(major, instances: 2);
        await lab.Servers.RunAsync(1, "CREATE TABLE t AS SELECT generate_series(1, 10) AS i");
        await lab.Servers.RunAsync(1, "VACUUM ANALYZE t");
        await lab.Servers.CaughtUpAsync(2);
        // // Up to PostgreSQL 14 the statistics collector writes a file, which backends reuse for half a second.
        await Eventually.Holds(
            async () => await lab.Servers.QueryAsync(1, Vacuumed) is "true",
            "the statistics include the vacuum"
        );

        foreach (var file in (string[])["shapes", "wild"])
        {
            var path = Golden.Beside("Servers/Metrics/Scraping", $"Files/{file}.yaml");
            lab.Configure($"queries: {path}");
            var ours = await lab.ScrapeAsync();
            foreach (var number in (int[])[1, 2])
                await AssertSameAsync(lab, number, path, file, ours);
        }
    }

    [Fact]
    [Trait("Category", "Peers")]
    public async Task Custom_queries_run_in_every_discovered_database()
    {
        PostgresExporter.Need();
        await using var lab = await ScrapedLab.StartAsync();
        foreach (var name in (string[])["one", "two", "three"])
            await lab.Servers.RunAsync(1, $"CREATE DATABASE {name}");
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["q.yaml"],
            """
            several:
              query: "SELECT current_database() AS datname, 1 AS v"
              metrics: [{ datname: { usage: LABEL } }, { v: { usage: GAUGE } }]
            several_master:
              query: "SELECT current_database() AS datname, 1 AS v"
              master: true
              metrics: [{ datname: { usage: LABEL } }, { v: { usage: GAUGE } }]
            """,
            TestContext.Current.CancellationToken
        );
        lab.Configure(
            $"{{ queries: {directory["q.yaml"]}, autoDiscoverDatabases: true, excludeDatabases: [two], constantLabels: 'a=b' }}"
        );

        var ours = await lab.ScrapeAsync();

        await AssertSameAsync(
            lab,
            1,
            directory["q.yaml"],
            "several",
            ours,
            "--auto-discover-databases",
            "--exclude-databases=two",
            "--constantLabels=a=b"
        );
        Assert.Equal(4, ours.Count(series => series.Name.StartsWith("several", StringComparison.Ordinal)));
    }

    static async Task AssertSameAsync(
        ScrapedLab lab,
        int number,
        string path,
        string prefix,
        IReadOnlyList<Series> scraped,
        params string[] arguments
    )
    {
        using var exporter = PostgresExporter.Start(lab.Servers.Settings(number), path, arguments);
        var reference = await exporter.ScrapeAsync(prefix);
        var ours = scraped
            .Where(series =>
                series.Name.StartsWith(prefix, StringComparison.Ordinal)
                && series.Labels.Contains($"server={lab.Target(number).Server}", StringComparison.Ordinal)
            )
            .Select(series => series.Without("cluster"));

        Assert.NotEmpty(reference);
        var (actual, expected) = (Lines(ours), Lines(reference));
        Repository.AssertNone([
            .. expected.Except(actual).Select(line => $"missing: {line}"),
            .. actual.Except(expected).Select(line => $"too much: {line}"),
        ]);
        Assert.Equal(expected.Length, actual.Length);
    }

    static string[] Lines(IEnumerable<Series> all) => [.. all.Select(series => series.ToString())];
}
