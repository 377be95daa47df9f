using k8s;
using k8s.Models;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Events;
using Primacy.Kubernetes.Leadership;
using Primacy.Notifications;
using Primacy.Tests.Kubernetes;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>Installs the chart on a real API server with the real helm.</summary>
public sealed class InstalledChartTests(ControlPlaneFixture kube) : IAsyncDisposable
{
    /// <summary>Minimal definitions of the Prometheus operator's custom resources.</summary>
    const string Operator = """
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: { name: PLURAL.monitoring.coreos.com }
        spec:
          group: monitoring.coreos.com
          scope: Namespaced
          names: { plural: PLURAL, singular: SINGULAR, kind: KIND }
          versions:
            - name: v1
              served: true
              storage: true
              schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
        ---

        """;

    static readonly string[] Reading = ["list", "watch"];

    static readonly string[] EventWriting = ["create /events", "patch /events"];

    readonly TemporaryDirectory _directory = new();
    ControlPlane _plane = null!;
    string _ns = "";

    ServiceAccountPermissions Rights => new(_plane, _ns);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        if (_plane is not null)
            await HelmAsync("", "uninstall", "primacy", "--ignore-not-found");
        _directory.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_API_server_accepts_all_objects_of_an_installation_and_an_upgrade()
    {
        await StartAsync();
        foreach (var kind in new[] { "ServiceMonitor", "PodMonitor", "PrometheusRule" })
            await KubectlAsync(
                Operator
                    .Replace("PLURAL", $"{kind}s".ToLowerInvariant(), StringComparison.Ordinal)
                    .Replace("SINGULAR", kind.ToLowerInvariant(), StringComparison.Ordinal)
                    .Replace("KIND", kind, StringComparison.Ordinal),
                "apply",
                "--filename",
                "-"
            );
        await KubectlAsync("", "wait", "--for=condition=Established", "crd", "--all", "--timeout=30s");
        await InstallAsync("");

        await InstallAsync(ChartTests.Full.Replace("[shop, stock]", $"[{_ns}]", StringComparison.Ordinal));

        var names = await KubectlAsync(
            "",
            "get",
            "statefulset,service,configmap,serviceaccount,role,rolebinding,networkpolicy,poddisruptionbudget,"
                + "servicemonitor,podmonitor,prometheusrule",
            "--output=name"
        );
        string[] kinds =
        [
            .. names.Split('\n').Where(name => name.Contains("/primacy")).Select(Kind).Distinct().Order(),
        ];
        Assert.Equal(11, kinds.Length);
    }

