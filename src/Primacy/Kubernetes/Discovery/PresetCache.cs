using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Presets;

namespace Primacy.Kubernetes.Discovery;

internal sealed class PresetCache(IPreset preset, IReadOnlyList<ObjectCache> caches)
{
    public IPreset Preset => preset;

    public bool IsReady => caches.All(cache => cache.IsReady);

    /// <summary>True if pods, StatefulSets or Services cannot be read, so clusters may be missing.</summary>
    public bool IsIncomplete =>
        caches.Any(cache =>
            cache is { IsAccessDenied: true, Kind: ObjectKind.Pod or ObjectKind.StatefulSet or ObjectKind.Service }
        );

    public IReadOnlyCollection<KubernetesObject> Objects => [.. caches.SelectMany(cache => cache.Read())];

    /// <summary>
    /// Returns the time up to which all cached objects of a kind are known to be current; null if they never were.
    /// </summary>
    public DateTimeOffset? GetCurrentAsOf(ObjectKind kind)
    {
        var oldest = DateTimeOffset.MaxValue;
        foreach (var cache in caches)
        {
            if (cache.Kind != kind)
                continue;
            if (cache.CurrentAsOf is not { } current)
                return null;
            oldest = current < oldest ? current : oldest;
        }
        return oldest;
    }
}
