using System.Text.RegularExpressions;

namespace Primacy.Merge.Decisions;

/// <summary>
/// The decisions for a cluster. Lines after a heading such as [shop] apply to that database, and lines before the first
/// heading apply to all. <see cref="DecisionParser"/> reads the lines themselves.
/// </summary>
internal sealed partial record DecisionText(string Text)
{
    /// <summary>Returns the text for one database. Other lines are emptied, so that line numbers stay.</summary>
    public string For(string database) =>
        string.Join('\n', Parse().Select(line => line.AppliesTo(database) ? line.Text : ""));

    /// <summary>Checks for the comment with which a report begins its file.</summary>
    public bool IsFromReport() => ReportComment().IsMatch(Text);

    /// <summary>Checks for the choices from a report. Its reader may have left all cases open.</summary>
    public bool HasReviews() => IsFromReport() || Parse().Any(line => line.Parsed.Verb is Verb.Review);

    public DecisionText OnlyReviews(bool withRefusals) =>
        Join(
            Parse()
                .Where(line =>
                    line.IsHeading
                    || line.Parsed.Verb is Verb.Review
                    || (withRefusals && line.Parsed.Verb is Verb.Decline)
                )
        );

    /// <summary>Empties these lines, so that line numbers stay.</summary>
    public DecisionText WithoutReviews() =>
        Join(Parse().Select(line => line.Parsed.Verb is Verb.Review ? new("") : line));

    /// <summary>Returns the decisions for one loss, without comments and those about transactions.</summary>
    public IReadOnlyList<string> List(string database, string fork) =>
        [
            .. Parse()
                .Where(line => line.AppliesTo(database) && line.Names?.AppliesTo(fork) is true)
                .Select(line => line.Text),
        ];

    /// <summary>Corrects the capitals and quotes of headings, if that leaves only one of these databases.</summary>
    public DecisionText SpelledAs(IReadOnlyList<string> databases)
    {
        return Join(Parse().Select(line => line is { IsHeading: true, Database: { } name } ? Spell(line, name) : line));

        DecisionLine Spell(DecisionLine heading, string name)
        {
            var bare = name.Trim().Trim('"', '\'');
            var similar = databases.Where(one => one.Equals(bare, StringComparison.OrdinalIgnoreCase)).ToArray();
            var meant = similar is [var only] ? only : Array.Find(similar, one => one == bare);
            return meant is null || databases.Contains(name) ? heading : DecisionLine.HeadingOf(meant);
        }
    }

    /// <summary>Returns the headings that name none of these databases.</summary>
    public IEnumerable<string> FindUnknownHeadings(IReadOnlyList<string> databases) => ListHeadings().Except(databases);

    public IEnumerable<string> ListHeadings() => Parse().Select(line => line.Database).OfType<string>().Distinct();

    /// <summary>
    /// Returns the number of the first invalid line, its fault and the remedy; null if all are valid.
    /// </summary>
    /// <param name="onlyLasting">True to check only the lines that also count beside a file.</param>
    public string? FindError(bool onlyLasting = false) =>
        Parse().FirstOrDefault(line => line.Parsed.Error is not null && (line.IsLasting || !onlyLasting)) is { } wrong
            ? $"line {wrong.Number}: {wrong.Parsed.Error}"
            : null;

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
            lines.Add(DecisionLine.HeadingOf(database));
        lines.Insert(lines.FindLastIndex(line => line.Database == database) + 1, new(decision, database));
        return Join(lines);
    }

    public DecisionText AddMissing(string database, IEnumerable<string> lines) =>
        lines.Except(For(database).Split('\n')).ToArray() is [_, ..] added
            ? Add(database, string.Join('\n', added))
            : this;

    /// <summary>Adds the waiting pairs and refusals of another text, each under its heading.</summary>
    public DecisionText WithCautionsOf(DecisionText other)
    {
        var cautions = other.Parse().Where(line => line.IsCaution).ToLookup(line => line.Database, line => line.Text);
        var general = cautions[null].Except(Parse().Where(line => line.Database is null).Select(line => line.Text));
        var all = new DecisionText(string.Concat(general.Select(line => $"{line}\n")) + Text);
        foreach (var lines in cautions)
            all = lines.Key is null ? all : all.AddMissing(lines.Key, lines);
        return all;
    }

    /// <summary>Adds the lines of another text that skip transactions, or let them wait.</summary>
    public DecisionText WithSkipsOf(DecisionText other, IReadOnlyList<string> databases) =>
        other
            .Parse()
            .Where(line => line.IsLasting)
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
        var skipped = new DecisionLine(result.SkipLine).Ids;
        var rest = Join(Parse().Where(line => !line.IsSkipOf(result) || (!replaces && line.Ids.Except(skipped).Any())));
        return result.SkipLine is "" ? rest : rest.Add(result.Database, result.SkipLine);
    }

    /// <summary>Removes the lines with "otherwise" that a merge has used; null if there are none.</summary>
    public DecisionText? WithoutFallbacksOf(MergeResult merge)
    {
        var lines = Parse().ToList();
        var removed = lines.RemoveAll(line =>
            line.Database == merge.Database && line.Names is { IsOtherwise: true } rule && rule.Fork == merge.Fork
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

    public IEnumerable<DecisionLine> Parse()
    {
        using var reader = new StringReader(Text);
        string? database = null;
        for (var number = 1; reader.ReadLine()?.Trim() is { } text; number++)
        {
            var heading = Heading().Match(text);
            if (heading.Success)
                database = Uri.UnescapeDataString(heading.Groups[1].Value);
            yield return new(text, database, heading.Success) { Number = number };
        }
    }

    static DecisionText Join(IEnumerable<DecisionLine> lines) =>
        new(string.Concat(lines.Select(line => $"{line.Text}\n")));

    [GeneratedRegex(@"^\[(.*?)\]\s*(?:#.*)?$")]
    private static partial Regex Heading();

    [GeneratedRegex("^# Decisions for .*, from the report of ", RegexOptions.Multiline)]
    private static partial Regex ReportComment();
}
