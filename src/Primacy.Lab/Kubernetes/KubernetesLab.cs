using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// A local Kubernetes cluster with a release of Bitnami's postgresql-ha chart. The control plane, PostgreSQL and repmgr
/// are real, the only node is simulated. Everything is removed when this process ends, even if it is killed.
/// </summary>
internal sealed partial class KubernetesLab : IAsyncDisposable
{
    /// <summary>
    /// The annotation for <c>kubectl annotate</c> that isolates the next pod of the same name during its start.
    /// </summary>
    public const string StartIsolatedAnnotation = $"{LabNode.NextStart}={LabNode.Alone}";

    const int PortDefault = 5432;

    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    readonly string _directory;
    readonly CleanupProcess _guard;
    readonly PodAddresses _addresses = new();
    readonly TimeProvider _time = TimeProvider.System;
    LabControlPlane? _plane;
    LabNode? _node;

    KubernetesLab(string directory, KubernetesLabOptions options)
    {
        (_directory, _guard) = (directory, CleanupProcess.Start(directory));
        var port = _addresses.IsFree(PortDefault) ? PortDefault : PortPicker.Pick(1, [])[0];
        Release = new PostgresqlHaChart(port, RandomNumberGenerator.GetHexString(24, lowercase: true), options);
    }

    public PostgresqlHaChart Release { get; }

    /// <summary>The kubeconfig of a cluster administrator.</summary>
    public string Kubeconfig => Plane.Kubeconfig;

    public LabControlPlane Plane => _plane ?? throw new InvalidOperationException("The lab has not started.");

    LabApiClient Client => Plane.Client;

    string NamespacePath => $"api/v1/namespaces/{Release.Namespace}";

    public string LogOf(string pod) => Path.Combine(VolumeOf(pod), "postgresql.log");

    /// <summary>Writes a Primacy configuration that monitors this cluster and permits repairs.</summary>
    /// <returns>The configuration file, and the file with the token for approving repairs.</returns>
    public (string File, string TokenFile) WriteConfiguration()
    {
        var (file, token) = (Path.Combine(_directory, "primacy.yaml"), Path.Combine(_directory, "token"));
        LabDirectory.Replace(token, RandomNumberGenerator.GetHexString(32, lowercase: true));
        LabDirectory.Replace(
            file,
            $$"""
            state: {{Path.Combine(_directory, "state")}}
            web: { tokens: [{ name: lab, file: {{token}} }] }
            kubernetes:
              kubeconfig: {{Kubeconfig}}
              secret: preset
              repair: propose

            """
        );
        return (file, token);
    }

    /// <summary>Returns the pod; null when it does not exist.</summary>
    public async Task<LabPod?> PodAsync(string name, CancellationToken cancellation)
    {
        var pods = await Client.GetAsync($"{NamespacePath}/pods?fieldSelector=metadata.name%3D{name}", cancellation);
        return LabPod.ReadList(pods).SingleOrDefault();
    }

    /// <summary>Deletes a pod like kubectl. The StatefulSet recreates it.</summary>
    public Task DeleteAsync(string pod, int? graceSeconds, CancellationToken cancellation) =>
        Client.SendAsync(
            HttpMethod.Delete,
            $"{NamespacePath}/pods/{pod}",
            new JsonObject { ["gracePeriodSeconds"] = graceSeconds }.ToJsonString(),
            cancellation
        );

    /// <summary>Isolates the next pod of this name during its start, so that it cannot find the others.</summary>
    public Task IsolateNextStartAsync(string pod, CancellationToken cancellation) =>
        Client.SendAsync(
            HttpMethod.Patch,
            $"{NamespacePath}/pods/{pod}",
            $$$"""{"metadata": {"annotations": {"{{{LabNode.NextStart}}}": "{{{LabNode.Alone}}}"} } }""",
            cancellation
        );

    /// <summary>
    /// Causes a split brain: deletes the pod of the primary, waits for a failover, and lets the pod return isolated, so
    /// that it starts as a second primary.
    /// </summary>
    /// <returns>The pod that returned as a second primary.</returns>
    public async Task<string> BreakAsync(CancellationToken cancellation)
    {
        var primaries = await PrimariesAsync(cancellation);
        if (primaries is not [var primary])
            throw new LabException($"The cluster must have exactly one primary, got {primaries.Count}.");
        var before = await PodAsync(primary, cancellation);
        await IsolateNextStartAsync(primary, cancellation);
        await DeleteAsync(primary, graceSeconds: null, cancellation);
        await ReadyAsync(primary, before?.Metadata.Uid, cancellation);
        return primary;
    }

