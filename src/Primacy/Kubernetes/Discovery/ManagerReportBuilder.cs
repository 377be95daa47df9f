using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Presets;
using Primacy.Topology;

namespace Primacy.Kubernetes.Discovery;

/// <summary>
/// Builds manager reports from Kubernetes objects: the role labels of pods, the Services that select them, and the
/// leader that the HA manager records. None of these reports counts as backed by a quorum, because a watch is served
/// from the API server's cache and its age is unknown. <see cref="LockConfirmations"/> adds that.
/// </summary>
internal sealed class ManagerReportBuilder(IPreset preset, ClusterObjects cluster)
{
    IEnumerable<KubernetesObject> LeaderObjects => cluster.LeaderObjects.Concat(cluster.Endpoints);

    public IEnumerable<UndatedReport> Build() =>
        LeaderObjects.Any(preset.IsStandbyCluster)
            ? BuildAll().Select(report => report with { Report = ForStandbyCluster(report.Report) })
            : BuildAll();

    /// <summary>Labels, Services and leader records call the head of a standby cluster its primary.</summary>
    static ManagerReport ForStandbyCluster(ManagerReport report) =>
        report with
        {
            IsStandbyCluster = true,
            IsLock = false,
            CanHaveQuorum = false,
            Members =
            [
                .. report.Members.Select(member =>
                    member.Role is ServerRole.Primary ? member with { Role = ServerRole.Standby } : member
                ),
            ],
        };

    IEnumerable<UndatedReport> BuildAll()
    {
        if (FromPodLabels() is { } labels)
            yield return labels;
        foreach (var service in ListServices().OrderBy(service => service.Name, StringComparer.Ordinal))
        {
            if (FromService(service) is { } report)
                yield return report;
        }
        foreach (var item in LeaderObjects.OrderBy(t => t.Name, StringComparer.Ordinal))
        {
            if (preset.GetLeader(item) is { } leader)
                yield return FromLeader(item, leader);
        }
    }

    /// <summary>
    /// Returns the pods behind each Service. A Service without EndpointSlices has Endpoints in Kubernetes before 1.21,
    /// or if Primacy may not read EndpointSlices.
    /// </summary>
    IEnumerable<ServicePods> ListServices()
    {
        var slices = cluster.EndpointSlices.Where(slice => slice.Service is not null).ToLookup(slice => slice.Service!);
        foreach (var group in slices)
            yield return new(group.Key, [.. group.SelectMany(slice => slice.Ready)], ObjectKind.EndpointSlice);
        foreach (var endpoints in cluster.Endpoints.Where(endpoints => !slices.Contains(endpoints.Name)))
            yield return new(endpoints.Name, endpoints.Ready, ObjectKind.Endpoints);
    }

    UndatedReport? FromPodLabels()
    {
        var members = cluster.Pods.Select(FromRoleLabel).OfType<ReportedMember>().ToArray();
        return members.Length == 0
            ? null
            : new UndatedReport(CreateReport("Kubernetes", "labels of the pods", members), ObjectKind.Pod, null);
    }

    ReportedMember? FromRoleLabel(Pod pod)
    {
        foreach (var label in preset.RoleLabels)
        {
            if (pod.Meta.Label(label) is { Length: > 0 } value)
                return new ReportedMember(pod.Name, pod.Address, null, preset.ParseRole(value), $"{label}={value}");
        }
        return null;
    }

    /// <summary>
    /// A read-write Service leads to the primary, so a pod that is not behind it is reported as a standby. A read-only
    /// Service reports only the pods behind it, as standbys.
    /// </summary>
    UndatedReport? FromService(ServicePods service)
    {
        var role = cluster.FindServiceRole(service.Name);
        var behind = cluster.Pods.Where(pod => IsBehind(service, pod));
        ReportedMember[] members = role switch
        {
            ServerRole.Primary => [.. cluster.Pods.Select(pod => ForPrimaryService(service, pod))],
            ServerRole.Standby => [.. behind.Select(pod => CreateMember(pod, role, "behind the read-only Service"))],
            _ => [],
        };
        if (members.Length == 0)
            return null;
        var report = CreateReport("Kubernetes", $"Service {cluster.Key.Namespace}/{service.Name}", members);
        return new UndatedReport(report with { IsPartial = role is ServerRole.Standby }, service.Source, null);
    }

    static ReportedMember ForPrimaryService(ServicePods service, Pod pod) =>
        IsBehind(service, pod)
            ? CreateMember(pod, ServerRole.Primary, "behind the read-write Service")
            : CreateMember(pod, ServerRole.Standby, "not behind the read-write Service");

    static bool IsBehind(ServicePods service, Pod pod) =>
        service.Ready.Any(target => target.Pod is { } name ? name == pod.Name : target.Address == pod.Address);