    [Theory]
    [InlineData("discovery: { enabled: false }")]
    [InlineData("discovery: { namespaces: [SPACE] }", "pods", "services", "endpoints", "configmaps")]
    [InlineData("", "pods", "services", "endpoints", "configmaps")]
    [InlineData("events: { enabled: false }", "pods", "services", "endpoints", "configmaps")]
    [InlineData("discovery: { readSecrets: true }", "pods", "services", "endpoints", "configmaps", "secrets")]
    [Trait("Category", "Long")]
    public async Task The_service_account_can_read_what_the_values_allow_and_write_only_Events(
        string values,
        params string[] resources
    )
    {
        await StartAsync();
        await InstallAsync(values.Replace("SPACE", _ns, StringComparison.Ordinal));

        string[] others =
            resources.Length == 0
                ? []
                :
                [
                    "apps/statefulsets",
                    "coordination.k8s.io/leases",
                    "discovery.k8s.io/endpointslices",
                    "postgresql.cnpg.io/clusters",
                    "postgresql.k8s.enterprisedb.io/clusters",
                ];
        string[] expected =
        [
            .. resources
                .Select(name => $"/{name}")
                .Concat(others)
                .SelectMany(name => Reading.Select(v => $"{v} {name}")),
            .. resources.Length == 0 || values.Contains("events", StringComparison.Ordinal) ? [] : EventWriting,
        ];
        await Rights.GrantedAsync(expected);
        Assert.Equal(expected.Order(StringComparer.Ordinal), await Rights.AllowedAsync(_ns));
        var isEverywhere = !values.Contains("SPACE", StringComparison.Ordinal);
        Assert.Equal(isEverywhere ? expected.Length : 0, (await Rights.AllowedAsync("default")).Length);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Replicas_can_use_their_Lease_and_repairs_can_delete_pods()
    {
        await StartAsync();
        var values = $"{{ replicas: 3, repair: {{ enabled: true }}, discovery: {{ namespaces: [{_ns}] }} }}";
        await InstallAsync(values);
        var token = await KubectlAsync("", "get", "secret", "primacy-approver", "--output=jsonpath={.data.token}");
        await InstallAsync(values);
        Assert.Equal(
            token,
            await KubectlAsync("", "get", "secret", "primacy-approver", "--output=jsonpath={.data.token}")
        );
        await Rights.GrantedAsync(["create coordination.k8s.io/leases", "delete /pods", "patch /events"]);

        Assert.Equal(
            ["create /events", "create coordination.k8s.io/leases", "delete /pods", "patch /events"],
            (await Rights.AllowedAsync(_ns)).Where(one => !Reading.Contains(one.Split(' ')[0]))
        );
        Assert.Equal(
            ["get coordination.k8s.io/leases", "patch /events", "update coordination.k8s.io/leases"],
            (await Rights.AllowedAsync(_ns, "primacy")).Where(one => one.Split(' ')[0] is "get" or "update" or "patch")
        );
        using var connection = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = await KubeconfigOfAccountAsync() }
        );
        var store = new LeaseStore(connection, "primacy", _ns, TimeSpan.FromSeconds(5));
        var elector = new LeaderElector(
            store,
            new LeaseState("primacy-0", TimeSpan.FromSeconds(15)),
            new NotificationLogCache(),
            TimeProvider.System,
            NullLogger<LeaderElector>.Instance
        );
        using var stop = new CancellationTokenSource();
        var running = elector.RunAsync(stop.Token);
        await Eventually.Holds(() => elector.IsLeader, "it leads with the chart's own rights");
        await stop.CancelAsync();
        await running;
        await elector.ReleaseAsync(Cancellation);
        Assert.Equal("", (await store.ReadAsync(Cancellation))?.Holder);
    }

    [Theory]
    [InlineData("{}", true, false)]
    [InlineData(
        "{ events: { enabled: false }, repair: { enabled: true }, discovery: { namespaces: [NAMESPACE] } }",
        false,
        true
    )]
    public async Task The_values_determine_whether_Events_are_written_and_pods_deleted(
        string values,
        bool isMarked,
        bool isDeleted
    )
    {
        await StartAsync();
        await InstallAsync(values.Replace("NAMESPACE", _ns, StringComparison.Ordinal));
        await Rights.GrantedAsync([.. isMarked ? EventWriting : [], .. isDeleted ? (string[])["delete /pods"] : []]);
        await _plane.CreateAsync(_ns, Manifest.Pod("db-0", "app=db", "10.0.0.1"));
        using var connection = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = await KubeconfigOfAccountAsync() }
        );
        var pod = new PodName(_ns, "db-0");
        using var notifier = new PodEventOptions((_, _) => pod, () => connection).Open(
            new NotifierContext(PodEventOptions.ReceiverName, null, TimeProvider.System)
        );
        var outcome = await notifier.DeliverAsync(
            PodEventTests.DeliveryOf(TestIncidents.FiredEvent(TestIncidents.Firing("c")))
        );
        var api = new PodClient(connection, pod);
        var uid = (await api.FindAsync(Cancellation))!.Metadata.Uid!;

        Assert.IsType(isMarked ? typeof(DeliveryOutcome.Delivered) : typeof(DeliveryOutcome.Rejected), outcome);
        Assert.Equal(isDeleted, await api.MayDeleteAsync(Cancellation));
        Assert.Equal(isDeleted, await api.DeleteAsync(uid, Cancellation) is null);
    }

    async Task StartAsync()
    {
        Helm.Need();
        _plane = await kube.StartedAsync();
        _ns = await kube.NamespaceAsync();
    }

    Task<string> InstallAsync(string values) =>
        HelmAsync(values, "upgrade", "--install", "primacy", Helm.Chart, "--values", "-");

    Task<string> HelmAsync(string values, params string[] arguments) => RunAsync("helm", values, arguments);

    Task<string> KubectlAsync(string input, params string[] arguments) => RunAsync("kubectl", input, arguments);

    async Task<string> RunAsync(string program, string input, string[] arguments)
    {
        var around = new Dictionary<string, string?>
        {
            ["HOME"] = _directory.Path,
            ["KUBECACHEDIR"] = _directory["cache"],
            ["KUBECONFIG"] = _plane.Kubeconfig,
        };
        var result = await Helm.RunAsync(program, around, input, [.. arguments, "--namespace", _ns]);
        Assert.True(result.IsSuccess, result.StandardError);
        return result.StandardOutput;
    }

    /// <summary>Writes a kubeconfig with a token of the chart's service account.</summary>
    async Task<string> KubeconfigOfAccountAsync() =>
        _plane.WriteKubeconfig(_directory["kubeconfig"], await _plane.CreateTokenAsync(_ns, "primacy"));

    static string Kind(string name) => name.Split('/')[0];
}
