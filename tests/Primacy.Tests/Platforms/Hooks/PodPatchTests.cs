using System.Text;
using System.Text.Json.Nodes;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Hooks;
using Primacy.Hooks.Pods;
using Primacy.Tests.Cli;
using Primacy.Tests.Deployment;
using Primacy.Tests.Kubernetes;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>What <c>primacy hooks</c> prints with the chart's role, applied by kubectl to a real API server.</summary>
public sealed class PodPatchTests(ControlPlaneFixture kube) : IDisposable
{
    static readonly string Scripts = $"{Repository.Root}/deploy/rescue";
    static readonly string Script = File.ReadAllText($"{Scripts}/keep-wal");

    readonly TemporaryDirectory _files = new();
    ControlPlane _plane = null!;
    string _ns = "";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    [Fact]
    public async Task Scripts_PassShellCheck_AndAreThoseInTheManifests()
    {
        const string ShellCheck = "/usr/bin/shellcheck";
        Assert.Equal(Script, $"{ReadManifest("cloudnative-pg.yaml")["data"]!["wrapper"]}");
        var scripts = ReadManifest("postgresql-ha.values.yaml")["postgresql"]!["initdbScripts"]!;
        foreach (var name in (string[])["keep-wal", "guard", "probe"])
            Assert.Equal(await File.ReadAllTextAsync($"{Scripts}/{name}", Cancellation), $"{scripts[name]}");
        var probe = ReadManifest("postgresql-ha.values.yaml")["pgpool"]!["customLivenessProbe"]!["exec"]!["command"]!;
        Assert.Equal(await File.ReadAllTextAsync($"{Scripts}/check-pgpool", Cancellation), $"{probe[2]}");
        var spec = new ResourceSpec([]);
        new CloudNativePgPatch().AddHook(spec);
        var shipped = PatroniFile.Read("patch", $"{ReadManifest("cloudnative-pg.yaml")["data"]!["patch"]}").Value!;
        Assert.Equal($"{shipped[3]!["value"]}", $"{spec["env"]}");
        Assert.SkipUnless(File.Exists(ShellCheck), "ShellCheck is not installed");

        await new Command("sh")
            .WithArguments(["-c", $"{ShellCheck} keep-wal guard probe pg_rewind check-pgpool >&2"])
            .WithWorkingDirectory(Scripts)
            .ExecuteBufferedAsync(Cancellation);
    }

    [Fact]
    public Task Zalando_KeepsOtherVolumes() =>
        PatchAsync(
            OperatorClusters.Zalando,
            "acid.zalan.do/v1/postgresql",
            """
            postgresql: { version: "17" }
            volume: { size: 5Gi }
            additionalVolumes: [{ name: own, mountPath: /own, volumeSource: { emptyDir: {} } }]
            """
        );

    [Fact]
    public Task Crunchy_KeepsFilesCallbacksAndTheDefaultUser() =>
        PatchAsync(
            OperatorClusters.Crunchy,
            "postgres-operator.crunchydata.com/v1beta1/PostgresCluster",
            """
            postgresVersion: 17
            instances: [{ dataVolumeClaimSpec: { resources: { requests: { storage: 100G } } } }]
            config: { files: [{ secret: { name: own } }] }
            patroni: { dynamicConfiguration: { postgresql: { callbacks: { on_start: "/own 'a $(b)'" } } } }
            """
        );

    [Fact]
    public Task CloudNativePg_KeepsVariables() =>
        PatchAsync(
            OperatorClusters.CloudNativePg,
            "postgresql.cnpg.io/v1/Cluster",
            """
            storage: { size: 1Gi }
            env: [{ name: TZ, value: UTC }]
            """
        );

