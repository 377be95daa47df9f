using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>
/// Warns of a new primary without a commit, in a cluster whose addresses Primacy cannot ask. An idle application looks
/// the same, so this is never an outage. It needs no state of its own, because the WAL has the commits before and after
/// the promotion.
/// </summary>
internal static class UnusedPrimary
{
    /// <summary>Clients that had stopped this long before their primary did were idle.</summary>
    static TimeSpan PauseMax => TimeSpan.FromSeconds(10);

    /// <summary>The same for a primary whose last commits may not have reached its successor.</summary>
    static TimeSpan LagMax => TimeSpan.FromMinutes(1);

    /// <summary>With the delay of the alert and the age of the reading, that is less than a minute.</summary>
    static TimeSpan SilenceMax => TimeSpan.FromSeconds(35);

    /// <summary>The least time that clients get after a late promotion.</summary>
    static TimeSpan ReconnectTime => TimeSpan.FromSeconds(5);

    /// <summary>Checks whether an incident waits for the first commit of a client.</summary>
    public static bool IsReported(EquatableArray<Incident> incidents) =>
        incidents.Count > 0 && incidents.Any(one => WritesBlocked.IsUnused(one.Verdict));

    /// <summary>Adds the warning, unless there is better evidence.</summary>
    public static Assessment Apply(Assessment assessment, EquatableArray<Incident> incidents, ClusterView view)
    {
        if (
            view.Primaries is not [{ LastKnown.RoleChanged: true } primary]
            || AddressFaults.AreWatched(view)
            || assessment.Of(VerdictCode.WritesBlocked) is Detection.Present
            || assessment.Of(VerdictCode.NoPrimary) is Detection.Present
            || (view.Evidence.CommitPause is null or { FirstAfter: not null } && incidents.Count == 0)
            || Promotion.Of(view, primary) is not { FirstCommit: null } promotion
            || (view.Evidence.CommitPause is { IsUnreadable: true } pause && pause.Instance == primary.Id)
        )
            return assessment;
        var isReported = IsReported(incidents);
        var isAwaited =
            isReported || (WasInterrupted(view, promotion) && view.At - promotion.SeenAt < CommitPause.SearchTime);
        // The end of an outage is notified first, because the warning would otherwise take over its incident.
        var hasOutage = incidents.Any(one => one is { Code: VerdictCode.WritesBlocked, Verdict.IsOutage: true });
        if (isAwaited && !hasOutage && IsOverdue(promotion))
            return assessment.WithFault(WritesBlocked.DescribeUnused(view, primary));
        return isReported
            ? assessment.With(
                VerdictCode.WritesBlocked,
                new Detection.Undetermined("no commit of a client was read yet")
            )
            : assessment;
    }

    /// <summary>Adds to the resolution of an outage that nothing shows yet whether clients can write again.</summary>
    public static IncidentEvent AddToResolution(IncidentEvent change, ClusterView view)
    {
        if (
            change.Kind is not IncidentEventKind.Resolved
            || view.Primaries is not [var primary]
            || Promotion.Of(view, primary) is not { } promotion
        )
            return change;
        var incident = change.Incident;
        if (
            !incident.Verdict.IsOutage
            || AddressFaults.AreWatched(view)
            || promotion.FirstCommit is not null
            || !WasInterrupted(view, promotion)
        )
            return change;
        var findings = $"Primacy has not yet seen a client commit on {primary.Id}. {incident.OtherFindings}";
        return change with { Incident = incident with { OtherFindings = findings.TrimEnd() } };
    }

    /// <summary>Checks whether a steady flow of commits has lasted until a former primary stopped.</summary>
    static bool WasInterrupted(ClusterView view, Promotion promotion) =>
        promotion.LastSteadyCommit is { } last
        && view.Members.Any(former =>
            former.Id != promotion.Instance
            && (OutdatedPrimary.LedUntil(former) - last)?.Duration() <= (HasKeptWal(former, view) ? LagMax : PauseMax)
        );

    static bool HasKeptWal(Member former, ClusterView view) =>
        former.LastKnown is { Role: ServerRole.Primary } known && known.Lsn > view.Evidence.CommitPause?.Fork;

    static bool IsOverdue(Promotion promotion) =>
        promotion.UnusedUntil is { } until
        && until - promotion.SeenAt >= ReconnectTime
        && (until - promotion.LastSteadyCommit).MayBeAtLeast(SilenceMax);
}
