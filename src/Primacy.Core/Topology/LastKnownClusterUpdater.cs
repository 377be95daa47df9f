namespace Primacy.Topology;

/// <summary>
/// Updates the last known state of a cluster from observations, and creates views from it. It is pure. The observations
/// of an instance arrive in order.
/// </summary>
internal static class LastKnownClusterUpdater
{
    /// <summary>pg_upgrade writes the definitions of all objects, but no rows.</summary>
    const ulong UpgradeBytesMax = 1UL << 30;

    /// <summary>A longer run beside another primary leaves time for a recommendation, which outlasts a crash.</summary>
    static readonly TimeSpan BriefRunMax = TimeSpan.FromSeconds(5);

    /// <summary>Applies successful probes; failed ones keep the last known state.</summary>
    public static LastKnownCluster Update(
        this LastKnownCluster lastKnown,
        EquatableArray<Instance> declared,
        IReadOnlyCollection<Observation> newest
    )
    {
        var previous = lastKnown.ByInstance();
        var observed = newest.ByInstance();
        var states = new List<LastKnownState>(declared.Count);
        Lsn written = default;
        foreach (var observation in newest)
        {
            if (observation.State is { Role: ServerRole.Primary } primary)
                written = Lsn.Max(written, primary.Lsn);
        }
        foreach (var instance in declared)
        {
            var probe = observed.Find(instance.Id);
            if (Update(previous.Find(instance.Id), probe, written) is { } updated)
                states.Add(LoginRejections.Update(updated, probe, newest));
        }
        ServerAliases.Update(states, observed);
        return lastKnown with { System = DetermineSystem(lastKnown, declared.Count, newest), Instances = [.. states] };
    }

    /// <summary>Combines every declared instance with its newest observation and last known state.</summary>
    public static ClusterView ToView(
        this LastKnownCluster lastKnown,
        string cluster,
        DateTimeOffset at,
        EquatableArray<Instance> declared,
        ClusterObservations observations,
        bool inPods = false
    )
    {
        var states = lastKnown.ByInstance();
        var observed = observations.Newest.ByInstance();
        var members = new Member[declared.Count];
        for (var i = 0; i < members.Length; i++)
            members[i] = new(declared[i], observed.Find(declared[i].Id), states.Find(declared[i].Id));
        var aliases = ServerAliases.Find(members);
        return new(
            cluster,
            at,
            lastKnown.System,
            aliases.Count == 0 ? [.. members] : [.. members.Where(m => !aliases.Any(alias => alias.Name == m.Id))],
            observations.Evidence,
            lastKnown.DivergedMembers.WithoutFormerPrimaries()
        )
        {
            Aliases = aliases,
            InPods = inPods,
        };
    }

    static EquatableArray<DivergedMember> WithoutFormerPrimaries(this EquatableArray<DivergedMember> divergedMembers)
    {
        foreach (var diverged in divergedMembers)
        {
            if (diverged.IsFormerPrimary)
                return divergedMembers.Where(s => !s.IsFormerPrimary).ToEquatableArray();
        }
        return divergedMembers;
    }

    /// <summary>Updates the primary that each standby follows.</summary>
    /// <param name="lastKnown">The state after the observations of this view.</param>
    /// <param name="previousCluster">The state before them.</param>
    public static LastKnownCluster UpdateFollowedPrimaries(
        this LastKnownCluster lastKnown,
        ClusterView view,
        LastKnownCluster previousCluster
    )
    {
        LastKnownState[]? changed = null;
        for (var i = 0; i < lastKnown.Instances.Count; i++)
        {
            var standby = lastKnown.Instances[i];
            var followed = FindFollowedPrimary(standby, view, previousCluster);
            var source = view[standby.Instance] is { State.Upstream.IsStreaming: true } member
                ? view.Replication.UpstreamOf(member)?.Id
                : null;
            if (followed != standby.FollowedPrimary || (source is not null && source != (standby.Source ?? followed)))
                (changed ??= [.. lastKnown.Instances])[i] = standby.Following(followed, source, view.At);
        }
        return changed is null ? lastKnown : lastKnown with { Instances = [.. changed] };
    }

    /// <summary>A standby whose source is promoted has another primary, but has not changed sides.</summary>
    static LastKnownState Following(
        this LastKnownState standby,
        InstanceId? primary,
        InstanceId? source,
        DateTimeOffset now
    )
    {
        var former = standby.Source ?? standby.FollowedPrimary;
        source ??= former;
        return standby with
        {
            FollowedPrimary = primary,
            Source = source == primary ? null : source,
            SideChangedAt = former is not null && source != former ? now : standby.SideChangedAt,
        };
    }

