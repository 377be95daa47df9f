using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>An unhealthy cluster on the overview.</summary>
internal sealed record ClusterCard
{
    const int SummaryMax = 340;
    const int LineMax = 150;
    const int LabelsMax = 4;
    const int LinesMax = 4;

    public required string Name { get; init; }

    /// <summary>True if the card shows details; otherwise it is a single line.</summary>
    public required bool IsLarge { get; init; }

    /// <summary>info, warning or critical.</summary>
    public required string Tone { get; init; }

    public required string Icon { get; init; }

    public required string Label { get; init; }

    /// <summary>The cause, "partition"; null if unknown.</summary>
    public string? Kind { get; init; }

    public required string Summary { get; init; }

    public bool IsStale { get; init; }

    /// <summary>The start of the condition; null if unknown.</summary>
    public DisplayedTime? Since { get; init; }

    /// <summary>The newest check, if it is outdated; else null.</summary>
    public DisplayedTime? ObservedAt { get; init; }

    /// <summary>The diagram of the split, if there is one.</summary>
    public ForkDiagram? Fork { get; init; }

    /// <summary>The primary to keep, and the data that would be lost.</summary>
    public IReadOnlyList<AdviceLine> Advice { get; init; } = [];

    /// <summary>The key of the open incident; null if there is none.</summary>
    public string? Incident { get; init; }

    /// <summary>The form that acknowledges the incident.</summary>
    public string AcknowledgeUrl => $"/acknowledge?incident={Uri.EscapeDataString(Incident ?? "")}";

    /// <summary>The form that silences the cluster.</summary>
    public string SilenceUrl => $"/silences?cluster={Uri.EscapeDataString(Name)}#new";

    /// <summary>The mute that holds back notifications; null if there is none.</summary>
    public string? Muted { get; init; }

    public string? JournalFault { get; init; }

    /// <summary>The labels of the cluster, "env=prod".</summary>
    public IReadOnlyList<string> Tags { get; init; } = [];

    public string ClusterUrl => Links.ToCluster(Name);

    public static ClusterCard Of(
        OverviewEntry entry,
        ClusterSnapshot? snapshot,
        Func<Incident, Mute?> muteOf,
        bool isLarge,
        DateTimeOffset? shown
    )
    {
        var card = snapshot is null
            ? NotLookedAt(entry, isLarge, shown)
            : Seen(entry, snapshot, muteOf, isLarge, shown);
        return card with
        {
            Tags =
            [
                .. (entry.Options?.Labels ?? [])
                    .Take(LabelsMax)
                    .Select(one => PageText.Cut($"{one.Name}={one.Value}", 40)),
            ],
        };
    }

    static ClusterCard Seen(
        OverviewEntry entry,
        ClusterSnapshot snapshot,
        Func<Incident, Mute?> muteOf,
        bool isLarge,
        DateTimeOffset? shown
    )
    {
        var headline = snapshot.Assessment.Headline;
        var incident = snapshot.Incidents.FirstOrDefault(one => one.Code == headline.Code);
        var fork = isLarge ? ForkDiagram.Of(snapshot.Cluster, ForkBranch.Of(snapshot)) : null;
        return new ClusterCard
        {
            Name = entry.Name,
            IsLarge = isLarge,
            Tone = entry.EffectiveSeverity.Word,
            Icon = VerdictLabels.IconOf(entry.EffectiveSeverity),
            Label = VerdictLabels.Of(headline.Code),
            Kind = VerdictLabels.KindOf(headline),
            Summary = PageText.Cut(headline.Summary, isLarge ? SummaryMax : LineMax),
            IsStale = entry.IsStale,
            Incident = incident?.Key,
            Since = incident is null ? null : DisplayedTime.Of(incident.Since, shown),
            ObservedAt = entry.IsStale ? DisplayedTime.Of(snapshot.At, shown) : null,
            // Splits with more branches are only drawn on the cluster page.
            Fork = fork is { Branches.Count: <= LinesMax } ? fork : null,
            Advice = isLarge ? [.. Primacy.Web.Pages.Advice.Choice(headline).Take(LinesMax)] : [],
            Muted =
                incident is not null && muteOf(incident) is { } mute
                    ? PageText.Cut(MuteRow.Describe(mute), LineMax)
                    : null,
            JournalFault = snapshot.JournalError is { } fault ? PageText.Cut(fault, SummaryMax) : null,
        };
    }

    static ClusterCard NotLookedAt(OverviewEntry entry, bool isLarge, DateTimeOffset? shown) =>
        new()
        {
            Name = entry.Name,
            IsLarge = isLarge,
            Tone = entry.EffectiveSeverity.Word,
            Icon = VerdictLabels.IconOf(entry.EffectiveSeverity),
            Label = "Not checked",
            Summary = "The first check of this cluster has not finished: its state is unknown.",
            Since = entry.PendingSince is { } since ? DisplayedTime.Of(since, shown) : null,
        };
}