    [Fact]
    public void CloudNativePg_WithThePatchOfAnEarlierRelease_GetsThePathOfTheArchivesPlugin()
    {
        var (present, earlier) = (new ResourceSpec([]), new ResourceSpec([]));
        new CloudNativePgPatch().AddHook(present);
        earlier["env"] = JsonNode.Parse($"{present["env"]}".Replace(":/venv/bin", "", StringComparison.Ordinal));

        new CloudNativePgPatch().AddHook(earlier);

        Assert.EndsWith(":/venv/bin", $"{earlier["env"]![0]!["value"]}", StringComparison.Ordinal);
        Assert.Equal($"{present["env"]}", $"{earlier["env"]}");
    }

    [Fact]
    public async Task Bitnami_GetsTheShippedValues_OrKeepsItsOwnCommand()
    {
        var cluster = OperatorClusters.Bitnami;
        await CreateAsync(cluster);
        var shipped = ReadManifest("postgresql-ha.values.yaml")["postgresql"]!;
        var ofRelease = Parse($"command: [bash, -c, old, keep-wal]\nargs: {shipped["args"]!.ToJsonString()}");
        var (plain, own) = (Parse("{ command: [], args: [] }"), Parse("""{ command: [/own, "a: b"], args: [c] }"""));

        Assert.Equal($"{shipped}", $"{await ChangeAsync("install", plain)}");
        Assert.Equal($"{shipped}", $"{await ChangeAsync("install", ofRelease)}");
        Assert.Equal($"{shipped}", $"{await ChangeAsync("install", shipped)}");
        Assert.Equal(WithEmptyScripts(plain), $"{await ChangeAsync("remove", shipped)}");
        Assert.Equal(WithEmptyScripts(plain), $"{await ChangeAsync("remove", ofRelease)}");
        Assert.Equal(WithEmptyScripts(own), $"{await ChangeAsync("remove", await ChangeAsync("install", own))}");

        static string WithEmptyScripts(JsonNode values)
        {
            var copy = values.DeepClone();
            copy["initdbScripts"] = new JsonObject
            {
                ["guard"] = "",
                ["keep-wal"] = "",
                ["probe"] = "",
            };
            return $"{copy}";
        }

        async Task<JsonNode> ChangeAsync(string verb, JsonNode values)
        {
            var container = values.DeepClone().AsObject();
            foreach (var key in container.Select(one => one.Key).Except(["command", "args"]).ToArray())
                container.Remove(key);
            (container["name"], container["image"]) = ("postgresql", "postgresql");
            var patch = Parse("spec: { template: { spec: { containers: [] } } }");
            patch["spec"]!["template"]!["spec"]!["containers"]!.AsArray().Add(container);
            await _plane.PatchAsync($"/apis/apps/v1/namespaces/{_ns}/statefulsets/{cluster.Secret}", patch);
            return Parse(await PrintAsync(verb, cluster))["postgresql"]!;
        }
    }

    [Theory]
    [InlineData("/readiness-probe.sh", true)]
    [InlineData("/own", false)]
    public async Task Bitnami_ReplacesAndRestoresOnlyTheProbesOfTheChart(string readiness, bool isReplaced)
    {
        var cluster = OperatorClusters.Bitnami;
        await CreateAsync(cluster);
        var patch = $$"""
            { "spec": { "template": { "spec": { "containers": [{
              "name": "postgresql", "image": "postgresql",
              "livenessProbe": { "exec": { "command": ["/liveness-probe.sh"] }, "initialDelaySeconds": 1800 },
              "readinessProbe": { "exec": { "command": ["{{readiness}}"] }, "periodSeconds": 7 }
            }] } } } }
            """;
        var path = $"/apis/apps/v1/namespaces/{_ns}/statefulsets/{cluster.Secret}";
        await _plane.PatchAsync(path, JsonNode.Parse(patch)!.AsObject());

        var printed = await PrintAsync("install", cluster);

        var values = Parse(printed)["postgresql"]!;
        var shipped = ReadManifest("postgresql-ha.values.yaml")["postgresql"]!;
        Assert.Equal($"{shipped["customLivenessProbe"]}", $"{values["customLivenessProbe"]}");
        Assert.Equal(isReplaced ? $"{shipped["customReadinessProbe"]}" : "", $"{values["customReadinessProbe"]}");

        var installed = JsonNode.Parse(patch)!.AsObject();
        var container = installed["spec"]!["template"]!["spec"]!["containers"]![0]!;
        (container["command"], container["args"]) = (values["command"]!.DeepClone(), values["args"]!.DeepClone());
        container["livenessProbe"]!["exec"] = ReadAction(values["customLivenessProbe"]!);
        if (values["customReadinessProbe"] is { } replaced)
            container["readinessProbe"]!["exec"] = ReadAction(replaced);
        await _plane.PatchAsync(path, installed);

        Assert.Equal(printed, await PrintAsync("install", cluster));
        var removal = await PrintAsync("remove", cluster);
        // With --reuse-values, Helm keeps the former probe in place of null or an empty map.
        Assert.Contains("customLivenessProbe: \"\"", removal, StringComparison.Ordinal);
        Assert.Equal(isReplaced, removal.Contains("customReadinessProbe", StringComparison.Ordinal));

        static JsonNode ReadAction(JsonNode template)
        {
            var lines = $"{template}".Split('\n').Where(line => !line.StartsWith("{{", StringComparison.Ordinal));
            return Parse(string.Join('\n', lines))["exec"]!.DeepClone();
        }
    }

