using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Tests.Configuration;
using Primacy.Tests.Deployment;
using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>What the last release accepted is still accepted, or refused with the change to make.</summary>
public sealed class ReleasedInputTests
{
    [Fact]
    public async Task Configurations_OfLastRelease_AreLoaded()
    {
        var environment = ProcessEnvironment.Current with
        {
            ReadVariable = name => name.EndsWith("_TOKEN", StringComparison.Ordinal) ? new string('t', 30) : null,
        };
        foreach (var input in Read("configurations.yaml"))
        {
            using var directory = new TemporaryDirectory();
            await ExampleFiles.WriteAsync(input, directory);

            AssertLoads(input, new ConfigurationSource(new() { ConfigFile = directory["primacy.yaml"] }, environment));
        }
    }

    [Fact]
    public void Environments_OfLastRelease_AreLoaded()
    {
        foreach (var input in Read("environments.txt"))
        {
            var variables =
                from line in input.Split('\n')
                where line is not ("" or ['#', ..])
                from word in line.Split(' ')
                select (word.Split('=')[0], word.Split('=', 2)[1]);
            string[] servers = input.Contains("DATA_SOURCE", StringComparison.Ordinal) ? [] : ["host=db1,db2"];

            AssertLoads(input, new(new() { Connections = servers }, TestEnvironment.With([.. variables])));
        }
    }

    [Fact]
    public async Task ChartValues_OfLastRelease_RenderValidConfiguration()
    {
        Helm.Need();
        var defaults = await File.ReadAllTextAsync(
            ReleaseSample.Baseline["values.yaml"],
            TestContext.Current.CancellationToken
        );
        defaults = defaults.Replace("  cloudNativePg: false\n", "", StringComparison.Ordinal);
        foreach (var input in Read("chart-values.yaml").Append(defaults))
        {
            if (FindRefusal(input) is { } remedy)
            {
                var result = await Helm.RunAsync(
                    "helm",
                    new Dictionary<string, string?>(),
                    input,
                    "template",
                    Helm.Chart,
                    "-f",
                    "-"
                );
                Assert.Contains(remedy, result.StandardError, StringComparison.Ordinal);
                continue;
            }
            var file = (await Helm.TemplateAsync(input))
                .SelectMany(one => one.AllNodes.OfType<YamlDotNet.RepresentationModel.YamlMappingNode>())
                .Single(one => one.Children.ContainsKey("primacy.yaml"))["primacy.yaml"];
            var problems = new Problems();
            new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(
                new StringReader($"{file}")
            );
            Assert.Empty(problems.Errors);
        }
    }

    [Fact]
    public async Task Runbooks_BelowRunbookBase_ExistInRepositoryAndService()
    {
        const string Base = "https://example.org/primacy/";
        Helm.Need();
        var rules = await Helm.TemplateAsync(
            $"prometheusRule: {{ enabled: true, readiness: true, runbookBase: '{Base}' }}"
        );
        string[] paths =
        [
            .. rules
                .Only("PrometheusRule")
                .AllNodes.OfType<YamlDotNet.RepresentationModel.YamlScalarNode>()
                .Where(one => one.Value!.StartsWith(Base, StringComparison.Ordinal))
                .Select(one => one.Value![Base.Length..].Split('#')[0])
                .Distinct(),
        ];
        Assert.NotEmpty(paths);
        await using var server = await WebServer.Start();

        foreach (var path in paths)
        {
            Assert.True(File.Exists(Path.Combine(Repository.Root, path)), path);
            Assert.True((int)(await server.Send(HttpMethod.Get, $"/{path}", null)).Item1 < 400, path);
        }
    }

    static string[] Read(string file) => File.ReadAllText(ReleaseSample.Baseline[file]).Split("---\n");

    static string? FindRefusal(string input) =>
        input.Split('\n')[0].Split(": ", 2) is ["# refused", var text] ? text : null;

    static void AssertLoads(string input, ConfigurationSource source)
    {
        var errors = string.Join('\n', (source.Load() as LoadedConfiguration.Invalid)?.Errors ?? []);
        Assert.True(errors.Length == 0, $"{errors}\n{input}");
    }
}
