using Primacy.Incidents;

namespace Primacy.Kubernetes.Discovery;

/// <summary>Notes when the pod of a member is replaced by a new one of the same name.</summary>
internal sealed class PodReplacementTracker
{
    readonly Dictionary<(ClusterKey, string), (DateTimeOffset CreatedAt, DateTimeOffset? ReplacedAt)> _pods = [];

    public void Update(EquatableArray<ExpectedCluster> expected, DiscoveryResult found, DateTimeOffset now)
    {
        foreach (var cluster in found.Clusters)
        {
            foreach (var instance in cluster.Instances)
            {
                var key = (cluster.Key, instance.Name);
                if (instance.CreatedAt is { } at && !_pods.TryAdd(key, (at, null)) && _pods[key].CreatedAt != at)
                    _pods[key] = (at, now);
            }
        }
        var members = expected.SelectMany(cluster => cluster.Instances.Select(one => (cluster.Key, one.Name)));
        foreach (var gone in _pods.Keys.Except(members).ToArray())
            _pods.Remove(gone);
    }

    public EquatableArray<MemberReplacement> Of(ExpectedCluster cluster) =>
        [
            .. from instance in cluster.Instances
            let at = _pods.GetValueOrDefault((cluster.Key, instance.Name)).ReplacedAt
            where at is not null
            select new MemberReplacement(new(instance.Name), at.Value),
        ];
}
