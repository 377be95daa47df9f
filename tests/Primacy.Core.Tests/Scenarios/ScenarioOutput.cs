using System.Globalization;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Repair;

namespace Primacy.Scenarios;

/// <summary>
/// Writes the output of a scenario: complete for an explicit poll, and only changes while time passes.
/// </summary>
sealed class ScenarioOutput
{
    readonly List<string> _lines = [];
    string? _lastHeadline;

    public string[] Take()
    {
        string[] output = _lines.Count > 0 ? [.. _lines] : ["nothing new"];
        _lines.Clear();
        return output;
    }

    public void Add(string line) => _lines.Add(line);

    public void Write(ClusterStep step, DateTimeOffset now, bool isInFull)
    {
        var verdict = step.Assessment.Headline;
        var headline = $"{verdict.Code.Slug} ({Lower(verdict.Severity)}): {verdict.Summary}";
        if (isInFull || headline != _lastHeadline)
        {
            Add($"{Time(now)} {headline}");
            if (isInFull)
                WriteEvidence(step.Assessment);
        }
        _lastHeadline = headline;
        foreach (var incidentEvent in step.Events)
            Add($"{(isInFull ? " " : Time(now))} {Lower(incidentEvent.Kind)} {incidentEvent.Incident.Key}");
    }

    void WriteEvidence(Assessment assessment)
    {
        foreach (var evidence in assessment.Headline.Evidence)
            Add($"  - {evidence.Text}");
        if (assessment.Headline.Recommendation is { } recommendation)
            Add(recommendation is PrimaryRecommendation.Keep keep ? $"  keep {keep.Instance}" : "  keep: undecidable");
        foreach (var finding in assessment.Findings.Where(f => f.Code != assessment.Headline.Code))
        {
            if (finding.Detection is Detection.Present also)
                Add($"  also {finding.Code.Slug}: {also.Verdict.Summary}");
            if (finding.Detection is Detection.Undetermined open)
                Add($"  cannot tell {finding.Code.Slug}: {open.Reason}");
        }
    }

    public static string Time(DateTimeOffset now) => now.ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture);

    static string Lower<T>(T word)
        where T : struct, Enum => word.ToString().ToLowerInvariant();
}

/// <summary>Writes an explanation as indented lines, each with its mark and instance.</summary>
static class ExplanationLines
{
    public static IEnumerable<string> Lines(Explanation explanation) =>
        [
            .. Part("seen", explanation.Observations),
            .. Part("follows", explanation.Findings),
            .. Part("missing", explanation.Missing),
        ];

    static IEnumerable<string> Part(string title, EquatableArray<ExplanationNode> statements) =>
        statements.Count > 0 ? [title, .. statements.SelectMany(statement => Lines(statement, 1))] : [];

    static IEnumerable<string> Lines(ExplanationNode statement, int depth)
    {
        var about = statement.Instance is { } instance ? $" [{instance}]" : "";
        return
        [
            $"{new string(' ', 2 * depth)}{Sign(statement.Mark)} {statement.Text}{about}",
            .. statement.Children.SelectMany(below => Lines(below, depth + 1)),
        ];
    }

    static char Sign(ExplanationMark mark) =>
        mark switch
        {
            ExplanationMark.Good => '+',
            ExplanationMark.Grave => '!',
            ExplanationMark.Doubtful => '?',
            _ => '-',
        };
}

/// <summary>
/// Writes the repair plan for a poll, assuming that all branches can be recorded and all fences are available:
/// <c>plan</c>, or <c>plan keep=b</c> with the decision of a user.
/// </summary>
static class PlanLines
{
    static readonly AvailableActions AllActions = new(
        new ActionAvailability.Possible("Records its WAL.", ""),
        [
            new("sql", FenceEffect.BlocksWrites, new ActionAvailability.Possible("Blocks its databases.", "")),
            new("pod", FenceEffect.EndsServer, new ActionAvailability.Possible("Deletes its pod.", "")),
        ]
    );

    public static IEnumerable<string> Lines(ClusterStep step, string? keep)
    {
        var found = RepairCaseFinder.Find(step.View, step.Assessment, step.State.Incidents, keep);
        if (found is RepairCaseResult.Refused refused)
            return refused.Refusals.SelectMany(Refusal);
        var known = ((RepairCaseResult.Open)found).Case;
        var plan = ((PlanResult.Ready)Planner.Plan(known, AllActions)).Plan;
        return
        [
            $"stop {known.Loser.Instance}. {known.Decision}",
            .. plan.Preparation is { } first ? [$"  first: {first}"] : Array.Empty<string>(),
            .. plan.Loss.Select(line => $"  loss: {line}"),
            .. plan.Steps.Select(s => $"  {s.Slug}{(s.Method is { } fence ? $" ({fence})" : "")}: {s.Effect}"),
            .. plan.RemainingWork.Select(line => $"  then: {line}"),
        ];
    }

    static string[] Refusal(Refusal refusal) => [$"no plan, {refusal.Slug}: {refusal.Reason}", $"  {refusal.Remedy}"];
}
