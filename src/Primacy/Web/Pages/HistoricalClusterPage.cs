using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The page that shows a cluster at a past time.</summary>
/// <param name="View">The observation that is shown.</param>
/// <param name="Incident">The incident that linked here; null if none did.</param>
internal sealed record HistoricalClusterPage(
    HistoricalView Past,
    ClusterView View,
    Assessment Assessment,
    DateTimeOffset RequestedAt,
    string? Incident
)
{
    public string Cluster => View.Cluster;

    public DateTimeOffset At => View.At;

    public Verdict Headline => Assessment.Headline;

    public ForkDiagram? Fork => ForkDiagram.Of(Cluster, ForkBranch.Of(View, Headline));

    public InstanceTable Instances => InstanceTable.Of(View, Headline, At);

    public IReadOnlyList<EvidenceGroup> Evidence => EvidenceGroup.Of(Explanation.Of(View, Assessment));

    public string Tone => Headline.Severity.Word;

    public string Icon => VerdictLabels.IconOf(Headline.Severity);

    public string Label => VerdictLabels.Of(Headline.Code);

    public string? Kind => VerdictLabels.KindOf(Headline);

    /// <summary>The time between the observation and the requested time; null if below a second.</summary>
    public string? Age => RequestedAt - At is { TotalSeconds: >= 1 } age ? HumanReadable.Elapsed(age) : null;

    public string? EarlierUrl => Past.Earlier is { } at ? Links.ToHistory(Cluster, at, Incident) : null;

    public string? LaterUrl => Past.Later is { } at ? Links.ToHistory(Cluster, at, Incident) : null;

    public string? IncidentUrl => Incident is null ? null : Links.ToIncident(Incident);
}
