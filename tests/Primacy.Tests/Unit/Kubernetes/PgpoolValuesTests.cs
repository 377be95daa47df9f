using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Hooks.Pods;
using Primacy.Kubernetes.Api;
using Xunit;
using YamlDotNet.Serialization;

namespace Primacy.Tests.Kubernetes;

/// <summary>The values that open pgpool's pcp port in Bitnami's chart.</summary>
public sealed class PgpoolValuesTests
{
    const string OwnRule = """{"ports":[{"port":9719,"protocol":"TCP"}]}""";

    readonly JsonNode _container = JsonNode.Parse(
        """
        { "env": [{ "name": "PGPOOL_ADMIN_USERNAME", "value": "admin" }],
          "livenessProbe": { "exec": { "command": ["/opt/bitnami/scripts/pgpool/healthcheck.sh"] },
                             "periodSeconds": 7 },
          "readinessProbe": { "periodSeconds": 4, "exec": { "command":
            ["bash", "-ec", "psql -U shop -h /opt/bitnami/pgpool/tmp -tA -c \"SELECT 1\" >/dev/null"] } } }
        """
    )!;

    JsonArray _ingress = JsonNode.Parse($$"""[{"ports":[{"port":5432}]}, {{OwnRule}}]""")!.AsArray();

    PgpoolValues Values => new(_container, _ingress);

    [Fact]
    public void Installation_IsApplied_PrintsTheSameAndNamesTheLogin()
    {
        string[] first = [.. Values.WriteInstallation()];
        Assert.Null(Discover());

        Install();

        Assert.Equal(first, Values.WriteInstallation());
        Assert.Equal([5432, 9719, 9898], _ingress.Select(rule => (int)rule!["ports"]![0]!["port"]!));
        Assert.Equal(7, (int)_container["livenessProbe"]!["periodSeconds"]!);
        Assert.Equal(4, (int)_container["readinessProbe"]!["periodSeconds"]!);
        Assert.Contains("127.0.0.1", $"{_container["readinessProbe"]}", StringComparison.Ordinal);
        Assert.Equal(new("admin", "of-pgpool"), Discover());
    }

    [Fact]
    public void Removal_RestoresTheArgumentsTheProbeAndTheRules()
    {
        Install();

        var removal = Parse(Values.WriteRemoval());

        Assert.Empty(removal["args"]!.AsArray());
        Assert.Equal((true, ""), ((bool)removal["livenessProbe"]!["enabled"]!, $"{removal["customLivenessProbe"]}"));
        Assert.Equal((true, ""), ((bool)removal["readinessProbe"]!["enabled"]!, $"{removal["customReadinessProbe"]}"));
        Assert.Equal($"[{OwnRule}]", removal["networkPolicy"]!["extraIngress"]!.ToJsonString());
    }

    [Fact]
    public void CustomProbe_IsLeftAlone()
    {
        _container["livenessProbe"]!["exec"]!["command"] = new JsonArray("/mine");
        _container["readinessProbe"]!["exec"]!["command"] = new JsonArray("bash", "-ec", "/mine");

        Assert.Null(Parse(Values.WriteInstallation())["customLivenessProbe"]);
        Assert.Null(Parse(Values.WriteRemoval())["customLivenessProbe"]);
        Assert.Null(Parse(Values.WriteInstallation())["customReadinessProbe"]);
        Assert.Null(Parse(Values.WriteRemoval())["customReadinessProbe"]);
    }

    /// <summary>Changes the objects as the chart does.</summary>
    void Install()
    {
        var values = Parse(Values.WriteInstallation());
        _container["args"] = values["args"]!.DeepClone();
        _container["livenessProbe"] = values["customLivenessProbe"]!.DeepClone();
        _container["readinessProbe"] = values["customReadinessProbe"]!.DeepClone();
        var rules = values["networkPolicy"]!["extraIngress"]!.AsArray().Prepend(_ingress[0]);
        _ingress = new([.. rules.Select(rule => rule!.DeepClone())]);
    }

    PcpAccess? Discover()
    {
        var json = $$"""
            { "metadata": { "name": "pgpool", "namespace": "shop" },
              "spec": { "containers": [{{_container}}],
                        "volumes": [{ "name": "pgpool-creds", "secret": { "secretName": "of-pgpool" } }] } }
            """;
        var raw = JsonSerializer.Deserialize(json, KubernetesJson.Default.RawObject)!;
        return Assert.IsType<Pod>(new ObjectReader(new HashSet<string>()).Read(ObjectKind.Pod, raw)).Pcp;
    }

    static JsonNode Parse(IEnumerable<string> lines)
    {
        var reader = new DeserializerBuilder().WithAttemptingUnquotedStringTypeDeserialization().Build();
        return JsonSerializer.SerializeToNode(reader.Deserialize(string.Join('\n', lines)))!["pgpool"]!;
    }
}
