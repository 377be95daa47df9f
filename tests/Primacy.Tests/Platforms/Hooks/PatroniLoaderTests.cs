using System.Text.Json.Nodes;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Hooks;
using Primacy.Peers;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>Patroni's own loader judges what Primacy reads from its files, and what an edit changes.</summary>
public sealed class PatroniLoaderTests
{
    const string Hook = "/hooks/bin/before-promotion";

    const string Anchors = """
        x-a: &a { pre_promote: fence-a, bin_name: { pg_rewind: rewind-a } }
        x-b: &b { pre_promote: fence-b, bin_name: { initdb: init-b } }
        x-c: &c { <<: *a, bin_dir: /c }

        """;

    const string Loader = """
        import json, os, sys
        from patroni.config import Config
        variables = dict(os.environ)
        for directory in sys.argv[1:]:
            os.environ.update(variables)
            section = Config(directory, validator=None)['postgresql']
            print(json.dumps({name: value or None for name, value in section.items()}, default=dict))
        """;

    static readonly string[] Names = ["pre_promote", "bin_name", "bin_dir", "data_dir"];

    /// <summary>The lines of the section in each file of a directory.</summary>
    static readonly string[][] Cases =
    [
        ["listen: x"],
        ["<<: *a"],
        ["<<: *c"],
        ["<<: [*b, *c]"],
        ["<<: *b\n  <<: *a"],
        ["pre_promote: own\n  <<: *a"],
        ["'<<': *a"],
        ["bin_name:\n    <<: { initdb: merged }\n    pg_ctl: own"],
        ["pre_promote: first\n  listen: x\n  listen: y\n  pre_promote: >\n    second\n    line"],
        ["pre_promote: first\npostgresql:\n  listen: x"],
        ["pre_promote:\n  bin_name: Null"],
        ["pre_promote: off"],
        ["pre_promote: 'null'\n  bin_dir: !!str no"],
        ["<<: *a", "<<: *b"],
        ["<<: *a", "pre_promote: ~"],
        ["<<: *a", "bin_name: { pg_rewind: null, initdb: own }", "listen: x"],
    ];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Settings_InEachFormOfYaml_AreThoseOfPatroni_BeforeAndAfterAnEdit()
    {
        Assert.SkipWhen(PeerPrograms.MissingFor(PeerKind.Patroni).Count > 0, "Patroni is not installed");
        using var files = new TemporaryDirectory();
        var directories = Write(files);
        var patroni = new ManagerProcess(0, HaManagers.Patroni, [], null)
        {
            WorkingDirectory = "/",
            Variables = new()
            {
                ["PATRONI_POSTGRESQL_DATA_DIR"] = files.Path,
                ["PATRONI_POSTGRESQL_BIN_DIR"] = "",
                ["PATRONI_POSTGRESQL_PRE_PROMOTE"] = "not a variable of Patroni",
            },
        };
        var expected = await LoadAsync(directories, patroni);

        foreach (var (directory, section) in directories.Zip(expected))
        {
            var file = PatroniConfiguration.Open(directory, patroni);
            var programs = file.Get("bin_name") ?? new JsonObject();
            programs["pg_rewind"] = Hook;
            await file.Set("bin_name", programs).ApplyAsync(Cancellation);
            await file.Set("pre_promote", Hook).ApplyAsync(Cancellation);

            Assert.All(Names, name => AssertSame(section[name], file.GetFormer(name), directory));
            Assert.Equal(section["pre_promote"] is null, file.DisablesDynamic("pre_promote"));
            (section["bin_name"], section["pre_promote"]) = (programs.DeepClone(), Hook);
        }

        foreach (var (wanted, edited, directory) in expected.Zip(await LoadAsync(directories, patroni), directories))
            AssertSame(wanted, edited, directory);
    }

    [Fact]
    public void Anchor_ThatALaterFileChanges_IsRefused()
    {
        using var files = new TemporaryDirectory();
        File.WriteAllText(files["1.yml"], $"{Anchors}postgresql:\n  <<: *c\n");
        File.WriteAllText(files["2.yml"], "x-a: { bin_name: { pg_rewind: other } }");

        var refusal = Assert.Throws<HookException>(() => PatroniConfiguration.Open(files.Path, null));

        Assert.Contains("shares an anchor", refusal.Message, StringComparison.Ordinal);
    }

    static string[] Write(TemporaryDirectory files)
    {
        File.WriteAllText(
            files["patroni.dynamic.json"],
            """{"postgresql": {"pre_promote": "dynamic", "bin_name": {"postgres": "dynamic"}}}"""
        );
        var directories = Cases.Select((_, at) => Directory.CreateDirectory(files[$"case-{at}"]).FullName).ToArray();
        foreach (var (directory, sections) in directories.Zip(Cases))
        {
            foreach (var (number, lines) in sections.Index())
            {
                var anchors = Anchors.Replace("x-", $"x{number}-", StringComparison.Ordinal);
                File.WriteAllText($"{directory}/{number}.yml", $"{anchors}postgresql:\n  {lines}\n");
            }
        }
        return directories;
    }

    static async Task<JsonNode[]> LoadAsync(string[] directories, ManagerProcess patroni)
    {
        var variables = patroni.Variables.Select(one => $"{one.Key}={one.Value}");
        var result = await new Command("env")
            .WithArguments([.. variables, "/usr/bin/python3", "-c", Loader, .. directories])
            .ExecuteBufferedAsync(Cancellation);
        return Array.ConvertAll(result.StandardOutput.Trim().Split('\n'), line => JsonNode.Parse(line)!);
    }

    static void AssertSame(JsonNode? expected, JsonNode? actual, string directory) =>
        Assert.True(JsonNode.DeepEquals(expected, actual), $"{directory}: expected {expected}, got {actual}");
}
