using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Lab;
using Primacy.Tests.Cli;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Repair;
using Primacy.Tests.Tidy;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Upgrades;

/// <summary>What users have scripted against earlier releases, run without a terminal.</summary>
/// <remarks>The first alert has the count only if the WAL is decoded within its real deadline.</remarks>
[Collection(nameof(Alone))]
public sealed partial class ReleasedScriptTests : IAsyncLifetime
{
    const string Keys = "SELECT count(*) FROM primacy_merge.keys";

    LabCluster _lab = null!;
    RejoinedServer _server = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _server = new(_lab = await RejoinedServer.StartLabAsync());

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    /// <summary>The roles are made by hand, so this also shows that those of the manual can fetch saved WAL.</summary>
    [Fact]
    public async Task Examples_InTheHelpOfLastRelease_KeepTheirEffectsAndExitCodes()
    {
        await _server.SqlAsync(1, "CREATE ROLE primacy_repair", "CREATE TABLE orders (id serial PRIMARY KEY)");
        await PsqlAsync("postgres", $"{Repository.Root}/deploy/integrations/privileges.sql");
        const string MayMove = "SELECT has_sequence_privilege('primacy_repair', 'orders_id_seq', 'USAGE')";
        Assert.Equal("t", await QueryAsync(1, "postgres", MayMove));
        await _server.WaitForReplayAsync(2, 1);
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");
        await service.StopAsync();
        await LoseOrderAsync();
        await service.RestartAsync();
        await service.NotifiedAsync("1 transaction of node-1");

        await RunAsync("status", "orders");
        await RunAsync("incidents --all --output json", "lost-commits");
        await RunAsync("silence add orders --for 2h --comment 'network switch is being replaced'");
        await RunAsync("silence list", "network switch is being replaced");
        await RunAsync("silence expire orders -m 'done'");
        Assert.DoesNotContain("network switch", await RunAsync("silence list"), StringComparison.Ordinal);
        await RunAsync("maintenance add orders --for 2h --comment 'minor upgrade'");
        await RunAsync("maintenance list", "minor upgrade");
        await RunAsync("maintenance end orders");
        Assert.DoesNotContain("minor upgrade", await RunAsync("maintenance list"), StringComparison.Ordinal);
        await RunAsync("dismiss orders --comment 'the clients have sent their orders again'", "loss of 1 transaction");
        Assert.Equal("[]", await service.GetAsync("/api/v1/losses"));
        Expect(await service.CommandAsync("recover", "--yes", "--primary", PrimaryOf(2)), 2, "dismiss", " --undo");
        Expect(await service.CommandAsync("dismiss", "--undo"), 0);
        Expect(await service.CommandAsync("recover", "--yes", "--primary", PrimaryOf(2)), 0);
        Assert.Equal("7", await QueryAsync(2, "postgres", "TABLE orders"));
        Expect(await service.CommandAsync("recover", "--undo", "--yes", "--primary", PrimaryOf(2)), 0);
        Assert.Equal("", await QueryAsync(2, "postgres", "TABLE orders"));

        // Pruning spares the rows that the undo has made missing again.
        await RunAsync("prune");
        var merge = await service.CommandAsync("recover", "--yes", "--output", "json", "--primary", PrimaryOf(2));
        Expect(merge, 0);
        AssertFieldsOfReleases(JsonElement.Parse(merge.Out));
        Expect(await service.CommandAsync("recover", "--prune", "30d", "--primary", PrimaryOf(2)), 0);
        await RunAsync("prune orders --force");
        Assert.Equal("7", await QueryAsync(2, "postgres", "TABLE orders"));

        async Task<string> RunAsync(string example, params string[] texts)
        {
            var help = Directory.GetFiles(ReleaseSample.Baseline["help"]);
            Assert.Contains($"  primacy {example}", help.SelectMany(File.ReadLines));
            var run = await service.RunAsync([.. Word().Matches(example).Select(one => one.Value.Trim('\''))]);
            Expect(run, 0, texts);
            return run.Out;
        }
    }

