using Primacy.Evidence;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Reports from repmgr's table on each member.</summary>
public sealed class RepmgrClientTests : IClassFixture<RepmgrFixture>
{
    const string Revoke =
        $"REVOKE ALL ON SCHEMA repmgr FROM {PeerEnvironment.MonitorRole}; REVOKE ALL ON repmgr.nodes FROM {PeerEnvironment.MonitorRole}";

    readonly RepmgrCluster _cluster;

    public RepmgrClientTests(RepmgrFixture fixture)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        _cluster = fixture.Cluster;
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Report_ListsNodesOfEachMember()
    {
        var primary = await GrantedAsync();

        for (var number = 1; number <= 3; number++)
        {
            var report = await ReadReportAsync(number);

            Assert.Null(report.Error);
            Assert.Equal("repmgr", report.Manager);
            Assert.Equal(RepmgrCluster.NameOf(number), report.Source);
            Assert.False(report.HasQuorum);
            Assert.Equal(["node-1", "node-2", "node-3"], report.Members.Select(member => member.Name));
            Assert.Equal(_cluster.Ports.Select(port => (int?)port), report.Members.Select(member => member.Port));
            Assert.All(report.Members, member => Assert.Equal("127.0.0.1", member.Host));
            Assert.Equal(RepmgrCluster.NameOf(primary), Assert.Single(report.Primaries()).Name);
            Assert.Equal("primary, active", Assert.Single(report.Primaries()).State);
            Assert.All(report.Members, member => Assert.Equal(100, member.Priority));
            Assert.Equal(2, report.Members.Count(member => member.Upstream == RepmgrCluster.NameOf(primary)));
            Assert.All(
                report.Members,
                member => Assert.Equal(["user=repmgr", $"dbname={RepmgrCluster.Database}"], member.Login)
            );
        }
    }

    [Fact]
    public async Task Report_RepmgrdPaused_IsPausedUnlessForbidden()
    {
        const string Function = "EXECUTE ON FUNCTION repmgr.repmgrd_is_paused()";
        var primary = await GrantedAsync();
        Assert.False((await ReadReportAsync(primary)).IsPaused);
        await _cluster.ExecuteAsync(primary, "SELECT repmgr.repmgrd_pause(true)", Cancellation);
        try
        {
            Assert.True((await ReadReportAsync(primary)).IsPaused);

            await _cluster.ExecuteAsync(primary, $"REVOKE {Function} FROM PUBLIC", Cancellation);

            Assert.True(await ReadReportAsync(primary) is { Error: null, IsPaused: false });
            Assert.DoesNotContain(
                "permission denied for function",
                await _cluster.ReadLogAsync(primary, Cancellation),
                StringComparison.Ordinal
            );
        }
        finally
        {
            await _cluster.ExecuteAsync(primary, $"GRANT {Function} TO PUBLIC", Cancellation);
            await _cluster.ExecuteAsync(primary, "SELECT repmgr.repmgrd_pause(false)", Cancellation);
        }
    }

    [Fact]
    public async Task Report_RepmgrdHasEnded_IsStopped()
    {
        var standby = (await GrantedAsync() % 3) + 1;
        await Eventually.Holds(async () => !(await ReadReportAsync(standby)).IsStopped, "repmgrd runs");
        // A crashed repmgrd leaves the ID of a process that does not exist, as one above the limit of Linux.
        await _cluster.ExecuteAsync(standby, MovePid('+'), Cancellation);
        try
        {
            Assert.True(await ReadReportAsync(standby) is { Error: null, IsStopped: true });
        }
        finally
        {
            await _cluster.ExecuteAsync(standby, MovePid('-'), Cancellation);
        }

        static string MovePid(char sign) =>
            $"SELECT repmgr.set_repmgrd_pid(repmgr.get_repmgrd_pid() {sign} 5000000, '')";
    }

    [Fact]
    public async Task Report_MissingPrivileges_ErrorContainsGrants()
    {
        var primary = await GrantedAsync();
        await _cluster.ExecuteAsync(primary, Revoke, Cancellation);

        var report = await ReadReportAsync(primary);

        Assert.Empty(report.Members);
        Assert.Contains(RepmgrCluster.Grant, report.Error, StringComparison.Ordinal);
        await _cluster.ExecuteAsync(primary, RepmgrCluster.Grant, Cancellation);
        Assert.Null((await ReadReportAsync(primary)).Error);
    }

