using Primacy.Lab;
using Primacy.Repair;
using Primacy.Saving.Fetching;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>Runs the script of the manifest for CloudNativePG as the operator does, with the real pg_rewind.</summary>
public sealed class CloudNativePgManifestTests : IAsyncLifetime
{
    const string Switch = "SELECT pg_switch_wal()";
    const string Order = "CREATE TABLE \"the last order\" ()";

    LabCluster _lab = null!;
    RejoinedServer _server = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string Data => _server.DirectoryOf(1);

    public async ValueTask InitializeAsync()
    {
        _server = new(_lab = await RejoinedServer.StartLabAsync());
        var path = $"{Tidy.Repository.Root}/deploy/rescue/cloudnative-pg.yaml";
        var data = Parse(await File.ReadAllTextAsync(path, Cancellation))["data"];
        await File.WriteAllTextAsync($"{_lab.Directory}/wrapper", $"{data["wrapper"]}", Cancellation);
        var source = Parse($"{data["patch"]}")[2]["value"]["sources"][0];
        foreach (var item in (YamlSequenceNode)source["configMap"]["items"])
            await _server.ShellAsync($"install -D {item["key"]} projected/{item["path"]}");
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task Rewind_AfterACrash_KeepsTheWalBeyondTheSegmentOfTheFork_AlsoWhenItIsRepeated()
    {
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        Assert.Contains("PostgreSQL", await RunAsync("postgres --version"), StringComparison.Ordinal);
        Assert.Equal(HookState.Installed, await ReadHookAsync());
        await _server.ShellAsync("rm -r scratch");
        Assert.Equal(HookState.Broken, await ReadHookAsync());
        await LoseOrderAsync();

        await RewindAsync();
        await RewindAsync("|| true");

        Assert.False(RejoinedServer.Keeps($"{Data}/pg_wal", "the last order"));
        Assert.True(RejoinedServer.Keeps($"{Data}.rescue", "the last order"));
        Assert.Single(Directory.GetDirectories($"{Data}.rescue", "rescue-*"));
    }

    [Fact]
    public async Task Rewind_NothingCanBeKept_WaitsUntilTheWalIsSaved()
    {
        await _server.ShellAsync($"touch {Data}.rescue");
        Assert.Contains("PostgreSQL", await RunAsync("postgres --version"), StringComparison.Ordinal);
        await LoseOrderAsync();
        var log = $"{_lab.Directory}/rewind.log";

        var rewind = RewindAsync($">{log} 2>&1");

        await Eventually.Holds(HasRefused, "the hook holds the rewind back");
        Assert.False(File.Exists($"{Data}/backup_label"));
        await _server.ShellAsync($"rm {Data}.rescue");
        await rewind.WaitAsync(TimeSpan.FromMinutes(2), Cancellation);
        Assert.True(File.Exists($"{Data}/backup_label"));
        Assert.True(RejoinedServer.Keeps($"{Data}.rescue", "the last order"));

        bool HasRefused() =>
            File.Exists(log) && File.ReadAllText(log).Contains("the data is not replaced", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rewind_AfterASwitchover_KeepsNothing()
    {
        await _server.WaitForReplayAsync(2, 1);
        await _lab.StopAsync(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        await _server.SqlAsync(2, "CHECKPOINT");

        await RewindAsync();

        Assert.False(Path.Exists($"{Data}.rescue"));
    }

    static YamlNode Parse(string text)
    {
        var stream = new YamlStream();
        using var reader = new StringReader(text);
        stream.Load(reader);
        return stream.Documents[0].RootNode;
    }

    async Task LoseOrderAsync()
    {
        await _server.PromoteAsync(2, 1);
        await _server.SqlAsync(1, "CREATE TABLE first ()", Switch, Order);
        await _lab.KillAsync(1, Cancellation);
        await _server.SqlAsync(2, "CHECKPOINT");
    }

    async Task<HookState> ReadHookAsync()
    {
        await using var files = await MemberFiles.OpenAsync(WalEvidenceLab.Settings(_lab, 1), Cancellation);
        return (await files!.ReadHooksAsync(WalEvidenceLab.Id(1))).Rewind;
    }

    Task<string> RewindAsync(string rest = "")
    {
        var primary = $"host={_lab.Instances[1].SocketDirectory} port={_lab.Instances[1].RealPort} user=postgres";
        return RunAsync($"pg_rewind -P --source-server '{primary}' --target-pgdata {Data} {rest}");
    }

    Task<string> RunAsync(string command) =>
        _server.ShellAsync(
            $"export PGDATA={Data} TMPDIR=$PWD/scratch PATH=$PWD/projected/primacy:{_server.Programs}:$PATH; {command}"
        );
}
