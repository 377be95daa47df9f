using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Web.Api;

/// <summary>
/// The reasons for a verdict, as <c>explain --output json</c> prints them and <c>/api/v1/clusters/NAME/explanation</c>
/// returns them.
/// </summary>
internal sealed record ExplanationReport
{
    public required string Cluster { get; init; }

    /// <summary>The time of the explained observation.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>The requested time; null for the newest observation.</summary>
    public DateTimeOffset? AskedFor { get; init; }

    /// <summary>The code of the headline, "multiple-primaries".</summary>
    public required string Verdict { get; init; }

    /// <summary>none, info, warning or critical.</summary>
    public required string Severity { get; init; }

    public required string Summary { get; init; }

    /// <summary>The state and the next action.</summary>
    public required StateReport State { get; init; }

    /// <summary>The observed facts.</summary>
    public required IReadOnlyList<StatementReport> Seen { get; init; }

    /// <summary>The conclusions: one statement per detector.</summary>
    public required IReadOnlyList<StatementReport> Follows { get; init; }

    /// <summary>Missing evidence that would allow further conclusions.</summary>
    public required IReadOnlyList<StatementReport> Missing { get; init; }

    /// <summary>Explains a stored observation by analyzing it again.</summary>
    public static ExplanationReport From(ClusterView view, AnalysisPolicy policy, DateTimeOffset askedFor)
    {
        var assessment = Analyzer.Analyze(view, policy);
        return From(view, assessment, IncidentStatus.Of(view.Cluster, assessment.Headline), askedFor);
    }

    public static ExplanationReport From(
        ClusterView view,
        Assessment assessment,
        IncidentStatus status,
        DateTimeOffset? askedFor = null
    )
    {
        var explanation = Explanation.Of(view, assessment);
        return new ExplanationReport
        {
            Cluster = explanation.Cluster,
            At = explanation.At,
            AskedFor = askedFor,
            Verdict = explanation.Headline.Code.Slug,
            Severity = explanation.Headline.Severity.Word,
            Summary = explanation.Headline.Summary,
            State = StateReport.From(status),
            Seen = [.. explanation.Observations.Select(StatementReport.From)],
            Follows = [.. explanation.Findings.Select(StatementReport.From)],
            Missing = [.. explanation.Missing.Select(StatementReport.From)],
        };
    }
}

/// <summary>A statement of an explanation with its supporting statements.</summary>
/// <param name="Mark">plain, good, doubtful or grave.</param>
/// <param name="Instance">The instance concerned; null if it is about several or the whole cluster.</param>
internal sealed record StatementReport(string Text, string Mark, string? Instance, IReadOnlyList<StatementReport> Below)
{
    public static StatementReport From(ExplanationNode statement) =>
        new(statement.Text, statement.Mark.Word, statement.Instance?.Name, [.. statement.Children.Select(From)]);
}

/// <summary>Returns the stored observation of a cluster at a given time.</summary>
internal delegate HistoricalView ClusterHistory(string cluster, DateTimeOffset at);
