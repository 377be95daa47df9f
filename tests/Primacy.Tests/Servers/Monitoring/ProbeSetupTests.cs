using Primacy.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class ProbeSetupTests
{
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Probe_RoleWithoutPrivileges_ReadsSettingsSlotsAndArchiver(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major);
        var version = servers.Lab.PostgresMajor;
        await servers.RunAsync(1, $"REVOKE pg_monitor FROM {LabCluster.MonitorRole}");
        await servers.RunAsync(1, "REVOKE ALL ON pg_replication_slots, pg_stat_archiver FROM PUBLIC");
        var initial = (await servers.Probe(1).ObserveStateAsync()).Setup!;
        Assert.Equal(new ServerSetup { IsRewindable = true }, initial with { Limits = [] });
        Assert.Equal([100, 8, 10, 0], initial.Limits.Take(4));

        string[] settings =
        [
            "wal_level = logical",
            "archive_mode = always",
            "archive_command = 'KEY=hunter2 false'",
            "full_page_writes = off",
            "synchronous_commit = local",
            "recovery_min_apply_delay = '1h'",
        ];
        foreach (var setting in settings)
            await servers.RunAsync(1, $"ALTER SYSTEM SET {setting}");
        await servers.RestartAsync(1);
        var failover = version >= 17 ? ", failover => true" : "";
        var created = await servers.QueryAsync(
            1,
            $"SELECT lsn::text FROM pg_create_logical_replication_slot('orders', 'pgoutput'{failover})"
        );
        await servers.RunAsync(1, "SELECT pg_create_physical_replication_slot('standby'), pg_switch_wal()");
        await Eventually.Holds(
            async () => await servers.QueryAsync(1, "SELECT failed_count::text FROM pg_stat_archiver") != "0",
            "archiving has failed"
        );

        var state = await servers.Probe(1).ObserveStateAsync();
        var setup = state.Setup!;
        Assert.Equal((false, false, true), (setup.IsRewindable, state.CommitsWaitForStandbys, setup.IsDelayed));
        Assert.Equal(new("orders", Lsn.Parse(created), version >= 17, false, false), Assert.Single(setup.LogicalSlots));
        Assert.True(setup.Archiver is { IsAlways: true, CommandHash: not null });
        Assert.Equal(version >= 15, setup.Archiver.FailingFile is not null);
    }
}
