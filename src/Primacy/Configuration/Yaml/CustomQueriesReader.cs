using System.Globalization;
using Primacy.Metrics.CustomQueries;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// Reads custom queries in postgres_exporter's format. Mistakes that postgres_exporter ignores are only warnings, so
/// every file that works there works here.
/// </summary>
internal sealed class CustomQueriesReader(Problems problems)
{
    static readonly Dictionary<string, ColumnUsage> Usages = Enum.GetValues<ColumnUsage>()
        .ToDictionary(usage => usage.ToString().ToUpperInvariant());

    /// <summary>Returns the queries of a file or a block, in order.</summary>
    public List<CustomQuery> Read(YamlNode root)
    {
        var queries = new List<CustomQuery>();
        if (Child(Child(root, "metrics") ?? root, "customMetrics") is { } inner && Child(inner, "query") is null)
        {
            problems.Add(inner.At, "these are the values of a Helm chart: use only the content of 'customMetrics'");
            return queries;
        }
        foreach (var (name, item) in MappingReader.OpenLenient(root, "the query file", problems).Entries)
        {
            if (ReadQuery(name, item) is { } query)
                queries.Add(query);
        }
        return queries;
    }

    static YamlNode? Child(YamlNode item, string key) =>
        (item as YamlNode.Mapping)?.Entries.LastOrDefault(entry => entry.Key.Value == key).Value;

    CustomQuery? ReadQuery(YamlNode.Text name, YamlNode item)
    {
        var reader = MappingReader.OpenLenient(item, $"the query '{name.Value}'", problems);
        var sql = reader.TakeText("query");
        var columns = ReadColumns(reader.Take("metrics"));
        var query = new CustomQuery
        {
            Name = name.Value,
            Sql = sql?.Value ?? "",
            Columns = columns,
            IsForMaster = reader.TakeFlag("master") ?? false,
            CacheFor = TimeSpan.FromSeconds(reader.TakeNumber("cache_seconds", 0u, "a whole number") ?? 0),
            Versions = ReadVersions(reader, "runonserver"),
            Origin = $"{name.At.Source}:{name.At.Line}",
        };
        reader.ReportUnknownKeys();
        if (sql is { } && MappingReader.IsEmpty(reader.Take("metrics")))
            problems.Warn(name.At, $"'{name.Value}' has no 'metrics': list its columns there, each with its 'usage'");
        if (sql is { })
            return query;
        if (item is YamlNode.Mapping)
            problems.Warn(name.At, $"ignored '{name.Value}', which has no 'query'");
        return null;
    }

    /// <summary>
    /// Reads a list of mappings, each with one or more columns. The last definition of a column is used.
    /// </summary>
    EquatableArray<CustomColumn> ReadColumns(YamlNode? item)
    {
        var columns = new Dictionary<string, CustomColumn>();
        if (item is not YamlNode.Sequence && !MappingReader.IsEmpty(item))
            problems.Add(item.At, $"'metrics' must be a list (lines that start with '- '), got {item.Kind}");
        foreach (var entry in (item as YamlNode.Sequence)?.Items ?? [])
        {
            if (Child(entry, "usage") is YamlNode.Text { Value.Length: > 0 } usage)
            {
                problems.Add(usage.At, "'usage' belongs under the name of its column: indent it further");
                continue;
            }
            foreach (var (name, column) in MappingReader.OpenLenient(entry, "an entry of 'metrics'", problems).Entries)
                columns[name.Value] = ReadColumn(name, column);
        }
        return [.. columns.Values];
    }

    CustomColumn ReadColumn(YamlNode.Text name, YamlNode item)
    {
        var reader = MappingReader.OpenLenient(item, $"the column '{name.Value}'", problems);
        var column = new CustomColumn
        {
            Name = name.Value,
            Usage = ReadUsage(name, reader.TakeText("usage")),
            Description = reader.TakeText("description")?.Value ?? "",
            Mapping = [.. ReadMapping(reader.Take("metric_mapping"))],
            Versions = ReadVersions(reader, "supported_versions") ?? ReadVersions(reader, "pg_version"),
        };
        reader.ReportUnknownKeys();
        return column;
    }

    ColumnUsage ReadUsage(YamlNode.Text column, Setting? usage)
    {
        if (usage is not null && Usages.TryGetValue(usage.Value, out var known))
            return known;
        const string Known = "LABEL, GAUGE, COUNTER, HISTOGRAM, MAPPEDMETRIC, DURATION or DISCARD";
        problems.Warn(
            usage?.At ?? column.At,
            usage is null
                ? $"discarded column '{column.Value}', which has no 'usage': use one of {Known}"
                : $"discarded column '{column.Value}' with unknown 'usage' '{usage.Value}': use one of {Known}"
        );
        return ColumnUsage.Discard;
    }

    IEnumerable<MappedValue> ReadMapping(YamlNode? item)
    {
        if (MappingReader.IsEmpty(item))
            yield break;
        foreach (var (text, value) in MappingReader.OpenLenient(item, "'metric_mapping'", problems).Entries)
        {
            if (
                value is YamlNode.Text number
                && double.TryParse(number.Value, NumberStyles.Float, CultureInfo.InvariantCulture, out var read)
            )
                yield return new MappedValue(text.Value, read);
            else
                problems.Add(value.At, $"the value of '{text.Value}' must be a number, got {value.Kind}");
        }
    }

    VersionRange? ReadVersions(MappingReader reader, string key)
    {
        if (reader.TakeText(key) is not { } setting)
            return null;
        var range = VersionRange.Parse(setting.Value);
        if (range is null)
            problems.Warn(
                setting.At,
                $"ignored '{key}', which must be a version range such as '>=13.0.0 <16.0.0', got '{setting.Value}'"
            );
        return range;
    }
}
