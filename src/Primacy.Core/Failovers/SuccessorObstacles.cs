using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>Finds settings of a standby that have no effect now, and would stop clients after its promotion.</summary>
internal static class SuccessorObstacles
{
    public static IEnumerable<FailoverObstacle> Find(
        ClusterView view,
        Member primary,
        FailoverCandidate candidate,
        FailoverRules? rules
    )
    {
        var (id, state) = (candidate.Member.Id, candidate.Member.State!);
        if (state.IsReadOnly)
            yield return new(
                "would-be-read-only",
                id,
                $"{id} would refuse writes: default_transaction_read_only is on.",
                $"Turn it off on {id}; a standby is read-only without it."
            );
        if (ReplayedFence.IsOn(candidate.Member) && primary.State!.ClosedDatabases is null)
            yield return new(
                "would-be-read-only",
                id,
                $"{id} has replayed a fence, and refuses connections to {state.ClosedDatabases}.",
                $"Rebuild {id}, unless it is only behind {primary.Id}."
            );
        else if (
            state.ClosedDatabases is { }
            || primary.State!.Usage is { ReadOnlyDatabases: { } } or { WrappedDatabase: { } }
        )
            yield return new(
                "would-be-read-only",
                id,
                $"{id} would refuse writes like {primary.Id}: the cause is in the catalog, which it replicates.",
                $"Follow the advice of writes-blocked on {primary.Id}."
            );
        if (state.Setup?.MissortedDatabase is { } database)
            yield return new(
                "collation-differs",
                id,
                $"{id} has another version of the collation of the database {database}, so its indexes may admit duplicates.",
                $"Install the C library and ICU of {primary.Id} on {id}. If they are equal, run REINDEX and "
                    + "ALTER DATABASE … REFRESH COLLATION VERSION."
            );
        var followers = FindFollowers(view, primary, candidate.Member);
        if (state.CommitsWaitForStandbys && FindWaitingCommits(candidate.Member, followers, rules) is { } waiting)
            yield return waiting;
        if (!candidate.Slots.Any(slot => slot is { Survives: true, Original.IsFailover: true }))
            yield break;
        var unused = state
            .Setup!.SynchronizedStandbySlots.Split(',', StringSplitOptions.TrimEntries)
            .Select(name => name.Trim('"').ToLowerInvariant())
            .FirstOrDefault(name => name.Length > 0 && followers.All(link => link.SlotName != name));
        // An operator that sets the names of standbys also sets those of their slots.
        if (unused is { } && rules is not { RequiredStandbys: { }, PromotesOnlySynchronous: false })
            yield return new(
                "decoding-would-wait",
                id,
                $"Logical decoding on {id} would wait for the slot {unused}, which no remaining standby uses.",
                $"List only the slots of the other standbys in synchronized_standby_slots on {id}."
            );
    }

    /// <summary>Returns the WAL receivers that would stream from the successor once they are pointed to it.</summary>
    static UpstreamLink[] FindFollowers(ClusterView view, Member primary, Member successor) =>
        [
            .. ReplicationStatus
                .OfAll(view)
                .Where(other => other.Status.IsFollowing && other.Member.Id != successor.Id)
                .Select(other => other.Member)
                // A standby only connects to a new source when it has replayed all the WAL that it has.
                .Where(other => other.State is { ReplayWait: ReplayWait.None, Setup.IsDelayed: false })
                .Where(other =>
                    view.Replication.UpstreamOf(other)?.Id is not { } source
                    || source == primary.Id
                    || source == successor.Id
                )
                .Select(other => other.State?.Upstream)
                .OfType<UpstreamLink>(),
        ];

    static FailoverObstacle? FindWaitingCommits(Member successor, UpstreamLink[] followers, FailoverRules? rules)
    {
        var (id, state) = (successor.Id, successor.State!);
        var names = SynchronousStandbys.Parse(state.SynchronousStandbyNames);
        // These managers may replace the setting during the promotion.
        var isUnknown = rules is null && (state.Managers & (HaManagers.Patroni | HaManagers.PgAutoFailover)) != 0;
        var (required, left, setting) = rules?.RequiredStandbys is { } count
            ? (count, followers.Length, "turn off synchronous_mode_strict")
            : (
                isUnknown ? 0 : names.Required,
                followers.Count(link => names.Includes(link.ApplicationName ?? "")),
                $"change synchronous_standby_names = '{state.SynchronousStandbyNames}' on {id}"
            );
        return left >= required
            ? null
            : new(
                "commits-would-wait",
                id,
                $"Commits on {id} would wait for {HumanReadable.Count(required, "synchronous standby")}, and "
                    + $"{(left == 0 ? "none" : left)} would be left.",
                $"Add a standby, or {setting}."
            );
    }
}