    static InstanceId? FindFollowedPrimary(LastKnownState standby, ClusterView view, LastKnownCluster previousCluster)
    {
        if (view[standby.Instance] is { State: { Role: ServerRole.Standby, Upstream.IsStreaming: true } } member)
        {
            if (view.Replication.RootOf(member) is not { State: not { Role: ServerRole.Standby } } head)
                return null;
            if (view.Replication.IsListedUpTo(member, head))
                return head.Id;
            // A standby's own report is not sufficient to detect a new upstream: its connection may be dead without it
            // noticing, in particular if another server lists it.
            if (
                head.Id != standby.FollowedPrimary
                || view.Replication.UpstreamOf(member)?.Id != head.Id
                || view.Replication.IsListed(member)
            )
                return null;
        }
        if (standby.FollowedPrimary is not { } followed || view[followed] is not { } primary)
            return null;
        var before = previousCluster.ByInstance();
        var previous = before.Find(standby.Instance);
        var isUnchanged = IsUnchanged(primary, before.Find(followed)) && IsUnchanged(standby, previous);
        return isUnchanged && !HasAdvancedWithoutUpstream(view[standby.Instance]?.State, previous) ? followed : null;
    }

    /// <summary>
    /// Checks whether a standby without an upstream has advanced nevertheless; the source is then unknown.
    /// </summary>
    static bool HasAdvancedWithoutUpstream(ServerState? state, LastKnownState? previous) =>
        state is not null
        && previous is { Role: ServerRole.Standby, IsStreaming: false }
        && (state.Role is ServerRole.Primary ? state.RecoveryEnd : state.Lsn) > previous.Lsn;

    /// <summary>
    /// Checks that a member is still the same primary, or unreachable. A server that became a standby or was restarted
    /// may have been rebuilt from elsewhere; if it is promoted again, it can have the same timeline number without
    /// being the primary that was followed.
    /// </summary>
    static bool IsUnchanged(Member member, LastKnownState? previousCluster) =>
        member.State is not { } state
        || (state.Role is ServerRole.Primary && state.StartedAt == previousCluster?.StartedAt);

    /// <summary>
    /// Checks that the upstream of a standby still describes its origin. A restart invalidates it, unless the server
    /// came up as a primary on the timeline it followed, which a promotion would have changed.
    /// </summary>
    static bool IsUnchanged(LastKnownState standby, LastKnownState? previousCluster) =>
        standby.StartedAt == previousCluster?.StartedAt
        || (standby is { Role: ServerRole.Primary, Timeline: { } timeline } && timeline == standby.StandbyTimeline);

    static SequentialLookup<LastKnownState> ByInstance(this LastKnownCluster lastKnown) =>
        new(lastKnown.Instances, static r => r.Instance);

    static SequentialLookup<Observation> ByInstance(this IReadOnlyCollection<Observation> newest) =>
        new(newest as IReadOnlyList<Observation> ?? [.. newest], static o => o.Instance);

    static LastKnownState? Update(LastKnownState? previous, Observation? newest, Lsn written)
    {
        if (newest is not { State: { } state })
            return newest is null ? previous : previous?.AfterFailedProbe(newest.Failure);
        var sameRole = previous?.Role == state.Role;
        var isUnchangedLsn = previous is { } && previous.Lsn == state.Lsn;
        return new LastKnownState
        {
            Instance = newest.Instance,
            Role = state.Role,
            System = state.System,
            Major = state.Version / 10_000,
            Timeline = state.Timeline ?? previous?.Timeline,
            Lsn = state.Lsn,
            LsnAdvancedAt = isUnchangedLsn ? previous!.LsnAdvancedAt : newest.At,
            ReplayPendingSince =
                state.ReceivedLsn > state.Lsn
                    ? (isUnchangedLsn ? previous!.ReplayPendingSince : null) ?? newest.At
                    : null,
            Awaits = FindAwaited(previous?.Awaits, state, written, newest.At),
            RoleSince = sameRole ? previous!.RoleSince : newest.At,
            RoleChanged = sameRole ? previous!.RoleChanged : previous is { },
            StandbyTimeline =
                state.Role is ServerRole.Standby
                    ? state.Timeline ?? previous?.StandbyTimeline
                    : previous?.StandbyTimeline,
            ReachableSince = previous?.ReachableSince ?? newest.At,
            PreviouslyReachableUntil = previous is { ReachableSince: null }
                ? previous.SeenAt
                : previous?.PreviouslyReachableUntil,
            UnwatchedSince = previous?.UnwatchedSince,
            IsStreaming = state is { Role: ServerRole.Standby, Upstream.IsStreaming: true },
            SeenAt = newest.At,
            StartedAt = state.StartedAt,
            FollowedPrimary = previous?.FollowedPrimary,
            Source = previous?.Source,
            SideChangedAt = previous?.SideChangedAt,
            SameServerAs = previous?.SameServerAs,
            WasFenced = HasLedFenced(previous, state),
            FenceChosenAfter = FindFenceChosenAfter(previous, state),
            Address = state.Address ?? previous?.Address,
            ApplicationName =
                state.Upstream?.ApplicationName ?? previous?.ApplicationName ?? NullIfEmpty(state.ClusterName),
        }.WithPreviousValues(previous);
    }

