using Primacy.Analysis;
using Primacy.Analysis.Detectors;

namespace Primacy.Incidents;

/// <summary>Describes the state at the end of an incident other than a split or a loss.</summary>
internal static class Resolution
{
    /// <summary>Checks for an outage at whose end no primary was known to serve the clients.</summary>
    public static bool IsInconclusive(Incident incident) =>
        incident is { Phase: IncidentPhase.Resolved, Verdict.IsOutage: true, Kept: null, IsClusterRemoved: false };

    /// <summary>Returns the end of an incident without <see cref="Incident.Kept"/>, as a sentence.</summary>
    public static string DescribeWithoutPrimary(Incident resolved) =>
        IsInconclusive(resolved)
            ? $"The alert {resolved.Code.Slug} has ended, but Primacy cannot confirm that clients can write."
            : $"The alert {resolved.Code.Slug} has ended.";

    /// <summary>Returns the state in a few words.</summary>
    /// <param name="primary">The name of <see cref="Incident.Kept"/>.</param>
    public static string TitleOf(Incident resolved, string primary) =>
        resolved.Code switch
        {
            VerdictCode.NoPrimary when resolved.Verdict.Primaries.Count < 2 => $"{primary} is the primary",
            _ when resolved.Verdict.IsOutage => $"{primary} accepts writes",
            VerdictCode.PrimaryUnreachable => $"{primary} is the primary, and Primacy reaches it",
            var code => $"{primary} is the primary, and the alert {code.Slug} has ended",
        };

    /// <summary>Returns the state as sentences, with the duration of an outage and what it has lost.</summary>
    public static string Describe(Incident resolved, string primary)
    {
        var title = TitleOf(resolved, primary);
        if (!resolved.Verdict.IsOutage)
            return resolved.Verdict.Subjects is [_, ..] subjects
                ? $"{title}. The alert was about {HumanReadable.List(subjects)}."
                : $"{title}.";
        // A primary that was only cut off may have served the clients on its side, and its silence shows late.
        var effect =
            WritesBlocked.SparesOpenSessions(resolved.Verdict) ? "New connections failed for at least"
            : resolved.Verdict.Has(CauseCode.AwaitsAddress) ? "Writes failed for at least"
            : resolved.Verdict.Has(CauseCode.MembersUnreachable) ? "No reachable member accepted writes for at least"
            : "Writes failed for at least";
        var loss = resolved switch
        {
            { HasOpenLoss: true } => " If commits are missing, a separate alert reports them.",
            { IsLossless: true } => " No commit was lost.",
            _ => "",
        };
        var duration = HumanReadable.Elapsed(resolved.Duration);
        // The outage may have gone on while Primacy was down.
        return $"{title}. {effect} {duration}, as last seen at {HumanReadable.Utc(resolved.LastSeen)}.{loss}";
    }
}
