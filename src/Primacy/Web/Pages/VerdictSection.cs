using Primacy.Analysis;
using Primacy.Repair;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The verdict on a cluster, and advice for the operator.</summary>
/// <param name="State">The state and the next action; null before the first check.</param>
internal sealed record VerdictSection(
    string Name,
    StateSection? State,
    TimeSpan StaleAfter,
    DateTimeOffset Now,
    bool IsLive
)
{
    /// <summary>The severity of a cluster without observations: unknown is not healthy.</summary>
    public const Severity SeverityOfUnknown = Severity.Warning;

    /// <summary>The mute that holds back notifications, or the reason why none was sent yet; else null.</summary>
    public string? Muted { get; init; }

    /// <summary>The time up to which ages are counted; null if the page's script fills them in.</summary>
    public DateTimeOffset? Shown => IsLive ? null : Now;

    /// <summary>none, info, warning or critical.</summary>
    public string Tone => Severity.Word;

    public string Icon => VerdictLabels.IconOf(Severity);

    public string Label =>
        State is null ? "Not checked yet"
        : LossBesideHealth is { } loss
            ? $"Servers healthy, but commits {(loss is Severity.Critical ? "are" : "may be")} missing"
        : VerdictLabels.Of(State.Verdict.Code);

    /// <summary>The start of the condition; null if unknown.</summary>
    public DisplayedTime? Since => DisplayedTime.Of(State?.Incident?.Since, Shown);

    /// <summary>The end of the newest check; null before the first one.</summary>
    public DisplayedTime? ObservedAt => DisplayedTime.Of(State?.Snapshot.At, Shown);

    public long StaleAfterMilliseconds => (long)StaleAfter.TotalMilliseconds;

    /// <summary>True if the newest check is too old to describe the current state.</summary>
    public bool IsStale => Now - State?.Snapshot.At > StaleAfter;

    public string? JournalFault => State?.Snapshot.JournalError is { } fault ? PageText.Sentence(fault) : null;

    /// <summary>The protection; null if it is unknown, and in an emergency, which has a next step of its own.</summary>
    public ProtectionState? Protection => IsStale || Severity is Severity.Critical ? null : State?.Snapshot.Protection;

    public string Hooks => Repair.MemberHooks.Describe(Protection?.Hooks ?? []);

    /// <summary>The card is not green beside a loss, whose own card has the colour of its severity.</summary>
    Severity Severity => LossBesideHealth is null ? State?.Verdict.Severity ?? SeverityOfUnknown : Severity.Info;

    /// <summary>The severity of the worst open loss of a healthy cluster; otherwise null.</summary>
    Severity? LossBesideHealth =>
        State is { Verdict.Code: VerdictCode.Healthy, Snapshot.ShownLosses: [_, ..] losses }
            ? losses.Max(loss => loss.Verdict.Severity)
            : null;
}
