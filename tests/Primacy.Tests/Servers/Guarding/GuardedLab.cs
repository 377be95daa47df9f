using System.Collections.Concurrent;
using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Guarding;

/// <summary>A primary with its guard and a client, and one standby that the lab's proxy can make silent.</summary>
sealed class GuardedLab(LabCluster lab) : IAsyncDisposable
{
    /// <summary>These commits take over twice as long as the guard takes to hold.</summary>
    const int LastingCommits = 140;

    readonly ConcurrentQueue<int> _acknowledged = new();
    readonly CancellationTokenSource _stop = new();
    readonly List<LabProcess> _processes = [];
    LabProcess? _guard;
    Task _client = Task.CompletedTask;
    int _lastId;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public LabCluster Lab => lab;

    public RejoinedServer Server { get; } = new(lab);

    public int Acknowledged => _acknowledged.Count;

    /// <summary>Fails with the client's first error.</summary>
    public Task Client => _client;

    public string Log => File.Exists(LogFile) ? File.ReadAllText(LogFile) : "";

    /// <summary>The guard reaches its own server directly, and the standby through the proxy.</summary>
    public string Members =>
        $"host=127.0.0.1,127.0.0.1 port={lab.Instances[0].RealPort},{lab.Instances[1].Port} "
        + $"user={LabCluster.SuperuserRole} password={lab.Password}";

    string LogFile => $"{lab.Directory}/guard.log";

    public static async Task<GuardedLab> StartAsync(int? major = null)
    {
        var options = new LabOptions
        {
            Name = LabFixture.UniqueName(),
            Instances = 2,
            PostgresMajor = major,
        };
        var guarded = new GuardedLab(await LabCluster.StartAsync(options, cancellationToken: Cancellation));
        try
        {
            await guarded.Lab.CreateShopAsync(1, Cancellation);
            await guarded.ShopAsync(1, "CREATE TABLE orders (id int PRIMARY KEY)");
            await guarded.StartGuardAsync();
            return guarded;
        }
        catch
        {
            await guarded.DisposeAsync();
            throw;
        }
    }

    public async Task StartGuardAsync()
    {
        const string Watching =
            "SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'primacy-guard watches%'";
        await LabPolling.UntilAsync(async () => await lab.QueryScalarAsync<long>(1, Watching, Cancellation) == 0);
        _guard = Start(TestedProgram.Path, ["guard", "-D", Server.DirectoryOf(1), Members, "--watch"], LogFile);
        await HoldsAsync($"SELECT ({Watching}) = 1");
    }

    public Task KillGuardAsync() => _guard!.KillAsync();

    /// <summary>Starts a program under the account of the servers, until the end of the test.</summary>
    public LabProcess Start(string program, string[] arguments, string log)
    {
        var command = ServerAccount
            .Choose()
            .Command("/bin/sh", LabProcess.ShellArguments(program, arguments, log), lab.Directory);
        _processes.Add(new(command, log));
        return _processes[^1];
    }

    /// <summary>Starts a client that keeps its session, has no timeout, and ends at an error.</summary>
    public async Task StartClientAsync(string options = "")
    {
        _client = WriteAsync(options);
        await CommitsAsync(1);
    }

    /// <summary>Waits for further acknowledgements, without an error of the client.</summary>
    public async Task CommitsAsync(int count = 5)
    {
        var target = Acknowledged + count;
        await Eventually.Holds(() => Acknowledged >= target || _client.IsCompleted, $"the client commits\n{Log}");
        if (_client.IsCompleted)
            await _client;
    }

    /// <summary>Checks that the client goes on for longer than the guard would take to hold its commits.</summary>
    public async Task AssertGoesOnAsync()
    {
        var holds = Log.Split("Commits wait").Length;
        await CommitsAsync(LastingCommits);
        Assert.Equal(holds, Log.Split("Commits wait").Length);
    }

    /// <summary>Waits until the client's commit waits in a hold, and returns the number of acknowledged ones.</summary>
    public async Task<int> WaitsAsync(int seconds = 1)
    {
        await HoldsAsync(
            "SELECT count(*) = 1 AND current_setting('synchronous_standby_names') LIKE '%primacy_hold%' "
                + $"FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND now() - query_start > '{seconds} s'"
        );
        return Acknowledged;
    }

    public Task LogsAsync(string text) =>
        HoldsAsync(() => Task.FromResult(Log.Contains(text, StringComparison.Ordinal)), text);

    /// <summary>Waits until a query on the primary returns true.</summary>
    public Task HoldsAsync(string sql) => HoldsAsync(() => lab.QueryScalarAsync<bool>(1, sql, Cancellation), sql);

    public Task<string> ShopAsync(int number, params string[] statements) =>
        Server.ShellAsync($"{Server.Psql(number, [$"SET ROLE {LabCluster.ShopRole}", .. statements])} -d shop");

    /// <summary>Checks that a server has each acknowledged order, and no other one.</summary>
    public async Task AssertHasOrdersAsync(int number) =>
        Assert.Equal(
            string.Concat(_acknowledged.Select(id => $"{id}\n")),
            await ShopAsync(number, "SELECT id FROM orders ORDER BY id")
        );

    public async ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(Log);
        await _stop.CancelAsync();
        foreach (var process in _processes)
            await process.KillAsync();
        await lab.DisposeAsync();
        await _client.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    async Task HoldsAsync(Func<Task<bool>> condition, string what) =>
        Assert.True(await Eventually.IsMetAsync(condition), $"Timed out: {what}\n{Log}");

    async Task WriteAsync(string options)
    {
        await using var session = new NpgsqlConnection(
            $"Host=127.0.0.1;Port={lab.Instances[0].RealPort};Username={LabCluster.ShopRole};Password={lab.Password};"
                + $"Database=shop;Pooling=false;Command Timeout=0;Options={options}"
        );
        await session.OpenAsync(Cancellation);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50), TimeProvider.System);
        while (await pace.WaitForNextTickAsync(_stop.Token))
        {
            await using var insert = new NpgsqlCommand($"INSERT INTO orders VALUES ({++_lastId})", session);
            await insert.ExecuteNonQueryAsync(CancellationToken.None);
            _acknowledged.Enqueue(_lastId);
        }
    }
}
