using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The verdict on a cluster, and advice for the operator.</summary>
internal sealed record VerdictSection
{
    /// <summary>The severity of a cluster without observations: unknown is not healthy.</summary>
    public const Severity SeverityOfUnknown = Severity.Warning;

    public required string Name { get; init; }

    /// <summary>none, info, warning or critical.</summary>
    public required string Tone { get; init; }

    public required string Icon { get; init; }

    public required string Label { get; init; }

    /// <summary>The state and the next action; null before the first check.</summary>
    public StateSection? State { get; init; }

    /// <summary>The start of the condition; null if unknown.</summary>
    public DisplayedTime? Since { get; init; }

    /// <summary>The end of the newest check; null before the first one.</summary>
    public DisplayedTime? ObservedAt { get; init; }

    public required long StaleAfterMilliseconds { get; init; }

    /// <summary>True if the newest check is too old to describe the current state.</summary>
    public bool IsStale { get; init; }

    public string? JournalFault { get; init; }

    /// <summary>The mute that holds back notifications, or the reason why none was sent yet; else null.</summary>
    public string? Muted { get; init; }

    public static VerdictSection Of(StateSection state, TimeSpan oldAfter, (DateTimeOffset Now, bool IsLive) time)
    {
        var (snapshot, headline) = (state.Snapshot, state.Verdict);
        var shown = time.IsLive ? (DateTimeOffset?)null : time.Now;
        return new VerdictSection
        {
            Name = snapshot.Cluster,
            Tone = headline.Severity.Word,
            Icon = VerdictLabels.IconOf(headline.Severity),
            Label = VerdictLabels.Of(headline.Code),
            State = state,
            Since = state.Incident is { } incident ? DisplayedTime.Of(incident.Since, shown) : null,
            ObservedAt = DisplayedTime.Of(snapshot.At, shown),
            StaleAfterMilliseconds = (long)oldAfter.TotalMilliseconds,
            IsStale = time.Now - snapshot.At > oldAfter,
            JournalFault = snapshot.JournalError is { } fault ? PageText.Cut(fault, PageText.SentenceMax) : null,
        };
    }

    /// <summary>Describes a configured cluster that has not been checked yet.</summary>
    public static VerdictSection NotObserved(string name, TimeSpan oldAfter) =>
        new()
        {
            Name = name,
            Tone = SeverityOfUnknown.Word,
            Icon = VerdictLabels.IconOf(SeverityOfUnknown),
            Label = "Not checked yet",
            StaleAfterMilliseconds = (long)oldAfter.TotalMilliseconds,
        };
}
