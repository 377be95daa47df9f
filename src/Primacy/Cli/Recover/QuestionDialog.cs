using System.Globalization;
using Primacy.Analysis;
using Primacy.Merge;
using Primacy.Merge.Decisions;

namespace Primacy.Cli.Recover;

/// <summary>Asks the questions behind "decide", each once, and one screen at a time.</summary>
internal sealed class QuestionDialog(CommandCall call)
{
    /// <summary>From this number of pairs by chance on, "all" would probably discard real work.</summary>
    const double ChanceMax = 0.5;

    const string Later = "later";

    readonly Prompt _prompt = new(call);
    readonly QuestionOutput _output = new(call);
    readonly ConsoleOutput _screen = RecoverOptions.ScreenOf(call);

    /// <summary>The answer to each subject that was asked; null if it was left open.</summary>
    readonly Dictionary<string, string?> _asked = [];

    readonly HashSet<string> _askedItems = [];

    /// <summary>The subjects that the list of questions about the schema has shown.</summary>
    readonly HashSet<string> _listed = [];
    bool _isDone;

    /// <summary>Returns the questions that can be answered without another dry run.</summary>
    public MergeQuestion[] ListNext(IEnumerable<MergeQuestion> questions) =>
        questions.Where(IsOpen).GroupBy(one => (one.IsAboutPairs, one.IsCause)).FirstOrDefault()?.ToArray() ?? [];

    /// <summary>
    /// Lists the questions about the schema on one screen, and returns the answers. What gets none is asked in full
    /// later, and so is a single such question.
    /// </summary>
    public async Task<string[]> AskSchemaAsync(IEnumerable<MergeQuestion> all)
    {
        while (
            MergeQuestion.ListSchema(all.Where(one => IsOpen(one) && !_listed.Contains(one.Subject))) is var open
            && open.Length > (_listed.Count == 0 ? 1 : 0)
        )
        {
            var screen = new SchemaScreen(open);
            screen.Write(_screen);
            _listed.UnionWith(screen.Shown.Select(one => one.Subject));
            while (true)
            {
                var answer = await ReadAsync("Answer as in 1y 2n 3-5y, or press Enter to see each in full [later]:");
                if (answer is Later)
                    Array.ForEach(screen.Shown, one => _asked[one.Subject] = null);
                var lines = answer is Later ? [] : screen.Read(answer);
                if (lines is [_, ..])
                    return lines;
                if (lines is [])
                    break;
                _screen.Line("Type numbers of the list, each followed by y or n, or q to quit.");
            }
        }
        return [];
    }

    public void Reopen(string answer)
    {
        foreach (var (subject, _) in _asked.Where(one => one.Value == answer).ToArray())
            _asked.Remove(subject);
        _askedItems.Clear();
    }

    /// <summary>Returns the chosen decisions; null to leave the question open. Enter alone accepts no guess.</summary>
    public async Task<string?> AskAsync(MergeQuestion question, IEnumerable<MergeQuestion> all)
    {
        if (_isDone)
            return null;
        var later = all.Count(IsOpen) - 1;
        if (question.Items is not [])
            return await AskItemsAsync(question, later);
        var answer = await AskChoiceAsync(question, later);
        // Only the transactions that it shows are left out, and the conflict may have further ones.
        if (DecisionParser.Parse(answer ?? "").Verb is not Verb.Skip)
            _asked[question.Subject] = answer;
        return answer;
    }

    bool IsOpen(MergeQuestion question) =>
        !_isDone
        && (
            question.Items is []
                ? !_asked.ContainsKey(question.Subject)
                : question.Items.Any(one => !_askedItems.Contains(one.Other))
        );