    [Fact]
    public async Task Recover_ReleasedScripts_AppliesAllAndListsTheirKeysOnce()
    {
        await _server.SqlAsync(1, "CREATE ROLE blog");
        foreach (var release in (string[])["2860df0", "9a9e75f"])
        {
            var sample = new ReleaseSample($"{release}/loss");
            using var state = new TemporaryDirectory();
            sample.ExtractState(state);
            await _server.SqlAsync(1, "DROP DATABASE IF EXISTS shop (FORCE)", "CREATE DATABASE shop");
            await PsqlAsync("shop", sample["new-primary.sql"]);
            await QueryAsync(1, "shop", "CREATE TABLE posts (id int); ALTER TABLE posts OWNER TO blog");
            var decisions = state["decisions.txt"];
            await File.WriteAllTextAsync(
                decisions,
                "reference notes.t_id t.id\nplain notes.body t.mark\nsequence t.id default\n",
                Cancellation
            );
            var script = Directory.GetFiles(state.Path, "merge.db0.sql", SearchOption.AllDirectories).Single();

            await RecoverAsync("--from", Path.GetDirectoryName(script)!, "--decisions", decisions, "--other-cluster");

            const string Merged = "SELECT count(*) FROM notes JOIN t ON t.id = t_id AND mark = body";
            Assert.Equal("20", await QueryAsync(1, "shop", Merged));
            Assert.Equal("5", await QueryAsync(1, "shop", $"{Keys} WHERE table_name = 'public.t'"));
            Assert.Equal("0", await QueryAsync(1, "shop", $"SET ROLE blog; {Keys}"));
            await RecoverAsync("--undo");
            Assert.Equal("0", await QueryAsync(1, "shop", Keys));
        }
    }

    static void AssertFieldsOfReleases(JsonElement report)
    {
        foreach (var release in ReleaseSample.Named("merge"))
        {
            var released = ReleaseSample.Read(new ReleaseSample(release)["recover.json"]);
            // The upgrade page names this field, which listed the references that a merge had guessed.
            Assert.Empty(FindMissingFields(released, report).Except(["inferences"]));
        }
    }

    /// <summary>Compares the items of arrays as far as both have them.</summary>
    static IEnumerable<string> FindMissingFields(JsonElement released, JsonElement current) =>
        (released.ValueKind, current.ValueKind) switch
        {
            (JsonValueKind.Object, JsonValueKind.Object) => released
                .EnumerateObject()
                .SelectMany(one =>
                    current.TryGetProperty(one.Name, out var value) ? FindMissingFields(one.Value, value) : [one.Name]
                ),
            (JsonValueKind.Array, JsonValueKind.Array) => released
                .EnumerateArray()
                .Zip(current.EnumerateArray(), FindMissingFields)
                .SelectMany(names => names),
            _ => [],
        };

    async Task LoseOrderAsync()
    {
        await _lab.DetachAsync(2, Cancellation);
        await _server.SqlAsync(1, "INSERT INTO orders VALUES (7)");
        await _lab.KillAsync(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        var data = _server.DirectoryOf(1);
        await _server.ShellAsync($"mkdir -p {data}.rescue/rescue-1 && cp -r {data}/pg_wal {data}.rescue/rescue-1");
        await _lab.RejoinAsync(1, 2, Cancellation);
    }

    async Task RecoverAsync(params string[] options)
    {
        var run = await CliRun.Of(["recover", "--yes", "--primary", PrimaryOf(1), .. options]);
        // The recording of a sample ends before its server, which is exit code 3 after a merge.
        Assert.True(run.Exit is 0 or 3, run.Out + run.Error);
    }

    async Task PsqlAsync(string database, string file)
    {
        var result = await LabPsql.RunAsync(_lab, 1, database, file, [], Cancellation);
        Assert.True(result.IsSuccess, result.StandardError);
    }

    async Task<string> QueryAsync(int number, string database, string sql) =>
        (await _server.ShellAsync($"{_server.Psql(number, sql)} -d {database}")).Trim();

    string PrimaryOf(int number) =>
        $"host={_lab.Instances[number - 1].SocketDirectory} port={_lab.Instances[number - 1].RealPort} user=postgres";

    [GeneratedRegex(@"'[^']*'|\S+")]
    private static partial Regex Word();
}
