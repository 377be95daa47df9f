using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Analysis.Splits;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Repair;
using Primacy.Sites;
using Primacy.Topology;

namespace Primacy;

/// <summary>
/// Derives the next state of a cluster from its current state and new observations. It is pure: the same input always
/// gives the same events.
/// </summary>
internal static class ClusterStateMachine
{
    /// <summary>
    /// Processes the result of a poll. Conflicting primaries have to be confirmed by a second read before a decision is
    /// made.
    /// </summary>
    /// <param name="state">The state after the previous poll.</param>
    public static ClusterStep Step(
        string cluster,
        EquatableArray<Instance> declared,
        ClusterState state,
        ClusterObservations observations,
        DateTimeOffset now,
        ClusterPolicy policy
    )
    {
        var step = Observe(cluster, declared, state, observations, now, policy);
        var toConfirm = Confirmation.FindInstances(step.Assessment, state.Incidents, state.LastKnown);
        return toConfirm.Count > 0 ? step with { InstancesToConfirm = toConfirm } : Decide(step, observations, policy);
    }

    /// <summary>Processes the second read, based on the state after the first one, and always decides.</summary>
    public static ClusterStep Confirm(
        string cluster,
        EquatableArray<Instance> declared,
        ClusterState state,
        ClusterObservations observations,
        DateTimeOffset now,
        ClusterPolicy policy
    ) => Decide(Observe(cluster, declared, state, observations, now, policy), observations, policy);

    static ClusterStep Observe(
        string cluster,
        EquatableArray<Instance> declared,
        ClusterState state,
        ClusterObservations observations,
        DateTimeOffset now,
        ClusterPolicy policy
    )
    {
        state = ClockStep.Apply(state, observations.ClockStep, now);
        observations = ClockStep.Apply(observations, state.LastKnown, now);
        if (RoutineChanges.IsCreatedAgain(state.LastKnown, observations.Newest, now, policy.Incidents))
            state = state with { LastKnown = LastKnownCluster.Empty, DeletedSystem = state.LastKnown.System };
        var previous = state.LastKnown;
        // A single server cannot outvote the former system, but a person has replaced all members by it.
        if (!policy.InPods && declared is [var only] && previous.IsReplacedBy(only.Id))
            previous = previous with { System = null };
        var lastKnown = previous.Update(declared, observations.Newest);
        var view = lastKnown.ToView(cluster, now, declared, observations, policy.InPods);
        // A restarted server no longer counts as the upstream that a standby followed, so this uses the current poll.
        var updated = lastKnown.UpdateFollowedPrimaries(view, previous);
        if (!ReferenceEquals(updated, lastKnown))
        {
            lastKnown = updated;
            view = lastKnown.ToView(cluster, now, declared, observations, policy.InPods);
        }
        var (formerPrimaries, newlyDiverged) = FormerPrimaries.Update(view, previous);
        var divergedMembers = DivergedMemberTracker.Update(view, newlyDiverged);
        if (divergedMembers != view.DivergedMembers)
            view = view.With(divergedMembers);
        EquatableArray<DivergedMember> allDiverged =
            formerPrimaries.Count == 0 ? divergedMembers : [.. divergedMembers, .. formerPrimaries];
        if (allDiverged != lastKnown.DivergedMembers)
            lastKnown = lastKnown with { DivergedMembers = allDiverged };
        var next = state with
        {
            LastKnown = lastKnown,
            FastPollingUntil = FastPolling.Until(state, view, now, policy),
            Fences = ObservedFence.Update(state.Fences, view),
            LastPrimary = LastPrimary.Update(state.LastPrimary, view),
            Writes = PrimaryWrites.Update(state.Writes, view),
            Incidents = ReportedFence.Apply(state.Incidents, state.ReportedFences, view),
        };
        var sites = observations.Sites is { } others
            ? SiteAnalysis.Of(view, others, state.Incidents, policy.Analysis)
            : null;
        var found = Analyzer.Analyze(
            view,
            sites?.Policy ?? policy.Analysis,
            OpenSplit.HistoryOf(state.Incidents, view)
        );
        var poll = new PassInput(view, next, state.Incidents, sites, policy.Incidents, observations.IsStarting);
        var assessment = Passes.Amend(found, poll);
        var outage = Passes.FenceOutageAfter(assessment, poll);
        if (outage != next.FenceOutage)
            next = next with { FenceOutage = outage };
        return new(next, view, assessment, [], [], EvidenceRequests.Of(view)) { Sites = sites };
    }

    static ClusterStep Decide(ClusterStep step, ClusterObservations observations, ClusterPolicy policy)
    {
        var now = step.View.At;
        var assessment = Passes.ForIncidents(
            step.Assessment,
            new(step.View, step.State, step.State.Incidents, step.Sites, policy.Incidents, observations.IsStarting)
        );
        // The members of a site need the same time to follow a promotion at another site.
        var database = step.Sites?.View ?? step.View;
        var settlingSince = Story.SettlingSince(step.State.SettlingSince, step.State.Incidents, assessment, database);
        var (incidents, events) = IncidentTracker.Step(
            step.State.Incidents,
            step.View.Cluster,
            assessment,
            new Story(step.View, assessment, settlingSince, policy.Incidents) { Before = step.State.Incidents },
            step.State.LastPolledAt,
            now,
            policy.Incidents
        );
        var state = step.State with
        {
            LastKnown = OutdatedPrimary.Remember(step.State.LastKnown, step.Assessment, step.View),
            Incidents = incidents,
            LastPolledAt = now,
            SettlingSince = settlingSince,
        };
        if (events.Count > 0)
        {
            state = state with { FastPollingUntil = now + policy.FastPollingDuration };
            events = [.. events.Select(one => one with { Incident = one.Incident.WithKept(step.View) })];
            events = [.. events.Select(one => UnusedPrimary.AddToResolution(one, step.View))];
        }
        return CurrentAdvice.AddCorrection(
            step with
            {
                State = state,
                Events = events,
                FastInterval = FastPolling.IntervalAt(state, now, policy),
            }
        );
    }
}

/// <summary>The result of one poll. The caller persists it before acting on it.</summary>
/// <param name="Events">Incident events to store and then to notify.</param>
/// <param name="InstancesToConfirm">
/// If not empty, no decision was made yet: read these instances again and call <see
/// cref="ClusterStateMachine.Confirm"/>.
/// </param>
/// <param name="EvidenceRequests">Additional evidence to collect, most urgent first.</param>
internal sealed record ClusterStep(
    ClusterState State,
    ClusterView View,
    Assessment Assessment,
    EquatableArray<IncidentEvent> Events,
    EquatableArray<InstanceId> InstancesToConfirm,
    EquatableArray<EvidenceRequest> EvidenceRequests
)
{
    /// <summary>The analysis together with the other sites of the database; null if it never had any.</summary>
    public SiteAnalysis? Sites { get; init; }

    /// <summary>The interval during fast polling; otherwise null.</summary>
    public TimeSpan? FastInterval { get; init; }

    /// <summary>Returns the time until the next poll, given the configured interval.</summary>
    public TimeSpan NextInterval(TimeSpan usual) => FastInterval is { } fast && fast < usual ? fast : usual;
}
