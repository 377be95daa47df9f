using System.Text.RegularExpressions;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.Exposition;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>
/// Compares the built-in collectors with those of a real postgres_exporter on the same servers: names, types, labels,
/// and values as far as they are stable.
/// </summary>
public sealed class CollectorParityTests
{
    /// <summary>The number of attempts, because a value may change back and forth during a comparison.</summary>
    const int Attempts = 5;

    /// <summary>Collectors that have no name in postgres_exporter, which controls them with two flags.</summary>
    static readonly string[] Nameless =
    [
        "replication_slots",
        "settings",
        "stat_activity",
        "stat_archiver",
        "stat_database_conflicts",
        "stat_replication",
        "static",
    ];

    /// <summary>Metrics that only exist in some versions of PostgreSQL.</summary>
    static readonly (string Pattern, int First, int Last)[] Limited =
    [
        ("^pg_stat_database_active_time", 14, int.MaxValue),
        ("^pg_buffercache_summary_|_confl_active_logicalslot$", 16, int.MaxValue),
        ("^pg_stat_checkpointer_", 17, int.MaxValue),
        ("^pg_stat_database_conflicts_stats_reset$", 19, int.MaxValue),
        ("^pg_stat_bgwriter_(checkpoint|buffers_checkpoint|buffers_backend)", 13, 16),
    ];

    [Theory]
    [Trait("Category", "Peers")]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Default_and_optional_collectors_export_the_same_as_postgres_exporter(int? major)
    {
        PostgresExporter.Need();
        await using var lab = await CollectorLab.StartAsync(major);
        var findings = new List<string>();
        var compared = new HashSet<string>();
        foreach (
            var only in BuiltInCollectors.All.Except(BuiltInCollectors.Default).Select(one => one.Name).Prepend(null)
        )
        {
            lab.Configure(only);
            foreach (var number in (int[])[1, 2])
            {
                var on = $"{only ?? "defaults"} on server {number}";
                var (found, metrics) = await CompareAsync(lab, number, only);
                findings.AddRange(found.Select(finding => $"{on}: {finding}"));
                compared.UnionWith(metrics);
            }
        }
        Repository.AssertNone(findings);
        Repository.AssertNone(NeverCompared(compared, lab.Major));
    }

    [Fact]
    public void Default_collectors_are_those_of_postgres_exporter()
    {
        var ours = BuiltInCollectors.Default.Select(one => one.Name).Except(Nameless);
        Assert.Equal(PostgresExporter.OnByDefault.Order(), ours.Order());
    }

    [Fact]
    public void Documentation_lists_every_collector_and_every_difference()
    {
        var page = File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/metrics.md"));
        var differences = Documentation.ManualText.Section("reference/metrics", "Differences from postgres_exporter");
        Repository.AssertNone([
            .. BuiltInCollectors
                .All.Where(one => !page.Contains($"| `{one.Name}` | {DefaultOf(one)} |"))
                .Select(one => $"the collector {one.Name} or its default is missing"),
            .. KnownDifference
                .All.Where(one => !differences.Contains($"`{one.Name}`"))
                .Select(one => $"the difference {one.Name} is missing"),
        ]);

        static string DefaultOf(ICollector one) => BuiltInCollectors.Default.Contains(one) ? "on" : "off";
    }

    /// <summary>
    /// Returns metrics that neither server exported although this version of PostgreSQL supports them.
    /// </summary>
    static IEnumerable<string> NeverCompared(HashSet<string> compared, int major) =>
        from collector in BuiltInCollectors.All
        from family in collector.Families
        let name = family.Kind is MetricType.Histogram ? family.Name + "_count" : family.Name
        let limited = Limited.FirstOrDefault(one => Regex.IsMatch(name, one.Pattern))
        where limited.Pattern is null || (major >= limited.First && major <= limited.Last)
        where !compared.Contains(name) && !KnownDifference.Covers(name, DifferenceKind.Extra)
        select $"{name} was not compared";

    static async Task<(IReadOnlyList<string> Findings, IEnumerable<string> Metrics)> CompareAsync(
        CollectorLab lab,
        int number,
        string? only
    )
    {
        using var exporter = PostgresExporter.StartCollector(lab.Lab.Servers.Settings(number), only);
        IReadOnlyList<string> findings = [];
        IReadOnlyList<Series> reference = [];
        for (var attempt = 0; attempt < Attempts; attempt++)
        {
            var before = await lab.ScrapeAsync(number);
            reference = await exporter.ScrapeAsync("");
            var after = await lab.ScrapeAsync(number);
            findings = new PageComparison(before, reference, after).Findings();
            if (findings.Count == 0)
                break;
        }
        return (findings, reference.Select(series => series.Name));
    }
}
