using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Finds every abandoned branch of a cluster. It follows each primary that was observed, and each timeline that a
/// history shows, until another primary has replaced it. How that happened does not matter.
/// </summary>
internal sealed record BranchTracker
{
    /// <summary>The time to wait for the history of a new primary, which has the exact fork.</summary>
    static readonly TimeSpan HistoryTimeout = TimeSpan.FromSeconds(5);

    /// <summary>After a longer time without an answer, clients may have come and gone.</summary>
    static readonly TimeSpan ProbeGapMax = TimeSpan.FromSeconds(15);

    public static BranchTracker None { get; } = new();

    public EquatableArray<LiveBranch> Branches { get; init; }

    /// <summary>
    /// The oldest timeline that had a primary when the cluster was first seen. Earlier forks are ignored.
    /// </summary>
    public TimelineId? FirstTimeline { get; init; }

    /// <summary>The histories whose forks are accounted for, without those that another one contains.</summary>
    public EquatableArray<Lineage> Histories { get; init; }

    /// <summary>The only primary, if no other one has a claim; otherwise null.</summary>
    public InstanceId? Undisputed { get; private init; }

    /// <summary>The start of the wait for a history; null if nothing waits.</summary>
    public DateTimeOffset? WaitingSince { get; private init; }

    /// <summary>True if <see cref="From"/> would restore it, so that the journal need not store it.</summary>
    public bool IsDerivable => Histories is [] && Branches is [] or [{ Timeline.Value: 1 }];

    /// <summary>Continues from the last known primaries, if no tracker was stored.</summary>
    public static BranchTracker From(ClusterState state)
    {
        var isDisputed = state.Incidents.Any(one =>
            one.Code is VerdictCode.MultiplePrimaries or VerdictCode.OutdatedPrimary
        );
        var primaries = state
            .LastKnown.Instances.Where(one => one is { Role: ServerRole.Primary, SameServerAs: null })
            .Where(one => one.System == state.LastKnown.System)
            .OrderByDescending(one => one.SeenAt)
            .Take(isDisputed ? int.MaxValue : 1)
            .Select(one =>
                LiveBranch.Of(one) with
                {
                    Lineage = one.Timeline is { Value: 1 } first ? new(first, []) : null,
                }
            )
            .ToEquatableArray();
        return new() { Branches = primaries, FirstTimeline = primaries.Min(one => one.Timeline) };
    }

    /// <summary>Checks whether a step is due although nothing has changed.</summary>
    public bool IsWaitOver(DateTimeOffset now) => (now - WaitingSince)?.Duration() >= HistoryTimeout;

    /// <summary>Checks for a change beyond positions, which the last known state has, too.</summary>
    public bool DiffersFrom(BranchTracker stored) =>
        Histories != stored.Histories || !Branches.Select(IdentityOf).SequenceEqual(stored.Branches.Select(IdentityOf));

    /// <summary>Checks whether the branch of a loss has a primary again, whose fate is not decided.</summary>
    public bool IsLive(Loss loss) =>
        Undisputed is null && Branches.Any(one => one.Instance == loss.Instance && one.Timeline == loss.Timeline);

    /// <summary>Returns the tracker after a step, and the branches that are abandoned now.</summary>
    /// <param name="before">The state before the step, which has the last position of a replaced primary.</param>
    /// <param name="undisputed">The only primary, if no other one has a claim.</param>
    public (BranchTracker Next, EquatableArray<Loss> Abandoned) After(
        LastKnownCluster before,
        ClusterStep step,
        InstanceId? undisputed
    )
    {
        var view = step.View;
        var split = step.State.Incidents.FirstOrDefault(one => one.Code is VerdictCode.MultiplePrimaries);
        var newest = split ?? step.Events.Select(one => one.Incident).LastOrDefault(one => one.Verdict.Split is { });
        var next = WithoutOtherSystems(step);
        next = next with
        {
            Branches = [.. next.Branches.Select(branch => Refresh(branch, before, view))],
            FirstTimeline = next.FirstTimeline ?? view.Primaries.Min(one => one.State?.Timeline),
            Undisputed = undisputed,
            WaitingSince = null,
        };
        next = view.Primaries.Aggregate(next, (tracker, primary) => tracker.WithPrimary(view, primary));
        next = view.Standbys.Aggregate(next, (tracker, standby) => tracker.WithStranded(view, standby));
        var branches = next.Branches.Select(branch => WithSplit(branch, newest)).ToList();
        List<Loss> abandoned = [];
        foreach (var branch in branches.FindAll(one => !view.Primaries.Any(primary => Writes(primary, one))))
        {
            var continuing = view.Primaries.FirstOrDefault(primary => branch.IsContinuedBy(view, primary));
            var heir = continuing ?? (undisputed is { } id ? view[id] : FindHeir(branch, view, split));
            if (heir is null)
                continue;
            if (AwaitsHistory(view, heir))
            {
                next = next with { WaitingSince = WaitingSince ?? view.At };
                continue;
            }
            branches.Remove(branch);
            if (continuing is null)
                abandoned.Add(branch.AbandonFor(view, heir, FindForkOfTwin(branch, view, heir)));
            else
                branches = branches.ConvertAll(one => Writes(heir, one) ? one.Continuing(branch) : one);
        }
        if (undisputed is not null && branches is [var kept])
            branches = [kept with { Split = null }];
        return (next with { Branches = [.. branches] }, [.. abandoned]);
    }

