using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

/// <summary>
/// The decisions for a cluster. Lines after a heading such as [shop] apply to that database, and lines before the first
/// heading apply to all. The server parses the lines themselves.
/// </summary>
internal sealed partial record DecisionText(string Text)
{
    /// <summary>The first words of decisions, each with the kind of its names.</summary>
    static readonly Dictionary<string, string> Verbs = ListedVerb()
        .Matches(MergeSql.Read("Verbs"))
        .ToDictionary(row => row.Groups[1].Value, row => row.Groups[2].Value);

    public static bool IsAboutTransactions(string verb) => Verbs.GetValueOrDefault(verb) is "transaction";

    /// <summary>Returns the text for one database. Other lines are emptied, so that line numbers stay.</summary>
    public string For(string database) =>
        string.Join('\n', Parse().Select(line => line.AppliesTo(database) ? line.Text : ""));

    /// <summary>Checks for the comment with which a report begins its file.</summary>
    public bool IsFromReport() => ReportComment().IsMatch(Text);

    /// <summary>Checks for the choices from a report. Its reader may have left all cases open.</summary>
    public bool HasReviews() => IsFromReport() || Parse().Any(line => line.IsReview);

    public DecisionText OnlyReviews() => Join(Parse().Where(line => line.IsHeading || line.IsReview));

    /// <summary>Empties these lines, so that line numbers stay.</summary>
    public DecisionText WithoutReviews() =>
        Join(Parse().Select(line => line.IsReview ? line with { Text = "" } : line));

    /// <summary>Returns the decisions for one loss, without comments and those about transactions.</summary>
    public IReadOnlyList<string> List(string database, string fork) =>
        [
            .. Parse()
                .Where(line => line.AppliesTo(database) && line is { Text: [not '#', ..], IsAboutTransactions: false })
                .Where(line => line.Anchor?.Equals(fork, StringComparison.OrdinalIgnoreCase) ?? true)
                .Select(line => line.Text),
        ];

    /// <summary>Corrects the capitals and quotes of headings, if that leaves only one of these databases.</summary>
    public DecisionText SpelledAs(IReadOnlyList<string> databases)
    {
        return Join(Parse().Select(line => line is { IsHeading: true, Database: { } name } ? Spell(line, name) : line));

        Line Spell(Line heading, string name)
        {
            var bare = name.Trim().Trim('"', '\'');
            var similar = databases.Where(one => one.Equals(bare, StringComparison.OrdinalIgnoreCase)).ToArray();
            var meant = similar is [var only] ? only : Array.Find(similar, one => one == bare);
            return meant is null || databases.Contains(name) ? heading : Line.HeadingOf(meant);
        }
    }

    /// <summary>Returns the headings that name none of these databases.</summary>
    public IEnumerable<string> FindUnknownHeadings(IReadOnlyList<string> databases) => ListHeadings().Except(databases);

    public IEnumerable<string> ListHeadings() => Parse().Select(line => line.Database).OfType<string>().Distinct();

    /// <summary>Returns the first line that does not begin with a decision.</summary>
    public (int Number, string Verb)? FindUnknownVerb()
    {
        foreach (var (index, line) in Parse().Index())
        {
            if (
                line is { IsHeading: false, Words: [[not '#', ..] verb, ..] }
                && !Verbs.ContainsKey(verb.ToLowerInvariant())
            )
                return (index + 1, verb);
        }
        return null;
    }

    /// <summary>Returns the transactions that the lines "skip" name.</summary>
    public IEnumerable<long> ListSkipped() =>
        Parse()
            .Where(line => line.IsSkip)
            .SelectMany(line => line.Ids)
            .Select(id => long.Parse(id, CultureInfo.InvariantCulture));

    /// <summary>Returns the lines "skip" of a dry run, except those whose transactions are all back.</summary>
    public string[] ListSkipLines(MergeResult result) =>
        [
            .. Parse()
                .Where(line => line.AppliesTo(result.Database) && line.IsSkipOf(result))
                .Where(line => line.Ids.Except(result.AppliedSkips).Any())
                .Select(line => line.Text),
        ];

    public DecisionText Add(string database, string decision)
    {
        var lines = Parse().ToList();
        if (!lines.Exists(line => line.Database == database))
            lines.Add(Line.HeadingOf(database));
        lines.Insert(
            lines.FindLastIndex(line => line.Database == database) + 1,
            new(decision, database, IsHeading: false)
        );
        return Join(lines);
    }

    /// <summary>Adds the lines of another text that skip transactions, or let them wait.</summary>
    public DecisionText WithSkipsOf(DecisionText other, IReadOnlyList<string> databases) =>
        other
            .Parse()
            .Where(line => line.IsSkip || line.Words is ["wait", ..])
            .SelectMany(line => databases.Where(line.AppliesTo), (line, database) => (database, line.Text))
            .GroupBy(one => one.database, one => one.Text)
            .Aggregate(this, (all, lines) => all.Add(lines.Key, string.Join('\n', lines)));

