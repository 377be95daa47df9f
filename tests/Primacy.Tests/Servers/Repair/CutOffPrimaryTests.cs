using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Networking;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>
/// node-1 is cut off from Primacy and from its standbys, but not from its clients or the application's address.
/// </summary>
public sealed class CutOffPrimaryTests : IAsyncLifetime
{
    readonly int _port = FreePort.Take();
    readonly List<string> _acknowledged = [];
    LabCluster _lab = null!;
    ProxyLink _address = null!;
    ConfiguredRepairService _service = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    int OldPrimary => _lab.Instances[0].RealPort;

    public async ValueTask InitializeAsync()
    {
        _lab = await LabCluster.StartAsync(new LabOptions { Name = $"cut-{Guid.NewGuid().ToString("N")[..12]}" });
        await _lab.CreateShopAsync(1, Cancellation);
        await RunAsync(OldPrimary, "CREATE TABLE sold (mark text PRIMARY KEY)");
        await _lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        _address = new(_port);
        await LeadAddressToAsync(1);
        _service = await ConfiguredRepairService.StartAsync(
            _lab.Instances.Select(one => one.Port),
            _lab.Password,
            $"mode: protect, user: {LabCluster.RepairRole}, passwordFile: {LabInit.PasswordFileOf(_lab)}, "
                + "vetoTime: 1s, routerTime: 2s",
            $"writeAddresses: ['127.0.0.1:{_port}']\n    managers: none"
        );
        await _service.PageShowsAsync("/metrics", "state=\"works\"");
    }

    public async ValueTask DisposeAsync()
    {
        await _service.DisposeAsync();
        await _address.DisposeAsync();
        await _lab.DisposeAsync();
    }

