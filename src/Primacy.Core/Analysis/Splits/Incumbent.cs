using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises the primary in service: the one that was up when another member became a primary. Writes on that other
/// member do not depose it, because they may be a drill.
/// </summary>
internal static class Incumbent
{
    /// <summary>Returns the incumbent of a pair, also if it was restarted or unseen; null if there is none.</summary>
    public static Member? Of(ClusterView view, Divergence pair)
    {
        if ((view[pair.Older], view[pair.Newer]) is not ({ } older, { } newer))
            return null;
        if (WasStandbyOf(older, newer))
            return IsOpen(newer) ? newer : null;
        return IsOpen(older) && HasOutlastedPromotion(view, pair) ? older : null;
    }

    /// <summary>
    /// Checks whether the majority of the members and the application's addresses have both gone from the older primary
    /// to its successor. Its own writes do not save it then.
    /// </summary>
    public static bool IsLeftBehind(ClusterView view, Divergence pair, EquatableArray<Vote> votes) =>
        VoteCounting.HasMajority(view, votes, pair.Newer)
        && IsOnlyOneAtAddresses(view, pair.Newer)
        && HasOutlastedPromotion(view, pair);

    /// <summary>
    /// Returns an open successor of a primary, if an address of the application has settled on that successor;
    /// otherwise null. A failed login does not change that.
    /// </summary>
    public static InstanceId? FindSuccessorAtAddress(
        ClusterView view,
        EquatableArray<Divergence> pairs,
        InstanceId primary
    ) =>
        view
            .Primaries.FirstOrDefault(successor =>
                IsOpen(successor)
                && pairs.Any(pair => pair.IsNested && pair.Older == primary && pair.Newer == successor.Id)
                && view.Evidence.Addresses.Any(one => HasSettledOn(one, successor))
            )
            ?.Id;

    /// <summary>Checks that each address leads to one primary. A restart makes that unknown for some seconds.</summary>
    public static bool HaveAddressesSettled(ClusterView view) =>
        view.Evidence.Addresses.All(one => !one.HasWorked || view.Primaries.Any(primary => HasSettledOn(one, primary)));

    /// <summary>Returns the incumbent that has been up during all promotions and ever since; otherwise null.</summary>
    public static Member? FindUninterrupted(ClusterView view, EquatableArray<Divergence> pairs) =>
        view.Primaries.FirstOrDefault(primary =>
            pairs.Where(pair => pair.Older == primary.Id || pair.Newer == primary.Id).ToArray() is [_, ..] own
            && own.All(pair =>
                Of(view, pair)?.Id == primary.Id && Takeover.Of(view, pair) is not { HasOlderStayed: false }
            )
        );

    /// <summary>Checks whether the routers or the majority of the members have gone to other primaries.</summary>
    public static bool IsLeft(ClusterView view, Member incumbent, EquatableArray<Vote> votes)
    {
        var gone = votes.Count(vote => vote is { Weight: VoteWeight.Member, For: { } side } && side != incumbent.Id);
        return gone * 2 > view.Members.Count || IsLeftByRouters(view, incumbent.Id);
    }

    public static bool IsLeftByRouters(ClusterView view, InstanceId primary) =>
        FindRouters(view).Any(router => view.Primaries.Any(other => view.IsNamedPrimary(router, other.Id)))
        && !FindRouters(view).Any(router => view.IsNamedPrimary(router, primary));

    /// <summary>
    /// Returns the fresh reports that clients follow: of pgpool, Services and operators. The copies of repmgr's table
    /// route nothing, and a manager that can have a quorum only counts with one.
    /// </summary>
    public static IEnumerable<ManagerReport> FindRouters(ClusterView view) =>
        view.Evidence.ManagerReports.Where(report =>
            report is { IsPartial: false, CanHaveQuorum: false }
            && report.IsFresh(view.At)
            && view[new(report.Source)] is null
        );

    /// <summary>Checks whether a router is configured, also if it does not respond now.</summary>
    public static bool HasRouter(ClusterView view) =>
        view.Evidence.ManagerReports.Any(report => report.IsRouter) || FindRouters(view).Any();

    /// <summary>Checks that the older primary is the predecessor of the newer one, and has not returned.</summary>
    static bool HasOutlastedPromotion(ClusterView view, Divergence pair) =>
        (view[pair.Older], view[pair.Newer]) is ({ } older, { } newer)
        && !WasStandbyOf(older, newer)
        && (pair.IsNested || WasStandbyOf(newer, older))
        && !ReturnedPrimary.HasReturned(view, pair);

    /// <summary>An address that has worked, and that Primacy cannot ask now, may still lead to another one.</summary>
    static bool IsOnlyOneAtAddresses(ClusterView view, InstanceId primary) =>
        Array.FindAll(
            AddressStatus.OfAll(view),
            one => one is { Report.HasWorked: true, State: not AddressState.ReadOnly }
        )
            is [_, ..] addresses
        && addresses.All(one =>
            one.State is AddressState.Works && one.Member!.Id == primary && one.Report.HasSettled()
        );

    static bool HasSettledOn(AddressReport address, Member primary) =>
        address.HasSettled() && address.LastPrimary?.StartedAt == primary.State!.StartedAt;

    static bool IsOpen(Member member) => member.State is { Role: ServerRole.Primary, IsFenced: false };

    static bool WasStandbyOf(Member member, Member primary) =>
        (member.LastKnown, primary.LastKnown) is ({ RoleChanged: true } known, { Timeline: { } timeline } source)
        && known.RoleSince > source.RoleSince
        && known.StandbyTimeline == timeline;
}
