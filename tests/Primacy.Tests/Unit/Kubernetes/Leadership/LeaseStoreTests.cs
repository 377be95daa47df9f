using System.Runtime.Versioning;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests requests for the Lease that fail before they reach an API server.</summary>
[UnsupportedOSPlatform("windows")]
public sealed class LeaseStoreTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_failing_exec_plugin_is_treated_as_an_outage()
    {
        using var connection = KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = WithPlugin() });
        var store = new LeaseStore(connection, "primacy", "shop", TimeSpan.FromSeconds(30));

        var fault = await Assert.ThrowsAsync<LeaseException>(() =>
            store.ReadAsync(TestContext.Current.CancellationToken)
        );

        Assert.Contains("cannot be reached", fault.Message, StringComparison.Ordinal);
    }

    /// <summary>Writes a kubeconfig with an exec plugin that returns one expired token and then fails.</summary>
    string WithPlugin()
    {
        var plugin = _directory["plugin"];
        var asked = _directory["asked"];
        const string token = """
            {
              "apiVersion": "client.authentication.k8s.io/v1",
              "kind": "ExecCredential",
              "status": { "token": "t0ken", "expirationTimestamp": "2020-01-01T00:00:00Z" }
            }
            """;
        File.WriteAllText(plugin, $"#!/bin/sh\n[ -e {asked} ] && exit 1\ntouch {asked}\necho '{token}'\n");
        File.SetUnixFileMode(plugin, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        var file = _directory["kubeconfig"];
        File.WriteAllText(
            file,
            $$"""
            apiVersion: v1
            kind: Config
            current-context: here
            contexts: [{ name: here, context: { cluster: here, user: anna } }]
            clusters: [{ name: here, cluster: { server: "https://127.0.0.1:1" } }]
            users:
            - name: anna
              user:
                exec: { apiVersion: client.authentication.k8s.io/v1, command: {{plugin}}, interactiveMode: Never }
            """
        );
        return file;
    }
}