    [Fact]
    public async Task Address_StaysOnTheOldPrimary_IsPagedAsASplit_AndRecoverWritesNothingOnTheNewOne()
    {
        await CutOffAsync();
        await PromoteAsync();

        await _service.NotifiedAsync("node-1 and node-2 accept writes, and the clients use node-1");
        await SellAsync(_port);
        var status = Unwrap((await _service.RunAsync(["status"])).Out);
        Assert.Contains("keep clients away from node-2", status, StringComparison.Ordinal);
        Assert.DoesNotContain("Find out", status, StringComparison.Ordinal);
        await _service.PageShowsAsync("/api/v1/losses", "node-1 still has its commits");
        foreach (
            var options in (string[][])
                [
                    [],
                    ["--undo"],
                ]
        )
        {
            var refused = await RecoverAsync(options);
            Assert.Equal(1, refused.Exit);
            Assert.Contains("leads to node-1, which accepts writes", Unwrap(refused.Error), StringComparison.Ordinal);
        }
        Assert.Empty(await ListSoldAsync(_lab.Instances[1].RealPort));

        await HealAndKeepOldPrimaryAsync();

        Assert.False(IsNotified("LostCommits") || IsNotified("NoPrimary"), string.Join('\n', _service.Receiver.Bodies));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_OnTheUnusedPrimary_IsNotClientWork_AndIsNotMissingAfterTheRepair()
    {
        await CutOffAsync();
        await PromoteAsync();
        // The address moves for a while, so that nothing speaks against the merge.
        await LeadAddressToAsync(2);
        await _service.NotifiedAsync("primacy recover orders");
        var merge = await RecoverAsync();
        Assert.True(await ListSoldAsync(_lab.Instances[1].RealPort) is [_], merge.Out + merge.Error);
        await LeadAddressToAsync(1);
        await _service.PageShowsAsync("/metrics", "state=\"works\",server=\"node-1\"} 1");

        await HealAndKeepOldPrimaryAsync();
        await _service.ExportsAsync("merge.node-2.data", "sold", "state/splits");
        await _lab.RejoinAsync(2, 1, cancellationToken: Cancellation);

        await _service.NotifiedAsync("One primary again.");
        await _service.PageShowsAsync("/api/v1/losses?closed=true", "node-2 has no commit after the fork");
        Assert.Equal(2, (await RecoverAsync()).Exit);
        Assert.Empty(await _service.ReadMergedAsync());
        Assert.DoesNotContain(
            _service.Receiver.Bodies,
            body => body.Contains("missing on node-1", StringComparison.Ordinal)
        );
        await RequireEveryRowOnceAsync();
    }

    [Fact]
    public async Task OrdinaryRole_CannotMarkItsWorkAsAMerge()
    {
        var error = await Assert.ThrowsAsync<PostgresException>(() => RunAsync(_port, Wal.MergeMark.Sql));

        Assert.Equal(PostgresErrorCodes.InsufficientPrivilege, error.SqlState);
    }

    [Fact]
    public async Task OldPrimary_LeftByTheMajorityAndTheAddress_IsFencedAfterThePartition_AndItsRowsComeBack()
    {
        await CutOffAsync();
        // Commits on both sides of the promotion show that node-1 was never down.
        await SellWhileAsync(OldPrimary, PromoteAsync());
        await LeadAddressToAsync(2);
        await SellAsync(_port);
        await SellAsync(OldPrimary);

        await _lab.HealAsync(1, Cancellation);

        await _service.NotifiedAsync("Primacy has fenced node-1.");
        await _service.NotifiedAsync("2 of 3 members and the application");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(OldPrimary));
        await _service.ReportShowsAsync("| Rows | node-1: The rows are in ");
        var merge = await RecoverAsync();
        Assert.True(merge.Exit == 0, merge.Out + merge.Error);
        await RequireEveryRowOnceAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task AddressProbe_KeepsASessionForTheGuard_OnlyWhileThePrimaryCannotBeProbed()
    {
        const string Sessions = $"""
            FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query LIKE '%NO LOAD BALANCE%'
                AND strpos(left(query, 64), '{SessionQueries.ServiceVoice}') > 0
            """;
        const string IsHeard = $"SELECT count(*) > 0 {Sessions} AND query_start > now() - interval '2 s'";
        await using var guard = new NpgsqlConnection($"{_lab.ConnectionString(1)};Port={OldPrimary};Pooling=false");
        await guard.OpenAsync(Cancellation);

        await CutOffAsync();

        // Its start shows that each sample finds a session, also while a login replaces the former one.
        HashSet<DateTime> logins = [];
        await LabPolling.UntilAsync(() =>
            AskAsync<bool>($"{IsHeard} AND query_start > backend_start + interval '0.4 s'")
        );
        await LabPolling.UntilAsync(async () =>
        {
            Assert.True(await AskAsync<bool>(IsHeard));
            logins.Add(await AskAsync<DateTime>($"SELECT max(backend_start) {Sessions}"));
            return logins.Count > 4;
        });
        await _lab.HealAsync(1, Cancellation);
        await LabPolling.UntilAsync(() => AskAsync<bool>($"SELECT count(*) = 0 {Sessions}"));

        async Task<T> AskAsync<T>(string sql)
        {
            await using var query = new NpgsqlCommand(sql, guard);
            return (T)(await query.ExecuteScalarAsync(Cancellation))!;
        }
    }

    [Fact]
    public async Task AddressProbe_OnAHeldPrimaryBesideANewOne_IsNoVoice_AndReportsThatWritesFail()
    {
        const string Voices = $"""
            SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query LIKE '%NO LOAD BALANCE%'
                AND strpos(left(query, 64), '{SessionQueries.ServiceVoice}') > 0
            """;
        await using var guard = new NpgsqlConnection(
            $"{_lab.ConnectionString(1, LabCluster.SuperuserRole)};Port={OldPrimary};Pooling=false"
        );
        await guard.OpenAsync(Cancellation);
        await CutOffAsync();
        await WalEvidenceLab.RunAsync(guard, new HoldSettings(null).SetStatement("", ["node-2"]));
        await WalEvidenceLab.RunAsync(guard, "SELECT pg_reload_conf()");

        await PromoteAsync();

        await _service.NotifiedAsync("it leads to node-1, which acknowledges no commit");
        await using var query = new NpgsqlCommand(Voices, guard);
        Assert.Equal(0L, await query.ExecuteScalarAsync(Cancellation));
    }

    static string Unwrap(string output) => string.Join(' ', output.Split('\n', StringSplitOptions.TrimEntries));

    bool IsNotified(string alert) =>
        _service.Receiver.Bodies.Any(body => body.Contains($"\"{alert}\"", StringComparison.Ordinal));

    async Task LeadAddressToAsync(int number)
    {
        var port = _lab.Instances[number - 1].RealPort;
        _address.Route(port, false);
        await _address.MirrorAsync([port]);
    }

    /// <summary>Leaves a commit that Primacy has recorded, and that no standby has.</summary>
    async Task CutOffAsync()
    {
        await _lab.DetachAsync(2, Cancellation);
        await _lab.DetachAsync(3, Cancellation);
        await SellAsync(_port);
        var written = await _lab.QueryScalarAsync<string>(1, "SELECT pg_current_wal_lsn()::text", Cancellation);
        var isRecorded = $"SELECT count(*) > 0 FROM pg_stat_replication WHERE write_lsn >= '{written}'";
        await LabPolling.UntilAsync(() => _lab.QueryScalarAsync<bool>(1, isRecorded, Cancellation));
        await _lab.PartitionAsync(1, Cancellation);
        await _service.PageShowsAsync("/api/v1/clusters/orders", "node-1 cannot be reached by Primacy, but");
    }

    async Task PromoteAsync()
    {
        await _lab.PromoteAsync(2, Cancellation);
        await _lab.FollowAsync(3, 2, Cancellation);
        await Eventually.Holds(() => _service.Primaries is ["node-2"], "Primacy has seen the promotion");
    }

    async Task HealAndKeepOldPrimaryAsync()
    {
        await _lab.HealAsync(1, Cancellation);
        await SellWhileAsync(_port, _service.NotifiedAsync("Primacy has fenced node-2."));
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(_lab.Instances[1].RealPort));
        await RequireEveryRowOnceAsync();
    }

