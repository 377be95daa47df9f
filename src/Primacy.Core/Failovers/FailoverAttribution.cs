using System.Diagnostics;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>
/// Adds the cause to the record of a failover. The record does not wait for it: a manager may report it seconds after
/// the promotion, or never.
/// </summary>
/// <param name="Observed">The record without a cause.</param>
/// <param name="Former">The former primary, as last observed in that role.</param>
/// <param name="Successor">The new primary at the time of the record.</param>
internal sealed record FailoverAttribution(Incident Observed, LastKnownState Former, LastKnownState Successor)
{
    /// <summary>A primary that responds for longer after a switchover was due was not stopped by it.</summary>
    static readonly TimeSpan ScheduleTolerance = TimeSpan.FromMinutes(1);

    /// <summary>The cause as a sentence; null while no manager has reported one.</summary>
    public string? Cause { get; private init; }

    public Incident Record =>
        Cause is null
            ? Observed
            : Observed with
            {
                Verdict = Observed.Verdict with
                {
                    Summary = $"{Observed.Verdict.Summary} {Cause}",
                    Causes =
                    [
                        .. Observed.Verdict.Causes,
                        new(CauseCode.PromotionReported, [Successor.Instance], Cause),
                    ],
                },
            };

    /// <summary>Takes the cause from the reports in a view, if one of them is about this failover.</summary>
    public FailoverAttribution After(ClusterView view)
    {
        foreach (var report in view.Evidence.ManagerReports)
        {
            if (report.Promotion is { } promotion && MatchesTime(view, promotion) && MatchesSuccessor(view, report))
                return this with { Cause = Describe(report.Manager, promotion) };
        }
        return this;
    }

    bool MatchesTime(ClusterView view, ReportedPromotion promotion)
    {
        if (promotion.Cause is not PromotionCause.ScheduledSwitchover)
            return promotion.At > (Successor.OtherRoleSeenAt ?? Former.SeenAt);
        // It was due by the clock of the former leader.
        var due = promotion.At - (view[Former.Instance]?.State?.ClockOffset ?? TimeSpan.Zero);
        return due > Former.RoleSince && due > Former.SeenAt - ScheduleTolerance && due < Successor.RoleSince;
    }

    bool MatchesSuccessor(ClusterView view, ManagerReport report) =>
        report.Promotion?.Candidate is not { } name
        || report.Members.Any(member => member.Name == name && view.FindMember(member)?.Id == Successor.Instance);

    static string Describe(string manager, ReportedPromotion promotion) =>
        promotion.Cause switch
        {
            PromotionCause.Command => $"It was promoted with {manager}'s promote command.",
            PromotionCause.AutomaticFailover => $"It was an automatic failover by {manager}.",
            PromotionCause.Switchover => $"It was a switchover requested through {manager}.",
            PromotionCause.ScheduledSwitchover =>
                $"A switchover was scheduled in {manager} for {promotion.At.UtcDateTime:HH:mm:ss} UTC.",
            _ => throw new UnreachableException(),
        };
}
