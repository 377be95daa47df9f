using CliWrap.Buffered;
using Primacy.Lab.Servers;
using Primacy.Peers.Kubernetes;
using Primacy.Tests.Deployment;
using Primacy.Tests.Tidy;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Hooks;

/// <summary>Runs the command that Helm makes of the values for Bitnami's chart, without a ConfigMap.</summary>
public sealed class GuardValuesTests
{
    /// <summary>A change of this command restarts the database pods of every user, which causes a failover.</summary>
    [Fact]
    public async Task Command_StaysTheSameInEveryVersion() =>
        Golden.Verify("postgresql-ha-command", string.Join('\n', await RenderAsync("")));

    [Theory]
    [InlineData("", "starting without the guard and the hook")]
    [InlineData("own", "starting at once, because this pod has no data yet")]
    public async Task Command_WithoutTheMountedScripts_RunsTheEntryPoint(string configMap, string expected)
    {
        using var volume = new TemporaryDirectory();
        var command = await RenderAsync(configMap);
        // The kubelet would replace these.
        Assert.DoesNotMatch(@"\$\$|\$\(\w+\)", command[2]);
        command[2] = command[2].Replace("=/tmp/", $"={volume.Path}/", StringComparison.Ordinal);

        var result = await ExternalProgram
            .Command("env", [$"PGDATA={volume["data"]}", $"TMPDIR={volume.Path}", .. command, "echo", "started"])
            .ExecuteBufferedAsync(TestContext.Current.CancellationToken);

        Assert.Equal("started\n", result.StandardOutput);
        Assert.StartsWith($"primacy: guard: {expected}", result.StandardError, StringComparison.Ordinal);
    }

    static async Task<string[]> RenderAsync(string configMap)
    {
        Helm.Need();
        var result = await Helm.RunAsync(
            "template",
            $"{Repository.Root}/{DatabaseRelease.Chart}",
            $"--values={Repository.Root}/deploy/rescue/postgresql-ha.values.yaml",
            $"--set=postgresql.initdbScriptsCM={configMap}"
        );
        Assert.True(result.IsSuccess, result.StandardError);
        var stream = new YamlStream();
        stream.Load(new StringReader(result.StandardOutput));
        YamlMappingNode[] objects =
        [
            .. ((YamlSequenceNode)stream.Documents[0].RootNode["items"]).Cast<YamlMappingNode>(),
        ];
        var words = (YamlSequenceNode)objects.Only("StatefulSet").At("spec/template/spec/containers/0/command");
        return [.. words.Select(word => $"{word}")];
    }
}
