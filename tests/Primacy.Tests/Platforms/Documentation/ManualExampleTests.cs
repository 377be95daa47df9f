using System.Diagnostics;
using CliWrap.Buffered;
using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Lab.Servers;
using Primacy.Tests.Configuration;
using Primacy.Tests.Deployment;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Documentation;

/// <summary>Runs the examples of the manual.</summary>
public sealed class ManualExampleTests
{
    public static TheoryData<string> PagesWithConfigurations =>
        [.. ManualText.Pages.Keys.Where(page => ManualText.Examples(page).Any()).Order(StringComparer.Ordinal)];

    /// <summary>
    /// Checks each configuration as the user does, and starts it. The network namespace has only a loopback device, so
    /// that no example reaches a real host.
    /// </summary>
    [Theory]
    [MemberData(nameof(PagesWithConfigurations))]
    public async Task Configurations_AreValidAndStart(string page)
    {
        Assert.SkipUnless(await CanIsolateAsync(), "This machine does not allow network namespaces.");
        foreach (var example in ManualText.Examples(page))
        {
            using var directory = new TemporaryDirectory();
            await ExampleFiles.WriteAsync(example, directory);

            var isolated = Isolated(directory);
            var check = await ExternalProgram
                .Command(isolated[0], [.. isolated[1..], TestedProgram.Path, "config", "check", "primacy.yaml"])
                .ExecuteBufferedAsync(TestContext.Current.CancellationToken);
            var output = check.StandardOutput + check.StandardError;
            Assert.Contains("primacy.yaml is valid", output, StringComparison.Ordinal);
            Assert.DoesNotContain("warning", output, StringComparison.Ordinal);

            using var watch = TestService.StartProgramBy(
                isolated,
                ["--config", "primacy.yaml", "--state", "state", "--listen", "127.0.0.1:0"]
            );
            await watch.LogsAsync("primacy: page, API and metrics at");
        }
    }

    [Theory]
    [InlineData("guides/access")]
    [InlineData("guides/tls")]
    public void WebConfiguration_IsValid(string page)
    {
        var example = Assert.Single(ManualText.Examples(page, "web"));
        var problems = new Problems();

        new WebFileReader("web.yaml", "/", problems).Read(new StringReader(example));

        Assert.DoesNotContain(
            problems.Errors,
            error => !error.Message.Contains("no such file", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task PrometheusConfiguration_IsValid()
    {
        Promtool.Need();
        using var directory = new TemporaryDirectory();
        File.Copy(Path.Combine(AlertRulesFile.Directory, AlertRulesFile.Name), directory[AlertRulesFile.Name]);
        await File.WriteAllTextAsync(
            directory["prometheus.yaml"],
            Assert.Single(ManualText.Examples("prometheus", "prometheus")),
            TestContext.Current.CancellationToken
        );

        var (exit, output) = await Promtool.RunAsync(directory.Path, ["check", "config", "prometheus.yaml"]);

        Assert.True(exit == 0, output);
    }

    [Fact]
    public async Task HelmValues_RenderValidConfiguration()
    {
        Helm.Need();
        foreach (var values in ManualText.Pages.Keys.SelectMany(page => ManualText.Examples(page, "values")))
        {
            var objects = await Helm.TemplateAsync(values);
            var map = objects.First(one => one["kind"].ToString() == "ConfigMap");
            var problems = new Problems();

            new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(
                new StringReader(map.At("data/primacy.yaml").ToString())
            );

            Assert.Empty(problems.Errors);
        }
    }

    static async Task<bool> CanIsolateAsync()
    {
        using var trial = Process.Start("unshare", ["--net", "--map-root-user", "true"]);
        await trial.WaitForExitAsync();
        return trial.ExitCode == 0;
    }

    /// <summary>Returns the command that runs a program in a directory, in a network namespace of its own.</summary>
    static string[] Isolated(TemporaryDirectory directory) =>
        [
            "env",
            $"--chdir={directory.Path}",
            $"PROMETHEUS_TOKEN={WatchProcess.Token}",
            "unshare",
            "--net",
            "--map-root-user",
            "sh",
            "-c",
            "ip link set lo up; exec \"$0\" \"$@\"",
        ];
}
