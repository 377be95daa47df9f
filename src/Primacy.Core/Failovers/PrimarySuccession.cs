using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>
/// Follows the undisputed primary of a cluster from one member to the next. It only needs the steps in which more than
/// positions have changed.
/// </summary>
internal sealed record PrimarySuccession
{
    public static PrimarySuccession None { get; } = new();

    /// <summary>The last undisputed primary, as last observed in that role; null if none is known.</summary>
    public LastKnownState? Primary { get; private init; }

    /// <summary>The number of failovers since <see cref="From"/>.</summary>
    public long Failovers { get; private init; }

    /// <summary>True if there was a split since <see cref="Primary"/> was undisputed.</summary>
    public bool WasSplit { get; private init; }

    /// <summary>
    /// The first failed probe of <see cref="Primary"/>, as the end of a sentence; null while it responds.
    /// </summary>
    public string? FirstFailure { get; private init; }

    /// <summary>The timeline history of <see cref="Primary"/>; null if it was not read.</summary>
    Lineage? Lineage { get; init; }

    /// <summary>The synchronous commits of <see cref="Primary"/>; null if they are not known to be.</summary>
    public SynchronousCommits? Synchronous { get; private init; }

    /// <summary>The primary if it was undisputed in the last step; otherwise null.</summary>
    public InstanceId? Undisputed { get; private init; }

    /// <summary>The latest failover, whose cause may still be reported.</summary>
    FailoverAttribution? Latest { get; init; }

    /// <summary>Continues from a stored state, so that a failover during a restart of Primacy is recorded.</summary>
    public static PrimarySuccession From(ClusterState state)
    {
        var primaries = state.LastKnown.Instances.Where(one =>
            one is { Role: ServerRole.Primary, SameServerAs: null } && one.System == state.LastKnown.System
        );
        if (IsSplit(state))
            return None;
        return state.Incidents.FirstOrDefault(one => one.Code is VerdictCode.OutdatedPrimary) is { } outdated
            ? new()
            {
                Primary = primaries.MaxBy(one =>
                    (!outdated.Verdict.Subjects.Contains(one.Instance), one.Timeline?.Value, one.SeenAt)
                ),
            }
            : new() { Primary = primaries.MaxBy(one => one.SeenAt) };
    }

    /// <summary>
    /// Returns the succession after a step, and the record of the failover that the step completes or explains.
    /// </summary>
    public (PrimarySuccession Next, IncidentEvent? Failover) After(
        ClusterStep step,
        EquatableArray<CatchUpReceipt> receipts = default
    )
    {
        var view = step.View;
        if (IsDeleted(step.State))
            return None.After(step);
        var former = Primary is null ? null : view[Primary.Instance];
        var isOutdated = step.Assessment.Of(VerdictCode.OutdatedPrimary) is Detection.Present;
        var current = this with
        {
            Primary = former?.LastKnown switch
            {
                { Role: ServerRole.Primary } known when known.System == Primary!.System => known,
                { Role: ServerRole.Standby, OtherRoleSeenAt: { } seen } => Primary! with { SeenAt = seen },
                _ => Primary,
            },
            Undisputed = null,
            WasSplit = WasSplit || IsSplit(step.State),
            FirstFailure = FirstFailure ?? (former?.Newest?.Failure is null ? null : former.NoAnswerReason),
        };
        if (IsSplit(step.State) || isOutdated || view.Primaries is not [var only] || !current.IsSuccessor(view, only))
            return current.WithCause(view);
        var next = new PrimarySuccession
        {
            Primary = only.LastKnown,
            Failovers = Failovers,
            Latest = Latest,
            Lineage = Lineage.Of(view, only),
            Synchronous = SynchronousCommits.After(IsOtherServer(only) ? null : Synchronous, only.State, view.At),
            Undisputed = only.Id,
        };
        if (!IsOtherServer(only) || current.Primary is not { } last)
            return next.WithCause(view);
        var branch = LiveBranch.Of(last) with { Lineage = Lineage, Synchronous = Synchronous };
        var loss = current.WasSplit ? null : CatchUpReceipt.AddTo(branch.AbandonFor(view, only), receipts);
        var observed = FailoverRecord.Of(current, view, only, loss);
        var latest = new FailoverAttribution(observed, last, only.LastKnown!).After(view);
        var failover = new IncidentEvent(IncidentEventKind.Resolved, view.At, latest.Record);
        return (next with { Failovers = Failovers + 1, Latest = latest }, failover);
    }

    /// <summary>Forgets the last primary, because the next one takes over from another site.</summary>
    public PrimarySuccession AsStandbySite() => new() { Failovers = Failovers };

    (PrimarySuccession Next, IncidentEvent? Change) WithCause(ClusterView view) =>
        Latest?.After(view) is { } latest && latest.Cause != Latest.Cause
            ? (this with { Latest = latest }, new IncidentEvent(IncidentEventKind.Changed, view.At, latest.Record))
            : (this, null);

    /// <summary>A server that was only renamed in the configuration has the same start time and timeline.</summary>
    bool IsOtherServer(Member member) =>
        Primary is { } former
        && former.Instance != member.Id
        && (former.StartedAt, former.Timeline) != (member.State!.StartedAt, member.State.Timeline);

    /// <summary>
    /// A fenced primary takes over from no other. An old primary that returns while its successor does not respond
    /// lacks the successor's writes.
    /// </summary>
    bool IsSuccessor(ClusterView view, Member only) =>
        view.Members.All(member => member.Newest is { })
        && !(only.State is { IsFenced: true } && IsOtherServer(only))
        && (
            WasSplit
            || Primary is { IsOutdated: true }
            || (Primary?.Timeline).MayBeAtMost(only.State!.Timeline)
            || view[Primary!.Instance] is not { State: null }
        );

    /// <summary>The first primary of a new cluster takes over from no other.</summary>
    bool IsDeleted(ClusterState state) =>
        Primary is { System: var system } && system == state.DeletedSystem && system != state.LastKnown.System;

    static bool IsSplit(ClusterState state) =>
        state.Incidents.Any(incident => incident.Code is VerdictCode.MultiplePrimaries);
}
