using System.Text.Json.Nodes;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Xunit;

namespace Primacy.Tests.Kubernetes;

public sealed class KubernetesConnectionTests(ControlPlaneFixture kube)
{
    [Fact]
    public async Task A_kubeconfig_connects_to_the_API_server()
    {
        var plane = await kube.StartedAsync();
        using var connection = KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = plane.Kubeconfig });

        var namespaces = await connection.SendAsync(
            HttpMethod.Get,
            "api/v1/namespaces",
            null,
            TestContext.Current.CancellationToken
        );

        Assert.Contains(namespaces["items"]!.AsArray(), found => (string?)found!["metadata"]!["name"] == "default");
        Assert.Equal("default", connection.Namespace);
    }

    [Fact]
    public async Task A_raw_request_is_authenticated()
    {
        var plane = await kube.StartedAsync();
        var ns = await kube.NamespaceAsync();
        await plane.SendAsync(
            HttpMethod.Post,
            $"/api/v1/namespaces/{ns}/serviceaccounts",
            new JsonObject { ["metadata"] = new JsonObject { ["name"] = "reader" } }
        );
        using var directory = new TemporaryDirectory();
        var kubeconfig = plane.WriteKubeconfig(directory["kubeconfig"], await plane.CreateTokenAsync(ns, "reader"));
        using var connection = KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = kubeconfig });

        // Only authenticated users may read this.
        using var answer = await connection.GetAsync("/api/v1", TestContext.Current.CancellationToken);

        Assert.True(answer.IsSuccessStatusCode, answer.StatusCode.ToString());
    }

    [Fact]
    public async Task A_server_with_a_certificate_of_another_authority_is_rejected()
    {
        var plane = await kube.StartedAsync();
        using var directory = new TemporaryDirectory();
        using var other = Certificates.SelfSigned("localhost");
        Certificates.Write(other, directory["ca.crt"], directory["ca.key"]);
        await File.WriteAllTextAsync(
            directory["kubeconfig"],
            $$"""
            current-context: here
            clusters: [{ name: c, cluster: { server: "{{plane.Admin.Server}}", certificate-authority: ca.crt } }]
            contexts: [{ name: here, context: { cluster: c } }]
            """,
            TestContext.Current.CancellationToken
        );
        using var connection = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = directory["kubeconfig"] }
        );

        var failure = await Assert.ThrowsAsync<HttpRequestException>(() =>
            connection.GetAsync("/readyz", TestContext.Current.CancellationToken)
        );

        Assert.Equal(HttpRequestError.SecureConnectionError, failure.HttpRequestError);
    }

    [Fact]
    public void The_files_in_KUBECONFIG_are_merged_and_the_first_wins()
    {
        using var directory = new TemporaryDirectory();
        File.WriteAllText(directory["first"], "{current-context: here, users: [{name: u, user: {token: first}}]}");
        File.WriteAllText(
            directory["second"],
            """
            current-context: there
            preferences: {}
            clusters: [{name: c, cluster: {server: "https://127.0.0.1:1", insecure-skip-tls-verify: true}}]
            contexts: [{name: here, context: {cluster: c, user: u}}]
            users: [{name: u, user: {token: second}}]
            """
        );

        var files = Kubeconfig.DefaultFiles($"{directory["first"]}:{directory["missing"]}:{directory["second"]}");
        var merged = Kubeconfig.Load(files, context: null);

        Assert.Equal(("https://127.0.0.1:1", "first", true), (merged.Host, merged.AccessToken, merged.SkipTlsVerify));
    }

    [Fact]
    public void A_missing_kubeconfig_is_reported_without_its_name()
    {
        var fault = Assert.Throws<KubernetesAccessException>(() =>
            KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = "/nowhere/kubeconfig" })
        );

        Assert.Equal("Cannot use the kubeconfig /…: the file /… does not exist", fault.Message);
    }

    [Fact]
    public void A_missing_context_is_named_in_the_error()
    {
        using var directory = new TemporaryDirectory();
        File.WriteAllText(
            directory["kubeconfig"],
            """
            apiVersion: v1
            kind: Config
            current-context: here
            clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]
            contexts: [{name: here, context: {cluster: c, user: u}}]
            users: [{name: u, user: {token: t}}]
            """
        );

        var fault = Assert.Throws<KubernetesAccessException>(() =>
            KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = directory["kubeconfig"], Context = "there" })
        );

        Assert.Contains("there", fault.Message, StringComparison.Ordinal);
    }
}
