using System.Globalization;
using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Explaining;

/// <summary>Explains a verdict as a tree: observations, findings and missing evidence.</summary>
/// <param name="At">Time of the poll that is explained.</param>
/// <param name="Headline">The most severe verdict.</param>
/// <param name="Observations">One node per member, followed by WAL comparisons and reports of HA managers.</param>
/// <param name="Findings">Results of all detectors, most severe first.</param>
/// <param name="Missing">Evidence that would allow a more precise verdict; empty if none is missing.</param>
internal sealed record Explanation(
    string Cluster,
    DateTimeOffset At,
    Verdict Headline,
    EquatableArray<ExplanationNode> Observations,
    EquatableArray<ExplanationNode> Findings,
    EquatableArray<ExplanationNode> Missing
)
{
    /// <summary>Explains a view and its assessment.</summary>
    public static Explanation Of(ClusterView view, Assessment assessment) =>
        new(
            view.Cluster,
            view.At,
            assessment.Headline,
            [.. view.Members.Select(member => MemberExplanation.Of(view, member)), .. EvidenceExplanation.Of(view)],
            FindingsExplanation.Of(view, assessment).ToEquatableArray(),
            MissingEvidence.Of(view).ToEquatableArray()
        );
}

/// <summary>Formats times of an explanation in UTC.</summary>
internal static class ExplanationTimes
{
    /// <summary>"03:00:00.123 UTC" on the day of the poll, otherwise with the date.</summary>
    public static string Of(DateTimeOffset at, DateTimeOffset viewTime) =>
        at.UtcDateTime.Date == viewTime.UtcDateTime.Date
            ? at.UtcDateTime.ToString("HH:mm:ss.fff 'UTC'", CultureInfo.InvariantCulture)
            : HumanReadable.Utc(at);

    /// <summary>"5 ms" below one second, "3.2 s" above.</summary>
    public static string Length(TimeSpan time) =>
        time < TimeSpan.FromSeconds(1) ? $"{Math.Max(0, time.TotalMilliseconds):F0} ms" : HumanReadable.Elapsed(time);
}

/// <summary>Importance of a node, used for its colour and symbol.</summary>
internal enum ExplanationMark
{
    /// <summary>Neutral information.</summary>
    Plain,

    /// <summary>As expected.</summary>
    Good,

    /// <summary>Worth checking, or unknown.</summary>
    Doubtful,

    /// <summary>Critical.</summary>
    Grave,
}

/// <summary>A node of an explanation.</summary>
/// <param name="Text">The statement, as a sentence.</param>
/// <param name="Instance">The instance concerned; null for several instances or the whole cluster.</param>
/// <param name="Children">Supporting details.</param>
internal sealed record ExplanationNode(
    string Text,
    ExplanationMark Mark = ExplanationMark.Plain,
    InstanceId? Instance = null,
    EquatableArray<ExplanationNode> Children = default
);