    /// <summary>
    /// Adds the skips of a dry run, in place of the lines that they repeat. Other lines stay, because they can name
    /// transactions that only a longer copy has.
    /// </summary>
    /// <param name="replaces">True to remove all earlier skips of this loss.</param>
    public DecisionText WithSkipsOf(MergeResult result, bool replaces)
    {
        var skipped = new Line(result.SkipLine, result.Database, IsHeading: false).Ids;
        var rest = Join(Parse().Where(line => !line.IsSkipOf(result) || (!replaces && line.Ids.Except(skipped).Any())));
        return result.SkipLine is "" ? rest : rest.Add(result.Database, result.SkipLine);
    }

    /// <summary>Removes the lines with "otherwise" that a merge has used; null if there are none.</summary>
    public DecisionText? WithoutFallbacksOf(MergeResult merge)
    {
        var lines = Parse().ToList();
        var removed = lines.RemoveAll(line =>
            line.Database == merge.Database && line.Anchor == merge.Fork && line.Words.Contains("otherwise")
        );
        return removed > 0 ? Join(lines) : null;
    }

    /// <summary>Removes the decisions about [SCHEMA.]TABLE[.COLUMN]; null if there are none.</summary>
    public DecisionText? Remove(string name)
    {
        var lines = Parse().ToList();
        var removed = lines.RemoveAll(line => line.IsAbout(name, StringComparison.Ordinal));
        if (removed == 0)
            removed = lines.RemoveAll(line => line.IsAbout(name, StringComparison.OrdinalIgnoreCase));
        return removed > 0 ? Join(lines) : null;
    }

    static DecisionText Join(IEnumerable<Line> lines) => new(string.Concat(lines.Select(line => $"{line.Text}\n")));

    IEnumerable<Line> Parse()
    {
        using var reader = new StringReader(Text);
        string? database = null;
        while (reader.ReadLine()?.Trim() is { } text)
        {
            var heading = Heading().Match(text);
            if (heading.Success)
                database = Uri.UnescapeDataString(heading.Groups[1].Value);
            yield return new(text, database, heading.Success);
        }
    }

    [GeneratedRegex(@"^\[(.*?)\]\s*(?:#.*)?$")]
    private static partial Regex Heading();

    [GeneratedRegex(@"^ +\('(\w+)', '([^']+)'", RegexOptions.Multiline)]
    private static partial Regex ListedVerb();

    [GeneratedRegex("^# Decisions for .*, from the report of ", RegexOptions.Multiline)]
    private static partial Regex ReportComment();

    sealed record Line(string Text, string? Database, bool IsHeading)
    {
        public static Line HeadingOf(string database) =>
            new($"[{ExportDirectory.Escape(database)}]", database, IsHeading: true);

        public bool IsSkip => Words is [var verb, _, ..] && verb.Equals("skip", StringComparison.OrdinalIgnoreCase);

        public bool IsReview => Words is ["review", ..];

        public string[] Words => Text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);

        public bool IsAboutTransactions => Words is [var verb, ..] && DecisionText.IsAboutTransactions(verb);

        /// <summary>The time or the fork by which a line names its loss.</summary>
        public string? Anchor => Words.SkipWhile(IsNotAt).ElementAtOrDefault(1)?.Trim('\'');

        /// <summary>The transactions that a line "skip" names.</summary>
        public string[] Ids => [.. Words.Skip(1).TakeWhile(IsNotAt).Select(word => word.Trim('\''))];

        public bool IsSkipOf(MergeResult result) => IsSkip && result.SkipAnchors.Contains(Anchor);

        public bool AppliesTo(string database) => !IsHeading && (Database is null || Database == database);

        /// <summary>Compares the word after the verb, which is in quotes if it has spaces.</summary>
        public bool IsAbout(string name, StringComparison comparison)
        {
            var verbAndRest = Text.Split([' ', '\t'], 2, StringSplitOptions.TrimEntries);
            if (IsHeading || Text.StartsWith('#') || verbAndRest is not [_, var rest])
                return false;
            var subject = rest.StartsWith('\'') ? rest.Split('\'')[1] : rest.Split(' ', '\t')[0];
            return $".{Bare(subject)}".EndsWith($".{Bare(name)}", comparison);

            static string Bare(string typed) => typed.TrimEnd(',', ';').Replace("\"", "", StringComparison.Ordinal);
        }

        static bool IsNotAt(string word) => !word.Equals("at", StringComparison.OrdinalIgnoreCase);
    }
}
