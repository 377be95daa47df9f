using System.Globalization;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>A series of a metrics page, with its labels sorted by name.</summary>
internal sealed record Series(string Name, string Type, string Labels, string Value)
{
    static readonly string[] Suffixes = ["_bucket", "_sum", "_count"];

    /// <summary>Parses Prometheus' text format, as far as the two exporters use it.</summary>
    public static IReadOnlyList<Series> Parse(string page)
    {
        var all = new List<Series>();
        var types = new Dictionary<string, string>();
        foreach (var line in page.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.StartsWith("# TYPE ", StringComparison.Ordinal) && line.Split(' ') is [_, _, var family, var type])
                Assert.True(types.TryAdd(family, type), $"{family} is announced twice");
            else if (line[0] != '#')
                all.Add(Read(line, types));
        }
        return all;
    }

    /// <summary>Returns the series without a label.</summary>
    public Series Without(string label) =>
        this with
        {
            Labels = string.Join(
                ',',
                Labels.Split(',').Where(one => !one.StartsWith(label + "=", StringComparison.Ordinal))
            ),
        };

    static Series Read(string line, Dictionary<string, string> types)
    {
        var (brace, end) = (line.IndexOf('{', StringComparison.Ordinal), line.LastIndexOf('}'));
        var name = brace < 0 ? line[..line.IndexOf(' ', StringComparison.Ordinal)] : line[..brace];
        var labels = brace < 0 ? [] : Labeled(line[(brace + 1)..end]);
        var value = line[(line.LastIndexOf(' ') + 1)..];
        return new Series(
            name,
            TypeOf(name, types),
            string.Join(',', labels.Order(StringComparer.Ordinal)),
            Number(value)
        );
    }

    static string TypeOf(string name, Dictionary<string, string> types) =>
        types.GetValueOrDefault(name)
        ?? Suffixes
            .Where(suffix => name.EndsWith(suffix, StringComparison.Ordinal))
            .Select(suffix => types.GetValueOrDefault(name[..^suffix.Length]))
            .FirstOrDefault(type => type is { })
        ?? throw new InvalidDataException($"{name} is of no type");

    /// <summary>Splits labels, whose values may contain commas and escaped quotes.</summary>
    static List<string> Labeled(string text)
    {
        var labels = new List<string>();
        while (text.Length > 0)
        {
            var open = text.IndexOf('"', StringComparison.Ordinal);
            var close = open + 1;
            while (text[close] != '"')
                close += text[close] == '\\' ? 2 : 1;
            var (name, value) = (text[..(open - 1)], text[(open + 1)..close]);
            labels.Add($"{name}={(name == "le" ? Number(value) : value)}");
            text = text[(close + 1)..].TrimStart(',');
        }
        return labels;
    }

    static string Number(string text) =>
        text is "+Inf" or "-Inf" or "NaN"
            ? text
            : double.Parse(text, CultureInfo.InvariantCulture).ToString("R", CultureInfo.InvariantCulture);
}

/// <summary>Extension methods to find series in a page.</summary>
internal static class SeriesLookup
{
    /// <summary>Returns the value of the only series with this name that has the label.</summary>
    public static string Value(this IEnumerable<Series> page, string name, string label = "") =>
        Assert
            .Single(page, series => series.Name == name && series.Labels.Contains(label, StringComparison.Ordinal))
            .Value;

    public static string Label(this Series series, string name) =>
        series.Labels.Split(',').First(label => label.StartsWith(name + "=", StringComparison.Ordinal))[
            (name.Length + 1)..
        ];
}