    [Theory]
    [InlineData("postgres", "has no nodes in database postgres")]
    [InlineData("nowhere", "database \"nowhere\" does not exist")]
    public async Task Report_WrongDatabase_ErrorNamesSetting(string database, string expected)
    {
        var report = await ReadReportAsync(await GrantedAsync(), database);

        Assert.Contains(expected, report.Error, StringComparison.Ordinal);
        Assert.Contains("managers: repmgr: database", report.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Report_ConninfoWithPassword_OmitsPassword()
    {
        var primary = await GrantedAsync();
        const string Set = "UPDATE repmgr.nodes SET conninfo = conninfo || ' password=''s3 cret''' WHERE node_id = 3";
        await _cluster.ExecuteAsync(primary, Set, Cancellation);
        try
        {
            var report = await ReadReportAsync(primary);

            Assert.Equal("127.0.0.1", report.Members[2].Host);
            Assert.DoesNotContain("cret", report.ToString(), StringComparison.Ordinal);
        }
        finally
        {
            const string Reset = "UPDATE repmgr.nodes SET conninfo = split_part(conninfo, ' password=', 1)";
            await _cluster.ExecuteAsync(primary, Reset, Cancellation);
        }
    }

    [Fact]
    public async Task Report_AfterSwitchover_EveryMemberNamesNewPrimary()
    {
        var to = (await GrantedAsync() % 3) + 1;

        await _cluster.SwitchOverAsync(to, Cancellation);

        for (var number = 1; number <= 3; number++)
        {
            await using var client = CreateClient(number);
            await Eventually.Holds(
                async () =>
                    (await client.GetReportAsync(Cancellation))
                        .Primaries()
                        .Select(p => p.Name)
                        .SequenceEqual([RepmgrCluster.NameOf(to)]),
                $"node-{number} names node-{to}"
            );
        }
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public Task Switchover_SendsNoNotification() => PlannedSwitchovers.AssertNoNotificationAsync(_cluster);

    [Fact]
    public async Task Report_PromotionWithoutManager_StaysTheSame()
    {
        var primary = await GrantedAsync();
        var promoted = (primary % 3) + 1;
        await _cluster.PromoteWithoutManagerAsync(promoted, Cancellation);
        try
        {
            var report = await ReadReportAsync(primary);

            Assert.Equal(RepmgrCluster.NameOf(primary), Assert.Single(report.Primaries()).Name);
        }
        finally
        {
            await _cluster.RebuildAsync(promoted, primary, Cancellation);
        }
    }

    /// <summary>Returns the primary, once every member has replayed what the test before changed.</summary>
    async Task<int> GrantedAsync()
    {
        const string Behind =
            "SELECT count(*) FROM pg_stat_replication WHERE replay_lsn IS DISTINCT FROM pg_current_wal_lsn()";
        var primary = await _cluster.PrimaryAsync(Cancellation);
        await Eventually.Holds(
            async () => await PeerEnvironment.ScalarAsync<long>(_cluster.Ports[primary - 1], Behind, Cancellation) == 0,
            "the standbys have caught up"
        );
        for (var number = 1; number <= 3; number++)
        {
            await using var client = CreateClient(number);
            await Eventually.Holds(
                async () => (await client.GetReportAsync(Cancellation)).Error is null,
                $"node-{number} has the grant"
            );
        }
        return primary;
    }

    RepmgrClient CreateClient(int number, string database = RepmgrCluster.Database)
    {
        var settings = ProbeExtensions.Settings(_cluster.Ports[number - 1]) with
        {
            User = PeerEnvironment.MonitorRole,
            Password = _cluster.Password,
            Database = database,
        };
        return new(new InstanceId(RepmgrCluster.NameOf(number)), settings, ManagerLabs.Timeout, TimeProvider.System);
    }

    async Task<ManagerReport> ReadReportAsync(int number, string database = RepmgrCluster.Database)
    {
        await using var client = CreateClient(number, database);
        return await client.GetReportAsync(Cancellation);
    }
}

/// <summary>Three members under repmgr, shared by the tests of a class.</summary>
public sealed class RepmgrFixture : IAsyncLifetime
{
    internal RepmgrCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        if (ManagerLabs.AreMissing(PeerKind.Repmgr))
            return;
        Cluster = await RepmgrCluster.StartAsync(TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        if (Cluster is { } cluster)
            await cluster.DisposeAsync();
    }
}
