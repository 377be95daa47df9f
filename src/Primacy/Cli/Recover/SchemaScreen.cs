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
        screen.Line("Work waits until it is known what these columns are.");
        screen.Line("Leave out what you are not sure of, and a reference to another table.");
        foreach (var (index, question) in Shown.Index())
        {
            var (column, guess, evidence, holds) = question.Schema!;
            var suggestion = question.Schema.Suggestion is { } word ? $" Suggested: {word}." : "";
            screen.Paragraph(SummaryOutput.Shorten($"Is {column} {guess}?{suggestion}"), $"{index + 1, 3}) ");
            screen.Line($"     {Cut(SummaryOutput.Shorten($"Holds back {holds}; {evidence}."))}");
            screen.Line($"     {Cut(SummaryOutput.Shorten($"Example: {question.Example}"))}");
        }
        if (open.Length > Shown.Length)
            screen.Line($"     and {HumanReadable.Count(open.Length - Shown.Length, "more question")} afterwards");

        static string Cut(string text) =>
            text.Length > Width ? $"{string.Concat(text.EnumerateRunes().Take(Width - 3))}..." : text;
    }

    /// <summary>
    /// Returns the decisions of an answer such as "1y 2n 3-5y"; null if it is invalid. Some answers give no decision,
    /// because they only let work keep waiting.
    /// </summary>
    public string[]? Read(string answer)
    {
        if (Part().Replace(answer, "").Trim(' ', ',') is not "")
            return null;
        Dictionary<MergeQuestion, string?> chosen = [];
        foreach (var part in Part().Matches(answer).Select(one => one.Groups))
        {
            if (QuestionDialog.Select(Shown, part[1].Value) is not { } questions)
                return null;
            if (!questions.All(one => chosen.TryAdd(one, part[2].Value is "y" ? one.Schema!.Yes : one.Schema!.No)))
                return null;
        }
        return [.. chosen.Values.OfType<string>().Distinct()];
    }

    [GeneratedRegex(@"(\d+(?:[-,]\d+)*) ?([yn])[ ,]*")]
    private static partial Regex Part();
}
