using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

/// <summary>A merge or an undo in one database, for the audit log. It contains no value and no key of a row.</summary>
/// <param name="Server">The host and the port of the primary.</param>
/// <param name="Role">The role that has logged in there.</param>
/// <param name="Fork">The start of the lost branch.</param>
/// <param name="Applied">The transactions that were applied or undone.</param>
/// <param name="FirstCommit">The time of the first lost commit, which tells losses with one fork apart.</param>
/// <param name="Account">The user of the operating system, because all users of the local token have one name.</param>
internal sealed partial record CommittedMerge(
    string Server,
    string Role,
    string Database,
    string Fork,
    long Applied,
    long Held,
    long Skipped,
    IReadOnlyList<string> Decisions,
    DateTimeOffset? FirstCommit = null,
    bool Undo = false,
    string? Account = null
)
{
    const string Review = "review";
    const int LinesMax = 200;
    const int LineLengthMax = 300;

    /// <summary>The number of transactions that are named for each kind of decision. All are counted.</summary>
    const int IdsMax = 1000;

    public static CommittedMerge Of(string server, string role, MergeOptions options, MergeResult result)
    {
        var given = Parse(options.Decisions.Split('\n').Concat(options.KeptLines).Except(result.UnusedReviews), "")
            .Where(one => one.Verb is not "skip" || options.Skips is not { Replaces: true })
            .Concat(Parse(options.Answers, ""))
            .Concat(Parse([$"skip {string.Join(' ', options.Skips?.Transactions ?? [])}"], ""))
            .Concat(Parse(options.Proposals, " (proposed)"))
            .Where(one => one.IsFor(result))
            .SelectMany(one => one.Verb is Review ? ReadChoice(one) : [one])
            .ToLookup(one => one.NamesTransactions);
        var others = given[false].Select(one => one.Describe()).Distinct().ToList();
        List<string> lines =
        [
            .. given[true].GroupBy(one => one.Verb + one.Origin).Select(DescribeTransactions),
            .. others.Take(LinesMax),
        ];
        if (others.Count > LinesMax)
            lines.Add($"and {others.Count - LinesMax} more");
        return new(
            server,
            role,
            result.Database,
            result.Fork,
            result.Applied,
            result.Held,
            result.Skipped,
            lines,
            result.FirstCommit
        );
    }

    static IEnumerable<Decision> Parse(IEnumerable<string> lines, string origin) =>
        from line in lines
        let words = Word().Matches(line).Select(one => one.Value).TakeWhile(word => word[0] != '#').ToArray()
        where words.Length > 1
        select new Decision(words[0].ToLowerInvariant(), words[1..], origin);

    /// <summary>Reads "review CHOICE ID... at TIME 'FACTS'". The facts of an answer have an ordinary line.</summary>
    static IEnumerable<Decision> ReadChoice(Decision review)
    {
        const string Origin = " (from the report)";
        return review.Words is ["answer", .., var facts] && FindLine(facts) is { } line
            ? Parse([line], Origin)
            : [new(review.Words[0], review.Words[1..], Origin) { NamesTransactions = true }];
    }

    static string? FindLine(string facts)
    {
        try
        {
            var json = JsonElement.Parse(facts.Trim('\'').Replace("''", "'", StringComparison.Ordinal));
            return json.ValueKind is JsonValueKind.Object && json.TryGetProperty("line", out var line)
                ? $"{line}"
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>The words after the IDs can be the keys of rows.</summary>
    static string DescribeTransactions(IGrouping<string, Decision> kind)
    {
        var ids = kind.SelectMany(one => one.Words.TakeWhile(word => word.All(char.IsAsciiDigit))).Distinct().ToList();
        return $"{kind.Key} for {HumanReadable.Count(ids.Count, "transaction")}: {string.Join(' ', ids.Take(IdsMax))}"
            + (ids.Count > IdsMax ? $" and {ids.Count - IdsMax} more" : "");
    }

    [GeneratedRegex(@"'(?:[^']|'')*'|\S+")]
    private static partial Regex Word();

    sealed record Decision(string Verb, string[] Words, string Origin)
    {
        public bool NamesTransactions { get; init; } = Verb is Review || DecisionText.IsAboutTransactions(Verb);

        /// <summary>Kept answers also have the lines of other losses, which name another fork or time.</summary>
        public bool IsFor(MergeResult result)
        {
            var anchor = Words.SkipWhile(word => word.ToLowerInvariant() is not "at").ElementAtOrDefault(1)?.Trim('\'');
            if (!NamesTransactions)
                return anchor?.Equals(result.Fork, StringComparison.OrdinalIgnoreCase) ?? true;
            return !DateTimeOffset.TryParseExact(
                    anchor,
                    "yyyyMMddHHmmss.FFFFFF",
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var at
                ) || !(at < result.FirstCommit || at > result.LastCommit);
        }

        /// <summary>Leaves out a condition and a prefix, which quote values.</summary>
        public string Describe()
        {
            var names = Words.TakeWhile(word => word.ToLowerInvariant() is not ("when" or "after" or "at"));
            var scope = Words.Any(word => word.ToLowerInvariant() is "when" or "after") ? " for some rows" : "";
            return $"{Verb} {string.Concat(string.Join(' ', names).Take(LineLengthMax))}{scope}{Origin}";
        }
    }
}
