using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Topology;

namespace Primacy.Merge.Decisions;

/// <summary>
/// The only reader of a line of decisions, whether that comes from a file, the dialogue, the kept decisions or an undo
/// log. Earlier releases have stored such lines, so each valid line must keep its meaning.
/// </summary>
/// <remarks>
/// <code>
/// kept orders.status 'my notes.text' at 0/3000060   # names, and then the clauses that Verbs allows
/// same 740 741 at 20260301030002.500000 '{...}'     # transactions, and the time of one of their commits
/// review loser 740 at 20260301030002.500000 '{...}' # a choice from a report
/// </code>
/// The server checks the names. It ignores a line whose transactions or fork are not those of the loss, so their form
/// is checked here.
/// </remarks>
internal static partial class DecisionParser
{
    const string CopyAgain = "Copy the whole line, with its quotes, from a dry run.";

    public static ParsedLine Parse(string line)
    {
        var words = SplitWords(line);
        if (words is [])
            return new([]);
        if (Verbs.Find(words[0]) is not { } verb)
        {
            var all = string.Join(", ", Enum.GetValues<Verb>().Select(Verbs.ToWord));
            return new([.. words]) { Error = $"{words[0]} is not a decision. Begin a line with one of: {all}." };
        }
        try
        {
            return new([.. words], verb) { Decision = Read(verb, words[1..]) };
        }
        catch (DecisionException fault)
        {
            return new([.. words], verb) { Error = fault.Message };
        }
    }

    static string[] SplitWords(string line) =>
        [
            .. from word in Word().Matches(line)
            where word.Value[0] is not '#'
            select word.Groups["quoted"] is { Success: true } quoted
                ? quoted.Value.Replace("''", "'", StringComparison.Ordinal)
                : word.Value,
        ];

    static Decision Read(Verb verb, string[] words) =>
        verb.Syntax() switch
        {
            { Clauses: Clauses.Facts } => ReadReview(words)
                ?? throw new DecisionException(
                    "the choice from a report is damaged. Save the file from the report again."
                ),
            { Subject: Subject.Transaction } => ReadTransactions(verb, words),
            { Clauses: Clauses.Term } => ReadSum(words),
            { Clauses: Clauses.Seconds } => ReadRenewal(words),
            _ => ReadNames(verb, words),
        };

    /// <summary>Takes the clauses from the end of the line. The remaining words are the names.</summary>
    static NameDecision ReadNames(Verb verb, string[] words)
    {
        var decision = new NameDecision(verb, []);
        if (verb.Takes(Clauses.Fork) && words is [_, .., var at, var fork] && Is(at, "at"))
            (decision, words) = (decision with { Fork = ReadFork(fork) }, words[..^2]);
        if (verb.Takes(Clauses.Otherwise) && words is [.., var last] && Is(last, "otherwise"))
            (decision, words) = (decision with { IsOtherwise = true }, words[..^1]);
        if (verb.Takes(Clauses.Scope))
            (decision, words) = TakeScope(decision, words);
        if (verb.Takes(Clauses.Parent) && words is [.. var children, var parent])
            (decision, words) = (decision with { Parent = parent }, children);
        return words is []
            ? throw new DecisionException(
                $"{verb.ToWord()} lacks a name. Write, for example: reference notes.ticket_id tickets.id"
            )
            : decision with
            {
                Names = [.. words],
            };
    }

    /// <summary>A mistyped fork would make the line one of another loss, which has no effect.</summary>
    static string ReadFork(string word) =>
        Lsn.TryParse(word, out _)
            ? word.ToUpperInvariant()
            : throw new DecisionException($"'{word}' is not the position of a fork, such as 0/3000060. {CopyAgain}");

    static (NameDecision Decision, string[] Words) TakeScope(NameDecision decision, string[] words) =>
        words switch
        {
            [.. var rest, var after, var prefix] when Is(after, "after") && decision.Prefix is null => TakeScope(
                decision with
                {
                    Prefix = prefix,
                },
                rest
            ),
            [.. var rest, var keyword, var column, "=", var value]
                when Is(keyword, "when") && decision.Condition is null => TakeScope(
                decision with
                {
                    Condition = (column, value),
                },
                rest
            ),
            _ => (decision, words),
        };

    static NameDecision ReadSum(string[] words) =>
        words is [var name, ("+" or "-") and var sign, var amount, var keyword, var link, "=", var key]
        && Is(keyword, "where")
            ? new(Verb.Sum, [name]) { Term = new(sign is "+" ? 1 : -1, amount is "1" ? null : amount, link, key) }
            : throw new DecisionException(
                "sum needs a column and the child rows that explain it. Write, for example: "
                    + "sum users.credit + topups.cents where topups.user_id = users.id"
            );