    /// <summary>Waits until a pod of this name is ready whose UID differs from the former one.</summary>
    public async Task ReadyAsync(string pod, string? formerUid, CancellationToken cancellation)
    {
        var isReady = await Polling.UntilAsync(
            async () => await PodAsync(pod, cancellation) is { } now && now.Metadata.Uid != formerUid && IsReady(now),
            Timeout,
            _time,
            cancellation
        );
        if (!isReady)
            throw new LabException(
                $"{pod} was not ready within {Timeout.TotalSeconds:0} s. Last lines of its log:\n{LogTail.Read(LogOf(pod), 8)}"
            );
    }

    public async ValueTask DisposeAsync()
    {
        if (_node is not null)
            await _node.DisposeAsync();
        if (_plane is not null)
            await _plane.DisposeAsync();
        await _guard.DisposeAsync();
    }

    static bool IsReady(LabPod pod) =>
        pod.Metadata.DeletionTimestamp is null
        && pod.Status?.Conditions?.Any(condition => condition is { Type: "Ready", Status: "True" }) is true;

    string VolumeOf(string pod) => Path.Combine(_directory, "volumes", $"{Release.Namespace}.data-{pod}");

    /// <summary>Starts the control plane and the pods, and returns when all pods are ready.</summary>
    public static async Task<KubernetesLab> StartAsync(
        KubernetesLabOptions options,
        IProgress<string>? progress,
        CancellationToken cancellation
    )
    {
        var plane = await ControlPlanePrograms.FindAsync(cancellation);
        var repmgr = await RepmgrPrograms.FindAsync(cancellation);
        var directory = Directory.CreateTempSubdirectory("primacy-lab-kube-").FullName;
        repmgr.Account.TakeOwnership(directory);
        var lab = new KubernetesLab(directory, options);
        try
        {
            progress?.Report($"Starting a Kubernetes {plane.Version} control plane");
            lab._plane = await LabControlPlane.StartAsync(lab._directory, plane, lab._time, cancellation);
            progress?.Report($"Starting {lab.Release.Replicas} pods of Bitnami's postgresql-ha chart");
            await lab.BeginAsync(repmgr, progress, cancellation);
            return lab;
        }
        catch (Exception)
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    async Task BeginAsync(RepmgrPrograms programs, IProgress<string>? progress, CancellationToken cancellation)
    {
        var volumes = Path.Combine(_directory, "volumes");
        programs.Account.CreateDirectory(volumes);
        _node = new LabNode(Client, volumes, _addresses, programs, _time, progress);
        _node.Start();
        await MakeObjectsAsync(cancellation);
        foreach (var pod in Release.Pods)
            await ReadyAsync(pod, formerUid: null, cancellation);
    }

    async Task MakeObjectsAsync(CancellationToken cancellation)
    {
        await CreateAsync("api/v1/namespaces", $$"""{ "metadata": { "name": "{{Release.Namespace}}" } }""");
        await CreateAsync($"{NamespacePath}/secrets", Release.Secret);
        foreach (var service in Release.Services)
            await CreateAsync($"{NamespacePath}/services", service);
        await CreateAsync($"apis/apps/v1/namespaces/{Release.Namespace}/statefulsets", Release.StatefulSet);
        // Pods are rejected until the namespace has its default service account.
        await Polling.UntilAsync(
            async () => await Client.HasAccountAsync(Release.Namespace, cancellation),
            Timeout,
            _time,
            cancellation
        );
        await CreateAsync($"{NamespacePath}/pods", Release.PoolerPod);

        Task CreateAsync(string path, string json) => Client.SendAsync(HttpMethod.Post, path, json, cancellation);
    }

    public PodDatabase DatabaseOf(string pod) =>
        new(_addresses.Of(Release.Namespace, pod), Release.Port, Release.Password, TimeSpan.FromSeconds(5));

    public async Task<IReadOnlyList<string>> PrimariesAsync(CancellationToken cancellation)
    {
        var primaries = new List<string>();
        foreach (var pod in Release.Pods)
        {
            if (await DatabaseOf(pod).TryQueryAsync<bool>("SELECT NOT pg_is_in_recovery()", cancellation))
                primaries.Add(pod);
        }
        return primaries;
    }
}

internal sealed record KubernetesLabOptions
{
    /// <summary>
    /// The number and interval of repmgrd's attempts to reach a lost primary before a failover. The defaults are those
    /// of the chart.
    /// </summary>
    public (int Attempts, int IntervalSeconds) Reconnect { get; init; } = (2, 3);
}