    UndatedReport FromLeader(KubernetesObject item, LeaderRecord leader)
    {
        var members = cluster
            .Pods.Select(pod =>
                pod.Name == leader.Pod
                    ? CreateMember(pod, ServerRole.Primary, leader.Description)
                    : CreateMember(pod, null, $"not {leader.Description}")
            )
            .ToList();
        if (members.TrueForAll(member => member.Role is null))
            members.Add(new ReportedMember(leader.Pod, null, null, ServerRole.Primary, leader.Description));
        var (kind, source) = GetSource(item);
        return new UndatedReport(
            CreateReport(preset.Manager, $"{source} {item.Namespace}/{item.Name}", [.. members]) with
            {
                IsLock = leader.IsLock,
                CanHaveQuorum = leader.IsLock,
                RebuildCommand = preset.GetRebuildCommand(item.Namespace),
                IsPaused = LeaderObjects.Any(preset.IsPaused),
                // The operator writes synchronous_standby_names for the instances that are left.
                Rules = item is CnpgCluster ? new(RequiredStandbys: 0) : null,
            },
            kind,
            leader.RenewalToken
        )
        {
            Claim = new(new(kind, item.Namespace, Labels: null, item.Name), leader.Pod),
        };
    }

    static (ObjectKind Kind, string Name) GetSource(KubernetesObject item) =>
        item switch
        {
            Lease => (ObjectKind.Lease, "Lease"),
            ConfigMap => (ObjectKind.ConfigMap, "ConfigMap"),
            CnpgCluster resource => (resource.Kind, "status of Cluster"),
            _ => (ObjectKind.Endpoints, "Endpoints"),
        };

    static ReportedMember CreateMember(Pod pod, ServerRole? role, string state) =>
        new(pod.Name, pod.Address, null, role, state);

    /// <summary>The source is a label value of metrics, so its wording must not change.</summary>
    static ManagerReport CreateReport(string manager, string source, ReportedMember[] members) =>
        new()
        {
            Manager = manager,
            Source = source,
            At = DateTimeOffset.MinValue,
            Members = [.. members.OrderBy(member => member.Name, PodNames.ByOrdinal)],
        };
}

/// <summary>The pods that receive the connections to a Service.</summary>
/// <param name="Ready">The addresses of the pods.</param>
/// <param name="Source">The kind of object that lists them.</param>
internal sealed record ServicePods(string Name, EquatableArray<Endpoints.Target> Ready, ObjectKind Source);

/// <summary>A manager report whose time is not known yet.</summary>
/// <param name="Report">The report, without its time.</param>
/// <param name="SourceKind">
/// The kind of object that it was read from. The report is as current as the watch on that kind.
/// </param>
/// <param name="RenewalToken">
/// A value that must keep changing for the report to stay current; null if the report holds until the object changes.
/// </param>
internal sealed record UndatedReport(ManagerReport Report, ObjectKind SourceKind, string? RenewalToken)
{
    /// <summary>The leader record that it is made from; null for labels and Services.</summary>
    public LockClaim? Claim { get; init; }
}

/// <summary>
/// Tracks when a manager last renewed its leader record. Only the local clock is used, because the timestamp in the
/// record comes from another machine. Not thread-safe.
/// </summary>
internal sealed class LeaseRenewalTracker
{
    readonly Dictionary<(ClusterKey, string), (string Token, DateTimeOffset? ChangedAt)> _seen = [];

    /// <summary>
    /// Returns the time at which the record was last seen to change; null if no change has been seen yet.
    /// </summary>
    public DateTimeOffset? RenewedAt(ClusterKey cluster, UndatedReport report, DateTimeOffset now)
    {
        var key = (cluster, report.Report.DisplayName);
        var token = report.RenewalToken ?? "";
        if (!_seen.TryGetValue(key, out var seen))
            _seen[key] = seen = (token, null);
        else if (seen.Token != token)
            _seen[key] = seen = (token, now);
        return seen.ChangedAt;
    }

    /// <summary>Removes the entries of all other clusters.</summary>
    public void Keep(IReadOnlySet<ClusterKey> clusters)
    {
        foreach (var gone in _seen.Keys.Where(key => !clusters.Contains(key.Item1)).ToArray())
            _seen.Remove(gone);
    }
}

/// <summary>A manager report together with the source that determines how current it is.</summary>
/// <param name="RenewedAt">The time of the last renewal; null if none was seen, or none is needed.</param>
internal sealed record DatedReport(UndatedReport Undated, PresetCache Cache, DateTimeOffset? RenewedAt)
{
    /// <summary>Rounds the time, so that a report does not differ at every probe.</summary>
    static readonly TimeSpan Precision = TimeSpan.FromSeconds(5);

    /// <summary>The report with the time at which it was known to be valid; null if that is unknown.</summary>
    public ManagerReport? Current =>
        (Undated.RenewalToken is null ? WatchedUntil : RenewedAt) is { } at ? Undated.Report with { At = at } : null;

    /// <summary>A broken connection looks like a silent one until the ping times out.</summary>
    DateTimeOffset? WatchedUntil =>
        Cache.GetCurrentAsOf(Undated.SourceKind) is { } at ? Round(at - KubernetesConnection.DetectionTime) : null;

    static DateTimeOffset Round(DateTimeOffset at) => new(at.UtcTicks - (at.UtcTicks % Precision.Ticks), TimeSpan.Zero);
}
