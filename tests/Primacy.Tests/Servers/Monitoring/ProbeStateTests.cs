using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;
using Xunit;
using SslMode = Primacy.Postgres.SslMode;

namespace Primacy.Tests.Monitoring;

public sealed class ProbeStateTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_PrimaryAndStandby_ReturnsRolesAndReplication(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major, instances: 2);

        var primary = await servers.Probe(1).ObserveStateAsync();
        var standby = await servers.Probe(2).ObserveStateAsync();

        Assert.Equal((ServerRole.Primary, ServerRole.Standby), (primary.Role, standby.Role));
        Assert.Equal(primary.System, standby.System);
        Assert.Equal(
            await servers.QueryAsync(1, "SELECT system_identifier::text FROM pg_control_system()"),
            $"{primary.System}"
        );
        Assert.Equal((new TimelineId(1), new TimelineId(1)), (primary.Timeline, standby.Timeline));
        Assert.Equal(servers.Lab.PostgresMajor, primary.Version / 10_000);
        Assert.Equal((LabInstance.NameOf(1), LabInstance.NameOf(2)), (primary.ClusterName, standby.ClusterName));
        Assert.Equal("127.0.0.1", primary.Address);
        Assert.False(primary.IsReadOnly);
        Assert.Equal(0, primary.LagSeconds);
        Assert.Null(primary.Upstream);
        Assert.Null(primary.RecoveryEnd);
        Assert.False(primary.WasStreaming);
        Assert.True(standby.WasStreaming);
        Assert.Null(standby.RecoveryEnd);
        Assert.NotNull(standby.ReceivedLsn);
        Assert.NotNull(standby.ReceiverProcess);
        Assert.Empty(primary.MissingPrivileges);

        var link = Assert.Single(primary.Standbys);
        Assert.Equal((LabInstance.NameOf(2), true), (link.ApplicationName, link.IsStreaming));
        Assert.NotNull(standby.Upstream);
        Assert.True(standby.Upstream.IsStreaming);
        Assert.Equal((LabInstance.NameOf(2), "127.0.0.1"), (standby.Upstream.ApplicationName, standby.Upstream.Host));
        Assert.Equal(servers.Lab.Instances[1].UpstreamPort, standby.Upstream.Port);
        Assert.InRange(standby.Upstream.SecondsSinceMessage!.Value, 0, 120);
    }

    /// <summary>
    /// The comparison of two branches relies on this: on a promoted primary, the end of recovery is the switch point in
    /// its history file, even if the standby lagged and regardless of later writes.
    /// </summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_PromotedStandby_ReturnsTimelineAndSwitchPoint(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major, instances: 2);
        await servers.RunAsync(1, "CREATE TABLE t (x int); INSERT INTO t SELECT generate_series(1, 20000)");
        var (old, promoted) = (servers.Probe(1), servers.Probe(2));
        await old.ObserveStateAsync();
        var standby = await promoted.ObserveStateAsync();
        await servers.CaughtUpAsync(2);
        await servers.Lab.PartitionAsync(2, Cancellation);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 1000)");

        await servers.Lab.PromoteAsync(2, Cancellation);
        var atOnce = await promoted.ObserveStateAsync();
        await servers.RunAsync(2, "INSERT INTO t SELECT generate_series(1, 5000)");
        var later = await promoted.ObserveStateAsync();

        var history = await servers.QueryAsync(2, "SELECT pg_read_file('pg_wal/00000002.history')");
        var fork = Lsn.Parse(history.Split('\t')[1]);
        Assert.Equal((ServerRole.Standby, standby.StartedAt), (standby.Role, later.StartedAt));
        Assert.Equal((ServerRole.Primary, new TimelineId(2), fork), (atOnce.Role, atOnce.Timeline, atOnce.RecoveryEnd));
        Assert.Equal((ServerRole.Primary, new TimelineId(2), fork), (later.Role, later.Timeline, later.RecoveryEnd));
        Assert.True(atOnce.WasStreaming && later.WasStreaming);
        Assert.True(later.Lsn > fork);
        Assert.True(
            (await old.ObserveStateAsync()).Lsn > fork,
            "the old primary has WAL that the standby never received"
        );
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_AfterRestartOrCrash_DoesNotReturnSwitchPoint(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major, instances: 2);
        var probe = servers.Probe(2);
        await servers.Lab.PromoteAsync(2, Cancellation);
        var fork = (await probe.ObserveStateAsync()).RecoveryEnd!.Value;

        await servers.RestartAsync(2);
        var restarted = await probe.ObserveStateAsync();
        await servers.RunAsync(2, "CREATE TABLE t (x int)");
        await servers.CrashAsync(2);
        var crashed = await probe.ObserveStateAsync();

        Assert.Equal((ServerRole.Primary, new TimelineId(2)), (restarted.Role, restarted.Timeline));
        Assert.Null(restarted.RecoveryEnd);
        Assert.False(restarted.WasStreaming);
        Assert.Equal((ServerRole.Primary, new TimelineId(2)), (crashed.Role, crashed.Timeline));
        Assert.True(crashed.RecoveryEnd > fork, $"{crashed.RecoveryEnd} is not after {fork}");
        Assert.False(crashed.WasStreaming);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_WithoutPgMonitor_ReturnsMissingGrant(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major, instances: 2);
        await servers.RunAsync(1, $"CREATE ROLE \"Plain Role\" LOGIN PASSWORD '{servers.Lab.Password}'");
        var written = (await servers.Probe(1).ObserveStateAsync()).Lsn;
        var monitor = servers.Probe(2);
        Lsn replayed;
        do replayed = (await monitor.ObserveStateAsync()).Lsn;
        while (replayed < written);

        var primary = await servers.Probe(servers.Settings(1) with { User = "Plain Role" }).ObserveStateAsync();
        var standby = await servers.Probe(servers.Settings(2) with { User = "Plain Role" }).ObserveStateAsync();

        Assert.Equal((ServerRole.Primary, new TimelineId(1)), (primary.Role, primary.Timeline));
        Assert.Equal(ServerRole.Standby, standby.Role);
        Assert.Null(standby.Timeline);
        Assert.Null(standby.Upstream);
        Assert.Null(primary.Clients);
        Assert.Empty(primary.Standbys);
        Assert.Equal("GRANT pg_monitor TO \"Plain Role\";", Assert.Single(primary.MissingPrivileges).Grant);
        Assert.Equal("GRANT pg_monitor TO \"Plain Role\";", Assert.Single(standby.MissingPrivileges).Grant);
    }

    [Fact]
    public async Task Probe_Clients_ExcludeMonitoring()
    {
        await using var servers = await ProbeLab.StartAsync();
        await using var client = new Npgsql.NpgsqlConnection(servers.Lab.ConnectionString(1) + ";Pooling=false");
        await client.OpenAsync(Cancellation);
        await servers.Probe(1).ObserveStateAsync();
        var probe = servers.Probe(1);

        // Sessions that the lab has closed may still exist for a moment.
        await Eventually.Holds(
            async () => (await probe.ObserveStateAsync()).Clients == 1,
            "only the client is counted"
        );
    }

    /// <summary>PostgreSQL 18 lists them without a name, so they could be those of Primacy or of a manager.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_Clients_ExcludeSessionsThatAreLoggingIn(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major);
        var probe = servers.Probe(1);
        await Eventually.Holds(
            async () => (await probe.ObserveStateAsync()).Clients == 0,
            "the lab's own sessions have ended"
        );
        int? duringLogin = null;
        var builder = new Npgsql.NpgsqlDataSourceBuilder(servers.Lab.ConnectionString(1));
        builder.ConnectionStringBuilder.Password = null;
        builder.UsePasswordProvider(
            _ => throw new NotSupportedException(),
            async (_, _) =>
            {
                // The server has asked for the password, and waits for it.
                duringLogin = (await probe.ObserveStateAsync()).Clients;
                return servers.Lab.Password;
            }
        );
        await using var source = builder.Build();

        await using var client = await source.OpenConnectionAsync(Cancellation);

        Assert.Equal((0, 1), (duringLogin, (await probe.ObserveStateAsync()).Clients));
    }

    /// <summary>
    /// Settings of the monitoring role and its connection do not apply to other clients.
    /// </summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_SettingsOfOwnSession_DoNotChangeState(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major, instances: 2);
        (string Name, string Value)[] settings =
        [
            ("default_transaction_read_only", "on"),
            ("default_transaction_isolation", "serializable"),
            ("default_transaction_deferrable", "on"),
            ("statement_timeout", "1ms"),
            ("lock_timeout", "1ms"),
            ("search_path", "nowhere"),
            ("client_encoding", "LATIN1"),
            ("datestyle", "SQL, DMY"),
            ("intervalstyle", "sql_standard"),
        ];
        foreach (var (name, value) in settings)
        {
            // The settings of the database would also apply to the following statements.
            await servers.RunAsync(1, $"ALTER ROLE {LabCluster.SuperuserRole} SET {name} FROM CURRENT");
            await servers.RunAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} SET {name} = '{value}'");
            await servers.RunAsync(
                1,
                $"ALTER ROLE {LabCluster.MonitorRole} IN DATABASE postgres SET {name} = '{value}'"
            );
        }
        await servers.CaughtUpAsync(2);
        var options = string.Join(
            " ",
            settings.Select(s => $"-c {s.Name}={s.Value.Replace(" ", @"\ ", StringComparison.Ordinal)}")
        );

        foreach (var number in (int[])[1, 2])
        {
            foreach (var connection in (string?[])[null, options])
            {
                var probe = servers.Probe(servers.Settings(number) with { Options = connection });
                var state = await probe.ObserveStateAsync();
                Assert.Equal(
                    (number == 1 ? ServerRole.Primary : ServerRole.Standby, false),
                    (state.Role, state.IsReadOnly)
                );
                Assert.Equal(number == 1 ? 1 : 0, state.Standbys.Count);
            }
        }
    }

    [Fact]
    public async Task Probe_DefaultSetToReadOnly_IsSeenOnOpenConnection()
    {
        await using var servers = await ProbeLab.StartAsync();
        var probe = servers.Probe(1);
        Assert.False((await probe.ObserveStateAsync()).IsReadOnly);

        await servers.RunAsync(1, "ALTER SYSTEM SET default_transaction_read_only = on");
        await servers.RunAsync(1, "SELECT pg_reload_conf()");

        var isReadOnly = false;
        while (!isReadOnly)
            isReadOnly = (await probe.ObserveStateAsync()).IsReadOnly;
        Assert.True(isReadOnly);
    }

    [Fact]
    public async Task Probe_SocketDirectoryAsHost_Connects()
    {
        await using var servers = await ProbeLab.StartAsync();
        await servers.RunAsync(1, "SELECT 1");
        var settings = servers.Settings(1) with
        {
            Host = servers.Lab.Instances[0].SocketDirectory,
            User = LabCluster.SuperuserRole,
            SslMode = SslMode.Prefer,
        };

        var state = await servers.Probe(settings).ObserveStateAsync();

        Assert.Equal(ServerRole.Primary, state.Role);
        Assert.Null(state.Address);
    }
}
