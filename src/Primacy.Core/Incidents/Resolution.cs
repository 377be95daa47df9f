using Primacy.Analysis;

namespace Primacy.Incidents;

/// <summary>
/// Describes the state at the end of an incident other than a split or a loss. It does not rule out lost commits: they
/// may only show when the old primary returns, and have an alert of their own.
/// </summary>
internal static class Resolution
{
    /// <summary>Returns the state in a few words.</summary>
    /// <param name="primary">The name of <see cref="Incident.Kept"/>.</param>
    public static string TitleOf(Incident resolved, string primary) =>
        resolved.Code switch
        {
            VerdictCode.NoPrimary => $"{primary} is the primary",
            VerdictCode.WritesBlocked => $"{primary} accepts writes",
            VerdictCode.PrimaryUnreachable => $"{primary} is the primary, and Primacy reaches it",
            var code => $"{primary} is the primary, and the alert {code.Slug} has ended",
        };

    /// <summary>Returns the state as sentences, with the duration of an outage.</summary>
    public static string Describe(Incident resolved, string primary)
    {
        var title = TitleOf(resolved, primary);
        if (resolved.Code is not (VerdictCode.NoPrimary or VerdictCode.WritesBlocked))
            return $"{title}.";
        var duration = HumanReadable.Elapsed(resolved.LastSeen - resolved.Since);
        return $"{title}. The outage was observed for {duration}, until {HumanReadable.Utc(resolved.LastSeen)}.";
    }
}
