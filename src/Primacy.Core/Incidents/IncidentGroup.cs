using Primacy.Analysis;
using Primacy.Losses;

namespace Primacy.Incidents;

/// <summary>
/// The incidents of one event. An outage, a failover and a split belong together if they overlap in time. A loss or a
/// warning can stay open during later events, so it belongs only to the event that has caused it.
/// </summary>
/// <param name="Members">The incidents, oldest first.</param>
/// <param name="Neighbours">The outages, failovers and splits of the cluster's other events.</param>
internal sealed record IncidentGroup(IReadOnlyList<Incident> Members, IReadOnlyList<Incident> Neighbours)
{
    /// <summary>The newest incident of each loss. An undo, for example, opens a loss again under a new key.</summary>
    public IEnumerable<Incident> Losses =>
        Members.Where(one =>
            one.Loss is not null && !Members.Any(other => other.Since > one.Since && IsSameLoss(one, other))
        );

    public IEnumerable<Incident> Splits => Members.Where(one => one.Code is VerdictCode.MultiplePrimaries);

    public IEnumerable<Incident> Outages => Members.Where(one => one.Verdict.IsOutage);

    public IEnumerable<Incident> Failovers => Members.Where(one => one.Code is VerdictCode.Failover);

    /// <summary>The failovers in which no primary may have accepted writes. The end of a split is not one.</summary>
    public IEnumerable<Incident> FailoversWithoutSplit =>
        Failovers.Where(one => !Splits.Any(split => Overlap(split, one)));

    /// <param name="candidates">The incidents of its cluster, also those that have never fired.</param>
    public static IncidentGroup Of(Incident incident, IEnumerable<Incident> candidates)
    {
        if (!CanJoin(incident))
            return new([incident], []);
        var all = candidates.Prepend(incident).Where(CanJoin).DistinctBy(one => one.Key).ToList();
        var causes = all.ToDictionary(one => one.Key, one => FindCause(one, all)?.Key);
        List<Incident> members = [incident];
        var rest = all[1..];
        for (var index = 0; index < members.Count; index++)
        {
            var member = members[index];
            var linked = rest.ToLookup(other => Follows(member, other) || Follows(other, member));
            members.AddRange(linked[true]);
            rest = [.. linked[false]];
        }
        return new(
            [.. members.OrderBy(one => one.Since).ThenBy(one => one.Code)],
            rest.FindAll(one => IsDisruption(one) && !IsWithdrawn(one))
        );

        bool Follows(Incident one, Incident other) =>
            causes[one.Key] == other.Key || Overlap(one, other) || IsSameLoss(one, other) || IsLossOf(one, other);
    }

    public static bool IsWithdrawn(Incident incident) => incident is { FiredAt: null, ResolvedAt: not null };

    public bool IsReopened(Incident loss) => IsReopened(loss, Members);

    static bool CanJoin(Incident one) =>
        IsDisruption(one)
        || one.Loss is not null
        || (one.Code is VerdictCode.PrimaryUnreachable or VerdictCode.IsolatedPrimarySuspected && !IsWithdrawn(one));

    static bool IsDisruption(Incident one) =>
        one.Code
            is VerdictCode.NoPrimary
                or VerdictCode.WritesBlocked
                or VerdictCode.Failover
                or VerdictCode.MultiplePrimaries
                or VerdictCode.OutdatedPrimary;

    static bool Overlap(Incident one, Incident other) =>
        IsDisruption(one)
        && IsDisruption(other)
        && one.Code != other.Code
        && one.Since <= EndOf(other)
        && other.Since <= EndOf(one);

    /// <summary>An alert resolves some time after its end, and the next event may begin in between.</summary>
    static DateTimeOffset EndOf(Incident one) => one.ResolvedAt is null ? DateTimeOffset.MaxValue : one.LastSeen;

    static bool IsSameLoss(Incident one, Incident other) =>
        one.Loss is { Fork: not null } loss && other.Loss is { Fork: not null } second && loss.IsSameBranch(second);

    static bool IsReopened(Incident loss, IEnumerable<Incident> all) =>
        all.Any(other => other.Since < loss.Since && IsSameLoss(loss, other));

    /// <summary>An old primary that returns, however late, continues the branch that its failover has left.</summary>
    static bool IsLossOf(Incident one, Incident split) =>
        one.Loss is { } loss
        && (
            loss.Branch.Split == split.Key
            || (split.Verdict.Split?.Sides ?? []).Any(side =>
                side.Fork is not null
                && (side.Instance, side.Timeline, side.Fork) == (loss.Instance, loss.Timeline, loss.Fork)
            )
        );

    /// <summary>Returns the failover or outage with which a loss or a warning has begun; null without one.</summary>
    static Incident? FindCause(Incident effect, List<Incident> all)
    {
        var earlier = all.Where(one => one.Since <= effect.Since);
        // Writes that fail on a new primary continue the outage of its failover. Their alert takes some time.
        if (effect.Code is VerdictCode.WritesBlocked)
            return earlier
                .Where(one => one.Code is VerdictCode.Failover && effect.Since - one.LastSeen < 2 * Delays.Settling)
                .MaxBy(one => one.Since);
        if (IsDisruption(effect) || IsReopened(effect, all) || earlier.Any(one => IsLossOf(effect, one)))
            return null;
        var causes = effect.Loss?.Branch is { Revert: not null, SeenAt: var seen }
            ? earlier.Where(one => IsDisruption(one) && one.Since >= seen)
            : earlier.Where(one => one.Code is VerdictCode.Failover && MayFollow(effect, one));
        return causes.MaxBy(one => one.Since);
    }

    static bool MayFollow(Incident effect, Incident failover)
    {
        // Such a loss is named after a timeline or a host, and not after the old primary.
        var hasSameServer = effect.Loss is { Origin: LossOrigin.History or LossOrigin.Rescue } loss
            ? failover.Verdict.Primaries.Contains(loss.Kept)
            : failover.Verdict.Subjects.Any(effect.Verdict.Subjects.Contains);
        return hasSameServer
            && (effect.Since - failover.LastSeen < Delays.Settling || effect.Loss?.Branch.SeenAt == failover.Since);
    }
}
