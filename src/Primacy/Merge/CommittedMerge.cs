using Primacy.Analysis;
using Primacy.Merge.Decisions;

namespace Primacy.Merge;

/// <summary>A merge or an undo in one database, for the audit log. It contains no value and no key of a row.</summary>
/// <param name="Server">The host and the port of the primary.</param>
/// <param name="Role">The role that has logged in there.</param>
/// <param name="Fork">The start of the lost branch.</param>
/// <param name="Applied">The transactions that were applied or undone.</param>
/// <param name="FirstCommit">The time of the first lost commit, which tells losses with one fork apart.</param>
/// <param name="Account">The user of the operating system, because all users of the local token have one name.</param>
internal sealed record CommittedMerge(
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
    const int LinesMax = 200;
    const int LineLengthMax = 300;

    /// <summary>The number of transactions that are named for each kind of decision. All are counted.</summary>
    const int IdsMax = 1000;

    public static CommittedMerge Of(string server, string role, MergeOptions options, MergeResult result)
    {
        Entry[] stated = options.Skips is { Transactions: [_, ..] skipped }
            ? [new(new TransactionDecision(Verb.Skip, [.. skipped], null), "")]
            : [];
        var given = Parse(options.Decisions.Split('\n').Concat(options.KeptLines).Except(result.UnusedReviews), "")
            .Where(one => one.Decision.Verb is not Verb.Skip || options.Skips is not { Replaces: true })
            .Concat(Parse(options.Answers, ""))
            .Concat(stated)
            .Concat(Parse(options.Proposals, " (proposed)"))
            .Where(one => IsFor(one.Decision, result))
            .Select(ReadChoice)
            .ToList();
        var others = given.Select(DescribeNames).OfType<string>().Distinct().ToList();
        var transactions =
            from one in given
            from id in (one.Decision as TransactionDecision)?.Ids ?? []
            group id by one.Decision.Verb.ToWord() + one.Origin;
        List<string> lines = [.. transactions.Select(DescribeTransactions), .. others.Take(LinesMax)];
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

    static IEnumerable<Entry> Parse(IEnumerable<string> lines, string origin) =>
        lines
            .Select(line => DecisionParser.Parse(line).Decision)
            .OfType<Decision>()
            .Select(one => new Entry(one, origin));

    /// <summary>Kept decisions also have the lines of other losses, which name another fork or time.</summary>
    static bool IsFor(Decision decision, MergeResult result) =>
        decision switch
        {
            NameDecision names => names.AppliesTo(result.Fork),
            TransactionDecision { Time: { } time } when result is { FirstCommit: { } first, LastCommit: { } last } =>
                string.CompareOrdinal(TransactionDecision.FormatTime(first), time) <= 0
                    && string.CompareOrdinal(time, TransactionDecision.FormatTime(last)) <= 0,
            _ => true,
        };

    /// <summary>Replaces a line "review" by the decision that its reader has chosen.</summary>
    static Entry ReadChoice(Entry entry)
    {
        const string Origin = " (from the report)";
        return entry.Decision switch
        {
            TransactionDecision { Choice.Answer: { } answer } => new(answer, Origin),
            TransactionDecision { Choice.Verb: { } verb } review => new(review with { Verb = verb }, Origin),
            _ => entry,
        };
    }

    /// <summary>Names only the IDs, because twins and facts have the keys of rows.</summary>
    static string DescribeTransactions(IGrouping<string, long> kind)
    {
        var ids = kind.Distinct().ToList();
        return $"{kind.Key} for {HumanReadable.Count(ids.Count, "transaction")}: {string.Join(' ', ids.Take(IdsMax))}"
            + (ids.Count > IdsMax ? $" and {ids.Count - IdsMax} more" : "");
    }

    /// <summary>Leaves out a condition and a prefix, which quote values. Returns null for transactions.</summary>
    static string? DescribeNames(Entry entry)
    {
        if (entry.Decision is not NameDecision decision)
            return null;
        var line = (decision with { Condition = null, Prefix = null, Fork = null }).Format();
        var scope = decision is { Condition: null, Prefix: null } ? "" : " for some rows";
        return $"{string.Concat(line.Take(LineLengthMax))}{scope}{entry.Origin}";
    }

    /// <param name="Origin">Follows the decision in the audit log.</param>
    sealed record Entry(Decision Decision, string Origin);
}
