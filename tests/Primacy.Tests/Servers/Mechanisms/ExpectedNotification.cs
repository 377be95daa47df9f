using System.Globalization;
using Primacy.Analysis;

namespace Primacy.Tests.Mechanisms;

/// <summary>The expected notification about a broken cluster.</summary>
/// <param name="Slug">The verdict code as in the documentation.</param>
internal sealed record ExpectedNotification(string Slug)
{
    public ExpectedNotification(VerdictCode code)
        : this(code.Slug) { }

    /// <summary>The cause, which must be reported as proven; null if the verdict has none.</summary>
    public SubKind? Kind { get; init; }

    /// <summary>The recommended primary; null if there must be none.</summary>
    public string? Keep { get; init; }

    /// <summary>
    /// The primary that is rightly recommended if the split is judged before the test has written on the other side.
    /// </summary>
    public string? KeepBeforeWrites { get; init; }

    /// <summary>True if the notification must report that no primary can be recommended.</summary>
    public bool IsUndecidable { get; init; }

    /// <summary>Texts that the notification must contain.</summary>
    public IReadOnlyList<string> Texts { get; init; } = [];

    /// <summary>Sentences that the evidence must finally contain; it may grow after the notification.</summary>
    public IReadOnlyList<string> Evidence { get; init; } = [];

    /// <summary>Other verdicts that may also be reported.</summary>
    public IReadOnlyList<VerdictCode> OtherVerdicts { get; init; } = [];

    public string Recommendation => Keep ?? (IsUndecidable ? "undecidable" : "–");

    /// <summary>The alert name of the verdict.</summary>
    public string Alert =>
        string.Concat(Slug.Split('-').Select(word => char.ToUpper(word[0], CultureInfo.InvariantCulture) + word[1..]));

    /// <summary>Checks whether a notification is complete; earlier ones may contain less.</summary>
    public bool Matches(ReceivedNotification notification) =>
        notification.IsFiring
        && notification.Alert == Alert
        && (notification.Kind is null || (notification.Kind == Kind && notification.IsKindProven))
        && notification.Keep == Keep
        && IsUndecidable == (notification.Keep is null && notification.KeepReason is not null)
        && Texts.All(words => notification.Text.Contains(words, StringComparison.Ordinal));

    /// <summary>
    /// Checks whether a notification is wrong: another alert, another recommended primary or another proven cause.
    /// </summary>
    public bool IsContradictedBy(ReceivedNotification notification) =>
        notification.IsFiring
        && notification.Alert switch
        {
            var alert when alert == Alert => (
                notification.Keep is { } named && named != Keep && !IsBeforeWrites(notification)
            ) || (notification.IsKindProven && notification.Kind != Kind),
            var alert => OtherVerdicts.All(code => code.AlertName != alert),
        };

    bool IsBeforeWrites(ReceivedNotification notification) =>
        notification.Keep == KeepBeforeWrites
        && notification.Text.Contains("so nothing would be lost", StringComparison.Ordinal);
}