    [Fact]
    public async Task Bitnami_CommandsOfTheRemoval_DeleteTheCopies_AndKeepTheNote()
    {
        var cluster = OperatorClusters.Bitnami;
        await CreateAsync(cluster);
        await _plane.PatchAsync(
            $"/apis/apps/v1/namespaces/{_ns}/statefulsets/{cluster.Secret}",
            Parse("spec: { template: { spec: { containers: [{ name: postgresql, image: postgresql }] } } }")
        );
        foreach (var pod in cluster.Instances)
            Directory.CreateDirectory(_files[$"{pod}.rescue/rescue-0123/pg_wal"]);
        var lines = (await PrintAsync("remove", cluster)).Split('\n');
        var comments = lines.Where(line => line.StartsWith("#   kubectl", StringComparison.Ordinal));

        await ShellAsync(string.Join('\n', comments.Select(line => line[1..])));

        foreach (var directory in cluster.Instances.Select(pod => _files[$"{pod}.rescue"]))
            Assert.Equal([$"{directory}/rescue-hook-removed-rewind"], Directory.GetFileSystemEntries(directory));
    }

    [Theory]
    [InlineData("install orders", "NAMESPACE.NAME")]
    [InlineData("remove shop.orders --purge", "--purge cannot be combined with CLUSTER")]
    [InlineData("install --dry-run --context other", "--context requires CLUSTER")]
    public async Task Arguments_ThatMixHostsAndPods_AreRefused(string arguments, string error)
    {
        var run = await CliRun.Of(["hooks", .. arguments.Split(' '), "--kubeconfig", _files["missing"]]);

        Assert.NotEqual(0, run.Exit);
        Assert.Contains(error, run.Error, StringComparison.Ordinal);
    }

    /// <summary>The golden file has the spec after the installation, and after the removal.</summary>
    async Task PatchAsync(OperatorCluster cluster, string type, string spec)
    {
        await CreateAsync(cluster);
        var (group, version, kind) = (type.Split('/')[0], type.Split('/')[1], type.Split('/')[2]);
        var plural = $"{kind.ToLowerInvariant()}s";
        await DefineAsync(group, version, kind, plural);
        var collection = $"/apis/{group}/{version}/namespaces/{_ns}/{plural}";
        var resource = Parse(
            $"{{ apiVersion: {group}/{version}, kind: {kind}, metadata: {{ name: {cluster.Cluster} }} }}"
        );
        resource["spec"] = Parse(spec);
        await Eventually.Holds(() => PostAsync(collection, resource), "the resource is served");

        var installation = await PrintAsync("install", cluster);
        await ShellAsync(installation);
        var installed = await ReadSpecAsync();
        var map = await ReadAsync($"/api/v1/namespaces/{_ns}/configmaps/primacy-keep-wal");
        Assert.Equal(Script, $"{map["data"]!["wrapper"]}");
        Assert.Contains("needs no patch", await PrintAsync("install", cluster), StringComparison.Ordinal);
        Assert.Contains("has changed", await ShellAsync(installation, exit: 1), StringComparison.Ordinal);
        await ShellAsync(await PrintAsync("remove", cluster));

        Golden.Verify($"pod-patch-{cluster.Preset}", $"{installed}\n{await ReadSpecAsync()}");
        Assert.All(
            cluster.Instances,
            pod => Assert.True(File.Exists(_files[$"{pod}.rescue/rescue-hook-removed-rewind"]))
        );

        async Task<JsonNode?> ReadSpecAsync() => (await ReadAsync($"{collection}/{cluster.Cluster}"))["spec"];
    }

