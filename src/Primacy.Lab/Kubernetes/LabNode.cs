using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// Simulates a node with its kubelet, and the scheduler. The PostgreSQL server of each pod is a local process with an
/// IP address of its own.
/// </summary>
internal sealed class LabNode : IAsyncDisposable
{
    public const string Name = "lab";

    /// <summary>
    /// The annotation of a pod that controls how the next pod of the same name starts. <see cref="Alone"/> prevents it
    /// from finding the other pods, as when the network of a node comes up late.
    /// </summary>
    public const string NextStart = "primacy.lab/next-start";

    public const string Alone = "alone";

    readonly string _volumes;
    readonly PodAddresses _addresses;
    readonly RepmgrPrograms _programs;
    readonly IProgress<string>? _progress;
    readonly CancellationTokenSource _end = new();
    readonly Dictionary<string, PodWorker> _workers = [];
    readonly Dictionary<(string, string), Task<bool>> _latestByName = [];
    readonly Task _following;

    public LabNode(
        LabApiClient client,
        string volumes,
        PodAddresses addresses,
        RepmgrPrograms programs,
        TimeProvider time,
        IProgress<string>? progress
    )
    {
        (_volumes, _addresses, _programs, _progress, Time) = (volumes, addresses, programs, progress, time);
        Api = new KubeletApi(client, time);
        var watch = new PodWatch(client, time)
        {
            Listed = Replace,
            Changed = Put,
            Gone = Remove,
        };
        _following = watch.RunAsync(_end.Token);
    }

    public KubeletApi Api { get; }

    public TimeProvider Time { get; }

    public void Report(string sentence) => _progress?.Report(sentence);

    public PodPlacement PlaceOf(LabPod pod, bool isAlone)
    {
        var (space, name) = (pod.Metadata.Namespace, pod.Metadata.Name);
        var claim = pod
            .Spec.Volumes?.Select(volume => volume.PersistentVolumeClaim?.ClaimName)
            .FirstOrDefault(c => c is not null);
        return new PodPlacement(
            _addresses.Of(space, name),
            Path.Combine(_volumes, $"{space}.{claim ?? name}"),
            isAlone
        );
    }

    /// <summary>Creates the container of a pod. Only Bitnami's postgresql-repmgr image runs; others are idle.</summary>
    public async Task<IContainer> ContainerOfAsync(LabPod pod, PodPlacement place, CancellationToken cancellation)
    {
        var container = pod.Spec.Containers.FirstOrDefault(c =>
            c.Image?.Contains("postgresql-repmgr", StringComparison.Ordinal) is true
        );
        if (container is null)
            return new IdleContainer();
        var environment = await PodEnvironment.ReadAsync(pod, container, place.Address, Api, cancellation);
        return new RepmgrContainer(RepmgrSettings.From(environment), place, _addresses, _programs, Time);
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

    void Replace(IReadOnlyCollection<LabPod> pods)
    {
        var present = pods.Select(pod => pod.Metadata.Uid).ToHashSet();
        foreach (var worker in _workers.Where(worker => !present.Contains(worker.Key)).Select(worker => worker.Value))
            worker.HandleForcedDeletion();
        foreach (var pod in pods)
            Put(pod);
    }

    void Put(LabPod pod)
    {
        if (_workers.TryGetValue(pod.Metadata.Uid, out var known))
            known.Update(pod);
        else if (pod.Spec.NodeName is null or "" or Name)
            Begin(pod);
    }

    void Remove(LabPod pod)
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
    readonly string _network = string.Create(
        CultureInfo.InvariantCulture,
        $"127.{Random.Shared.Next(64, 255)}.{Random.Shared.Next(0, 255)}"
    );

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
    public bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Parse(Numbered(1)), port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    string Numbered(int number) => string.Create(CultureInfo.InvariantCulture, $"{_network}.{number}");
}

/// <summary>The address and volume of a pod.</summary>
/// <param name="Volume">
/// The directory of the volume claim, or one with the name of the pod. It outlives the pod.
/// </param>
/// <param name="IsIsolated">Whether the pod cannot resolve the names of other pods during its start.</param>
internal sealed record PodPlacement(string Address, string Volume, bool IsIsolated);
