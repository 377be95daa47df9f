using System.Globalization;
using Primacy.Losses.Copies;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

/// <summary>
/// Finds a line that is meant for a copy, but does not name its transactions. The server ignores such a line like one
/// of another loss, and sees only one database. So the transaction that a person wanted to skip would be applied.
/// </summary>
/// <param name="cancelsSkips">True if the lines "skip" are void.</param>
internal sealed class DecisionCheck(
    IEnumerable<SavedScript> scripts,
    DecisionText kept,
    DecisionText given,
    bool cancelsSkips
)
{
    const string OwnLine = "needs its own line, with its own commit time";

    /// <summary>Scripts can be large, so they are read only for a line about transactions.</summary>
    ILookup<string, Commit> ById => field ??= scripts.SelectMany(ReadCommits).ToLookup(one => one.Id);

    ILookup<string, Commit> ByTime => field ??= ById.SelectMany(all => all).ToLookup(one => one.Time);

    /// <summary>The transactions for which a line has an effect, with its verb.</summary>
    HashSet<(string Verb, string Id)> Decided =>
        field ??= [
            .. from line in Select(kept).Concat(Select(given))
            from commit in ListReached(line)
            select (line.Verb, commit.Id),
        ];

    /// <summary>Returns the number of the first wrong line, its fault and the remedy; null if all are right.</summary>
    public string? FindInFile()
    {
        // Primacy has written these lines, or has stored them when it merged their loss.
        HashSet<string?> known = [.. kept.Parse().Where(line => line.IsSkip).Select(line => line.Anchor)];
        var isTyped = !given.IsFromReport();
        return Find(
            Select(given),
            line => Judge(line) ?? (isTyped && line.IsSkip && !known.Contains(line.Anchor) ? JudgeTime(line) : null)
        );
    }

    /// <summary>The kept answers also have lines of other losses, whose transactions may have the same IDs.</summary>
    /// <param name="onlyLasting">True to check only the lines that also count beside a file.</param>
    public string? FindInKept(bool onlyLasting) =>
        Find(Select(kept).Where(line => !onlyLasting || line.Verb is "skip" or "wait"), Judge);

    /// <summary>Returns the file's lines "skip" that can only be meant for a longer copy or a later loss.</summary>
    public IEnumerable<DecisionLine> ListLater() =>
        Select(given).Where(line => line.IsSkip && IsLater(line) && !line.Ids.Any(ById.Contains));

    static string? Find(IEnumerable<DecisionLine> lines, Func<DecisionLine, string?> judge) =>
        lines
            .Select(line => judge(line) is { } fault ? $"line {line.Number}: {fault}" : null)
            .FirstOrDefault(fault => fault is not null);

    /// <summary>The server rejects malformed lines, and compares the choices from a report with their rows.</summary>
    IEnumerable<DecisionLine> Select(DecisionText text) =>
        text.Parse()
            .Where(line => line is { IsAboutTransactions: true, IsReview: false, IsWellFormed: true })
            .Where(line => !(cancelsSkips && line.IsSkip));

    /// <summary>A line counts in a database if one of its transactions was committed there at its time.</summary>
    IEnumerable<Commit> ListReached(DecisionLine line)
    {
        Commit[] named = [.. line.Ids.SelectMany(id => ById[id]).Where(one => line.AppliesTo(one.Database))];
        HashSet<string> databases = [.. named.Where(one => one.Time == line.Anchor).Select(one => one.Database)];
        return named.Where(one => databases.Contains(one.Database));
    }

    /// <summary>Returns the commit whose time a line has, or whose time it has nearly, together with its ID.</summary>
    Commit? FindAnchor(DecisionLine line) =>
        ByTime[line.Anchor!].FirstOrDefault()
        ?? line.Ids.SelectMany(id => ById[id]).FirstOrDefault(one => IsMistyped(line.Anchor!, one.Time));

    /// <summary>The same ID in another loss hardly ever has the same second, or the same fraction of one.</summary>
    static bool IsMistyped(string typed, string time) =>
        typed.Split('.').Zip(time.Split('.')).Any(part => part.First == part.Second);

    /// <summary>A line with the time of one of the copy's commits is about this loss, so each ID must count.</summary>
    string? Judge(DecisionLine line)
    {
        if (FindAnchor(line) is not { } anchor || FindUndecided(line) is not { } id)
            return null;
        if (ById[id].FirstOrDefault() is { } commit)
            return Describe(line, commit);
        return line.Ids.Contains(anchor.Id)
            ? $"the copy has no transaction {id}. Correct the ID. A transaction that only a longer copy has {OwnLine}."
            : $"the copy has no transaction {id}. The one that was committed at {anchor.Time} is {anchor.Id}.";
    }

    /// <summary>Judges a typed line whose time is that of no commit.</summary>
    string? JudgeTime(DecisionLine line)
    {
        const string Remedy = "If the line is about another loss, remove it for this run.";
        if (ByTime.Contains(line.Anchor!) || FindUndecided(line) is not { } id)
            return null;
        if (line.Ids.SelectMany(one => ById[one]).FirstOrDefault() is { } commit)
            return $"{Describe(line, commit)} {Remedy}";
        var isElsewhere = !scripts.Any(script => line.AppliesTo(script.Database));
        return IsLater(line) || isElsewhere
            ? null
            : $"the copy has no transaction {id}, and none that was committed at {line.Anchor}. {Remedy}";
    }

    bool IsLater(DecisionLine line) => ByTime.All(commits => string.CompareOrdinal(commits.Key, line.Anchor) < 0);

    string? FindUndecided(DecisionLine line) => line.Ids.FirstOrDefault(id => !Decided.Contains((line.Verb, id)));

    static string Describe(DecisionLine line, Commit commit) =>
        $"it has no effect on transaction {commit.Id}, which needs this line under [{commit.Database}]: "
        + $"'{line.Verb} {commit.Id} at {commit.Time}'.";

    /// <summary>The merge of an unreadable script reports its error.</summary>
    static Commit[] ReadCommits(SavedScript script)
    {
        try
        {
            return
            [
                .. from commit in TransactionFile.ReadCommits(script.Path)
                let words = commit.Split(' ', 2)
                select new Commit(script.Database, words[0], ToAnchor(words[1])),
            ];
        }
        catch (InvalidDataException)
        {
            return [];
        }
    }

    /// <summary>Returns an empty text if the export lacks the time.</summary>
    static string ToAnchor(string committed) =>
        DateTimeOffset.TryParse(committed, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? DecisionLine.FormatAnchor(time)
            : "";

    sealed record Commit(string Database, string Id, string Time);
}
