using System.Net;
using System.Net.Http.Headers;
using k8s;
using k8s.Models;
using Microsoft.Extensions.Logging;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests a service account token that is replaced on disk and then revoked.</summary>
public sealed class TokenRotationTests : IDisposable
{
    const string Namespace = "shop";
    const string Labels = "application=patroni,cluster-name=demo";
    const string LeasePath = $"/apis/coordination.k8s.io/v1/namespaces/{Namespace}/leases/primacy";

    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string TokenFile => _directory["token"];

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Leader_election_and_watches_continue_with_a_rotated_token()
    {
        await using var plane = await ControlPlane.StartAsync();
        await plane.CreateNamespaceAsync(Namespace);
        var first = await TokenAsync(plane, "first");
        await File.WriteAllTextAsync(TokenFile, first + "\n", Cancellation);
        await plane.CreateAsync(Namespace, Manifest.Pod("demo-0", Labels, "10.0.0.1"));
        var kubeconfig = WriteKubeconfig(plane);
        await using var discovery = RunningDiscovery.Start(
            plane,
            Namespace,
            options => options with { Kubeconfig = kubeconfig, TokenFile = TokenFile }
        );
        await discovery.ShowsAsync("demo-0=10.0.0.1");
        using var logs = new LogLines();
        using var stop = new CancellationTokenSource();
        using var connection = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = kubeconfig, TokenFile = TokenFile }
        );
        var elector = CreateElector(connection, logs);
        var running = elector.RunAsync(stop.Token);
        await Eventually.Holds(() => elector.IsLeader, "it is the leader");

        var second = await TokenAsync(plane, "second");
        // The API server takes a moment to apply new role bindings.
        await Eventually.Holds(
            async () => await StatusAsync(plane, second) is HttpStatusCode.OK,
            "the second token is accepted"
        );

        // Replace the file atomically, as the kubelet does.
        await File.WriteAllTextAsync(TokenFile + ".new", second, Cancellation);
        File.Move(TokenFile + ".new", TokenFile, overwrite: true);
        await plane.Client.CoreV1.DeleteNamespacedServiceAccountAsync(
            "first",
            Namespace,
            cancellationToken: Cancellation
        );
        await Eventually.Holds(
            async () => await StatusAsync(plane, first) is HttpStatusCode.Unauthorized,
            "the first token is rejected"
        );
        var renewed = await RenewedAsync(plane);
        await Eventually.Holds(async () => await RenewedAsync(plane) > renewed, "the lease is renewed");
        Assert.DoesNotContain(logs.All, line => line.Contains("is unavailable", StringComparison.Ordinal));
        Assert.True(elector.IsLeader);

        // Open watches keep their connection, so restart the server to force new requests.
        await plane.KillApiServerAsync();
        await plane.StartApiServerAsync(Cancellation);
        await plane.SetAddressAsync(Namespace, "demo-0", "10.0.0.2");
        await discovery.ShowsAsync("demo-0=10.0.0.2");
        await Eventually.Holds(() => elector.IsLeader, "it is the leader again");
        Assert.Equal(0, elector.Transitions);
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_missing_or_invalid_token_is_retried()
    {
        await using var plane = await ControlPlane.StartAsync();
        await plane.CreateNamespaceAsync(Namespace);
        var token = await TokenAsync(plane, "only");
        using var logs = new LogLines();
        using var stop = new CancellationTokenSource();
        using var connection = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = WriteKubeconfig(plane), TokenFile = TokenFile }
        );
        var elector = CreateElector(connection, logs);
        var running = elector.RunAsync(stop.Token);
        await Eventually.Holds(() => elector.Error is not null, "the missing token is reported");

        await File.WriteAllTextAsync(TokenFile, "nonsense", Cancellation);
        await Eventually.Holds(
            () => elector.Error?.Contains("the token or certificate is invalid", StringComparison.Ordinal) is true,
            "the invalid token is reported"
        );
        await File.WriteAllTextAsync(TokenFile, token, Cancellation);

        await Eventually.Holds(() => elector.IsLeader && elector.Error is null, "it is the leader");
        await stop.CancelAsync();
        await running;
    }

    /// <summary>The long timeouts prevent a busy API server from looking like a rejected token.</summary>
    static LeaderElector CreateElector(KubernetesConnection connection, ILoggerFactory logs) =>
        new(
            new LeaseStore(connection, "primacy", Namespace, TimeSpan.FromSeconds(10)),
            new LeaseState("primacy-0", TimeSpan.FromSeconds(30)),
            new NotificationLogCache(),
            TimeProvider.System,
            logs.CreateLogger<LeaderElector>()
        );

    static async Task<string> TokenAsync(ControlPlane plane, string account)
    {
        await plane.Client.CoreV1.CreateNamespacedServiceAccountAsync(
            new V1ServiceAccount { Metadata = new V1ObjectMeta { Name = account } },
            Namespace,
            cancellationToken: Cancellation
        );
        await plane.Client.RbacAuthorizationV1.CreateClusterRoleBindingAsync(
            new V1ClusterRoleBinding
            {
                Metadata = new V1ObjectMeta { Name = account },
                RoleRef = new V1RoleRef
                {
                    ApiGroup = "rbac.authorization.k8s.io",
                    Kind = "ClusterRole",
                    Name = "cluster-admin",
                },
                Subjects =
                [
                    new Rbacv1Subject
                    {
                        Kind = "ServiceAccount",
                        Name = account,
                        NamespaceProperty = Namespace,
                    },
                ],
            },
            cancellationToken: Cancellation
        );
        return await plane.CreateTokenAsync(Namespace, account);
    }

    /// <summary>Writes a kubeconfig whose own token is invalid.</summary>
    string WriteKubeconfig(ControlPlane plane) => plane.WriteKubeconfig(_directory["kubeconfig"], "replaced");

    /// <summary>Returns the HTTP status of a request for the Lease with the given token.</summary>
    static async Task<HttpStatusCode> StatusAsync(ControlPlane plane, string token)
    {
        using var handler = new HttpClientHandler
        {
            ServerCertificateCustomValidationCallback = HttpClientHandler.DangerousAcceptAnyServerCertificateValidator,
        };
        using var client = new HttpClient(handler);
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(plane.Admin.Server, LeasePath));
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        using var answer = await client.SendAsync(request, Cancellation);
        return answer.StatusCode;
    }

    static async Task<DateTime> RenewedAsync(ControlPlane plane)
    {
        var lease = await plane.Client.CoordinationV1.ReadNamespacedLeaseAsync(
            "primacy",
            Namespace,
            cancellationToken: Cancellation
        );
        return lease.Spec.RenewTime!.Value;
    }
}

/// <summary>A connection to an API server whose token file cannot be read.</summary>
static class UnreadableTokenFile
{
    internal static KubernetesConnection Connect(TemporaryDirectory directory)
    {
        var file = directory["kubeconfig-without-token"];
        File.WriteAllText(
            file,
            """
            apiVersion: v1
            kind: Config
            clusters: [{ name: c, cluster: { server: 'http://127.0.0.1:1' } }]
            users: [{ name: u, user: { token: x } }]
            contexts: [{ name: x, context: { cluster: c, user: u } }]
            current-context: x
            """
        );
        // Reading a directory as a file fails even for root.
        return KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = file, TokenFile = directory.Path });
    }
}
