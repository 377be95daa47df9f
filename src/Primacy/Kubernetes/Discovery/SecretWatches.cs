using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Discovery;

/// <summary>Watches each required Secret by name, so the role needs access to those only. Not thread-safe.</summary>
internal sealed class SecretWatches(
    Func<ResourceCollection, ObjectCache, ResourceWatch> watch,
    Action changed,
    TimeProvider time
) : IAsyncDisposable
{
    readonly Dictionary<(string Namespace, string Name), Watched> _watched = [];

    /// <summary>Watches exactly these Secrets and stops all other watches.</summary>
    public async Task WatchOnlyAsync(IReadOnlySet<(string Namespace, string Name)> wanted)
    {
        foreach (var (key, old) in _watched.Where(entry => !wanted.Contains(entry.Key)).ToArray())
        {
            _watched.Remove(key);
            await old.StopAsync();
        }
        foreach (var key in wanted.Where(key => !_watched.ContainsKey(key)))
        {
            var cache = new ObjectCache(ObjectKind.Secret, changed, time);
            var stop = new CancellationTokenSource();
            var collection = new ResourceCollection(ObjectKind.Secret, key.Namespace, null, key.Name);
            _watched[key] = new Watched(cache, watch(collection, cache).RunAsync(stop.Token), stop);
        }
    }

    /// <summary>True once the Secret was read or is known to be missing.</summary>
    public bool IsReady(string ns, string name) =>
        _watched.TryGetValue((ns, name), out var watched) && watched.Cache.IsReady;

    /// <summary>
    /// Returns the Secret; null if it does not exist or access is denied. While a Secret is deleted and created again,
    /// its last content remains available.
    /// </summary>
    public KubernetesSecret? Find(string ns, string name)
    {
        if (!_watched.TryGetValue((ns, name), out var watched))
            return null;
        if (watched.Cache.Read() is [KubernetesSecret secret])
            watched.Newest = secret;
        return watched.Newest;
    }

    public async ValueTask DisposeAsync() => await WatchOnlyAsync(new HashSet<(string, string)>());

    sealed record Watched(ObjectCache Cache, Task Task, CancellationTokenSource Stop)
    {
        public KubernetesSecret? Newest { get; set; }

        public async Task StopAsync()
        {
            await Stop.CancelAsync();
            await Task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Stop.Dispose();
        }
    }
}
