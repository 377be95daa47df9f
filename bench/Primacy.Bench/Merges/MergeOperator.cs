using System.IO.Enumeration;
using System.Text.Json;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;

namespace Primacy.Bench.Merges;

/// <summary>
/// Runs <c>primacy recover</c> like a person who knows the application. It takes all questions of a dry run, and
/// selects only among the offered choices. A question without a right choice is skipped, and counts.
/// </summary>
/// <param name="source">The arguments that name the cluster, or an export and the primary.</param>
/// <param name="answers">The choices that are right, in which * stands for any text.</param>
/// <param name="prepared">The decisions that exist before the first question.</param>
internal sealed class MergeOperator(
    string[] source,
    string password,
    string output,
    string[] answers,
    string[] prepared
)
{
    const int SomeHeldBack = 3;

    readonly List<string> _decisions = [.. prepared];
    readonly HashSet<string> _asked = [];

    public int Questions => _asked.Count;

    public int Unanswered { get; private set; }

    /// <summary>Takes questions up to a limit, and merges. Returns the transactions that were not applied.</summary>
    public async Task<(long[] Held, long[] LeftOut)> MergeAsync(int questionsMax)
    {
        var dryRun = await RecoverAsync("--dry-run");
        while (await AnswerAllAsync(ListOf(dryRun, "questions"), questionsMax))
            dryRun = await RecoverAsync("--dry-run");
        var merge = await RecoverAsync("--yes");
        var held = ListOf(ListOf(merge, "heldBack"), "transactions");
        // Only a dry run lists the transactions that stay out for good.
        var leftOut = ListOf(dryRun, "transactions").Where(one => one.GetProperty("state").ValueEquals("skipped"));
        return ([.. held.Select(id => id.GetInt64())], [.. leftOut.Select(one => one.GetProperty("id").GetInt64())]);
    }

    /// <summary>Returns true if there is a new answer, which can lead to further questions.</summary>
    async Task<bool> AnswerAllAsync(JsonElement[] questions, int questionsMax)
    {
        var hasAnswered = false;
        foreach (var question in questions.Where(IsNew).Take(questionsMax - Questions))
            hasAnswered |= await AnswerAsync(question);
        return hasAnswered;
    }

    /// <summary>Returns false if it has skipped the question.</summary>
    async Task<bool> AnswerAsync(JsonElement question)
    {
        _asked.Add(SubjectOf(question));
        var answer = ListOf([question], "choices")
            .Select(one => $"{one.GetProperty("line")}")
            .FirstOrDefault(line => answers.Any(right => FileSystemName.MatchesSimpleExpression(right, line)));
        _decisions.Add(answer ?? $"# skipped: {SubjectOf(question)}");
        Unanswered += answer is null ? 1 : 0;
        await File.AppendAllLinesAsync($"{output}/recover.log", [$"{question}", _decisions[^1]]);
        return answer is not null;
    }

    bool IsNew(JsonElement question) => !_asked.Contains(SubjectOf(question));

    static string SubjectOf(JsonElement question) => $"{question.GetProperty("subject")}";

    static JsonElement[] ListOf(JsonElement[] parents, string property) =>
        [.. parents.SelectMany(one => one.GetProperty(property).EnumerateArray())];

    /// <summary>Returns the result for each database.</summary>
    async Task<JsonElement[]> RecoverAsync(string mode)
    {
        var file = $"{output}/decisions.txt";
        await File.WriteAllLinesAsync(file, _decisions);
        var result = await ExternalProgram
            .Command(CampaignService.Executable, ["recover", .. source, "--decisions", file, "--output", "json", mode])
            .WithWorkingDirectory(output)
            .WithEnvironmentVariables(variables =>
                variables.Set("PGUSER", LabCluster.SuperuserRole).Set("PGPASSWORD", password)
            )
            .ExecuteBufferedAsync();
        await File.WriteAllTextAsync($"{output}/recover.json", result.StandardOutput);
        await File.AppendAllTextAsync($"{output}/recover.log", result.StandardError);
        if (result.ExitCode is not (0 or SomeHeldBack))
            throw new LabException($"'primacy recover' has failed: {result.StandardError}");
        return ListOf(ListOf([JsonElement.Parse(result.StandardOutput)], "copies"), "databases");
    }
}
