namespace Primacy.Repair;

/// <summary>The actions that are available for a repair.</summary>
/// <param name="BranchRecording">Recording of the WAL that only the losing primary has.</param>
/// <param name="Fences">Fencing methods, least invasive first.</param>
internal sealed record AvailableActions(ActionAvailability BranchRecording, EquatableArray<AvailableFence> Fences)
{
    /// <summary>Ways to make the fenced server a standby, the preferred one first.</summary>
    public EquatableArray<AvailableRejoin> Rejoins { get; init; }

    /// <summary>
    /// The availability of each way to rejoin, or of the fence that it continues if only that is missing.
    /// </summary>
    public IEnumerable<ActionAvailability> RejoinRequirements =>
        from way in Rejoins
        let fence = Fences.FirstOrDefault(one => one.Name == way.Fence)
        select way.Availability is ActionAvailability.Possible && fence is not null
            ? fence.Availability
            : way.Availability;

    /// <summary>The reason why a way to rejoin would fail after this particular fork; null if none is known.</summary>
    public ActionAvailability.Impossible? RejoinObstacle =>
        Rejoins.Select(way => way.Obstacle).FirstOrDefault(one => one is not null);

    /// <summary>Making the router send writes to the primary to keep.</summary>
    public ActionAvailability Router { get; init; } = ActionAvailability.NotApplicable;

    /// <inheritdoc cref="RepairOptions.MovesSequences"/>
    public bool MovesSequences { get; init; }

    /// <summary>The reason why a restart is not offered, such as its failure; null if there is none.</summary>
    public ActionAvailability.Impossible? RestartObstacle { get; private init; }

    /// <summary>The reason why no retry would save the WAL: it is gone, or does not fit. Otherwise null.</summary>
    public ActionAvailability.Impossible? SavingObstacle =>
        BranchRecording is ActionAvailability.Impossible no && (no.LacksSpace || no.IsWalRemoved) ? no : null;

    /// <summary>The slow check without which there can be no plan; null if there is none.</summary>
    public ActionAvailability.Impossible? AwaitedCheck =>
        FindUnknown([BranchRecording])
        ?? AwaitedBlock
        ?? (
            Fences.Any(fence => fence.Availability is ActionAvailability.Possible)
                ? null
                : FindUnknown(Fences.Select(fence => fence.Availability))
        );

    /// <summary>The slow check of the fence that only blocks writes. It does not justify a harsher one.</summary>
    public ActionAvailability.Impossible? AwaitedBlock =>
        CanBlockWrites
            ? null
            : FindUnknown(Fences.Where(one => one.Effect is FenceEffect.BlocksWrites).Select(one => one.Availability));

    /// <summary>
    /// True if automation may be waiting for a slow check. While a rejoin waits for the end of a partition, it is more
    /// urgent to notice that end.
    /// </summary>
    public bool NeedsMoreTime =>
        AwaitedCheck is not null
        || (
            Rejoins.All(way => way.WaitReason is null)
            && FindUnknown([Router, .. Fences.Select(one => one.Availability), .. RejoinRequirements]) is not null
        );

    public bool CanBlockWrites =>
        Fences.Any(fence => fence is { Effect: FenceEffect.BlocksWrites, Availability: ActionAvailability.Possible });

    public static ActionAvailability.Impossible? FindUnknown(IEnumerable<ActionAvailability> ways) =>
        ways.OfType<ActionAvailability.Impossible>().FirstOrDefault(one => one.IsUnknown);

    /// <summary>
    /// Replaces the results of slow checks by earlier ones for the same servers. Each step checks again before it acts.
    /// </summary>
    public AvailableActions OrEarlier(AvailableActions earlier)
    {
        return this with
        {
            BranchRecording = StandsIn(earlier.BranchRecording, BranchRecording)
                ? earlier.BranchRecording
                : BranchRecording,
            Router = StandsIn(earlier.Router, Router) ? earlier.Router : Router,
            Fences =
            [
                .. Fences.Zip(
                    earlier.Fences,
                    (now, before) => StandsIn(before.Availability, now.Availability) ? before : now
                ),
            ],
            Rejoins =
            [
                .. Rejoins.Zip(
                    earlier.Rejoins,
                    (now, before) => StandsIn(before.Availability, now.Availability) ? before : now
                ),
            ],
        };

        static bool StandsIn(ActionAvailability before, ActionAvailability now) =>
            FindUnknown([now]) is not null && FindUnknown([before]) is null;
    }

    /// <summary>
    /// Keeps only a fence that ends the server, for one whose fence by SQL leaks; null if there is none. No export has
    /// its last rows, so it is not rejoined.
    /// </summary>
    /// <param name="obstacle">The reason why it must not be rejoined afterwards; null if there is none.</param>
    public AvailableActions? OnlyStop(ActionAvailability.Impossible? obstacle = null) =>
        Fences.FirstOrDefault(fence =>
            fence is { Effect: FenceEffect.EndsServer, Availability: ActionAvailability.Possible }
        )
            is { } stop
            ? this with
            {
                RestartObstacle = obstacle ?? RestartObstacle,
                Fences = [stop],
                Rejoins = [],
            }
            : null;

