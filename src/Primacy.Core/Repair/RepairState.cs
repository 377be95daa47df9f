using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// The state of repairs in a cluster between two steps. It is not stored: fences are found on the servers, and runs and
/// instructions in the journal.
/// </summary>
/// <param name="Split">The split that automation follows; null if there is none.</param>
internal sealed record RepairState(FollowedSplit? Split, EquatableArray<ServerRepair> Servers)
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static RepairState Initial { get; } = new(null, []);

    /// <summary>The effects that have begun, and whose results are missing.</summary>
    public EquatableArray<RepairEffect> Pending { get; init; }

    /// <summary>The approved plan; null if there is none.</summary>
    public PlanRun? Run { get; init; }

    public RouterReplacement Routers { get; init; } = new();

    /// <summary>The last gap that each member has begun at its promotion, before a poll has shown that.</summary>
    public EquatableArray<EffectResult> BegunGaps { get; init; }

    /// <summary>Checks for a standby that is to be attached in pgpool, or was in the last step.</summary>
    public bool FollowsDetachedStandby(ClusterView view, RepairMode mode) =>
        Servers.Any(one => one.DetachedSince is not null)
        || (mode is RepairMode.Protect && DetachedStandby.FindAll(view).Any(one => one.Router.CanBeMoved));

    /// <summary>Checks for a gap in sequences that has failed, and is tried again.</summary>
    public bool RetriesGap(ClusterView view, RepairOptions options) =>
        Servers.Any(one =>
            one.Last(RepairAction.LeaveGap) is { } last
            && SequenceGaps.IsWanted(view, one.Server.Instance, options, last)
        );

    /// <summary>Checks for a gap that is missing, and has an alert whose receivers do not know that yet.</summary>
    public bool HasGapToNotify(ClusterView view, IEnumerable<Incident> incidents, IEnumerable<Incident> losses) =>
        Servers.Any(one =>
            SequenceGaps.FindAlertToNotify(one.Last(RepairAction.LeaveGap), view, incidents, losses) is not null
        );

    /// <summary>
    /// Returns the member whose fence may show already, but is not verified yet; null if there is none.
    /// </summary>
    public InstanceId? FindUnverified() =>
        Servers
            .FirstOrDefault(one =>
                one.Phase is LoserPhase.Fencing
                || (
                    one.Last(RepairAction.Tighten) is null
                    && Pending.Any(effect => (effect.Action, effect.Server) == (RepairAction.Tighten, one.Server))
                )
            )
            ?.Server.Instance;
}

/// <summary>The decisions of automation about one incident.</summary>
internal sealed record FollowedSplit(string Incident, bool IsShadow)
{
    public AutomationCountdown Countdown { get; init; } = new();

    public DateTimeOffset AnnouncedAt { get; init; }

    public RouterWait Router { get; init; }

    /// <summary>The last poll with a fresh report of every router; null if there was none.</summary>
    public DateTimeOffset? RoutersAnsweredAt { get; init; }

    public bool WasForbidden { get; init; }

    /// <summary>The postmasters that have had a fence.</summary>
    public EquatableArray<RepairTarget> Fenced { get; init; }

    /// <inheritdoc cref="SplitMemory.Plans"/>
    public int Plans { get; init; }

    /// <summary>True from the start of a plan until it gives up, and once shadow mode has recorded an action.</summary>
    public bool IsClosed { get; init; }

    public bool AwaitsDelivery => Countdown is { Announced.Effect: not null, NotifiedFor: null };
}

/// <summary>The state of one postmaster in a repair.</summary>
internal sealed record ServerRepair(RepairTarget Server)
{
    public LoserPhase Phase { get; init; }

    /// <summary>The split that its attempts belong to; null before its first one.</summary>
    public string? Incident { get; init; }

    /// <summary>True once a plan has had it as its loser.</summary>
    public bool WasInPlan { get; init; }

    /// <summary>The time since which it is a <see cref="DetachedStandby"/> that Primacy would attach.</summary>
    public DateTimeOffset? DetachedSince { get; init; }

    /// <summary>True if this process has tried to set or verify its fence, and has reported the result.</summary>
    public bool IsFenceTried => WasInPlan || Attempts.Any(one => one.Result.Effect.IsVerified);

    /// <summary>True if pgpool was moved after the last attempt to set or verify its fence.</summary>
    public bool IsMovedSinceFence =>
        Attempts.LastOrDefault(one => one.Action is RepairAction.MoveRouter || one.Result.Effect.IsVerified)
            is { Action: RepairAction.MoveRouter, Status: EffectStatus.Done };