    /// <summary>
    /// Returns the start of a branch that only looks like an ancestor of the heir; otherwise null. Two promotions at
    /// one position have the same history, but a timeline that began after the heir's cannot be its ancestor.
    /// </summary>
    Lsn? FindForkOfTwin(LiveBranch branch, ClusterView view, Member heir)
    {
        if (
            branch.Lineage is not { Switches: [.., var start] }
            || view[branch.Instance]?.LastKnown is not { OtherRoleSeenAt: { } standbyUntil } promoted
            || !branch.IsWrittenBy(promoted)
            || standbyUntil < promoted.StartObservedAt
            || Lineage.Of(view, heir) is not { } lineage
        )
            return null;
        var looksLikeAncestor = lineage.Switches.Any(left => lineage.Before(left) == branch.Lineage);
        var isHeirOlder = Branches.Any(one => one.Lineage == lineage && one.SeenAt < standbyUntil);
        return looksLikeAncestor && isHeirOlder ? start.At : null;
    }

    static LiveBranch IdentityOf(LiveBranch branch) =>
        new(branch.Instance, branch.System, branch.Timeline) { Lineage = branch.Lineage, StartedAt = branch.StartedAt };

    bool AwaitsHistory(ClusterView view, Member primary) =>
        view.HistoryOf(primary) is null && Lineage.Of(view, primary) is null && !IsWaitOver(view.At);

    /// <summary>
    /// A cluster that was created again, upgraded in place or moved to other servers has lost nothing.
    /// </summary>
    BranchTracker WithoutOtherSystems(ClusterStep step)
    {
        if (step.View.System is not { } system || Branches.Count == 0 || Branches.Any(one => one.System == system))
            return this;
        var replaced = Branches.Where(one =>
            one.System != step.State.DeletedSystem
            && !LossObservation.IsRetired(step.View, one.Instance)
            && step.View.Primaries.All(primary => primary.Id != one.Instance)
        );
        return new() { Branches = [.. replaced] };
    }

    /// <summary>Adds or updates the branch of a primary, and adds the ancestors that were never observed.</summary>
    BranchTracker WithPrimary(ClusterView view, Member primary)
    {
        if (primary.LastKnown is not { } known)
            return this;
        var others = Branches.Where(one => !one.IsWrittenBy(known)).ToList();
        var own =
            Branches.FirstOrDefault(one => one.IsWrittenBy(known))
            ?? LiveBranch.Of(known) with
            {
                HadNoClient = known.SeenAt - known.OtherRoleSeenAt <= ProbeGapMax,
            };
        own = own.At(known) with
        {
            Lineage = Lineage.Of(view, primary) ?? own.Lineage,
            IsWatched = true,
            WasSeenToStop = false,
            HadNoClient = own.HadNoClient && StaysUnused(view, primary, own),
            Synchronous = SynchronousCommits.After(own.Synchronous, primary.State, view.At),
        };
        if (own.Lineage is not { Switches.Count: > 0 } lineage || Histories.Contains(lineage))
            return this with { Branches = [.. others, own] };
        var unobserved =
            from left in lineage.Switches
            where left.Parent >= FirstTimeline && !Histories.Any(one => one.Switches.Contains(left))
            let parent = lineage.Before(left)
            where !others.Exists(one => one.Timeline == left.Parent && (one.Lineage ?? parent) == parent)
            select new LiveBranch(new($"timeline {left.Parent}"), known.System, left.Parent) { Lineage = parent };
        return this with
        {
            Branches = [.. others, .. unobserved, own],
            Histories = [.. Histories.Where(one => one.Switches.Except(lineage.Switches).Any()), lineage],
        };
    }

