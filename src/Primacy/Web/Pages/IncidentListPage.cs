using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Timelines;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The page that lists incidents.</summary>
/// <param name="Cluster">The selected cluster; empty for all.</param>
/// <param name="IsFirst">True if this is the first page of the list.</param>
/// <param name="LastKey">The key of the last incident on this page; null on the last page.</param>
internal sealed record IncidentListPage(
    IReadOnlyList<IncidentListEntry> Entries,
    IReadOnlyList<string> Clusters,
    string Cluster,
    IncidentState State,
    bool IsFirst,
    string? LastKey
)
{
    /// <summary>The monitored clusters, and the selected one if it is no longer monitored.</summary>
    public IEnumerable<string> Choices =>
        Cluster.Length == 0 || Clusters.Contains(Cluster) ? Clusters : Clusters.Prepend(Cluster);

    public string FirstPage => $"/incidents?{Filter}";

    public string? NextPage => LastKey is null ? null : $"/incidents?{Filter}&after={Uri.EscapeDataString(LastKey)}";

    string Filter => $"cluster={Uri.EscapeDataString(Cluster)}&state={StateWord}";

    string StateWord => IncidentStateNames.All.First(one => one.State == State).Word;
}

/// <summary>An incident in the list of incidents.</summary>
internal sealed class IncidentListEntry(Incident incident, Mute? mute, DateTimeOffset now)
{
    public string Href => Links.ToIncident(incident.Key);

    public string Cluster => incident.Cluster;

    public string Label =>
        VerdictLabels.Of(incident.Code) + (VerdictLabels.KindOf(incident.Verdict) is { } kind ? $", {kind}" : "");

    /// <summary>warning, critical or, once resolved, over.</summary>
    public string Tone => incident.Phase is IncidentPhase.Resolved ? "over" : incident.Verdict.Severity.Word;

    public string State => incident.Phase.Word;

    public string Since => HumanReadable.Utc(incident.Since);

    public string Lasted => new DisplayedTime(incident.Since, incident.ResolvedAt ?? now).Age;

    public string Summary => IncidentStatus.Of(incident).Headline;

    public string? Muted => incident.Phase is IncidentPhase.Resolved ? null : MuteRow.Describe(mute);
}
