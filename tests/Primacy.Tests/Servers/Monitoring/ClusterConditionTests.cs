using System.Net;
using CliWrap;
using Npgsql;
using Primacy.Analysis;
using Primacy.Lab;
using Primacy.Lab.Binaries;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.DataDirectory;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Conditions of ordinary clusters, checked as <c>primacy check</c> does.</summary>
public sealed class ClusterConditionTests(TwoServers fixture) : IClassFixture<TwoServers>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    ProbeLab Servers => fixture.Servers;

    [Fact]
    public async Task Check_OneServerUnderTwoNames_IsConfigurationFault()
    {
        var second = Servers.Settings(1) with { Host = "localhost" };

        var verdict = await CheckAsync(("db1", Servers.Settings(1)), ("vip", second), ("db2", Servers.Settings(2)));

        Assert.Equal(VerdictCode.ConfigurationFault, verdict.Code);
        Assert.Equal("db1 and vip are the same server: remove vip from the configuration.", verdict.Summary);
    }

    [Fact]
    public async Task Check_StandbyNotDeclared_IsConfigurationFault()
    {
        var verdict = await CheckAsync(("db1", Servers.Settings(1)));

        Assert.Equal(VerdictCode.ConfigurationFault, verdict.Code);
        Assert.StartsWith(
            $"A standby that is not declared follows db1: {LabInstance.NameOf(2)} (127.0.0.1).",
            verdict.Summary,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Check_PrimaryNotDeclared_IsConfigurationFault()
    {
        var verdict = await CheckAsync(("db2", Servers.Settings(2)));

        Assert.Equal(VerdictCode.ConfigurationFault, verdict.Code);
        Assert.StartsWith("db2 follows 127.0.0.1:", verdict.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Check_StandbyCluster_IsHealthyWithoutPrimary()
    {
        var verdict = await CheckAsync(new AnalysisPolicy { IsStandbyCluster = true }, ("db2", Servers.Settings(2)));

        Assert.Equal(VerdictCode.Healthy, verdict.Code);
        Assert.Equal("This is a standby cluster, and db2 follows its source.", verdict.Summary);
    }

    [Fact]
    public async Task Check_NoFreeConnections_IsWritesBlocked()
    {
        await using var servers = await ProbeLab.StartAsync(instances: 2);
        await servers.RunAsync(1, "ALTER SYSTEM SET max_connections = 5");
        await servers.RestartAsync(1);
        var clients = new List<NpgsqlConnection>();
        try
        {
            // The others are reserved for superusers.
            for (var count = 0; count < 2; count++)
            {
                var client = new NpgsqlConnection(servers.Lab.ConnectionString(1) + ";Pooling=false");
                clients.Add(client);
                await client.OpenAsync(Cancellation);
            }

            var verdict = await CheckAsync(("db1", servers.Settings(1)), ("db2", servers.Settings(2)));

            Assert.Equal(VerdictCode.WritesBlocked, verdict.Code);
            Assert.StartsWith(
                "Clients cannot connect to db1, the only member that is not a standby: it has no free connection slots",
                verdict.Summary,
                StringComparison.Ordinal
            );
        }
        finally
        {
            foreach (var client in clients)
                await client.DisposeAsync();
        }
    }

    [Fact]
    public async Task Check_OnlyProxyDeclared_HealthySaysSo()
    {
        var proxy = Servers.Settings(1) with { Port = Servers.Lab.Instances[0].Port };

        var verdict = await CheckAsync(AnyStandby, ("db", proxy));

        Assert.Equal(VerdictCode.Healthy, verdict.Code);
        Assert.Contains("reached through a proxy", verdict.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Check_SynchronousStandbyMissing_IsWritesBlocked()
    {
        await using var client = new NpgsqlConnection(Servers.Lab.ConnectionString(1) + ";Pooling=false");
        await client.OpenAsync(Cancellation);
        await ConfigureAsync(1, "ALTER SYSTEM SET synchronous_standby_names = 'gone'");
        const string Write = "DISCARD TEMP; CREATE TEMP TABLE waits (x int)";
        await using var command = new NpgsqlCommand(Write, client) { CommandTimeout = 0 };
        var commit = command.ExecuteNonQueryAsync(Cancellation);
        const string Waiting = "SELECT count(*)::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        await Eventually.Holds(
            async () =>
            {
                // Commits only wait once the checkpointer has read the setting.
                if (commit.IsCompletedSuccessfully)
                    commit = command.ExecuteNonQueryAsync(Cancellation);
                return await Servers.QueryAsync(1, Waiting) is "1";
            },
            "the commit waits"
        );

        Verdict? verdict = null;
        await Eventually.Holds(
            async () =>
                (verdict = await CheckAsync(("db1", Servers.Settings(1)), ("db2", Servers.Settings(2)))).Code
                is VerdictCode.WritesBlocked,
            "the waiting commit is reported"
        );

        Assert.False(commit.IsCompleted);
        Assert.StartsWith(
            "No commit ends on db1: 1 session waits for synchronous standbys (synchronous_standby_names = 'gone')",
            verdict!.Summary,
            StringComparison.Ordinal
        );
        await ConfigureAsync(1, "ALTER SYSTEM RESET synchronous_standby_names");
        await commit;
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("ANY 2 (db1, gone, {0})", "ANY 1 (db1, gone, {0})")]
    [InlineData("FIRST 2 (gone, {0})", "FIRST 1 ({0}, gone)")]
    [InlineData("2 (gone, {0}, db1)", "FIRST 1 ({0}, gone, db1)")]
    [InlineData("gone", "")]
    public async Task Advice_SynchronousStandbyMissing_NamesIt_AndLetsTheCommitEnd(string names, string advised)
    {
        var standby = $"\"{LabInstance.NameOf(2)}\"";
        await ConfigureAsync(1, $"ALTER SYSTEM SET synchronous_standby_names = '{Fill(names)}'");
        var commit = Task.CompletedTask;
        Verdict? verdict = null;
        await Eventually.Holds(
            async () =>
            {
                if (commit.IsCompletedSuccessfully)
                    commit = Servers.RunAsync(1, "CREATE TABLE advised (); DROP TABLE advised");
                verdict = await CheckAsync(("db1", Servers.Settings(1)), ("db2", Servers.Settings(2)));
                return verdict.Summary.Contains("1 session waits", StringComparison.Ordinal)
                    && verdict.Summary.Contains(". gone is missing.", StringComparison.Ordinal);
            },
            "the waiting commit is reported with the missing standby"
        );
        Assert.False(commit.IsCompleted);

        var statements = verdict!.Summary.Split("run on db1: ")[1].Split(". ")[0].Split(", and then ");
        foreach (var statement in statements)
            await Servers.RunAsync(1, statement);

        await commit;
        Assert.Equal(Fill(advised), await Servers.QueryAsync(1, "SHOW synchronous_standby_names"));
        await ConfigureAsync(1, "ALTER SYSTEM RESET synchronous_standby_names");

        string Fill(string value) => value.Replace("{0}", standby, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Check_SlotOfAStandbyIsLost_NamesIt()
    {
        await using var servers = await ProbeLab.StartAsync(instances: 2);
        await servers.RunAsync(1, "SELECT pg_create_physical_replication_slot('second', true)");
        await servers.RunAsync(1, "ALTER SYSTEM SET max_slot_wal_keep_size = 0");
        await servers.RunAsync(1, "ALTER SYSTEM SET wal_keep_size = 0");
        await servers.RunAsync(1, "SELECT pg_reload_conf()");
        await servers.RunAsync(2, "ALTER SYSTEM SET primary_slot_name = 'second'");
        await servers.Lab.StopAsync(2, Cancellation);
        await Eventually.Holds(
            async () =>
            {
                await servers.RunAsync(1, "SELECT txid_current(), pg_switch_wal()");
                await servers.RunAsync(1, "CHECKPOINT");
                return await servers.QueryAsync(1, "SELECT wal_status FROM pg_replication_slots") is "lost";
            },
            "the slot is lost"
        );
        await servers.Lab.StartAsync(2, Cancellation);

        Verdict? verdict = null;
        await Eventually.Holds(
            async () =>
                (verdict = await CheckAsync(("db1", servers.Settings(1)), ("db2", servers.Settings(2)))).Has(
                    CauseCode.SlotLost
                ),
            "the lost slot is reported"
        );

        Assert.Equal([new Cause(CauseCode.SlotLost, [new("db2")])], verdict!.Causes);
        await servers.RunAsync(1, "ALTER SYSTEM RESET max_slot_wal_keep_size");
        await servers.RunAsync(1, "SELECT pg_reload_conf()");
        foreach (var statement in verdict.Summary.Split("On db1, run ")[1].Split(". ")[0].Split(", and then "))
            await servers.RunAsync(1, statement);
        Assert.Empty((await servers.Probe(1).ObserveStateAsync()).Setup!.LostSlots);

        var host = new RejoinedServer(servers.Lab);
        Assert.SkipUnless(File.Exists($"{host.Programs}/pg_basebackup"), "this version has no pg_basebackup");
        var rebuild = verdict.Summary.Split("stop it, and rebuild it with ")[1].TrimEnd('.');
        var (primary, data) = (servers.Lab.Instances[0], host.DirectoryOf(2));
        await servers.Lab.StopAsync(2, Cancellation);
        await host.ShellAsync(
            $"""
            mv {data} {data}.old
            {host.Programs}/{rebuild} -D {data} -c fast -N -h {primary.Host} -p {primary.RealPort} \
                -d 'user={LabCluster.SuperuserRole} password={servers.Lab.Password} sslmode=disable'
            cp {data}.old/postgresql.conf {data}
            """
        );
        await servers.Lab.StartAsync(2, Cancellation);
        await Eventually.Holds(
            async () =>
                await servers.QueryAsync(2, "SELECT slot_name FROM pg_stat_wal_receiver WHERE status = 'streaming'")
                    is "second",
            "the standby streams through its slot"
        );
    }

    [Fact]
    public async Task Check_DiskFull_IsWritesBlockedUntilThereIsSpace()
    {
        using var directory = new TemporaryDirectory();
        var volume = directory[""];
        Assert.SkipUnless(
            await TryRunAsync("mount", "-t", "tmpfs", "-o", "size=12m", "tmpfs", volume),
            "no right to mount"
        );
        try
        {
            await using var servers = await ProbeLab.StartAsync();
            Assert.True(await TryRunAsync("chown", "--reference", servers.Lab.Instances[0].DataDirectory, volume));
            await servers.RunAsync(1, $"CREATE TABLESPACE small LOCATION '{volume}'");
            await servers.RunAsync(1, "CREATE DATABASE shop TABLESPACE small");
            await servers.RunAsync(1, "CREATE TABLE filler (x int) WITH (autovacuum_enabled = off) TABLESPACE small");
            // Pages that are not written yet would need space when they leave the cache.
            await servers.RunAsync(1, "CHECKPOINT");
            var member = ("db1", servers.Settings(1) with { Database = "shop" });
            Assert.Equal(VerdictCode.Healthy, (await CheckAsync(member)).Code);

            await Assert.ThrowsAnyAsync<Exception>(() =>
                servers.RunAsync(1, "INSERT INTO filler SELECT generate_series(1, 1000000)")
            );

            var verdict = await CheckAsync(member);
            Assert.Equal(VerdictCode.WritesBlocked, verdict.Code);
            Assert.StartsWith("Writes fail on db1: its disk is full.", verdict.Summary, StringComparison.Ordinal);
            Assert.True(await TryRunAsync("mount", "-o", "remount,size=64m", volume));
            Assert.Equal(VerdictCode.Healthy, (await CheckAsync(member)).Code);
        }
        finally
        {
            await TryRunAsync("umount", "--lazy", volume);
        }
    }

    [Fact]
    public async Task Check_RollbackAndRoleWithoutTemporaryFiles_IsHealthy()
    {
        await Servers.RunAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} SET temp_file_limit = 0");
        await Servers.RunAsync(1, "BEGIN; SELECT txid_current(); ROLLBACK");

        var verdict = await CheckAsync(AnyStandby, ("db1", Servers.Settings(1)));

        await Servers.RunAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} RESET temp_file_limit");
        Assert.Equal(VerdictCode.Healthy, verdict.Code);
    }

    [Fact]
    public async Task Check_LogicalDecodingOnStandby_IsHealthy()
    {
        const string Confirming = "SELECT count(replay_lsn)::text FROM pg_stat_replication WHERE state = 'streaming'";
        await using var servers = await ProbeLab.StartAsync(PostgresSource.DownloadedMajor, instances: 2);
        for (var number = 1; number <= 2; number++)
        {
            await servers.RunAsync(number, "ALTER SYSTEM SET wal_level = logical");
            await servers.RunAsync(number, "ALTER SYSTEM SET autovacuum = off");
            await servers.RestartAsync(number);
        }
        await servers.RunAsync(1, "CREATE PUBLICATION changes");
        await servers.CaughtUpAsync(2);
        var slot = servers.RunAsync(2, "SELECT pg_create_logical_replication_slot('reader', 'pgoutput')");
        await Eventually.Holds(
            async () =>
                await servers.QueryAsync(1, "SELECT pg_log_standby_snapshot()::text") is { } && slot.IsCompleted,
            "the standby has a snapshot for the slot"
        );
        await slot;
        var source = $"host=127.0.0.1 port={servers.Settings(2).Port} user=postgres password={servers.Lab.Password}";
        await servers.RunAsync(
            1,
            $"CREATE SUBSCRIPTION reader CONNECTION '{source}' PUBLICATION changes WITH (create_slot = false)"
        );
        await Eventually.Holds(async () => await servers.QueryAsync(2, Confirming) is "1", "the subscriber streams");

        var verdict = await CheckAsync(("db1", servers.Settings(1)), ("db2", servers.Settings(2)));

        Assert.Equal("db1 is the only primary, and db2 follows it.", verdict.Summary);
    }

    [Fact]
    public async Task Probe_DelayedAndPausedStandby_ReturnsBoth()
    {
        await ConfigureAsync(2, "ALTER SYSTEM SET recovery_min_apply_delay = '1h'");
        await Servers.RunAsync(2, "SELECT pg_wal_replay_pause()");

        ServerState? state = null;
        await Eventually.Holds(
            async () => (state = await Servers.Probe(2).ObserveStateAsync()).ReplayDelaySeconds > 0,
            "the configuration is reloaded"
        );

        Assert.Equal((3630, true), (state!.ReplayDelaySeconds, state.IsReplayPaused));
        await Servers.RunAsync(2, "SELECT pg_wal_replay_resume()");
        await ConfigureAsync(2, "ALTER SYSTEM RESET recovery_min_apply_delay");
    }

    [Theory]
    [InlineData("10.0.0.2 10.0.0.1", "10.0.0.1 10.0.0.2")]
    [InlineData("127.0.0.1 127.0.0.2", "127.0.0.1 127.0.0.2")]
    [InlineData("10.0.0.1 fd00::1", "")]
    [InlineData("127.0.1.1 10.0.0.1", "")]
    [InlineData("10.0.0.1 10.0.0.1", "")]
    public void HostAddresses_SeveralOfOneVersion_AreReturned(string resolved, string expected) =>
        Assert.Equal(
            expected,
            string.Join(' ', HostAddresses.Select([.. resolved.Split(' ').Select(text => IPAddress.Parse(text))]))
        );

    static AnalysisPolicy AnyStandby => new() { OtherStandbys = ["*"] };

    static async Task<bool> TryRunAsync(string program, params string[] arguments) =>
        (
            await CliWrap
                .Cli.Wrap(program)
                .WithArguments(arguments)
                .WithValidation(CommandResultValidation.None)
                .ExecuteAsync()
        ).IsSuccess;

    async Task ConfigureAsync(int number, string statement)
    {
        await Servers.RunAsync(number, statement);
        await Servers.RunAsync(number, "SELECT pg_reload_conf()");
    }

    static Task<Verdict> CheckAsync(params (string Name, ConnectionSettings Settings)[] members) =>
        CheckAsync(new AnalysisPolicy(), members);

    static async Task<Verdict> CheckAsync(
        AnalysisPolicy policy,
        params (string Name, ConnectionSettings Settings)[] members
    )
    {
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances =
            [
                .. members.Select(member => new InstanceOptions(
                    new Instance(new InstanceId(member.Name), member.Settings.Host, member.Settings.Port),
                    member.Settings
                )),
            ],
            Timeout = ProbeExtensions.GenerousTimeout,
            Policy = new ClusterPolicy { Analysis = policy },
        };
        return (await new SingleCheck().RunAsync(cluster, TimeProvider.System, Cancellation)).Assessment.Headline;
    }
}

/// <summary>A primary and its standby, of which each test declares the names that it needs.</summary>
public sealed class TwoServers : IAsyncLifetime
{
    internal ProbeLab Servers { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Servers = await ProbeLab.StartAsync(instances: 2);

    public ValueTask DisposeAsync() => Servers.DisposeAsync();
}
