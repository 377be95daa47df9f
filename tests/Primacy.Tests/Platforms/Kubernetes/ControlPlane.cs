using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using k8s;
using k8s.Models;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Lab.Kubernetes;
using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>A real etcd and kube-apiserver on free ports, with a temporary data directory.</summary>
sealed class ControlPlane : IAsyncDisposable
{
    /// <summary>The variable with the programs of the current version.</summary>
    public const string Current = "PRIMACY_KUBERNETES";

    readonly CleanupProcess _cleanup;
    readonly LabControlPlane _plane;

    ControlPlane(CleanupProcess cleanup, LabControlPlane plane)
    {
        (_cleanup, _plane) = (cleanup, plane);
        Admin = KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = Kubeconfig });
        Client = new k8s.Kubernetes(KubernetesClientConfiguration.BuildConfigFromConfigFile(Kubeconfig));
    }

    /// <summary>The kubeconfig of an administrator with a client certificate.</summary>
    public string Kubeconfig => _plane.Kubeconfig;

    /// <summary>A connection with all permissions, used to act as operator and kubelet.</summary>
    public KubernetesConnection Admin { get; }

    public k8s.Kubernetes Client { get; }

    /// <summary>
    /// Starts the programs that a variable names, by default those of the oldest supported version. Skips the test if
    /// it is not set.
    /// </summary>
    public static async Task<ControlPlane> StartAsync(string variable = ControlPlanePrograms.Variable)
    {
        var folder = Environment.GetEnvironmentVariable(variable);
        Assert.SkipWhen(
            string.IsNullOrEmpty(folder),
            $"{variable} names no control plane (see eng/install/kubernetes)"
        );
        var programs = new ControlPlanePrograms(folder, new Version()) { RunsControllers = false };
        var directory = Directory.CreateTempSubdirectory("primacy-kube-").FullName;
        var cleanup = CleanupProcess.Start(directory);
        try
        {
            var cancellation = TestContext.Current.CancellationToken;
            return new(
                cleanup,
                await LabControlPlane.StartAsync(directory, programs, TimeProvider.System, cancellation)
            );
        }
        catch (Exception)
        {
            await cleanup.DisposeAsync();
            throw;
        }
    }

    /// <summary>Writes a kubeconfig that authenticates with a token, and returns its path.</summary>
    public string WriteKubeconfig(string file, string token)
    {
        var text = File.ReadAllText(Kubeconfig);
        var users = text.IndexOf("users:", StringComparison.Ordinal);
        File.WriteAllText(file, $"{text[..users]}users: [{{ name: me, user: {{ token: {token} }} }}]\n");
        return file;
    }

    /// <summary>Returns a token of a service account, valid for ten minutes.</summary>
    public async Task<string> CreateTokenAsync(string ns, string account)
    {
        var request = await Client.CoreV1.CreateNamespacedServiceAccountTokenAsync(
            new Authenticationv1TokenRequest { Spec = new V1TokenRequestSpec { ExpirationSeconds = 600 } },
            account,
            ns,
            cancellationToken: TestContext.Current.CancellationToken
        );
        return request.Status.Token;
    }

    /// <inheritdoc cref="LabControlPlane.KillApiServerAsync"/>
    public Task KillApiServerAsync() => _plane.KillApiServerAsync();

    /// <summary>Starts the API server again with the same port and data, and waits until it responds.</summary>
    public Task StartApiServerAsync(CancellationToken cancellation) => _plane.StartApiServerAsync(cancellation);

    /// <summary>
    /// Returns the number of list requests for the pods of a namespace, from the API server's metrics.
    /// </summary>
    public async Task<double> ListsAsync()
    {
        using var answer = await Admin.GetAsync("/metrics", TestContext.Current.CancellationToken);
        var page = await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        return page.Split('\n')
            .Where(line =>
                line.StartsWith("apiserver_request_total{", StringComparison.Ordinal)
                && line.Contains("verb=\"LIST\"", StringComparison.Ordinal)
                && line.Contains("resource=\"pods\",scope=\"namespace\"", StringComparison.Ordinal)
            )
            .Sum(line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture));
    }

    public async ValueTask DisposeAsync()
    {
        Admin.Dispose();
        Client.Dispose();
        await _plane.DisposeAsync();
        await _cleanup.DisposeAsync();
    }
}

/// <summary>Creates and changes objects, and acts as the kubelet that assigns addresses to pods.</summary>
static class ControlPlaneObjects
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static Task CreateNamespaceAsync(this ControlPlane plane, string name) =>
        plane.Client.CoreV1.CreateNamespaceAsync(
            new V1Namespace { Metadata = new V1ObjectMeta { Name = name } },
            cancellationToken: Cancellation
        );

    /// <summary>Creates an object; a pod also gets the address of its manifest's status.</summary>
    public static async Task CreateAsync(this ControlPlane plane, string ns, JsonObject manifest)
    {
        var kind = Enum.Parse<ObjectKind>(manifest["kind"]!.GetValue<string>());
        var path = $"/{kind.PathIn(ns)}";
        await plane.SendAsync(HttpMethod.Post, path, manifest);
        if (kind is ObjectKind.Pod)
            await plane.PatchAsync(
                $"{path}/{manifest["metadata"]!["name"]}/status",
                new JsonObject { ["status"] = manifest["status"]!.DeepClone() }
            );
    }

    /// <summary>Assigns an address to a pod, as the kubelet does.</summary>
    public static Task SetAddressAsync(this ControlPlane plane, string ns, string pod, string address) =>
        plane.PatchAsync(
            $"/api/v1/namespaces/{ns}/pods/{pod}/status",
            new JsonObject
            {
                ["status"] = new JsonObject { ["podIP"] = address, ["phase"] = "Running" },
            }
        );

    public static Task LabelAsync(this ControlPlane plane, string ns, string pod, string label, string value) =>
        plane.PatchAsync(
            $"/api/v1/namespaces/{ns}/pods/{pod}",
            new JsonObject { ["metadata"] = new JsonObject { ["labels"] = new JsonObject { [label] = value } } }
        );

    public static Task DeleteAsync(this ControlPlane plane, string ns, ObjectKind kind, string name) =>
        plane.SendAsync(HttpMethod.Delete, $"/{kind.PathIn(ns)}/{name}", new JsonObject { ["gracePeriodSeconds"] = 0 });

    public static Task PatchAsync(this ControlPlane plane, string path, JsonObject patch) =>
        plane.SendAsync(HttpMethod.Patch, path, patch, "application/merge-patch+json");

    public static async Task SendAsync(
        this ControlPlane plane,
        HttpMethod method,
        string path,
        JsonObject body,
        string type = "application/json"
    )
    {
        using var request = new HttpRequestMessage(method, new Uri(plane.Admin.Server, path));
        request.Content = new StringContent(body.ToJsonString(), Encoding.UTF8, type);
        using var answer = await plane.Client.HttpClient.SendAsync(request, Cancellation);
        Assert.True(
            answer.IsSuccessStatusCode,
            $"{method} {path}: {await answer.Content.ReadAsStringAsync(Cancellation)}"
        );
    }
}