    async Task<string?> AskChoiceAsync(MergeQuestion question, int later)
    {
        _output.WriteQuestion(question, later, isShort: true);
        foreach (var choice in question.Choices)
            _screen.Paragraph(choice.Label, $"  {choice.Number}) ");
        var numbers = string.Join('/', question.Choices.Select(choice => choice.Number));
        _screen.Paragraph(
            $"Hold back {HumanReadable.Count(question.Transactions, "transaction")} for now. "
                + "'done' ends the questions.",
            "  later) "
        );
        while (true)
        {
            var answer = await ReadAsync($"Your decision, for all such rows [{numbers}/later]:");
            if (answer is Later)
                return null;
            if (
                int.TryParse(answer.TrimEnd(')', '.'), CultureInfo.InvariantCulture, out var number)
                && question.Choices.FirstOrDefault(one => one.Number == number) is { } choice
            )
                return choice.Line;
            if (IsReference(answer))
                return answer;
            if (answer is "show")
                _output.WriteQuestion(question);
            _screen.Line("Type the number of a decision, show for the full text, later, or q to quit.");
            if (IsReference(question.Subject))
                _screen.Line("For a table that is not listed, type: reference TABLE.COLUMN PARENT.KEY");
        }
    }

    /// <summary>An answer covers the items of its page: those that it does not name are other work.</summary>
    async Task<string?> AskItemsAsync(MergeQuestion question, int later)
    {
        QuestionItem[] items = [.. question.Items.Where(one => _askedItems.Add(one.Other))];
        List<string> lines = [];
        foreach (var page in QuestionOutput.SplitIntoPages(items))
        {
            var shown = question with { Items = page };
            _output.WriteQuestion(shown, later);
            if (items.Length - lines.Count - page.Length is > 0 and var more)
                _screen.Line($"     and {more} more on the next pages");
            if (await AskPageAsync(shown) is not { } same)
                break;
            lines.AddRange(page.Select(item => same.Contains(item) ? item.Same : item.Other));
        }
        return lines is [] ? null : string.Join('\n', lines.Distinct());
    }

    async Task<QuestionItem[]?> AskPageAsync(MergeQuestion page)
    {
        var offersAll = !page.IsAboutPairs || page.Chance < ChanceMax;
        _screen.Paragraph(
            "Primacy skips those that you name as duplicates. The rest is different work. "
                + "Without a decision ('later'), they are held back."
        );
        var words = $"{(offersAll ? "all/" : "")}none/1,3-5{(page.IsAboutPairs ? "/show" : "")}/later/done";
        while (true)
        {
            var answer = await ReadAsync($"Which are the same work? [{words}]");
            if (answer is Later)
                return null;
            if (answer is "all" && !offersAll)
                _screen.Paragraph("Some of these may be equal by chance. Name each one that you are sure of.");
            else if (Select(page.Items, answer) is { } same)
                return same;
            else if (answer is "show")
                _output.WriteItems(page, hasRows: true);
            else
                _screen.Paragraph(
                    "Type none, or numbers of the list. For a file to review, type q, and add --output draft."
                );
        }
    }

    /// <summary>Returns <see cref="Later"/> for each way to leave a question open, or the word.</summary>
    async Task<string> ReadAsync(string question)
    {
        var answer = RecoveryDialog.RequireAnswer(await _prompt.AskAsync(question));
        var word = IsReference(answer) ? answer : answer.ToLowerInvariant();
        _isDone |= word is "done";
        // "skip" is accepted but not offered, because skipping a transaction means to discard it.
        return word is "l" or "s" or "skip" or "done" ? Later : word;
    }

    static bool IsReference(string text) => text.StartsWith("reference ", StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the entries of a list that an answer names by their numbers; null if it is invalid.</summary>
    public static T[]? Select<T>(IReadOnlyList<T> list, string answer)
    {
        HashSet<long> numbers = [.. list.Select((_, index) => index + 1L)];
        var choice = TransactionChoice.Parse(answer is "all" ? $"1-{list.Count}" : answer);
        return choice?.FindUnknown(numbers) is []
            ? [.. choice.Select(numbers).Transactions.Select(number => list[(int)number - 1])]
            : null;
    }
}
