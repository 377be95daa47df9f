using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Export.Writing;
using Primacy.Saving.Copies;

namespace Primacy.Merge.Decisions;

/// <summary>The transactions that a person leaves out, as typed: "740", "740, 745-748" or "none".</summary>
/// <param name="Replaces">True with the word "none", which forgets earlier choices.</param>
internal sealed partial record TransactionChoice(IReadOnlyList<(long First, long Last)> Ranges, bool Replaces)
{
    /// <summary>Returns null if the text is not a choice.</summary>
    public static TransactionChoice? Parse(string text)
    {
        var words = Dash().Replace(text, "-").Split([',', ';', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        var numbers = Array.FindAll(words, word => !word.Equals("none", StringComparison.OrdinalIgnoreCase));
        List<(long, long)> ranges = [];
        foreach (var ends in numbers.Select(word => word.Split('-', 2)))
        {
            if (ParseId(ends[0]) is not { } first || ParseId(ends[^1]) is not { } last || last < first)
                return null;
            ranges.Add((first, last));
        }
        return words is [] ? null : new(ranges, Replaces: numbers.Length < words.Length);
    }

    /// <summary>Returns the IDs of all transactions in these databases.</summary>
    public static HashSet<long> ReadIds(IEnumerable<ExportedDatabase> databases) =>
        [
            .. databases
                .SelectMany(exported => TransactionFile.ReadCommits(exported.Path))
                .Select(commit => ParseId(commit.Split(' ')[0]))
                .OfType<long>(),
        ];

    /// <summary>Returns the typed IDs that are not among these.</summary>
    public long[] FindUnknown(IReadOnlySet<long> ids) =>
        [.. Ranges.SelectMany(range => new[] { range.First, range.Last }).Distinct().Where(id => !ids.Contains(id))];

    public MergeSkips Select(IReadOnlySet<long> ids) =>
        new([.. ids.Where(id => Ranges.Any(range => range.First <= id && id <= range.Last))], Replaces);

    static long? ParseId(string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id) ? id : null;

    [GeneratedRegex(@"\s*[-–]\s*")]
    private static partial Regex Dash();
}
