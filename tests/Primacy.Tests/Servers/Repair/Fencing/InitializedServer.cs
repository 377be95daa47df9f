using Npgsql;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>
/// A real primary with the roles of <c>primacy init</c>. Its application uses the database "later", which a superuser
/// has created afterwards.
/// </summary>
internal sealed class InitializedServer : IAsyncDisposable
{
    public const string Write = "BEGIN READ WRITE; INSERT INTO sold VALUES (1); COMMIT";

    InitializedServer(FenceLab fixture, RepairTarget target)
    {
        (Fixture, Target) = (fixture, target);
        var cluster = fixture.Configure(RepairOptions.Default).Clusters[0] with { RepairLogin = Login };
        Fence = new(new ServerLookup(() => [cluster]), TimeProvider.System);
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public FenceLab Fixture { get; }

    public RepairTarget Target { get; private set; }

    public SqlFence Fence { get; }

    public RepairLogin Login =>
        new("primacy_repair", Path.Combine(Fixture.Servers.Lab.Directory, "main-repair.password"));

    /// <summary>False for the versions on which every fence closes the databases.</summary>
    public bool HasSettingsFence => Fixture.Servers.Lab.PostgresMajor >= 15;

    public static async Task<InitializedServer> StartAsync(int? major = null)
    {
        var fixture = await FenceLab.StartAsync(major, isGranted: false);
        var lab = fixture.Servers.Lab;
        foreach (var name in (string[])["main.password", "main-repair.password"])
            await File.WriteAllTextAsync(Path.Combine(lab.Directory, name), lab.Password, Cancellation);
        await fixture.Servers.RunAsync(
            1,
            "ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO shop",
            "ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO shop"
        );
        var superuser = $"host=127.0.0.1 port={fixture.Loser.RealPort} user=postgres password={lab.Password}";
        var run = await CliRun.Of(["init", superuser, "--yes", "--apply", "--dir", lab.Directory]);
        Assert.True(run.Out.Contains("servers respond", StringComparison.Ordinal), $"{run}");
        await fixture.Servers.RunAsync(1, "CREATE DATABASE later");
        await using (var owner = await fixture.ConnectAsync("later"))
            await WalEvidenceLab.RunAsync(owner, "CREATE TABLE sold (x int); GRANT ALL ON sold TO shop");
        return new(fixture, await fixture.GetTargetAsync());
    }

    public Task AdministerAsync(params string[] statements) => Fixture.Servers.RunAsync(1, statements);

    public async Task RestartWithAsync(string setting)
    {
        await AdministerAsync($"ALTER SYSTEM SET {setting}");
        await Fixture.Servers.Lab.StopAsync(1, Cancellation);
        await Fixture.Servers.Lab.StartAsync(1, Cancellation);
        Target = await Fixture.GetTargetAsync();
    }

    /// <summary>Returns a session of the application that has run some statements.</summary>
    public async Task<NpgsqlConnection> ConnectAsync(string sql = "SELECT", string database = "later")
    {
        var client = await Fixture.ConnectAsync(database, "shop");
        await WalEvidenceLab.RunAsync(client, sql);
        return client;
    }

    /// <summary>Returns whether a new session of the application gets its statements acknowledged.</summary>
    public async Task<bool> SucceedsAsync(string sql = Write, string database = "later") =>
        await Record.ExceptionAsync(async () =>
        {
            await using var client = await Fixture.ConnectAsync(database, "shop");
            await WalEvidenceLab.RunAsync(client, sql);
        })
            is null;

    public async Task<ServerState> ProbeAsync()
    {
        await using var probe = ProbeExtensions.Of(Fixture.Settings);
        return await probe.ObserveStateAsync();
    }

    public async Task FenceAsync(bool isChosen = false, RouterMove? move = null)
    {
        var result = await Fence.FenceNowAsync(Target, () => null, Cancellation, isChosen: isChosen, moveRouter: move);
        Assert.True(result is FenceResult.Fenced, $"{result}");
    }

    /// <summary>Lifts the fence, and checks that the application commits and no trace is left.</summary>
    public async Task LiftAsync()
    {
        Assert.Null(await Fence.LiftAsync(Target, opensAll: true, () => null, Cancellation));
        Assert.True(await SucceedsAsync("INSERT INTO sold VALUES (1)"));
        Assert.True(await ProbeAsync() is { IsFenced: false, HasMarkedDatabases: false, IsFenceChosen: false });
    }

    public ValueTask DisposeAsync() => Fixture.DisposeAsync();
}