    Task<CliRun> RecoverAsync(params string[] options) =>
        _service.CommandAsync("recover", ["--yes", "--primary", $"user=postgres password={_lab.Password}", .. options]);

    /// <summary>Asks the application: it can commit, and finds every row that was acknowledged.</summary>
    async Task RequireEveryRowOnceAsync()
    {
        await SellAsync(_port);
        Assert.Equal(_acknowledged.Order(), (await ListSoldAsync(_port)).Order());
    }

    async Task SellWhileAsync(int port, Task running)
    {
        await LabPolling.UntilAsync(async () =>
        {
            await SellAsync(port);
            return running.IsCompleted;
        });
        await running;
    }

    async Task SellAsync(int port)
    {
        var mark = $"{_acknowledged.Count}";
        await RunAsync(port, $"INSERT INTO sold VALUES ('{mark}')");
        _acknowledged.Add(mark);
    }

    async Task RunAsync(int port, string sql)
    {
        await using var client = await ConnectAsync(port);
        await WalEvidenceLab.RunAsync(client, sql);
    }

    async Task<string[]> ListSoldAsync(int port)
    {
        await using var client = await ConnectAsync(port);
        await using var query = new NpgsqlCommand("SELECT ARRAY(SELECT mark FROM sold)", client);
        return (string[])(await query.ExecuteScalarAsync(Cancellation))!;
    }

    async Task<NpgsqlConnection> ConnectAsync(int port)
    {
        var client = new NpgsqlConnection(
            $"{_lab.ConnectionString(1, LabCluster.ShopRole, LabCluster.ShopDatabase)};Port={port};Pooling=false"
        );
        await client.OpenAsync(Cancellation);
        return client;
    }
}
