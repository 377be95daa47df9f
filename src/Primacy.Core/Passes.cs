using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Repair;
using Primacy.Sites;
using Primacy.Topology;

namespace Primacy;

/// <summary>Amends the findings by a rule that needs more than one view. It never chooses a primary.</summary>
internal delegate Assessment Pass(Assessment found, PassInput poll);

/// <summary>The inputs of all passes.</summary>
/// <param name="State">The state with the observations of this poll.</param>
/// <param name="Open">The incidents that were pending or firing before this poll.</param>
/// <param name="Sites">Null if the database never had another site.</param>
/// <param name="IsStarting">True while Primacy itself still waits for the first answers.</param>
internal readonly record struct PassInput(
    ClusterView View,
    ClusterState State,
    EquatableArray<Incident> Open,
    SiteAnalysis? Sites,
    IncidentPolicy Policy,
    bool IsStarting
);

/// <summary>The passes after the analyzer, in their order.</summary>
internal static class Passes
{
    /// <summary>Their result is the assessment of the poll, which pages, metrics and repairs use.</summary>
    static readonly Pass[] OfAssessment =
    [
        // Reports an outage if an unreachable primary was writing steadily, and no standby has received anything since.
        // Adds that its archiving was failing. The view no longer has these facts once the primary is gone.
        (found, poll) => poll.State.LastPrimary?.Apply(found, poll.View) ?? found,
        // Adds conflicts between sites, and withholds "healthy" until the other site has been checked.
        // Two sites with one primary each look healthy one at a time.
        (found, poll) => poll.Sites?.Apply(found, poll.View) ?? found,
        // Records that a primary which may have commits of its own has left the split.
        // Its commits are no longer counted, so the count must not be reported as final.
        (found, poll) => SplitLoss.NoteFormerSides(found, poll.Open),
        // Marks a fenced primary on which clients still commit, or whose count of commits is out of date.
        // Only a comparison of polls shows whether a fence works.
        (found, poll) => ObservedFence.Apply(found, poll.State.Fences, poll.View),
        // Says that only new sessions fail at an address, if the primary is written to meanwhile.
        // Only a comparison of polls shows that.
        (found, poll) => poll.State.Writes?.Apply(found, poll.Open, poll.View) ?? found,
        // Without an address to ask, warns if clients wrote steadily until the primary changed, and none has since.
        // A new primary that no client reaches looks like an idle one.
        (found, poll) => UnusedPrimary.Apply(found, poll.Open, poll.View),
        // Reports writes-blocked if clients fail on a fenced primary while none commits on the writable one.
        // It must follow ObservedFence, whose marks show which primary is the only writable one.
        (found, poll) => FenceOutageAfter(found, poll)?.Apply(found, poll.View) ?? found,
    ];

    /// <summary>They change only the findings from which incidents are derived.</summary>
    static readonly Pass[] OfIncidents =
    [
        // Adds protection-reduced, which comes from ProtectionTracker instead of a detector, but needs an incident too.
        (found, poll) => WithProtection(found, poll.State),
        // Removes the findings that are expected while Primacy starts, or members are created, replaced or stopped on
        // purpose. Planned work must not cause an alert, also none about protection, so this follows that pass.
        (found, poll) => RoutineChanges.Apply(found, poll.Open, poll.View, poll.Policy, poll.IsStarting),
        // Keeps a split open while one of its primaries does not respond, but may return or still accept writes.
        // A container that returns as a primary again and again is one incident.
        (found, poll) => UnsettledSplit.Apply(found, poll.Open, poll.View, poll.Policy.RestartTime),
    ];

    /// <summary>Returns the assessment of a poll, given the analyzer's.</summary>
    public static Assessment Amend(Assessment found, PassInput poll) => Run(OfAssessment, found, poll);

    /// <summary>Returns the findings from which incidents are derived, given the assessment of a poll.</summary>
    public static Assessment ForIncidents(Assessment found, PassInput poll) => Run(OfIncidents, found, poll);

    /// <summary>Returns the failures of clients at a fence, including those of this poll.</summary>
    public static FenceOutage? FenceOutageAfter(Assessment found, PassInput poll) =>
        FenceOutage.Update(poll.State.FenceOutage, found, poll.Open, poll.View);

    static Assessment Run(Pass[] passes, Assessment found, PassInput poll)
    {
        foreach (var pass in passes)
            found = pass(found, poll);
        return found;
    }

    /// <summary>Adds the finding about protection if it can open or continue an incident.</summary>
    static Assessment WithProtection(Assessment assessment, ClusterState state) =>
        state.ProtectionWarning is Detection.Present || state.Incidents.Count > 0
            ? assessment with
            {
                Findings =
                [
                    .. assessment.Findings,
                    new(VerdictCode.ProtectionReduced, state.ProtectionWarning ?? ProtectionTracker.NotChecked),
                ],
            }
            : assessment;
}
