using System.Security.Cryptography;
using System.Text;
using Primacy.Files;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.CustomQueries;
using Primacy.Metrics.Exposition;
using Primacy.Metrics.Scraping;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>exporter:</c>, whose keys are named like postgres_exporter's flags.</summary>
internal sealed class ExporterReader(string directory, Problems problems)
{
    static readonly TimeSpan TimeoutMin = TimeSpan.FromMilliseconds(100);
    static readonly TimeSpan TimeoutMax = TimeSpan.FromMinutes(5);

    readonly CustomQueriesReader _queries = new(problems);

    /// <summary>Returns the options; null when the key is missing or <c>false</c>.</summary>
    public ExporterOptions? Read(YamlNode? item)
    {
        if (item is null or YamlNode.Text { Value: "false" })
            return null;
        // An empty value enables the defaults.
        if (item is YamlNode.Text { Value: "" or "true" })
            return new ExporterOptions();
        if (MappingReader.Open(item, "'exporter'", directory, problems) is not { } reader)
            return null;
        var (queries, files) = (new List<CustomQuery>(), new List<CustomQueryFile>());
        foreach (var path in ReadTexts(reader, "queries"))
            ReadFile(path, queries, files);
        ReadBlock(reader.Take("customMetrics"), queries);
        var times = new ScrapeTimeouts();
        var timeout = reader.TakeDuration("timeout", TimeoutMin, TimeoutMax);
        var collectors = reader.TakeMapping("collectors");
        var options = new ExporterOptions
        {
            Collectors = collectors is null ? [] : [.. ReadCollectors(collectors)],
            Statements = collectors is null ? new StatementFilter() : ReadStatements(collectors),
            Queries = [.. queries],
            Files = [.. files],
            Databases = new DatabaseFilter
            {
                IsDiscoveryEnabled = reader.TakeFlag("autoDiscoverDatabases") ?? false,
                Include = ReadNames(reader, "includeDatabases"),
                Exclude = ReadNames(reader, "excludeDatabases"),
            },
            ConstantLabels = [.. ReadLabels(reader.Take("constantLabels"))],
            AuthModules = [.. new AuthModulesReader(directory, problems).Read(reader.Take("authModules"))],
            AllowsUnconfiguredTargets = reader.TakeFlag("allowUnconfiguredTargets") ?? false,
            Times = times with { Collector = timeout ?? times.Collector },
        };
        if (reader.Has("metrics"))
            problems.Add(
                reader.Take("metrics")!.At,
                "'metrics' is a key of a Helm chart: move its 'customMetrics' directly under 'exporter'"
            );
        reader.ReportUnknownKeys();
        return options;
    }

    void ReadFile(Setting path, List<CustomQuery> queries, List<CustomQueryFile> files)
    {
        try
        {
            var content = InputFile.ReadAllBytes(Path.GetFullPath(path.Value, directory), InputFile.SettingsBytesMax);
            files.Add(new CustomQueryFile(path.Value, Convert.ToHexStringLower(SHA256.HashData(content))));
            using var text = new StreamReader(new MemoryStream(content));
            if (YamlReader.Read(path.Value, text, problems, ignoresLaterDocuments: true) is { } root)
                Add(queries, _queries.Read(root));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problems.AddUnreadable(
                path,
                $"the query file {path.Value} cannot be read: {FilePermissions.DescribeError(e)}"
            );
        }
    }

    /// <summary>
    /// Reads inline queries: a mapping, or a string that contains one, as in the values of Helm charts.
    /// </summary>
    void ReadBlock(YamlNode? item, List<CustomQuery> queries)
    {
        if (item is YamlNode.Text { Value.Length: > 0 } text)
        {
            using var inner = new StringReader(text.Value);
            item = YamlReader.Read($"{text.At.Source} (the text of customMetrics)", inner, problems);
        }
        if (item is { })
            Add(queries, _queries.Read(item));
    }

    /// <summary>Adds queries. A later query replaces an earlier one with the same name, as within a file.</summary>
    static void Add(List<CustomQuery> queries, List<CustomQuery> more)
    {
        queries.RemoveAll(query => more.Exists(other => other.Name == query.Name));
        queries.AddRange(more);
    }

    static IEnumerable<CollectorSwitch> ReadCollectors(MappingReader reader) =>
        BuiltInCollectors
            .All.Where(collector => reader.Take(collector.Name) is not null)
            .Select(collector => new CollectorSwitch(collector.Name, reader.TakeFlag(collector.Name) ?? false));

    StatementFilter ReadStatements(MappingReader reader)
    {
        const string of = "stat_statements.";
        var defaults = new StatementFilter();
        return new StatementFilter
        {
            HasText = reader.TakeFlag(of + "include_query") ?? false,
            TextLength = reader.TakeNumber(of + "query_length", 1, "a positive number") ?? defaults.TextLength,
            Limit = reader.TakeNumber(of + "limit", 1, "a positive number") ?? defaults.Limit,
            ExcludedDatabases = ReadNames(reader, of + "exclude_databases"),
            ExcludedUsers = ReadNames(reader, of + "exclude_users"),
        };
    }

    /// <summary>Reads a mapping, or "a=b,c=d" as in postgres_exporter's flag.</summary>
    IEnumerable<ConstantLabel> ReadLabels(YamlNode? item)
    {
        var labels = item switch
        {
            null => [],
            YamlNode.Mapping mapping => mapping.Entries.Select(e =>
                (e.Key.Value, Value: e.Value as YamlNode.Text, e.Key.At)
            ),
            YamlNode.Text text => text
                .Value.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                .Select(pair => pair.Split('=', 2, StringSplitOptions.TrimEntries))
                .Select(pair => (pair[0], pair.Length == 2 ? new YamlNode.Text(pair[1], text.At) : null, text.At)),
            _ => [("", null, item.At)],
        };
        var known = new HashSet<string>();
        foreach (var (name, value, at) in labels)
        {
            if (value is not { Value.Length: > 0 })
                problems.Add(at, "'constantLabels' must be a mapping, or a string such as 'team=a,site=b'");
            else if (!MetricNames.IsLegacyLabelName(name) || LabelNames.IsReserved(name))
                problems.Add(
                    at,
                    $"invalid constant label '{name}': use a-z, 0-9 and '_', except cluster, server, le, __… and exported_…"
                );
            else if (!known.Add(name))
                problems.Add(at, $"duplicate constant label '{name}'");
            else
                yield return new ConstantLabel(name, value.Value);
        }
    }

    /// <summary>Reads a comma-separated string or a list.</summary>
    EquatableArray<string> ReadNames(MappingReader reader, string key) =>
        reader.Take(key) is YamlNode.Text { Value.Length: > 0 } text
            ? [.. text.Value.Split(',', StringSplitOptions.TrimEntries)]
            : [.. ReadTexts(reader, key).Select(name => name.Value)];

    /// <summary>Reads a single value or a list, which may be empty.</summary>
    List<Setting> ReadTexts(MappingReader reader, string key)
    {
        var item = reader.Take(key);
        if (item is YamlNode.Text { Value.Length: > 0 } text)
            return [text.ToSetting()];
        var texts = (item as YamlNode.Sequence)?.ToSettings();
        if (item is not null && texts is null)
            problems.Add(item.At, $"'{key}' must be a single value or a list of values");
        return texts ?? [];
    }
}