    /// <summary>Checks a second primary for clients. The session that has promoted it may stay for a moment.</summary>
    static bool StaysUnused(ClusterView view, Member primary, LiveBranch branch) =>
        view.Primaries.Count > 1
        && primary is { LastKnown: { } known, State.Clients: { } clients }
        && known.SeenAt - branch.SeenAt <= ProbeGapMax
        && clients <= (known.SeenAt - known.RoleSince <= ForkDetection.UnobservedMax ? 1 : 0);

    /// <summary>Adds the branch of a <see cref="StrandedStandby"/>, unless it is accounted for.</summary>
    BranchTracker WithStranded(ClusterView view, Member standby)
    {
        if (
            StrandedStandby.FindFork(view, standby) is null
            || Lineage.Of(view, standby) is not { Switches: [.., var start] } lineage
            || Histories.Any(one => one.Switches.Contains(start))
            || Branches.Any(one => one.Timeline == lineage.Timeline)
        )
            return this;
        var state = standby.State!;
        LiveBranch branch = new(standby.Id, state.System, lineage.Timeline)
        {
            Lineage = lineage,
            Reached = state.Lsn,
            SeenAt = view.At,
        };
        return this with { Branches = [.. Branches, branch], Histories = [.. Histories, lineage] };
    }

    /// <summary>
    /// Finds a failover within one side of a split: a primary that has left the branch after its last answer, and is
    /// not in conflict with it.
    /// </summary>
    static Member? FindHeir(LiveBranch branch, ClusterView view, Incident? split) =>
        split is null || split.Verdict.Subjects.Contains(branch.Instance)
            ? null
            : view.Primaries.FirstOrDefault(primary =>
                primary.State is { IsFenced: false }
                && branch.SeenAt.MayBeBelow(primary.LastKnown?.RoleSince)
                && Lineage.Of(view, primary) is { } lineage
                && lineage.Switches.Any(left => lineage.Before(left) == branch.Lineage)
            );

    static bool Writes(Member primary, LiveBranch branch) =>
        primary.LastKnown is { } known && branch.IsWrittenBy(known);

    static LiveBranch Refresh(LiveBranch branch, LastKnownCluster before, ClusterView view)
    {
        if (before.Instances.FirstOrDefault(branch.IsWrittenBy) is { } last && last.Lsn >= branch.Reached)
            branch = branch.At(last) with { Synchronous = branch.Synchronous?.ConfirmedAt(last.SeenAt) };
        branch = branch with { Followers = FindFollowers(branch, before) };
        // A snapshot that includes the memory goes back without a new postmaster.
        if (
            view[branch.Instance]?.LastKnown is { } now
            && branch.IsWrittenBy(now)
            && now.ReachableSince > branch.SeenAt
            && branch.IsBeyond(now.Lsn)
        )
            return branch with { WentBackAt = view.At };
        if (view[branch.Instance] is not { } member || !view.IsDown(member))
            return branch;
        var hasJustAnswered = branch.IsWatched && (view.At - branch.SeenAt)?.Duration() <= ForkDetection.UnobservedMax;
        return branch with
        {
            Synchronous = branch.Synchronous?.ConfirmedAt(view.At),
            WasSeenToStop = branch.WasSeenToStop || hasJustAnswered,
        };
    }

    static EquatableArray<(InstanceId, Lsn)> FindFollowers(LiveBranch branch, LastKnownCluster before) =>
        [
            .. before
                .Instances.Where(one => one is { Role: ServerRole.Standby, IsStreaming: true })
                .Where(one => one.FollowedPrimary == branch.Instance && one.Timeline == branch.Timeline)
                .Select(one => (Standby: one.Instance, Replayed: one.Lsn))
                .UnionBy(branch.Followers, one => one.Standby),
        ];

    static LiveBranch WithSplit(LiveBranch branch, Incident? split) =>
        split?.Verdict.Split?.Sides.FirstOrDefault(one =>
            one.Instance == branch.Instance && one.Timeline == branch.Timeline
        )
            is { } side
            ? branch with
            {
                Split = BranchInSplit.Of(split.Key, side, split.Verdict),
            }
            : branch;
}