    static NameDecision ReadRenewal(string[] words) =>
        words is [var name, var keyword, var seconds] && Is(keyword, "by") && Seconds().IsMatch(seconds)
            ? new(Verb.Later, [name]) { Seconds = long.Parse(seconds, CultureInfo.InvariantCulture) }
            : throw new DecisionException(
                "later lacks its seconds. Write, for example: later sessions.expires_at by 3600"
            );

    static TransactionDecision ReadTransactions(Verb verb, string[] words)
    {
        string[] ids = [.. words.TakeWhile(word => !Is(word, "at"))];
        if (Array.Find(ids, id => !Id().IsMatch(id)) is { } wrong)
            throw Malformed($"'{wrong}' is not an ID");
        if (ids is [])
            throw Malformed("it has no ID");
        if (words[ids.Length..] is not [_, var time, .. var rest])
            throw Malformed("it has no time");
        if (!Time().IsMatch(time))
            throw Malformed($"'{time}' is not such a time");
        var decision = new TransactionDecision(verb, ToIds(ids), time);
        if (rest is [])
            return decision;
        if (!verb.Takes(Clauses.Twins))
            throw Malformed("further words follow the time");
        return rest is [var twins] && ReadJson(twins, json => Has(json, "twins", JsonValueKind.Array))
            ? decision with
            {
                Twins = twins,
            }
            : throw new DecisionException($"the list of rows after the time is damaged. {CopyAgain}");

        DecisionException Malformed(string fault) =>
            new(
                $"{verb.ToWord()} needs IDs and a commit time, as in '{verb.ToWord()} 740 745 at "
                    + $"20260301030002.500000', but {fault}. "
                    + (verb is Verb.Skip ? "Remove the line, and use --skip=ID,... instead." : CopyAgain)
            );
    }

    /// <summary>Returns null for any fault. A report writes these lines, so the remedy is always the same.</summary>
    static TransactionDecision? ReadReview(string[] words)
    {
        if (words is not [var word, .. [_, ..] ids, var at, var time, var facts] || !Is(at, "at"))
            return null;
        var hasTime = Time().IsMatch(time);
        return
            ids.All(Id().IsMatch)
            && (hasTime || time is TransactionDecision.UnknownTime)
            && ReadJson(facts, json => ReadChoice(word, facts, json)) is { } choice
            ? new(Verb.Review, ToIds(ids), hasTime ? time : null) { Choice = choice }
            : null;
    }

    static ReportChoice? ReadChoice(string word, string facts, JsonElement json)
    {
        var isComplete =
            Has(json, "seen", JsonValueKind.Array)
            && Has(json, "case", JsonValueKind.String)
            && Has(json, "fingerprint", JsonValueKind.String)
            && (!json.TryGetProperty("twins", out _) || Has(json, "twins", JsonValueKind.Array));
        if (!isComplete)
            return null;
        if (!Is(word, ReportChoice.AnswerWord))
            return Verbs.Find(word) is { } verb && verb.Syntax().IsChoice ? new(verb, facts) : null;
        var line = Has(json, "line", JsonValueKind.String) ? json.GetProperty("line").ToString() : "";
        return Parse(line).Decision is { Verb: not Verb.Review } answer ? new(null, facts, answer) : null;
    }

    /// <summary>Returns the default of the result's type if the text is not valid JSON.</summary>
    static T? ReadJson<T>(string text, Func<JsonElement, T> read)
    {
        try
        {
            return read(JsonElement.Parse(text));
        }
        // The escape of half a surrogate pair fails only when its string is read.
        catch (Exception fault) when (fault is JsonException or InvalidOperationException or ArgumentException)
        {
            return default;
        }
    }

    static bool Has(JsonElement json, string name, JsonValueKind kind) =>
        json.ValueKind is JsonValueKind.Object && json.TryGetProperty(name, out var value) && value.ValueKind == kind;

    static bool Is(string word, string keyword) => word.Equals(keyword, StringComparison.OrdinalIgnoreCase);

    static EquatableArray<long> ToIds(string[] words) =>
        [.. words.Select(id => long.Parse(id, CultureInfo.InvariantCulture))];

    /// <summary>A word in single quotes, a word without them, or a comment.</summary>
    [GeneratedRegex(@"'(?<quoted>(?>[^']+|'')*)'(?![^\s#])|[^\s#]\S*|#.*")]
    private static partial Regex Word();

    [GeneratedRegex(@"^[1-9][0-9]{0,17}\z")]
    private static partial Regex Id();

    [GeneratedRegex(@"^[0-9]{14}\.[0-9]{6}\z")]
    private static partial Regex Time();

    [GeneratedRegex(@"^[0-9]{1,12}\z")]
    private static partial Regex Seconds();
}
