using Primacy.Rows.Exporting;

namespace Primacy.Recovery;

/// <summary>
/// The decisions for a cluster. Lines after a heading such as [shop] apply to that database, and lines before the first
/// heading apply to all. The server parses the lines themselves.
/// </summary>
internal sealed record DecisionText(string Text)
{
    /// <summary>Returns the text for one database. Other lines are emptied, so that line numbers stay.</summary>
    public string For(string database) =>
        string.Join('\n', Parse().Select(line => line.AppliesTo(database) ? line.Text : ""));

    /// <summary>Returns the decisions for one database, without comments.</summary>
    public IReadOnlyList<string> List(string database) =>
        [.. Parse().Where(line => line.AppliesTo(database) && line.Text is [not '#', ..]).Select(line => line.Text)];

    public DecisionText Add(string database, string decision)
    {
        var lines = Parse().ToList();
        if (!lines.Exists(line => line.Database == database))
            lines.Add(new($"[{ExportDirectory.Escape(database)}]", database, IsHeading: true));
        lines.Insert(
            lines.FindLastIndex(line => line.Database == database) + 1,
            new(decision, database, IsHeading: false)
        );
        return Join(lines);
    }

    /// <summary>Removes the decisions about [SCHEMA.]TABLE[.COLUMN]; null if there are none.</summary>
    public DecisionText? Remove(string name)
    {
        var lines = Parse().ToList();
        return lines.RemoveAll(line => line.IsAbout(name)) > 0 ? Join(lines) : null;
    }

    static DecisionText Join(IEnumerable<Line> lines) => new(string.Concat(lines.Select(line => $"{line.Text}\n")));

    IEnumerable<Line> Parse()
    {
        using var reader = new StringReader(Text);
        string? database = null;
        while (reader.ReadLine()?.Trim() is { } text)
        {
            var isHeading = text is ['[', .., ']'];
            if (isHeading)
                database = Uri.UnescapeDataString(text[1..^1]);
            yield return new(text, database, isHeading);
        }
    }

    sealed record Line(string Text, string? Database, bool IsHeading)
    {
        public bool AppliesTo(string database) => !IsHeading && (Database is null || Database == database);

        /// <summary>Compares the word after the verb, which is in quotes if it has spaces.</summary>
        public bool IsAbout(string name)
        {
            var verbAndRest = Text.Split([' ', '\t'], 2, StringSplitOptions.TrimEntries);
            if (IsHeading || Text.StartsWith('#') || verbAndRest is not [_, var rest])
                return false;
            var subject = rest.StartsWith('\'') ? rest.Split('\'')[1] : rest.Split(' ', '\t')[0];
            return subject == name || subject.EndsWith($".{name}", StringComparison.Ordinal);
        }
    }
}
