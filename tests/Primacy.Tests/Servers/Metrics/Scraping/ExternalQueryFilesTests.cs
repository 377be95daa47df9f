using System.Globalization;
using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.Scraping;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>
/// Compares custom query files that are not part of this repository: every "*.yaml" in the directory that
/// PRIMACY_TEST_QUERIES names. A file that makes postgres_exporter fail is compared query by query, and a file that
/// Primacy rejects must be rejected by postgres_exporter too. Metrics and labels must be the same. Different values,
/// which may be caused by time or by the scrape itself, are listed in a report beside the files.
/// </summary>
public sealed class ExternalQueryFilesTests
{
    const string Variable = "PRIMACY_TEST_QUERIES";

    const int Attempts = 3;

    /// <summary>The prefix of findings that only concern a value.</summary>
    const string Value = "different: ";

    [Theory(Explicit = true)]
    [Trait("Category", "Peers")]
    [InlineData(13)]
    [InlineData(18)]
    public async Task External_query_files_export_the_same_as_postgres_exporter(int major)
    {
        var directory = Environment.GetEnvironmentVariable(Variable) ?? "";
        Assert.SkipWhen(directory.Length == 0, $"{Variable} names no directory with files of queries");
        PostgresExporter.Need();
        await using var lab = await CollectorLab.StartAsync(major);
        using var parts = new TemporaryDirectory();
        var findings = new List<string>();
        var counts = new Dictionary<string, int>();
        foreach (var file in Directory.GetFiles(directory, "*.yaml").Order(StringComparer.Ordinal))
        {
            foreach (var number in (int[])[1, 2])
                findings.AddRange(await FindAsync(lab.Lab, number, file, parts, counts));
        }
        var report = string.Join('\n', counts.Select(one => $"{one.Key}: {one.Value}").Concat(findings));
        await File.WriteAllTextAsync(
            Path.Combine(directory, string.Create(CultureInfo.InvariantCulture, $"report-{major}.txt")),
            report,
            TestContext.Current.CancellationToken
        );
        Repository.AssertNone(findings.Where(finding => !finding.Contains($": {Value}", StringComparison.Ordinal)));
    }

    static async Task<List<string>> FindAsync(
        ScrapedLab lab,
        int number,
        string file,
        TemporaryDirectory parts,
        Dictionary<string, int> counts
    )
    {
        var findings = await CompareAsync(lab, number, file, counts);
        if (findings is null)
        {
            findings = [];
            Count(counts, "postgres_exporter returned an error", 1);
            foreach (var part in Split(file, parts))
            {
                if (await CompareAsync(lab, number, part, counts) is { } found)
                    findings.AddRange(found);
                else
                    Count(counts, $"error there for {Path.GetFileName(file)} {Path.GetFileName(part)}", 1);
            }
        }
        return [.. findings.Select(finding => $"{Path.GetFileName(file)} on server {number}: {finding}")];
    }

    /// <summary>Returns the differences; null if postgres_exporter returns an error.</summary>
    static async Task<List<string>?> CompareAsync(
        ScrapedLab lab,
        int number,
        string file,
        Dictionary<string, int> counts
    )
    {
        if (Read(file, out var errors) is not { } options)
        {
            Count(counts, "refused", 1);
            return await IsRejectedByPostgresExporterAsync(lab, number, file) ? [] : [.. errors];
        }
        lab.Configure(options);
        string[] prefixes = [.. options.Queries.Select(query => query.Name + "_")];
        using var exporter = PostgresExporter.Start(lab.Servers.Settings(number), file);
        List<string> findings = [];
        for (var attempt = 0; attempt < Attempts; attempt++)
        {
            var before = await ScrapePrimacyAsync(lab, number, prefixes);
            IReadOnlyList<Series> reference;
            try
            {
                reference = await exporter.ScrapeAsync(prefixes);
            }
            catch (HttpRequestException)
            {
                return null;
            }
            var after = await ScrapePrimacyAsync(lab, number, prefixes);
            findings = [.. new PageComparison(before, reference, after).Findings()];
            if (findings.Count > 0 && attempt < Attempts - 1)
                continue;
            Count(counts, "pages", 1);
            Count(counts, "queries", options.Queries.Count);
            Count(counts, "series", reference.Count);
            Count(
                counts,
                "values that differ",
                findings.Count(finding => finding.StartsWith(Value, StringComparison.Ordinal))
            );
            break;
        }
        return findings;
    }

    static async Task<bool> IsRejectedByPostgresExporterAsync(ScrapedLab lab, int number, string file)
    {
        using var exporter = PostgresExporter.Start(lab.Servers.Settings(number), file);
        return await exporter.ScrapeAsync("pg_exporter_user_queries_load_error") is [{ Value: "1" }];
    }

    static async Task<IReadOnlyList<Series>> ScrapePrimacyAsync(ScrapedLab lab, int number, string[] prefixes)
    {
        var server = $"server={lab.Target(number).Server}";
        var page = await lab.ScrapeAsync();
        return
        [
            .. page.Where(series =>
                series.Labels.Split(',').Contains(server)
                && prefixes.Any(prefix => series.Name.StartsWith(prefix, StringComparison.Ordinal))
            ),
        ];
    }

    static ExporterOptions? Read(string file, out IReadOnlyList<string> errors)
    {
        var problems = new Problems();
        var item = YamlReader.Read("primacy.yaml", new StringReader($"queries: {file}"), problems);
        var options = new ExporterReader(Environment.CurrentDirectory, problems).Read(item);
        errors = [.. problems.Errors.Select(error => $"refused: {error}")];
        return errors.Count > 0
            ? null
            : options! with
            {
                Collectors = [.. BuiltInCollectors.All.Select(one => new CollectorSwitch(one.Name, IsOn: false))],
            };
    }

    /// <summary>Writes each query to a file of its own; a query starts with a line that is not indented.</summary>
    static IEnumerable<string> Split(string file, TemporaryDirectory parts)
    {
        string? part = null;
        foreach (var line in File.ReadAllLines(file))
        {
            if (line.Length > 0 && (char.IsAsciiLetter(line[0]) || line[0] is '_' or '"'))
            {
                if (part is { })
                    yield return part;
                part = parts[line.Split(':')[0].Trim('"') + ".yaml"];
                File.Delete(part);
            }
            if (part is { })
                File.AppendAllLines(part, [line]);
        }
        if (part is { })
            yield return part;
    }

    static void Count(Dictionary<string, int> counts, string what, int more) =>
        counts[what] = counts.GetValueOrDefault(what) + more;
}
