using Npgsql;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>Fencing a real server by settings, or by closing its databases.</summary>
public sealed class SqlFenceTests : FenceContract
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private protected override Task<IFence> FenceAsync(FenceLab fixture) => Task.FromResult<IFence>(Block(fixture));

    private protected override async Task<bool> IsTouchedAsync(FenceLab fixture) =>
        await fixture.OpenAsync() == "postgres";

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Fence_WritingSession_IsTerminatedAndCannotReconnect(int? major)
    {
        await using var fixture = await FenceLab.StartAsync(major);
        await using var writer = await fixture.ConnectAsync("orders", "shop");
        await WalEvidenceLab.RunAsync(writer, "CREATE TABLE o (x int); BEGIN READ WRITE; INSERT INTO o VALUES (1)");
        var order = await FenceLab.OrderAsync(Block(fixture), await fixture.GetTargetAsync());

        var outcome = Assert.IsType<FenceResult.Fenced>(await Block(fixture).FenceAsync(order, Cancellation));

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(writer, "COMMIT"));
        foreach (var user in (string[])["shop", "postgres"])
        {
            var refused = await Assert.ThrowsAsync<PostgresException>(() => fixture.ConnectAsync("orders", user));
            Assert.Equal(PostgresErrorCodes.ObjectNotInPrerequisiteState, refused.SqlState);
        }
        var stands = await fixture.Servers.QueryAsync(1, "SELECT pg_current_wal_flush_lsn()::text");
        Assert.True(outcome.StoppedAt <= Lsn.Parse(stands));
        Assert.Contains("Connections to \"bil ling\", orders are rejected", outcome.Evidence, StringComparison.Ordinal);
        Assert.Contains("ALTER DATABASE orders ALLOW_CONNECTIONS true;", outcome.Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fence_ServerRemovedByAReloadMeanwhile_IsCompleted()
    {
        await using var fixture = await FenceLab.StartAsync();
        await using var writer = await fixture.ConnectAsync("orders", "shop");
        var clusters = fixture.Configure(RepairOptions.Default).Clusters;
        var fence = new SqlFence(new ServerLookup(() => clusters), TimeProvider.System);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());

        Assert.IsType<FenceResult.Fenced>(await fence.FenceAsync(order with { Objection = Reload }, Cancellation));

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(writer, "CREATE TABLE o (x int)"));

        string? Reload()
        {
            clusters = [];
            return null;
        }
    }

    [Fact]
    public async Task Fence_CommitWaitsForStandby_DoesNotBlock()
    {
        await using var fixture = await FenceLab.StartAsync();
        await fixture.Servers.RunAsync(
            1,
            "ALTER SYSTEM SET synchronous_standby_names = '*'",
            "SELECT pg_reload_conf()"
        );
        await LabPolling.UntilAsync(async () =>
            await fixture.Servers.QueryAsync(1, "SHOW synchronous_standby_names") == "*"
        );
        await using var writer = await fixture.ConnectAsync("orders", "shop");
        var waiting = WalEvidenceLab.RunAsync(writer, "CREATE TABLE o (x int)");
        var order = await FenceLab.OrderAsync(Block(fixture), await fixture.GetTargetAsync());

        Assert.IsType<FenceResult.Fenced>(await Block(fixture).FenceAsync(order, Cancellation));

        await Task.WhenAny(waiting);
        Assert.True(await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Lift_OpensOnlyTheDatabasesThatTheFenceClosed()
    {
        await using var fixture = await FenceLab.StartAsync();
        await fixture.Servers.RunAsync(1, "CREATE DATABASE retired OWNER shop ALLOW_CONNECTIONS false");
        var (block, target) = (Block(fixture), await fixture.GetTargetAsync());
        await block.FenceAsync(await FenceLab.OrderAsync(block, target), Cancellation);
        var other = target with { StartedAt = target.StartedAt.AddSeconds(1) };

        Assert.NotNull(await block.LiftAsync(other, opensAll: true, () => null, Cancellation));
        Assert.Equal("postgres", await fixture.OpenAsync());
        Assert.Null(await block.LiftAsync(target, opensAll: true, () => null, Cancellation));
        Assert.Equal("bil ling, orders, postgres", await fixture.OpenAsync());
        Assert.Equal("0", await fixture.Servers.QueryAsync(1, "SELECT count(*)::text FROM pg_db_role_setting"));
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Settings_HoldWritesInPostgres_AndRestoreTheFormerValues(int? major)
    {
        const string Files =
            "SELECT string_agg(name || '=' || setting, ' ') FROM pg_file_settings WHERE name IN ('synchronous_standby_names', 'default_transaction_read_only')";
        await using var fixture = await FenceLab.StartAsync(major);
        await fixture.Servers.RunAsync(
            1,
            "CREATE TABLE here (x int); ALTER TABLE here OWNER TO shop",
            $"ALTER ROLE {Primacy.Lab.LabCluster.MonitorRole} SUPERUSER",
            "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (\"it''s\")'",
            "SELECT pg_reload_conf()"
        );
        await LabPolling.UntilAsync(async () =>
            await fixture.Servers.QueryAsync(1, "SHOW synchronous_standby_names") != ""
        );
        var before = await fixture.Servers.QueryAsync(1, Files);
        var (block, target) = (Block(fixture), await fixture.GetTargetAsync());

        Assert.IsType<FenceResult.Fenced>(await block.FenceNowAsync(target, () => null, Cancellation));
        Assert.IsType<FenceResult.Fenced>(await block.FenceNowAsync(target, () => null, Cancellation));

        await using var client = await fixture.ConnectAsync("postgres", "shop");
        var refused = await Assert.ThrowsAsync<PostgresException>(() =>
            WalEvidenceLab.RunAsync(client, "INSERT INTO here VALUES (1)")
        );
        Assert.Equal(PostgresErrorCodes.ReadOnlySqlTransaction, refused.SqlState);
        await WalEvidenceLab.RunAsync(client, "SELECT * FROM here");

        Assert.Null(await block.LiftAsync(target, opensAll: false, () => null, Cancellation));
        await using var restarted = await fixture.ConnectAsync("postgres", "shop");
        await WalEvidenceLab.RunAsync(restarted, "SET synchronous_commit = local; INSERT INTO here VALUES (1)");
        await using var check = await fixture.ConnectAsync("postgres");
        await using var files = new NpgsqlCommand(Files, check);
        Assert.Equal(before, await files.ExecuteScalarAsync(Cancellation));
    }

    [Fact]
    public async Task Fence_LeavesTheDatabaseOfAManagerOpen()
    {
        await using var fixture = await FenceLab.StartAsync();
        var lookup = fixture.Configure(RepairOptions.Default, managers: new() { Repmgr = new("bil ling") });
        var block = new SqlFence(lookup, TimeProvider.System);

        Assert.IsType<FenceResult.Fenced>(
            await block.FenceNowAsync(await fixture.GetTargetAsync(), () => null, Cancellation)
        );
        Assert.Equal("bil ling, postgres", await fixture.OpenAsync());
    }

    [Fact]
    public async Task CheckAvailability_MissingPrivileges_ReturnsSufficientGrants()
    {
        await using var fixture = await FenceLab.StartAsync(isGranted: false);
        var target = await fixture.GetTargetAsync();

        var availability = Assert.IsType<ActionAvailability.Impossible>(
            await Block(fixture).CheckAvailabilityAsync(target, Cancellation)
        );
        await fixture.Servers.RunAsync(1, availability.Remedy);

        Assert.IsType<ActionAvailability.Possible>(await Block(fixture).CheckAvailabilityAsync(target, Cancellation));
        Assert.Contains("GRANT ALTER SYSTEM ON PARAMETER ", availability.Remedy, StringComparison.Ordinal);
        Assert.Contains("GRANT pg_signal_backend TO ", availability.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task CheckAvailability_TablesInProbeDatabase_IsImpossible()
    {
        await using var fixture = await FenceLab.StartAsync();
        await fixture.Servers.RunAsync(1, "CREATE TABLE here (x int)");

        var availability = await Block(fixture).CheckAvailabilityAsync(await fixture.GetTargetAsync(), Cancellation);

        var impossible = Assert.IsType<ActionAvailability.Impossible>(availability);
        Assert.Contains("contains tables", impossible.Reason, StringComparison.Ordinal);
        Assert.Contains("GRANT ALTER SYSTEM ON PARAMETER ", impossible.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task CheckAvailability_SuperuserSessions_RequireSuperuser()
    {
        await using var fixture = await FenceLab.StartAsync();
        await using var session = await fixture.ConnectAsync("orders");

        var availability = await Block(fixture).CheckAvailabilityAsync(await fixture.GetTargetAsync(), Cancellation);
        await fixture.Servers.RunAsync(1, $"ALTER ROLE {Primacy.Lab.LabCluster.MonitorRole} SUPERUSER");
        var granted = await FenceLab.OrderAsync(Block(fixture), await fixture.GetTargetAsync());

        Assert.StartsWith(
            "Superusers (postgres) have open sessions on node-1",
            Assert.IsType<ActionAvailability.Impossible>(availability).Reason,
            StringComparison.Ordinal
        );
        Assert.IsType<FenceResult.Fenced>(await Block(fixture).FenceAsync(granted, Cancellation));
    }

    [Fact]
    public async Task Fence_WritesContinueElsewhere_IsUnknown()
    {
        await using var fixture = await FenceLab.StartAsync();
        await using var writer = await fixture.ConnectAsync("postgres");
        var order = await FenceLab.OrderAsync(Block(fixture), await fixture.GetTargetAsync());
        // Runs in the server, since the test machine may be too busy to run a client for a second.
        await using var write = new NpgsqlCommand(
            "DO 'BEGIN LOOP PERFORM txid_current(); COMMIT; PERFORM pg_sleep(0.02); END LOOP; END'",
            writer
        )
        {
            CommandTimeout = 0,
        };
        var writing = write.ExecuteNonQueryAsync(Cancellation);
        var isWriting = $"SELECT (state = 'active')::text FROM pg_stat_activity WHERE pid = {writer.ProcessID}";
        await LabPolling.UntilAsync(async () => await fixture.Servers.QueryAsync(1, isWriting) == "true");

        var outcome = await Block(fixture).FenceAsync(order, Cancellation);
        await fixture.Servers.RunAsync(1, $"SELECT pg_terminate_backend({writer.ProcessID})");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => writing);

        var why = Assert.IsType<FenceResult.Unknown>(outcome).Reason;
        Assert.Contains("WAL still advances", why, StringComparison.Ordinal);
        Assert.Contains("--reopen, or: ALTER DATABASE", why, StringComparison.Ordinal);
    }

    static SqlFence Block(FenceLab fixture) => new(fixture.Configure(RepairOptions.Default), TimeProvider.System);
}
