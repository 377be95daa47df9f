using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Sites;

/// <summary>
/// Adds the members of other sites to the view of a cluster, so that its detectors and its ledger apply to the whole
/// database. Repairs and routing never get this view.
/// </summary>
internal static class JointView
{
    /// <remarks>The HA manager of another site is left out, because it elects a primary only there.</remarks>
    public static ClusterView Of(ClusterView own, OtherSites sites)
    {
        var views = sites.Related.Select(site => site.View).OfType<ClusterView>().ToList();
        var remote = views
            .SelectMany(view => view.Members.Select(member => Rename(view.Cluster, member)))
            .Where(member => own[member.Id] is null)
            .ToList();
        var histories =
            from view in views
            from history in view.Evidence.TimelineHistories
            select history with
            {
                Instance = RemoteMembers.NameOf(view.Cluster, history.Instance),
            };
        var evidence = own.Evidence with { TimelineHistories = [.. own.Evidence.TimelineHistories, .. histories] };
        var joint = new ClusterView(own.Cluster, own.At, own.System, [.. own.Members, .. remote], evidence)
        {
            InPods = own.InPods,
            Aliases = own.Aliases,
            Remote = [.. remote.Select(member => member.Id)],
        };
        var betweenSites = DivergedMemberTracker
            .Update(joint, [])
            .Where(one => joint.SiteOf(one.Instance) != joint.SiteOf(one.OtherPrimary));
        return joint.With([.. own.DivergedMembers, .. betweenSites]);
    }

    /// <summary>Returns the cluster that a member belongs to.</summary>
    public static string SiteOf(this ClusterView view, InstanceId member) =>
        view.IsRemote(member) && RemoteMembers.Split(member) is var (site, _) ? site : view.Cluster;

    static Member Rename(string site, Member member)
    {
        var id = RemoteMembers.NameOf(site, member.Id);
        return new(
            member.Instance with
            {
                Id = id,
            },
            member.Newest is { } newest ? newest with { Instance = id } : null,
            member.LastKnown is { } known
                ? known with
                {
                    Instance = id,
                    FollowedPrimary = NameOf(known.FollowedPrimary),
                    Source = NameOf(known.Source),
                }
                : null
        );

        InstanceId? NameOf(InstanceId? other) => other is { } name ? RemoteMembers.NameOf(site, name) : null;
    }
}
