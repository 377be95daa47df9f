using System.IO.Enumeration;
using System.Text.Json;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;

namespace Primacy.Bench.Merges;

/// <summary>
/// Runs <c>primacy recover</c> like a person who knows the application. It takes the questions in their order, and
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
    JsonElement[]? _open;

    public int Questions => _asked.Count;

    /// <summary>Takes questions until their total reaches a limit. Returns whether it has answered one.</summary>
    public async Task<bool> AnswerAsync(int limit)
    {
        var hasAnswered = false;
        while (Questions < limit)
        {
            _open ??= await RecoverAsync("--dry-run");
            if (_open.Where(one => !_asked.Contains(SubjectOf(one))).ToArray() is not [var question, ..])
                break;
            _asked.Add(SubjectOf(question));
            var lines = question.GetProperty("choices").EnumerateArray().Select(one => $"{one.GetProperty("line")}");
            var answer = lines.FirstOrDefault(line =>
                answers.Any(right => FileSystemName.MatchesSimpleExpression(right, line))
            );
            _decisions.Add(answer ?? $"# skipped: {SubjectOf(question)}");
            if (answer is not null)
                (hasAnswered, _open) = (true, null);
        }
        return hasAnswered;
    }

    public async Task ApplyAsync() => _open = await RecoverAsync("--yes");

    static string SubjectOf(JsonElement question) => $"{question.GetProperty("subject")}";

    /// <summary>Returns the open questions.</summary>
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
        return
        [
            .. from copy in JsonElement.Parse(result.StandardOutput).GetProperty("copies").EnumerateArray()
            from database in copy.GetProperty("databases").EnumerateArray()
            from question in database.GetProperty("questions").EnumerateArray()
            select question,
        ];
    }
}