    /// <summary>The last attempt of each action.</summary>
    public EquatableArray<Attempt> Attempts { get; init; }

    /// <summary>The last attempt to set its fence; null if there was none.</summary>
    public Attempt? LastFence =>
        Attempts.LastOrDefault(one => one.Action is RepairAction.UrgentFence or RepairAction.Fence);

    public Attempt? Last(RepairAction action) => Attempts.FirstOrDefault(one => one.Action == action);

    /// <summary>
    /// Forgets the attempts of an earlier split, which say nothing about this fence and these rows. A gap in sequences
    /// belongs to the promotion.
    /// </summary>
    public ServerRepair During(string? incident) =>
        incident is null || incident == Incident ? this
        : Incident is null ? this with { Incident = incident }
        : new(Server)
        {
            Incident = incident,
            Attempts = [.. Attempts.Where(one => one.Action is RepairAction.LeaveGap)],
        };

    /// <summary>Without a fence, clients may write more than was saved, and a count need not show that.</summary>
    public ServerRepair WithoutSavedRows() =>
        this with
        {
            Attempts =
            [
                .. Attempts.Where(one => one.Action is not (RepairAction.Export or RepairAction.MoveSequences)),
            ],
        };

    public ServerRepair After(Attempt attempt) =>
        this with
        {
            Attempts = [.. Attempts.Where(one => one.Action != attempt.Action), attempt],
        };
}

/// <summary>An effect that has ended.</summary>
internal sealed record Attempt(EffectResult Result, DateTimeOffset EndedAt)
{
    public RepairAction Action => Result.Effect.Action;

    public EffectStatus Status => Result.Status;

    /// <summary>True for a failure that is not notified yet, such as one that the next attempt may correct.</summary>
    public bool IsTolerated { get; init; }

    /// <summary>The number of attempts of this action that have failed in a row, including this one.</summary>
    public int Failures { get; init; }
}

/// <summary>The phases of a server that loses a split.</summary>
internal enum LoserPhase
{
    /// <summary>
    /// Leads to Fencing for an urgent fence or a standing order, and to Announced when another decision has stood for 3
    /// s.
    /// </summary>
    Open,

    /// <summary>
    /// After the veto time, leads to Fencing. Returns to Open if another server loses, or automation declines.
    /// </summary>
    Announced,

    /// <summary>
    /// Sets the fence by SQL and moves pgpool, or completes a fence that was only found. A failure returns to Open,
    /// with another attempt in 2 s.
    /// </summary>
    Fencing,

    /// <summary>
    /// Ends held commits, exports the rows and moves the sequences. Leads to Saved, Leaking or Lifting.
    /// </summary>
    Fenced,

    /// <summary>
    /// Also closes the databases, and returns to Fenced. If SQL can do no more, a plan runs stopCommand after the veto
    /// time.
    /// </summary>
    Leaking,

    /// <summary>
    /// Ends held commits. A plan rejoins the server once the veto time has passed and it reaches the kept primary.
    /// </summary>
    Saved,

    /// <summary>
    /// An approval leads here from every phase. The next phase is the one that the server shows after the plan.
    /// </summary>
    InPlan,

    /// <summary>Lifts a fence that has lost its reason, and returns to Open.</summary>
    Lifting,
}

/// <summary>Everything that a step depends on, besides the state.</summary>
/// <param name="FindActions">Returns the actions for a case; null while they are being checked.</param>
internal sealed record RepairInputs(
    ClusterView View,
    Assessment Assessment,
    EquatableArray<Incident> Incidents,
    RepairContext Context,
    Func<RepairCase, AvailableActions?> FindActions
)
{
    /// <summary>The losses whose alerts are firing.</summary>
    public EquatableArray<Incident> Losses { get; init; }

    /// <summary>The effects that have ended since the last step.</summary>
    public EquatableArray<EffectResult> Results { get; init; }

    public PlanInputs Plan { get; init; } = PlanInputs.None;

    /// <summary>True if a receiver has accepted the last announcement.</summary>
    public bool IsAnnouncementDelivered { get; init; }

    /// <summary>True if an operator has re-armed automation since the last step.</summary>
    public bool IsRearmed { get; init; }
}

/// <summary>The result of a step. Neither the state nor an effect counts before all entries are written.</summary>
internal sealed record RepairStep(
    RepairState State,
    EquatableArray<RepairLogEntry> Entries,
    EquatableArray<RepairEffect> Effects
);
