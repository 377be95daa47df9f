using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Timelines;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The page that lists incidents.</summary>
internal sealed record IncidentListPage
{
    public required IReadOnlyList<IncidentListEntry> Entries { get; init; }

    public required IReadOnlyList<string> Clusters { get; init; }

    /// <summary>The selected cluster; empty for all.</summary>
    public required string Cluster { get; init; }

    public required IncidentState State { get; init; }

    /// <summary>True if this is the first page of the list.</summary>
    public required bool IsFirst { get; init; }

    /// <summary>The key of the last incident on this page; null on the last page.</summary>
    public required string? LastKey { get; init; }

    /// <summary>The monitored clusters, and the selected one if it is no longer monitored.</summary>
    public IEnumerable<string> Choices =>
        Cluster.Length == 0 || Clusters.Contains(Cluster) ? Clusters : Clusters.Prepend(Cluster);

    public string FirstPage => $"/incidents?{Filter}";

    public string? NextPage => LastKey is null ? null : $"/incidents?{Filter}&after={Uri.EscapeDataString(LastKey)}";

    string Filter => $"cluster={Uri.EscapeDataString(Cluster)}&state={StateWord}";

    string StateWord => IncidentStateNames.All.First(one => one.State == State).Word;
}

/// <summary>An incident in the list of incidents.</summary>
internal sealed record IncidentListEntry
{
    public required string Href { get; init; }

    public required string Cluster { get; init; }

    public required string Label { get; init; }

    /// <summary>warning, critical or, once resolved, over.</summary>
    public required string Tone { get; init; }

    public required string State { get; init; }

    public required string Since { get; init; }

    public required string Lasted { get; init; }

    public required string Summary { get; init; }

    public string? Muted { get; init; }

    public static IncidentListEntry Of(Incident incident, Mute? mute, DateTimeOffset now)
    {
        var isOver = incident.Phase is IncidentPhase.Resolved;
        return new IncidentListEntry
        {
            Href = Links.ToIncident(incident.Key),
            Cluster = incident.Cluster,
            Label =
                VerdictLabels.Of(incident.Code)
                + (VerdictLabels.KindOf(incident.Verdict) is { } kind ? $", {kind}" : ""),
            Tone = isOver ? "over" : incident.Code.Severity.Word,
            State = isOver ? "resolved" : incident.Phase.Word,
            Since = TimeText.Second(incident.Since),
            Lasted = HumanReadable.Elapsed(Later(incident.ResolvedAt ?? now, incident.Since) - incident.Since),
            Summary = IncidentStatus.Of(incident).Headline,
            Muted = isOver || mute is null ? null : MuteRow.Describe(mute),
        };
    }

    static DateTimeOffset Later(DateTimeOffset one, DateTimeOffset other) => one > other ? one : other;
}
