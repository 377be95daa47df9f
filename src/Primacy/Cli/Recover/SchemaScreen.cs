using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Merge;

namespace Primacy.Cli.Recover;

/// <summary>The questions about the schema that fit on a screen of 80 by 24, and the answers to them.</summary>
internal sealed partial class SchemaScreen(MergeQuestion[] open)
{
    const int QuestionsMax = 6;
    const int Width = 74;

    public MergeQuestion[] Shown { get; } = [.. open.Take(QuestionsMax)];

    public void Write(ConsoleOutput screen)
    {
        screen.Line();
        screen.Line("Work waits until it is known what these columns are. Your answers are kept.");
        screen.Line("n means no reference at all. If it is one to another table, give no answer.");
        foreach (var (index, question) in Shown.Index())
        {
            var (column, guess, evidence, holds) = question.Schema!;
            screen.Paragraph(SummaryOutput.Shorten($"Is {column} {guess}?"), $"{index + 1, 3}) ");
            screen.Line($"     {Cut($"Holds back {holds}; {evidence}.")}");
            screen.Line($"     {Cut($"Example: {question.Example}")}");
        }
        if (open.Length > Shown.Length)
            screen.Line($"     and {HumanReadable.Count(open.Length - Shown.Length, "more question")} afterwards");

        static string Cut(string text) =>
            text.Length > Width ? $"{string.Concat(text.EnumerateRunes().Take(Width - 3))}..." : text;
    }

    /// <summary>
    /// Returns the decisions of an answer such as "1y 2n 3-5y"; null if it is invalid. The answer that a column is
    /// not a sum gives no decision, because its conflict remains.
    /// </summary>
    public string[]? Read(string answer)
    {
        if (Part().Replace(answer, "").Trim(' ', ',') is not "")
            return null;
        Dictionary<MergeQuestion, MergeChoice?> chosen = [];
        foreach (var part in Part().Matches(answer).Select(one => one.Groups))
        {
            if (QuestionDialog.Select(Shown, part[1].Value) is not { } questions)
                return null;
            if (!questions.All(one => chosen.TryAdd(one, part[2].Value is "y" ? Confirm(one) : Deny(one))))
                return null;
        }
        return [.. chosen.Values.OfType<MergeChoice>().Select(one => one.Line).Distinct()];
    }

    /// <summary>An answer that would change every number in a text needs the full question, with its preview.</summary>
    static MergeChoice? Confirm(MergeQuestion question) =>
        question.Choices.FirstOrDefault(one =>
            one.Number == 1 && !one.Label.StartsWith("Yes, every", StringComparison.Ordinal)
        );

    static MergeChoice? Deny(MergeQuestion question) =>
        question.Choices.FirstOrDefault(one => one.Label.StartsWith("No", StringComparison.Ordinal));

    [GeneratedRegex(@"(\d+(?:[-,]\d+)*) ?([yn])[ ,]*")]
    private static partial Regex Part();
}
