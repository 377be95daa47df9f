using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The circumstances of a repair that a view of the cluster does not show.</summary>
internal sealed record RepairContext(RepairMode Mode, RepairOptions Options)
{
    /// <summary>True if a split is repaired without an approval.</summary>
    public bool IsAutomatic => Mode is RepairMode.Protect;

    public ManagerStatement Managers { get; init; }

    public PodStates Pods { get; init; }

    /// <summary>True if <c>repair: off</c> is set at the top of the configuration.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>True if another replica is the leader, or none is.</summary>
    public bool IsFollower { get; init; }

    /// <summary>True if the view is too old to act on.</summary>
    public bool IsViewOutdated { get; init; }

    public bool IsInMaintenance { get; init; }

    /// <summary>The key of the firing split; null if there is none.</summary>
    public string? Incident { get; init; }

    /// <summary>The user who vetoed the repair of this incident; null if none did.</summary>
    public string? VetoedBy { get; init; }

    /// <summary>The last veto, also of an incident that has ended; null if there is none.</summary>
    public RepairVeto? LastVeto { get; init; }

    /// <summary>The plan for this incident that a person has approved; null if there is none.</summary>
    public ApprovedRepair? Approved { get; init; }

    /// <summary>True if the incident is acknowledged or silenced, so that an announcement would not be sent.</summary>
    public bool IsMuted { get; init; }

    public StandingOrder? Order { get; init; }

    public StoredGaps Gaps { get; init; }

    /// <summary>The plan that is being carried out; null if there is none.</summary>
    public RunningPlan? Running { get; init; }

    /// <summary>The last automatic repair since automation was re-armed; null if there was none.</summary>
    public AutomaticRun? LastRun { get; init; }

    /// <summary>Another cluster that is split or being repaired; null if there is none.</summary>
    public string? OtherCluster { get; init; }

    /// <summary>The findings of <see cref="RepairStateMachine"/> in earlier polls of this incident.</summary>
    public SplitMemory Memory { get; init; } = new();
}

/// <summary>An operator's veto of the repair of an incident.</summary>
/// <param name="Number">The number of vetoes since Primacy has started, including this one.</param>
internal sealed record RepairVeto(string Incident, string By, int Number);

/// <summary>The facts about a split that no single poll shows.</summary>
internal sealed record SplitMemory
{
    /// <inheritdoc cref="RouterWait.HasStayed"/>
    public bool HasRouterStayed { get; init; }

    /// <summary>True if the routers have answered a short time ago, so that a silent one may only be late.</summary>
    public bool HasRecentRouterAnswer { get; init; }

    /// <summary>True if this replica was not always allowed to act, so that another one may have a veto.</summary>
    public bool HasJoinedLate { get; init; }

    /// <summary>True if a primary has had a fence, and has none now.</summary>
    public bool WasReopened { get; init; }

    /// <summary>The primaries that were restarted after they had a fence. A start script may remove it.</summary>
    public EquatableArray<InstanceId> RestartedSinceFence { get; init; }

    /// <summary>The number of automatic plans that this process has started for the split.</summary>
    public int Plans { get; init; }

    /// <summary>Servers whose clients cannot be stopped by SQL, so that they take a plan.</summary>
    public EquatableArray<RepairTarget> BeyondSql { get; init; }

    /// <summary>The reason why the rows of a fenced server are not all exported; null if they are.</summary>
    public Objection? MissingRows { get; init; }
}

/// <summary>A repair that automation has started.</summary>
/// <param name="HasFailed">True if a step failed or its result is unknown.</param>
internal sealed record AutomaticRun(string Incident, DateTimeOffset StartedAt, bool HasFailed)
{
    /// <summary>The time at which it ended without success; null while it runs, and after a success.</summary>
    public DateTimeOffset? GaveUpAt { get; init; }

    /// <summary>The starts of the last repairs of other splits, since automation was re-armed.</summary>
    public EquatableArray<DateTimeOffset> EarlierRepairs { get; init; }

    /// <param name="earlier">The automatic runs before it since automation was re-armed, the newest first.</param>
    public static AutomaticRun Of(RepairRun run, IEnumerable<RepairRun> earlier) =>
        new(run.Incident, run.StartedAt, run.HasFailedStep)
        {
            GaveUpAt = run.State is RepairRunState.Verified ? null : run.EndedAt,
            EarlierRepairs = [.. earlier.ExceptBy([run.Incident], one => one.Incident).Select(one => one.StartedAt)],
        };
}

/// <summary>The person who has approved a plan, and the server that it stops.</summary>
/// <param name="At">The time of the approval; null if it is unknown.</param>
internal sealed record ApprovedRepair(string By, InstanceId Loser, DateTimeOffset? At = null)
{
    /// <summary>Returns null unless the newest run is an operator's, and is about the incident.</summary>
    public static ApprovedRepair? Of(RepairRun? run, string? incident) =>
        run is { IsAutomatic: false } && run.Incident == incident
            ? new(run.Actor.Name, new(run.Loser), run.StartedAt)
            : null;

    /// <summary>Checks for a later promotion or return, whose split the approval has not decided.</summary>
    public bool IsBeforeAnotherPrimary(ClusterView view) =>
        view.Primaries.Any(one => one.LastKnown is { RoleChanged: true } known && known.RoleSince > At)
        || (
            view.Primaries.Any(one => one.Id == Loser && one.State!.IsFenced)
            && view.Primaries.Any(one => !one.State!.IsFenced && one.LastKnown?.StartObservedAt > At)
        );
}

/// <summary>A plan that is being carried out.</summary>
/// <param name="IsVerifying">True if it only waits for its result, and changes no server any more.</param>
internal sealed record RunningPlan(InstanceId Loser, bool IsAutomatic, bool IsVerifying)
{
    /// <summary>Returns null unless the run is in progress.</summary>
    public static RunningPlan? Of(RepairRun? run) =>
        run is { State: RepairRunState.Running } ? new(new(run.Loser), run.IsAutomatic, run.IsVerifying) : null;
}
