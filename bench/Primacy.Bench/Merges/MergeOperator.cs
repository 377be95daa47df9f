using System.IO.Enumeration;
using System.Text.Json;
using System.Text.RegularExpressions;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;

namespace Primacy.Bench.Merges;

/// <summary>
/// Runs <c>primacy recover</c> like a person who knows the application. It takes all questions of a dry run that do
/// not depend on others, and answers as the dialogue would allow. A question without a right choice is skipped, and
/// counts.
/// </summary>
/// <param name="source">The arguments that name the cluster, or an export and the primary.</param>
/// <param name="answers">The choices that are right, in which * stands for any text.</param>
/// <param name="prepared">The decisions that exist before the first question.</param>
internal sealed partial class MergeOperator(
    string[] source,
    string password,
    string output,
    string[] answers,
    string[] prepared
)
{
    const int NothingLeft = 2;
    const int SomeHeldBack = 3;
    const int QuestionsPerScreen = 6;

    readonly List<string> _decisions = [.. prepared];
    readonly HashSet<string> _asked = [];

    public int Questions => _asked.Count;

    public int Unanswered { get; private set; }

    /// <summary>The first lost transaction of each pair that was offered.</summary>
    public HashSet<long> OfferedPairs { get; } = [];

    /// <summary>Takes questions up to a limit, and merges. Returns the transactions that were not applied.</summary>
    public async Task<(long[] Held, long[] LeftOut)> MergeAsync(int questionsMax, params string[] options)
    {
        var dryRun =
            questionsMax == 0 && _decisions is [] && options is [] ? [] : await RecoverAsync(["--dry-run", .. options]);
        while (await AnswerAllAsync(ListOf(dryRun, "questions"), questionsMax))
            dryRun = await RecoverAsync(["--dry-run", .. options]);
        var merge = await RecoverAsync(["--yes", .. options]);
        var held = ListOf(ListOf(merge, "heldBack"), "transactions");
        // Only a dry run lists the transactions that stay out for good.
        var leftOut = ListOf(dryRun, "transactions").Where(one => one.GetProperty("state").ValueEquals("skipped"));
        return ([.. held.Select(id => id.GetInt64())], [.. leftOut.Select(one => one.GetProperty("id").GetInt64())]);
    }

    /// <summary>
    /// Answers only questions about the schema, in the order of their screen, and merges with --auto.
    /// </summary>
    public async Task<(long[] Held, long[] LeftOut)> MergeWithSchemaAsync(int questionsMax)
    {
        for (var hasAnswered = true; hasAnswered && Questions < questionsMax; )
        {
            var open = ListOf(await RecoverAsync(["--dry-run", "--auto"]), "questions")
                .Where(one =>
                    IsNew(one)
                    && one.TryGetProperty("schema", out var schema)
                    && schema.ValueKind is JsonValueKind.Object
                )
                .OrderByDescending(one => one.GetProperty("schema").GetProperty("holds").GetInt64());
            hasAnswered = false;
            foreach (
                var question in open.Where(IsAboutSchema).Take(Math.Min(QuestionsPerScreen, questionsMax - Questions))
            )
                hasAnswered |= await AnswerAsync(question);
        }
        return await MergeAsync(0, "--auto");

        // A column that is no sum has an ordinary conflict.
        bool IsAboutSchema(JsonElement question) =>
            !SubjectOf(question).StartsWith("conflict ", StringComparison.Ordinal)
            || IsRight($"{question.GetProperty("choices")[0].GetProperty("line")}");
    }

    /// <summary>Returns true if there is a new answer, which can lead to further questions.</summary>
    async Task<bool> AnswerAllAsync(JsonElement[] questions, int questionsMax)
    {
        foreach (var together in questions.GroupBy(one => one.GetProperty("dependent").GetBoolean()))
        {
            var hasAnswered = false;
            foreach (var question in together.Where(IsNew).Take(questionsMax - Questions))
                hasAnswered |= await AnswerAsync(question);
            if (hasAnswered)
                return true;
        }
        return false;
    }

    /// <summary>Returns false if it has skipped the question.</summary>
    async Task<bool> AnswerAsync(JsonElement question)
    {
        _asked.Add(SubjectOf(question));
        var answer = ListOf([question], "items") is [_, ..] items
            ? JudgeItems(items, IsAboutPairs(question) ? JudgePair : JudgeStep)
            : ListOf([question], "choices").Select(one => $"{one.GetProperty("line")}").FirstOrDefault(IsRight)
                ?? TypeReferences(SubjectOf(question));
        _decisions.Add(answer ?? $"# skipped: {SubjectOf(question)}");
        Unanswered += answer is null ? 1 : 0;
        await File.AppendAllLinesAsync($"{output}/recover.log", [$"{question}", _decisions[^1]]);
        return answer is not null;
    }

    static string? JudgeItems(JsonElement[] items, Func<JsonElement, string?> judge) =>
        items.Select(judge).OfType<string>().Distinct().ToArray() is [_, ..] lines ? string.Join('\n', lines) : null;

    /// <summary>
    /// Reads only what the list shows, and does not know which actions were repeated. It accepts each pair, unless a
    /// name differs and none is equal.
    /// </summary>
    static string JudgePair(JsonElement pair)
    {
        var hasOtherName = ListOf([pair], "differences").Any(one => Name().IsMatch($"{one}"));
        var isSame = !hasOtherName || Name().IsMatch($"{pair.GetProperty("content")}");
        return $"{pair.GetProperty(isSame ? "same" : "other")}";
    }

    /// <summary>A step with another name is other work. Otherwise its columns show whether it can recur.</summary>
    string? JudgeStep(JsonElement step)
    {
        if (
            $"{step.GetProperty("content")}".Split("The lost transaction") is [var both, var lost]
            && Name().Match(both) is { Success: true } name
            && Name().Matches(lost).All(one => one.Value != name.Value)
        )
            return $"{step.GetProperty("other")}";
        var columns = ListOf([step], "steps");
        if (columns.Any(names => IsRight($"repeated {names}")))
            return $"{step.GetProperty("same")}";
        return columns.All(names => IsRight($"independent {names}")) ? $"{step.GetProperty("other")}" : null;
    }

    /// <summary>The dialogue lets a person type a reference to a table that it has not offered.</summary>
    string? TypeReferences(string subject) =>
        subject.Split(' ') is ["reference", var column, ..]
        && Array.FindAll(answers, line => line.StartsWith($"reference {column} ", StringComparison.Ordinal))
            is [_, ..] lines
            ? string.Join('\n', lines)
            : null;

    /// <summary>A choice may end with the fork of its loss.</summary>
    bool IsRight(string line) =>
        answers
            .SelectMany(right => (string[])[right, $"{right} at *"])
            .Any(right => FileSystemName.MatchesSimpleExpression(right, line));

    static bool IsAboutPairs(JsonElement question) =>
        SubjectOf(question).StartsWith("pairs ", StringComparison.Ordinal);

    /// <summary>The drivers name each object by the tag of its action.</summary>
    [GeneratedRegex(@"\b[BKL]\d+\b")]
    private static partial Regex Name();

    bool IsNew(JsonElement question) => !_asked.Contains(SubjectOf(question));

    static string SubjectOf(JsonElement question) => $"{question.GetProperty("subject")}";

    static JsonElement[] ListOf(JsonElement[] parents, string property) =>
        [.. parents.SelectMany(one => one.GetProperty(property).EnumerateArray())];

    /// <summary>Returns the result for each database.</summary>
    async Task<JsonElement[]> RecoverAsync(string[] options)
    {
        var file = $"{output}/decisions.txt";
        await File.WriteAllLinesAsync(file, _decisions);
        var result = await ExternalProgram
            .Command(
                CampaignService.Executable,
                ["recover", .. source, "--decisions", file, "--output", "json", .. options]
            )
            .WithWorkingDirectory(output)
            .WithEnvironmentVariables(variables =>
                variables.Set("PGUSER", LabCluster.SuperuserRole).Set("PGPASSWORD", password)
            )
            .ExecuteBufferedAsync();
        await File.WriteAllTextAsync($"{output}/recover{string.Concat(options)}.json", result.StandardOutput);
        await File.AppendAllTextAsync($"{output}/recover.log", result.StandardError);
        if (result.ExitCode is not (0 or NothingLeft or SomeHeldBack))
            throw new LabException($"'primacy recover' has failed: {result.StandardError}");
        var databases = ListOf(ListOf([JsonElement.Parse(result.StandardOutput)], "copies"), "databases");
        foreach (var pair in ListOf(Array.FindAll(ListOf(databases, "questions"), IsAboutPairs), "items"))
            OfferedPairs.Add(pair.GetProperty("transactions")[0].GetInt64());
        return databases;
    }
}