    static bool HasLedFenced(LastKnownState? previous, ServerState state) =>
        state.Role is ServerRole.Primary ? state.IsFenced : previous is { WasFenced: true };

    /// <summary>A fence that is there at the first answer may have any age.</summary>
    static DateTimeOffset? FindFenceChosenAfter(LastKnownState? previous, ServerState state) =>
        state.IsFenceChosen ? previous?.FenceChosenAfter ?? previous?.SeenAt ?? DateTimeOffset.UnixEpoch : null;

    static AwaitedWal? FindAwaited(AwaitedWal? previous, ServerState state, Lsn written, DateTimeOffset at) =>
        state.ReceivedLsn is null || state.WalEnd >= written ? null
        : previous?.After == state.WalEnd && previous.Since <= at ? previous
        : new(state.WalEnd, at);

    /// <summary>Records the end of a previous postmaster or role, by Primacy's clock.</summary>
    static LastKnownState WithPreviousValues(this LastKnownState now, LastKnownState? previous)
    {
        var isSameStart = previous is { } && previous.StartedAt == now.StartedAt;
        return now with
        {
            StartObservedAt = (isSameStart ? previous!.StartObservedAt : null) ?? now.SeenAt,
            PreviousPostmasterSeenAt = isSameStart ? previous!.PreviousPostmasterSeenAt : previous?.SeenAt,
            PreviousPostmasterLsn = isSameStart ? previous!.PreviousPostmasterLsn : previous?.Lsn,
            EarlierDowntime = isSameStart ? previous!.EarlierDowntime : FindEarlierDowntime(previous),
            IsOutdated = previous is { IsOutdated: true },
            ClockSetBackAt = previous?.ClockSetBackAt,
            OtherRoleSeenAt = previous?.Role == now.Role ? previous.OtherRoleSeenAt : previous?.SeenAt,
        };
    }

    /// <summary>A server that crashes again at once must not hide for how long it was down before.</summary>
    static Downtime? FindEarlierDowntime(LastKnownState? ended) =>
        ended is { PreviousPostmasterSeenAt: { } seen, StartedAt: { } start }
        && ended.SeenAt - ended.StartObservedAt < BriefRunMax
            ? ended.EarlierDowntime ?? new(seen, start)
            : null;

    /// <summary>
    /// Determines the system identifier of the cluster: the one reported first by a majority of the declared members.
    /// It only changes if all that answer report the same new one and no former primary may still run: they have to be
    /// a majority of several members, or continue the old WAL as after pg_upgrade. Other members are foreign.
    /// </summary>
    static SystemIdentifier? DetermineSystem(
        LastKnownCluster lastKnown,
        int declared,
        IReadOnlyCollection<Observation> newest
    )
    {
        var known = lastKnown.System;
        // The most frequent case needs no count.
        if (known is { } && IsReportedByAll(known.Value, newest))
            return known;
        ServerState[] states = [.. newest.Select(o => o.State).OfType<ServerState>()];
        var counts = states.CountBy(state => state.System).ToArray();
        if (known is null)
            return counts.Where(one => one.Value * 2 > declared).ToArray() is [var most] ? most.Key : null;
        LastKnownState[] old = [.. lastKnown.Instances.Where(one => one.System == known)];
        var mayHavePrimary = old.Any(one =>
            one.Role is ServerRole.Primary
            && !newest.Any(o => o.Instance == one.Instance && (o.State is { } || o.Failure is { IsDown: true }))
        );
        if (counts is not [var (system, votes)] || mayHavePrimary)
            return known;
        return (votes * 2 > declared && declared > 1) || states.Any(state => IsUpgraded(state, old)) ? system : known;
    }

    /// <summary>pg_upgrade continues with a newer version on timeline 1, shortly after the old WAL.</summary>
    static bool IsUpgraded(ServerState state, LastKnownState[] old) =>
        state is { Role: ServerRole.Primary, Timeline.Value: 1, IsNewlyInitialised: false }
        && old.Length > 0
        && !old.Any(one => one.Major >= state.Version / 10_000)
        && state.Lsn.BytesSince(old.Max(one => one.Lsn)) is > 0 and < UpgradeBytesMax;

    static bool IsReportedByAll(SystemIdentifier system, IReadOnlyCollection<Observation> newest)
    {
        foreach (var observation in newest)
        {
            if (observation.State is { } state && state.System != system)
                return false;
        }
        return true;
    }

    static string? NullIfEmpty(string text) => text.Length == 0 ? null : text;
}

/// <summary>
/// Looks up items of instances in a list that is usually in the same order, which avoids building an index for every
/// poll.
/// </summary>
internal sealed class SequentialLookup<T>(IReadOnlyList<T> items, Func<T, InstanceId> idOf)
    where T : class
{
    int _next;

    public T? Find(InstanceId id)
    {
        for (var tried = 0; tried < items.Count; tried++)
        {
            if (_next >= items.Count)
                _next = 0;
            var item = items[_next++];
            if (idOf(item) == id)
                return item;
        }
        return null;
    }
}
