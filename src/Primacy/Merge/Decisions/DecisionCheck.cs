namespace Primacy.Merge.Decisions;

/// <summary>
/// Finds a line that is meant for a copy, but does not name its transactions. The server ignores such a line like one
/// of another loss, and sees only one database. So the transaction that a person wanted to skip would be applied.
/// </summary>
/// <remarks>
/// <code>
/// the time of the line          its IDs                  in a file         kept, or a "review"
/// that of a commit              all count                right             right
/// that of a commit              one has no effect        wrong             wrong
/// nearly that of one of its IDs                          wrong             wrong
/// that of another known loss                             ignored           ignored
/// any other                     the copy has one         wrong             ignored
/// after the end of the copy     the copy has none        a warning         ignored
/// any other                     the copy has none        wrong             ignored
/// </code>
/// </remarks>
/// <param name="commits">Those of the copy, which are read only for a line about transactions.</param>
/// <param name="cancelsSkips">True if the lines "skip" are void.</param>
internal sealed class DecisionCheck(
    IReadOnlyList<string> databases,
    IEnumerable<LostCommit> commits,
    DecisionText kept,
    DecisionText given,
    bool cancelsSkips
)
{
    const string OwnLine = "needs its own line, with its own commit time";

    /// <summary>The commits of all losses of this run, if there are several. One file may decide them all.</summary>
    public IReadOnlyList<LostCommit> OpenCommits { get; init; } = [];

    /// <summary>True if the file replaces the kept decisions, except those that last.</summary>
    public bool HasOnlyLasting { get; init; }

    /// <summary>The kept lines that the server gets.</summary>
    IEnumerable<Line> KeptLines => Select(kept).Where(line => !HasOnlyLasting || line.Source.IsLasting);

    ILookup<long, LostCommit> ById => field ??= commits.ToLookup(one => one.Id);

    ILookup<string, LostCommit> ByTime => field ??= ById.SelectMany(all => all).ToLookup(one => one.Time);

    /// <summary>The transactions for which a line has an effect, with its verb.</summary>
    HashSet<(Verb Verb, long Id)> Decided =>
        field ??= [
            .. from line in KeptLines.Concat(Select(given))
            from commit in ListReached(line)
            select (line.Decision.Verb, commit.Id),
        ];

    /// <summary>Returns the number of the first wrong line, its fault and the remedy; null if all are right.</summary>
    public string? FindInFile()
    {
        // Primacy has written the kept lines, or has stored them when it merged their loss.
        HashSet<(long, string)> known =
        [
            .. Select(kept).SelectMany(line => line.Decision.Ids, (line, id) => (id, line.Time)),
            .. OpenCommits.Select(one => (one.Id, one.Time)),
        ];
        return Find(Select(given), line => Judge(line) ?? (IsKnown(line) ? null : JudgeTime(line)));

        bool IsKnown(Line line) =>
            line.Decision.Verb is Verb.Review || line.Decision.Ids.Any(id => known.Contains((id, line.Time)));
    }

    /// <summary>The kept decisions also have lines of other losses, whose transactions may have the same IDs.</summary>
    public string? FindInKept() => Find(KeptLines, Judge);

    /// <summary>Returns the file's lines that can only be meant for a longer copy or a later loss.</summary>
    public IEnumerable<DecisionLine> ListLater() =>
        from line in Select(given)
        where line.Decision.Verb is not Verb.Review && IsLater(line) && !line.Decision.Ids.Any(ById.Contains)
        select line.Source;

    static string? Find(IEnumerable<Line> lines, Func<Line, string?> judge) =>
        lines
            .Select(line => judge(line) is { } fault ? $"line {line.Source.Number}: {fault}" : null)
            .FirstOrDefault(fault => fault is not null);

    IEnumerable<Line> Select(DecisionText text)
    {
        foreach (var line in text.Parse())
        {
            if (line.Transactions is { Time: { } time } decision && !(cancelsSkips && decision.Verb is Verb.Skip))
                yield return new(line, decision, time);
        }
    }

    /// <summary>
    /// A line counts in a database if one of its transactions was committed there at its time. For a choice from a
    /// report, that must be the first one.
    /// </summary>
    IEnumerable<LostCommit> ListReached(Line line)
    {
        LostCommit[] named = [.. ListNamed(line).Where(one => line.Source.AppliesTo(one.Database))];
        var anchors = named.Where(one =>
            one.Time == line.Time && (line.Decision.Verb is not Verb.Review || one.Id == line.Decision.Ids[0])
        );
        HashSet<string> reached = [.. anchors.Select(one => one.Database)];
        return named.Where(one => reached.Contains(one.Database));
    }

    IEnumerable<LostCommit> ListNamed(Line line) => line.Decision.Ids.SelectMany(id => ById[id]);

    /// <summary>Returns the commit whose time a line has, or whose time it has nearly, together with its ID.</summary>
    LostCommit? FindAnchor(Line line) =>
        ByTime[line.Time].FirstOrDefault() ?? ListNamed(line).FirstOrDefault(one => IsMistyped(line.Time, one.Time));

    /// <summary>The same ID in another loss hardly ever has the same second, or the same fraction of one.</summary>
    static bool IsMistyped(string typed, string time) =>
        typed.Split('.').Zip(time.Split('.')).Any(part => part.First == part.Second);

    /// <summary>A line with the time of one of the copy's commits is about this loss, so each ID must count.</summary>
    string? Judge(Line line)
    {
        if (FindAnchor(line) is not { } anchor || FindUndecided(line) is not { } id)
            return null;
        if (line.Decision.Verb is Verb.Review)
            return $"the choice from a report has no effect on transaction {id}. Decide it in a new report.";
        if (ById[id].FirstOrDefault() is { } commit)
            return Describe(line, commit);
        return line.Decision.Ids.Contains(anchor.Id)
            ? $"the copy has no transaction {id}. Correct the ID. A transaction that only a longer copy has {OwnLine}."
            : $"the copy has no transaction {id}. The one that was committed at {anchor.Time} is {anchor.Id}.";
    }

    /// <summary>Judges a typed line whose time is that of no commit.</summary>
    string? JudgeTime(Line line)
    {
        const string Remedy = "If the line is about another loss, remove it for this run.";
        if (ByTime.Contains(line.Time) || FindUndecided(line) is not { } id)
            return null;
        if (ListNamed(line).FirstOrDefault() is { } commit)
            return $"{Describe(line, commit)} {Remedy}";
        var isElsewhere = !databases.Any(line.Source.AppliesTo);
        return IsLater(line) || isElsewhere
            ? null
            : $"the copy has no transaction {id}, and none that was committed at {line.Time}. {Remedy}";
    }

    bool IsLater(Line line) => ByTime.All(all => string.CompareOrdinal(all.Key, line.Time) < 0);

    long? FindUndecided(Line line) =>
        line.Decision.Ids.Where(id => !Decided.Contains((line.Decision.Verb, id))).Cast<long?>().FirstOrDefault();

    static string Describe(Line line, LostCommit commit) =>
        $"it has no effect on transaction {commit.Id}, which needs this line under [{commit.Database}]: "
        + $"'{new TransactionDecision(line.Decision.Verb, [commit.Id], commit.Time).Format()}'.";

    sealed record Line(DecisionLine Source, TransactionDecision Decision, string Time);
}
