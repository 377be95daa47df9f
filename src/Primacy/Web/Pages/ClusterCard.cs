using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>An unhealthy cluster on the overview.</summary>
internal sealed record ClusterCard
{
    const int SummaryMax = 340;
    const int LineMax = 150;
    const int LabelsMax = 4;

    public required string Name { get; init; }

    /// <summary>True if the card shows details; otherwise it is a single line.</summary>
    public required bool IsLarge { get; init; }

    /// <summary>info, warning or critical.</summary>
    public required string Tone { get; init; }

    public required string Icon { get; init; }

    public required string Label { get; init; }

    public required string Summary { get; init; }

    public bool IsStale { get; init; }

    /// <summary>The start of the condition; null if unknown.</summary>
    public DisplayedTime? Since { get; init; }

    /// <summary>The newest check, if it is outdated; else null.</summary>
    public DisplayedTime? ObservedAt { get; init; }

    /// <summary>The state and the next action; null if the card is a single line.</summary>
    public StateSection? State { get; init; }

    /// <summary>The mute that holds back notifications; null if there is none.</summary>
    public string? Muted { get; init; }

    public string? JournalFault { get; init; }

    /// <summary>The labels of the cluster, "env=prod".</summary>
    public IReadOnlyList<string> Tags { get; init; } = [];

    public string ClusterUrl => Links.ToCluster(Name);

    public static ClusterCard Of(
        OverviewEntry entry,
        StateSection? state,
        Func<Incident, Mute?> muteOf,
        bool isLarge,
        DateTimeOffset? shown
    )
    {
        var card = state is null ? NotLookedAt(entry, isLarge, shown) : Seen(entry, state, muteOf, isLarge, shown);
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
        StateSection state,
        Func<Incident, Mute?> muteOf,
        bool isLarge,
        DateTimeOffset? shown
    )
    {
        var (snapshot, headline, incident) = (state.Snapshot, state.Verdict, state.Incident);
        return new ClusterCard
        {
            Name = entry.Name,
            IsLarge = isLarge,
            Tone = entry.EffectiveSeverity.Word,
            Icon = VerdictLabels.IconOf(entry.EffectiveSeverity),
            Label = VerdictLabels.Of(headline.Code),
            Summary = PageText.Cut(state.Status.Headline, LineMax),
            IsStale = entry.IsStale,
            Since = incident is null ? null : DisplayedTime.Of(incident.Since, shown),
            ObservedAt = entry.IsStale ? DisplayedTime.Of(snapshot.At, shown) : null,
            State = isLarge ? state : null,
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
