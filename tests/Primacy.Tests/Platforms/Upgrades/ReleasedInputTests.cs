using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Tests.Configuration;
using Primacy.Tests.Deployment;
using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>What a release accepted is accepted by every later one, or refused with the change to make.</summary>
public sealed class ReleasedInputTests
{
    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public async Task Configurations_OfEarlierRelease_AreLoaded(string release)
    {
        var environment = ProcessEnvironment.Current with
        {
            ReadVariable = name => name.EndsWith("_TOKEN", StringComparison.Ordinal) ? new string('t', 30) : null,
        };
        foreach (var input in Read(release, "configurations.yaml"))
        {
            using var directory = new TemporaryDirectory();
            await ExampleFiles.WriteAsync(input, directory);

            AssertOutcome(
                input,
                new ConfigurationSource(new() { ConfigFile = directory["primacy.yaml"] }, environment)
            );
        }
    }

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public void Environments_OfEarlierRelease_AreLoaded(string release)
    {
        foreach (var input in Read(release, "environments.txt"))
        {
            var variables =
                from line in input.Split('\n')
                where line is not ("" or ['#', ..])
                from word in line.Split(' ')
                select (word.Split('=')[0], word.Split('=', 2)[1]);
            string[] servers = input.Contains("DATA_SOURCE", StringComparison.Ordinal) ? [] : ["host=db1,db2"];

            AssertOutcome(input, new(new() { Connections = servers }, TestEnvironment.With([.. variables])));
        }
    }

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public async Task ChartValues_OfEarlierRelease_RenderValidConfiguration(string release)
    {
        Helm.Need();
        var defaults = await File.ReadAllTextAsync(
            new ReleaseSample(release)["values.yaml"],
            TestContext.Current.CancellationToken
        );
        foreach (var input in Read(release, "chart-values.yaml").Append(defaults))
        {
            if (Expected(input, "refused") is { } remedy)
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

    /// <summary>The first release took the repository for the base, the second one the service.</summary>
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

        // The last one is an address in the rules of the first release.
        foreach (var path in paths.Append("docs/verdicts/multiple-primaries.md"))
        {
            Assert.True(File.Exists(Path.Combine(Repository.Root, path)), path);
            Assert.True((int)(await server.Send(HttpMethod.Get, $"/{path}", null)).Item1 < 400, path);
        }
    }

    static string[] Read(string release, string file) =>
        File.ReadAllText(new ReleaseSample(release)[file]).Split("---\n");

    static string? Expected(string input, string kind) =>
        input.Split('\n')[0].Split(": ", 2) is [var mark, var text] && mark == $"# {kind}" ? text : null;

    static void AssertOutcome(string input, ConfigurationSource source)
    {
        var loaded = source.Load();
        var errors = string.Join('\n', (loaded as LoadedConfiguration.Invalid)?.Errors ?? []);
        if (Expected(input, "refused") is { } remedy)
            Assert.Contains(remedy, errors, StringComparison.Ordinal);
        else
            Assert.True(errors.Length == 0, $"{errors}\n{input}");
        Assert.Contains(Expected(input, "warning") ?? "", string.Join('\n', loaded.Warnings), StringComparison.Ordinal);
    }
}