    /// <summary>
    /// Leaves the restart and the rejoin to a manager in Kubernetes, if writes can be blocked until it acts. A deleted
    /// pod would return later than one that the manager rewinds. Configured commands stay.
    /// </summary>
    public AvailableActions LeftTo(string? manager) =>
        manager is not null && CanBlockWrites
            ? this with
            {
                Fences = [.. Fences.Where(fence => fence.Effect is not FenceEffect.RestartsServer)],
                Rejoins = [.. Rejoins.Where(way => way is { IsManagersOwn: false, ReplacesPods: false })],
            }
            : this;

    /// <summary>Leaves out whatever stops the server, if its writes can be blocked instead.</summary>
    public AvailableActions KeptRunning(ActionAvailability.Impossible obstacle) =>
        CanBlockWrites
            ? this with
            {
                RestartObstacle = obstacle,
                Fences =
                [
                    .. Fences.Where(fence =>
                        fence is { Effect: FenceEffect.BlocksWrites } or { Availability: ActionAvailability.Impossible }
                    ),
                ],
                Rejoins = [],
            }
            : this;

    /// <summary>Leaves out the fences that restart the server, after it has returned from one as a primary.</summary>
    public AvailableActions WithoutRestart(ActionAvailability.Impossible failure) =>
        this with
        {
            RestartObstacle = failure,
            Fences =
            [
                .. Fences.Select(one =>
                    one.Effect is FenceEffect.RestartsServer ? one with { Availability = failure } : one
                ),
            ],
        };
}

/// <summary>Effect of a fence.</summary>
internal enum FenceEffect
{
    /// <summary>The server keeps running without accepting writes.</summary>
    BlocksWrites,

    /// <summary>The server stops; its role after a restart depends on whatever starts it.</summary>
    EndsServer,

    /// <summary>The server stops and is started again, which may replace its data.</summary>
    RestartsServer,
}

/// <summary>A fencing method and whether it can be used on a particular server.</summary>
internal sealed record AvailableFence(string Name, FenceEffect Effect, ActionAvailability Availability);

/// <summary>A way to make a fenced server a standby, and whether it can be used on a particular server.</summary>
/// <param name="Fence">The name of the fence that it continues; null if it works after any.</param>
internal sealed record AvailableRejoin(string Name, string? Fence, ActionAvailability Availability)
{
    /// <summary>True if it keeps no copy of the old data, and so may only be used if clients lose nothing.</summary>
    public bool IsLosslessOnly { get; init; }

    /// <inheritdoc cref="AvailableActions.RejoinObstacle"/>
    public ActionAvailability.Impossible? Obstacle { get; init; }

    /// <summary>The reason why its result would not last at the moment, as in a partition; null if it would.</summary>
    public string? WaitReason { get; init; }

    /// <summary>True if it only waits for what its fence has set off, so that nothing is left to refuse.</summary>
    public bool IsPassive { get; init; }

    /// <summary>True if its fence also replaces the pods that side with the loser.</summary>
    public bool ReplacesPods { get; init; }

    /// <summary>True if the HA manager rejoins the server by itself, as soon as it runs there.</summary>
    public bool IsManagersOwn { get; init; }
}

/// <summary>Availability of an action on a particular server. Determining it has no side effects.</summary>
internal abstract record ActionAvailability
{
    ActionAvailability() { }

    /// <summary>The action does not apply to this kind of server.</summary>
    public static ActionAvailability NotApplicable { get; } = new Inapplicable();

    /// <summary>The action can be used.</summary>
    /// <param name="Description">
    /// What the action does and its side effects, in sentences: "Deletes the pod db-0."
    /// </param>
    /// <param name="Precondition">
    /// Conditions to verify before the action, in addition to the target: "The pod's UID is 0af3…". They are part of
    /// what an operator approves, so they must not change without a reason.
    /// </param>
    public sealed record Possible(string Description, string Precondition) : ActionAvailability;

    /// <summary>The action cannot be used.</summary>
    /// <param name="Reason">The reason, as a sentence.</param>
    /// <param name="Remedy">What would make it available, as a sentence.</param>
    public sealed record Impossible(string Reason, string Remedy) : ActionAvailability
    {
        /// <summary>True if its check was too slow. It is not used, but nothing shows that it would fail.</summary>
        public bool IsUnknown { get; init; }

        /// <summary>True if the reason is the free space of Primacy's own disk.</summary>
        public bool LacksSpace { get; init; }

        /// <summary>True if WAL after the fork is neither on the server nor saved.</summary>
        public bool IsWalRemoved { get; init; }
    }

    sealed record Inapplicable : ActionAvailability;
}