    async Task CreateAsync(OperatorCluster cluster)
    {
        Helm.Need();
        (_plane, _ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        foreach (var manifest in cluster.Manifests)
            await _plane.CreateAsync(_ns, manifest);
        await ShellAsync(
            $"helm template primacy {Helm.Chart} --namespace {_ns} --set 'discovery.namespaces[0]={_ns}' "
                + "-s templates/rbac.yaml -s templates/serviceaccount.yaml | kubectl create --validate=false -f -"
        );
        await new ServiceAccountPermissions(_plane, _ns).GrantedAsync(["list /pods"]);
        _plane.WriteKubeconfig(_files["kubeconfig"], await _plane.CreateTokenAsync(_ns, "primacy"));
    }

    /// <summary>Another test may have defined the resource already.</summary>
    Task<bool> DefineAsync(string group, string version, string kind, string plural) =>
        PostAsync(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            JsonNode.Parse(
                $$"""
                { "metadata": { "name": "{{plural}}.{{group}}" },
                  "spec": {
                    "group": "{{group}}", "scope": "Namespaced", "names": { "plural": "{{plural}}", "kind": "{{kind}}" },
                    "versions": [{
                      "name": "{{version}}", "served": true, "storage": true,
                      "schema": { "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } }
                    }] } }
                """
            )!
        );

    async Task<bool> PostAsync(string path, JsonNode body)
    {
        using var content = new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        using var answer = await _plane.Client.HttpClient.PostAsync(
            new Uri(_plane.Admin.Server, path),
            content,
            Cancellation
        );
        return answer.IsSuccessStatusCode;
    }

    Task<JsonObject> ReadAsync(string path) => _plane.Admin.SendAsync(HttpMethod.Get, path, null, Cancellation);

    async Task<string> PrintAsync(string verb, OperatorCluster cluster)
    {
        var run = await CliRun.Of(["hooks", verb, $"{_ns}.{cluster.Cluster}", "--kubeconfig", _files["kubeconfig"]]);
        Assert.True(run.Exit == 0, run.Error);
        Assert.Contains("can restart the database pods", run.Error, StringComparison.Ordinal);
        return run.Out;
    }

    /// <summary>Without a kubelet, the commands for a pod run here, with the pg_ctl of PeerPrograms.</summary>
    async Task<string> ShellAsync(string commands, int exit = 0)
    {
        var prologue = $$"""
            export PATH={{Helm.Directory}}:$PATH KUBECONFIG={{_plane.Kubeconfig}} HOME={{_files.Path}}
            kubectl() (
                [ "$3" = exec ] || exec env kubectl "$@"
                export PGDATA=$HOME/$4 && shift 7 && "$@"
            )
            """;
        var result = await new Command("sh")
            .WithStandardInputPipe(PipeSource.FromString($"{prologue}\n{commands}"))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(Cancellation);
        Assert.True(result.ExitCode == exit, result.StandardError);
        return result.StandardError;
    }

    static JsonObject ReadManifest(string name) => Parse(File.ReadAllText($"{Scripts}/{name}"));

    static JsonObject Parse(string yaml) => PatroniFile.Read("test", yaml).Value!.AsObject();
}
