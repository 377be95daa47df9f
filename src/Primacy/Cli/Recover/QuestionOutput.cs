using System.Globalization;
using Primacy.Analysis;
using Primacy.Export.Writing;
using Primacy.Merge;
using Primacy.Merge.Decisions;

namespace Primacy.Cli.Recover;

/// <summary>Prints questions: for the dialogue, as a list of open ones, or as a file of decisions to review.</summary>
internal sealed class QuestionOutput(CommandCall call)
{
    const int ItemsListed = 20;
    const int PageLines = 16;
    const int DetailWidth = 66;
    const int ShortLength = 110;
    const string CutMark = "... (type show)";

    const string DraftHeading = """
        # Decisions for a merge. A line that begins with # is not in effect.
        # Below each question or pair, remove the # before the right answer. If you are not sure, leave it.
        # Then pass this file to primacy recover with --decisions FILE.
        """;

    readonly ConsoleOutput _screen = RecoverOptions.ScreenOf(call);

    /// <summary>Prints a question with all of its items, because an answer covers only what was shown.</summary>
    /// <param name="later">The number of questions that follow. An answer can change it.</param>
    /// <param name="isShort">True to cut long examples, so that the choices fit on the same screen.</param>
    public void WriteQuestion(MergeQuestion question, int later = 0, bool isShort = false)
    {
        var heading = isShort && question.Overview is [var first, ..] ? first : question.Question;
        _screen.Line();
        _screen.Paragraph(later > 0 ? $"{heading} ({HumanReadable.Count(later, "more question")})" : heading);
        if (question is { Example.Length: > 0, Items: [] })
            _screen.Paragraph(Cut(question.Example), "  Example: ");
        foreach (var version in isShort ? question.Overview.Skip(1) : [])
            _screen.Line($"    {version}");
        foreach (var work in question.Work)
            _screen.Paragraph(Cut(work), "  ");
        WriteItems(question, hasRows: call.GetValue(RecoverOptions.Show));

        string Cut(string text) =>
            isShort && text.Length > ShortLength + CutMark.Length
                ? string.Concat(text.EnumerateRunes().Take(ShortLength)) + CutMark
                : text;
    }

    /// <summary>Returns as many items at a time as fit on a screen of 80 by 24 with their question.</summary>
    public static IEnumerable<QuestionItem[]> SplitIntoPages(IEnumerable<QuestionItem> items)
    {
        List<QuestionItem> page = [];
        foreach (var item in items)
        {
            if (page is not [] && page.Append(item).Sum(CountLines) > PageLines)
            {
                yield return [.. page];
                page.Clear();
            }
            page.Add(item);
        }
        if (page is not [])
            yield return [.. page];

        static int CountLines(QuestionItem item) => 1 + ListDetails(item).Sum(text => 1 + (text.Length / DetailWidth));
    }

    public void WriteItems(MergeQuestion question, bool hasRows)
    {
        foreach (var (index, item) in question.Items.Index())
        {
            _screen.Paragraph(Headline(item), $"{index + 1, 3}) ");
            foreach (var detail in ListDetails(item).Concat(hasRows ? item.Rows : []))
                _screen.Paragraph(detail, "     ");
        }
    }

    public void WriteOpenQuestions(MergeResult result)
    {
        var most = call.GetValue(RecoverOptions.Show) ? int.MaxValue : ItemsListed;
        foreach (var question in result.Questions)
        {
            WriteQuestion(question with { Items = [.. question.Items.Take(most)] });
            if (question.Items.Count > most)
                _screen.Line($"  and {question.Items.Count - most} more, which --show prints");
            if (question.Items is not [])
                _screen.Paragraph("Without a decision, they are held back. --output draft writes a file of decisions.");
            foreach (var line in question.Items is [] ? FormatChoices(question) : [])
                _screen.Line($"    {line}");
        }
    }

    /// <summary>The draft begins with the present decisions, so that it can replace them.</summary>
    public void WriteDraft(DecisionText present, IEnumerable<MergeResult> databases)
    {
        var output = call.Output;
        output.WriteLine(DraftHeading);
        if (call.GetValue(RecoverOptions.Auto))
            output.WriteLine(
                "# These questions are what the suggested sums leave open. So with --yes, add --auto again."
            );
        output.WriteLine(present.Text.TrimEnd());
        foreach (var result in databases.Where(one => one.Questions is not []))
        {
            output.WriteLine($"[{ExportDirectory.Escape(result.Database)}]");
            foreach (var line in result.Questions.SelectMany(Draft))
                output.WriteLine(line);
        }
    }

    List<string> Draft(MergeQuestion question)
    {
        List<string> lines = ["", Comment(question.Question), .. question.Work.Select(Comment)];
        if (question.Items is [])
        {
            lines.Add(Comment($"Example: {question.Example}"));
            lines.AddRange(FormatChoices(question).Select(line => $"#{line}"));
            return lines;
        }
        lines.Add(Comment("Without a decision, they are held back."));
        foreach (var item in question.Items)
        {
            lines.AddRange(["", Comment(Headline(item)), .. ListDetails(item).Select(Comment)]);
            lines.AddRange(call.GetValue(RecoverOptions.Show) ? item.Rows.Select(Comment) : []);
            lines.AddRange([$"#{item.Same}", $"#{item.Other}"]);
        }
        return lines;
    }

    /// <summary>A sum with several terms has a line for each, and needs them all.</summary>
    static IEnumerable<string> FormatChoices(MergeQuestion question) =>
        question.Choices.SelectMany(
            choice => choice.Line.Split('\n'),
            (choice, line) => $"{line}  {Comment(choice.Label)}"
        );

    static string Comment(string text) => $"# {ConsoleOutput.Sanitize(text)}";

    static string Headline(QuestionItem item) =>
        $"Transaction {string.Join(", ", item.Transactions)}"
        + FormatTime(" at", item.Committed)
        + FormatTime(", again at", item.Again);

    static string FormatTime(string label, DateTimeOffset? time) =>
        time is null
            ? ""
            : string.Create(CultureInfo.InvariantCulture, $"{label} {time.Value.UtcDateTime:MM-dd HH:mm:ss}");

    static IEnumerable<string> ListDetails(QuestionItem item)
    {
        yield return item.Content;
        if (item.Differences is not [])
            yield return $"Differs: {string.Join("; ", item.Differences)}";
        if (item.Dependents > 0)
            yield return $"{HumanReadable.Count(item.Dependents, "other lost transaction")} would use the newer rows.";
        if (item.LaterChanges is not [])
            yield return $"That changes them: {string.Join("; ", item.LaterChanges)}";
    }
}
