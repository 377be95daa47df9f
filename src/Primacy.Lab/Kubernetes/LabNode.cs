using System.Net;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// Simulates a node with its kubelet, and the scheduler. The PostgreSQL server of each pod is a local process with an
/// IP address of its own.
/// </summary>
internal sealed class LabNode(
    LabApiClient client,
    string volumes,
    PodAddresses addresses,
    RepmgrPrograms programs,
    TimeProvider time,
    IProgress<string>? progress
) : IAsyncDisposable
{
    public const string Name = "lab";

    /// <summary>
    /// The annotation of a pod that controls how the next pod of the same name starts. <see cref="Alone"/> prevents it
    /// from finding the other pods, as when the network of a node comes up late.
    /// </summary>
    public const string NextStart = "primacy.lab/next-start";

    public const string Alone = "alone";

    readonly CancellationTokenSource _end = new();
    readonly Dictionary<string, PodWorker> _workers = [];
    readonly Dictionary<(string, string), Task<bool>> _latestByName = [];
    Task _following = Task.CompletedTask;

    public KubeletApi Api { get; } = new(client, time);

    public TimeProvider Time => time;

    public void Start() => _following = new PodWatch(client, this).RunAsync(_end.Token);

    public void Report(string sentence) => progress?.Report(sentence);

    public PodPlacement PlaceOf(LabPod pod, bool isAlone)
    {
        var (space, name) = (pod.Metadata.Namespace, pod.Metadata.Name);
        var claim = pod
            .Spec.Volumes?.Select(volume => volume.PersistentVolumeClaim?.ClaimName)
            .FirstOrDefault(c => c is not null);
        return new PodPlacement(addresses.Of(space, name), Path.Combine(volumes, $"{space}.{claim ?? name}"), isAlone);
    }

    /// <summary>Returns the only container that the lab runs; null if the pod has none.</summary>
    public static LabPod.Container? FindDatabase(LabPod pod) =>
        pod.Spec.Containers.FirstOrDefault(c =>
            c.Image?.Contains("postgresql-repmgr", StringComparison.Ordinal) is true
        );

    /// <summary>Creates the container of a pod; null for other images than Bitnami's postgresql-repmgr.</summary>
    public async Task<RepmgrContainer?> ContainerOfAsync(LabPod pod, PodPlacement place, CancellationToken cancellation)
    {
        var container = FindDatabase(pod);
        if (container is null)
            return null;
        var environment = await new PodEnvironment(pod, place.Address, Api).ReadAsync(container, cancellation);
        return new RepmgrContainer(new RepmgrSettings(environment), place, addresses, programs, Time);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Task[] working = [.. _workers.Values.Select(worker => worker.Completion)];
        await Task.WhenAll(working).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var worker in _workers.Values)
            worker.Dispose();
        _end.Dispose();
    }

    /// <summary>Receives all pods. Those that are missing no longer exist.</summary>
    public void Replace(IReadOnlyCollection<LabPod> pods)
    {
        var present = pods.Select(pod => pod.Metadata.Uid).ToHashSet();
        foreach (var worker in _workers.Where(worker => !present.Contains(worker.Key)).Select(worker => worker.Value))
            worker.HandleForcedDeletion();
        foreach (var pod in pods)
            Put(pod);
    }

    public void Put(LabPod pod)
    {
        if (_workers.TryGetValue(pod.Metadata.Uid, out var known))
            known.Update(pod);
        else if (pod.Spec.NodeName is null or "" or Name)
            Begin(pod);
    }

    public void Remove(LabPod pod)
    {
        if (_workers.TryGetValue(pod.Metadata.Uid, out var worker))
            worker.HandleForcedDeletion();
    }

    /// <summary>
    /// The former pod of the same name may still be running with the same volume, so the new one waits for it.
    /// </summary>
    void Begin(LabPod pod)
    {
        var worker = _workers[pod.Metadata.Uid] = new PodWorker(pod, this);
        var key = (pod.Metadata.Namespace, pod.Metadata.Name);
        worker.Start(_latestByName.GetValueOrDefault(key, Task.FromResult(false)), _end.Token);
        _latestByName[key] = worker.Completion;
        worker.Update(pod);
    }
}

/// <summary>
/// Assigns loopback addresses to pods, and serves as the DNS of the lab. A pod keeps its address when it is recreated,
/// because repmgr stores addresses where a real cluster has stable names.
/// </summary>
/// <remarks>
/// The API server accepts loopback addresses for pods, but not for Endpoints, so Services do not work.
/// </remarks>
internal sealed class PodAddresses
{
    const int PodsMax = 250;

    readonly Lock _lock = new();
    readonly Dictionary<(string Namespace, string Pod), string> _taken = [];
    readonly string _network = $"127.{Random.Shared.Next(64, 255)}.{Random.Shared.Next(0, 255)}";

    /// <summary>Returns the address of a pod, which need not exist yet.</summary>
    public string Of(string space, string pod)
    {
        lock (_lock)
        {
            if (_taken.TryGetValue((space, pod), out var address))
                return address;
            if (_taken.Count == PodsMax)
                throw new LabException($"A lab on Kubernetes supports at most {PodsMax} pods.");
            return _taken[(space, pod)] = Numbered(_taken.Count + 1);
        }
    }

    /// <summary>Resolves a DNS name such as db-0.db-headless.shop.svc.cluster.local.</summary>
    public string Resolve(string host) =>
        host.Split('.') is [var pod, _, var space, "svc", ..]
            ? Of(space, pod)
            : throw new LabException($"'{host}' is not the DNS name of a pod of a headless Service.");

    /// <summary>Returns true if pods can use a port. Another process may listen on it on all addresses.</summary>
    public bool IsFree(int port) => PortPicker.IsFree(IPAddress.Parse(Numbered(1)), port);

    string Numbered(int number) => $"{_network}.{number}";
}

/// <summary>The address and volume of a pod.</summary>
/// <param name="Volume">
/// The directory of the volume claim, or one with the name of the pod. It outlives the pod.
/// </param>
/// <param name="IsIsolated">Whether the pod cannot resolve the names of other pods during its start.</param>
internal sealed record PodPlacement(string Address, string Volume, bool IsIsolated);
