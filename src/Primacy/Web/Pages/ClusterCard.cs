using Primacy.Muting;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>An unhealthy cluster on the overview.</summary>
/// <param name="state">The state of the cluster; null before the first check.</param>
/// <param name="mute">The mute that holds back notifications; null if there is none.</param>
internal sealed class ClusterCard(
    OverviewEntry entry,
    StateSection? state,
    Mute? mute,
    bool isLarge,
    DateTimeOffset? shown
)
{
    const int SummaryMax = 340;
    const int LineMax = 150;
    const int LabelsMax = 4;

    public string Name => entry.Name;

    /// <summary>The loss that the card is about; null if it is about the verdict.</summary>
    public LossSection? Loss { get; init; }

    /// <summary>True if the card shows details; otherwise it is a single line.</summary>
    public bool IsLarge => isLarge;

    /// <summary>info, warning or critical.</summary>
    public string Tone => entry.EffectiveSeverity.Word;

    public string Icon => VerdictLabels.IconOf(entry.EffectiveSeverity);

    public string Label => state is null ? "Not checked" : Loss?.Label ?? VerdictLabels.Of(state.Verdict.Code);

    public string Summary =>
        state is null
            ? "The first check of this cluster has not finished: its state is unknown."
            : PageText.Cut((Loss?.Status ?? state.Status).Headline, LineMax);

    public bool IsStale => state is not null && entry.IsStale;

    /// <summary>The start of the condition; null if unknown.</summary>
    public DisplayedTime? Since =>
        DisplayedTime.Of(state is null ? entry.PendingSince : (Loss?.Incident ?? state.Incident)?.Since, shown);

    /// <summary>The newest check, if it is outdated; else null.</summary>
    public DisplayedTime? ObservedAt => IsStale ? DisplayedTime.Of(state?.Snapshot.At, shown) : null;

    /// <summary>The state and the next action; null if the card is a single line.</summary>
    public StateSection? State => isLarge ? state : null;

    public string? Muted => MuteRow.Describe(mute) is { } text ? PageText.Cut(text, LineMax) : null;

    public string? JournalFault => state?.Snapshot.JournalError is { } fault ? PageText.Cut(fault, SummaryMax) : null;

    /// <summary>The labels of the cluster, "env=prod".</summary>
    public IReadOnlyList<string> Tags =>
        [.. (entry.Options?.Labels ?? []).Take(LabelsMax).Select(one => PageText.Cut($"{one.Name}={one.Value}", 40))];

    public string ClusterUrl => Links.ToCluster(Name);
}
