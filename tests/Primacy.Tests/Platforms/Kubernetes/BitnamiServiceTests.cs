using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Npgsql;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests a service that discovers a cluster of Bitnami's chart with a real pgpool.</summary>
public sealed class BitnamiServiceTests(PgpoolFixture fixture, ControlPlaneFixture kube) : IClassFixture<PgpoolFixture>
{
    const string Chart = "app.kubernetes.io/name=postgresql-ha,app.kubernetes.io/instance=story";
    const string Component = "app.kubernetes.io/component";

    /// <summary>The metadata table of repmgr 5. Other tests use a real repmgr.</summary>
    const string Nodes =
        "CREATE SCHEMA repmgr; CREATE TABLE repmgr.nodes (node_id int, node_name text, type text, active bool, "
        + "conninfo text, priority int DEFAULT 100, upstream_node_id int); "
        + "INSERT INTO repmgr.nodes VALUES (1000, 'story-pg-0', 'primary', true, 'host=story-pg-0.pg'); "
        + $"GRANT USAGE ON SCHEMA repmgr TO {LabCluster.MonitorRole}; "
        + $"GRANT SELECT ON repmgr.nodes TO {LabCluster.MonitorRole}";

    [Fact]
    public async Task Reports_of_repmgr_and_pgpool_are_shown()
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(Primacy.Peers.PeerKind.Pgpool);
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await CreateAsync(plane, ns);
        var cancellation = TestContext.Current.CancellationToken;
        await RegisterAsync(cancellation);
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            kubernetes:
              kubeconfig: {{plane.Kubeconfig}}
              namespaces: [{{ns}}]
              presets: bitnami
              user: {{LabCluster.MonitorRole}}
              secret: { name: "{cluster}-primacy" }
            """,
            cancellation
        );

        using var watcher = TestService.StartProgram(null, "--config", directory["primacy.yaml"]);
        await watcher.ReadyAsync();
        var shown = "";
        await watcher.HoldsAsync(
            async () =>
            {
                shown = await watcher.GetAsync($"/api/v1/clusters/{ns}.story/explanation") ?? "";
                return shown.Contains($"pgpool (127.0.0.1:{fixture.Pgpool.Port})", StringComparison.Ordinal)
                    && shown.Contains("repmgr (story-pg-0)", StringComparison.Ordinal);
            },
            "both managers are shown"
        );
        Assert.DoesNotContain(fixture.Lab.Password, shown + watcher.Errors, StringComparison.Ordinal);
    }

    async Task RegisterAsync(CancellationToken cancellation)
    {
        await fixture.Lab.ExecuteAsync(1, "CREATE DATABASE repmgr", cancellation);
        var (lab, primary) = (fixture.Lab, fixture.Lab.Instances[0]);
        await using var connection = new NpgsqlConnection(
            $"Host={primary.Host};Port={primary.Port};Username=postgres;Password={lab.Password};Database=repmgr;"
                + "Pooling=false"
        );
        await connection.OpenAsync(cancellation);
        await using var statements = new NpgsqlCommand(Nodes, connection);
        await statements.ExecuteNonQueryAsync(cancellation);
    }

    async Task CreateAsync(ControlPlane plane, string ns)
    {
        foreach (var (number, instance) in fixture.Lab.Instances.Index())
            await CreateAsync(plane, ns, $"story-pg-{number}", "postgresql,role=data", instance.Port);
        await CreateAsync(plane, ns, "story-pgpool-8d", "pgpool", fixture.Pgpool.Port);
        await plane.CreateAsync(
            ns,
            new JsonObject
            {
                ["kind"] = "Secret",
                ["apiVersion"] = "v1",
                ["metadata"] = new JsonObject { ["name"] = "story-primacy" },
                ["data"] = new JsonObject
                {
                    ["password"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(fixture.Lab.Password)),
                },
            }
        );
    }

    static Task CreateAsync(ControlPlane plane, string ns, string pod, string component, int port) =>
        plane.CreateAsync(
            ns,
            Manifest.Pod(
                pod,
                $"{Chart},{Component}={component}",
                "127.0.0.1",
                ports: string.Create(CultureInfo.InvariantCulture, $"postgresql={port}")
            )
        );
}
