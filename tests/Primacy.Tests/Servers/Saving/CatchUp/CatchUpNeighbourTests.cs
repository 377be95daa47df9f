using Primacy.Evidence;
using Xunit;
using static Primacy.Tests.Saving.CatchUp.CatchUpLab;

namespace Primacy.Tests.Saving.CatchUp;

/// <summary>A catch-up harms neither the archive, nor the other standbys, nor the time of the failover.</summary>
public sealed class CatchUpNeighbourTests
{
    const string Archiving = """
        archive_mode = on
        archive_command = 'test ! -f ../archive/%f && cp %p ../archive/%f'
        """;

    [Fact]
    public async Task Archiver_WhoseCommandRefusesExistingFiles_GoesOnAfterThePrimarysShutdown()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.Host.ShellAsync("mkdir archive");
        await lab.ConfigureAsync(1, Archiving);
        await lab.ConfigureAsync(2, Archiving);
        await lab.Host.SqlAsync(1, "SELECT pg_switch_wal()");
        await lab.WriteAsync(1);
        await lab.DetachAsync(2);
        await lab.AssertHookAsync(0, "archive_command may fail", "--dry-run");
        await lab.WriteAsync(20);
        await lab.UntilRecordedAsync();
        // The shutdown archives the last segment when the service can no longer ask.
        await lab.Servers.StopAsync(1, Cancellation);

        await lab.AssertHookAsync(0, @"received 2\d transactions");

        Assert.Equal(22, await lab.PromoteAsync());
        await lab.WriteAsync(1);
        var last = await lab.Servers.QueryScalarAsync<string>(
            2,
            "SELECT pg_walfile_name(pg_switch_wal())",
            Cancellation
        );
        await Eventually.Holds(() => File.Exists($"{lab.Servers.Directory}/archive/{last}"), "the archiver goes on");
    }

    [Fact]
    public async Task Recording_WhileTheStandbyIsInTime_HasTheNewestWalInBoundedSpace()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.ForgetLagsAtOnceAsync();
        await Eventually.Holds(
            async () =>
            {
                await lab.WriteAsync(1);
                await lab.Host.SqlAsync(1, "SELECT pg_switch_wal()");
                await lab.UntilRecordedAsync();
                return lab.Orders > 8 && lab.FindRecorded("000000010").Length <= 5;
            },
            "older segments are deleted"
        );
        await lab.WriteAsync(1);
        await lab.DetachAsync(2);
        await lab.WriteAsync(1);
        // The crash does not wait for a probe, so the service need not know that the standby lacks anything.
        await lab.UntilReceivedAsync();
        await lab.Servers.KillAsync(1, Cancellation);

        await lab.AssertHookAsync(0, @"received [1-9]\d* transaction");

        Assert.Equal(lab.Orders, await lab.PromoteAsync());
    }

    [Fact]
    public async Task Recording_ThatDiffers_IsNamedAlthoughNoWalIsKnownToBeMissing()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.UntilRecordedAsync();
        await lab.Servers.StopAsync(1, Cancellation);
        await Eventually.Holds(() => lab.FindRecorded("000000010").All(SegmentFile.IsCompressed), "it has ended");
        foreach (var file in lab.FindRecorded("000000010"))
        {
            File.Delete(file);
            await File.WriteAllTextAsync(Path.ChangeExtension(file, null), new string('x', 1 << 20), Cancellation);
        }

        await lab.AssertHookAsync(0, "It may lack some: the saved WAL of node-1");

        Assert.Equal(1, await lab.PromoteAsync());
    }

    [Fact]
    public async Task Recording_InEachLag_FetchesTheWalSinceTheLastCheckpoint()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.ForgetLagsAtOnceAsync();
        await lab.Host.SqlAsync(1, "ALTER SYSTEM SET max_wal_size = '1GB'", "SELECT pg_reload_conf()");
        // The first lag finds the earlier WAL removed.
        await WriteUntilDeletedAsync();
        await lab.Host.WaitForReplayAsync(2, 1);
        await lab.Host.SqlAsync(1, "CHECKPOINT");
        await lab.DetachAsync(2);
        await lab.WriteAsync(1);
        await Eventually.Holds(
            () => File.ReadAllText(lab.Servers.Instances[0].LogFile).Contains("been removed", StringComparison.Ordinal),
            "the recording has asked for it"
        );
        await lab.Servers.FollowAsync(2, 1, Cancellation);
        var images = await WriteUntilDeletedAsync();

        await lab.DetachAsync(2);
        await lab.WriteAsync(1);

        await Eventually.Holds(() => lab.FindRecorded(images) is not [], "the page images are recorded again");
        await lab.CrashAsync();
        await lab.AssertHookAsync(0, "received");
        Assert.Equal(lab.Orders, await lab.PromoteAsync());

        async Task<string> WriteUntilDeletedAsync()
        {
            const string Current = "SELECT pg_walfile_name(pg_current_wal_lsn())";
            var segment = (await lab.Servers.QueryScalarAsync<string>(1, Current, Cancellation))!;
            await Eventually.Holds(
                async () =>
                {
                    await lab.WriteAsync(1);
                    await lab.Host.SqlAsync(1, "SELECT pg_switch_wal()");
                    await lab.UntilRecordedAsync();
                    return lab.FindRecorded(segment) is [];
                },
                $"the recording has deleted {segment}"
            );
            return segment;
        }
    }

    [Theory]
    [InlineData(10)]
    [InlineData(0)]
    [Trait("Category", "Long")]
    public async Task OtherStandby_WithOrWithoutAFreeSlot_FollowsAfterACheckpoint(int slots)
    {
        await using var lab = await StartAsync(null, instances: 3, segmentMebibytes: 1);
        await lab.Host.SqlAsync(2, "ALTER SYSTEM SET wal_keep_size = 0");
        await lab.ConfigureAsync(2, $"max_replication_slots = {slots}");
        await lab.Host.SqlAsync(1, "SELECT pg_switch_wal()");
        await lab.WriteAsync(1);
        await lab.DetachAsync(3);
        await lab.DetachAsync(2);
        for (var segment = 0; segment < 4; segment++)
        {
            await lab.WriteAsync(5);
            await lab.Host.SqlAsync(1, "SELECT pg_switch_wal()");
        }
        await lab.CrashAsync();

        await lab.AssertHookAsync(0, slots > 0 ? "is not known to lack any" : "node-3 could not follow node-2");

        Assert.Equal(slots > 0 ? 22 : 7, await lab.PromoteAsync());
        await lab.Host.SqlAsync(2, "CHECKPOINT");
        await lab.Servers.FollowAsync(3, 2, Cancellation);
        await lab.WriteAsync(1);
        await lab.UntilAsync(3, $"SELECT count(*) = {lab.Orders} FROM orders");
        await lab.UntilAsync(2, "SELECT count(*) = 0 FROM pg_replication_slots");
    }

    [Fact]
    public async Task Slot_WhoseSessionHasJustEnded_IsCreatedAgain()
    {
        const string Slots = "FROM pg_replication_slots WHERE slot_name LIKE 'primacy_catch_up%'";
        await using var lab = await StartAsync(null, instances: 3, segmentMebibytes: 1);
        await lab.DetachAsync(2);
        await lab.WriteAsync(1);

        // The service notices the end within a second by itself, so one round could pass by chance.
        for (var round = 0; round < 4; round++)
        {
            await lab.Host.SqlAsync(2, $"SELECT pg_terminate_backend(active_pid) {Slots}");
            await lab.UntilAsync(2, $"SELECT count(*) = 0 {Slots}");

            await lab.GetOfferAsync();

            Assert.Equal(1, await lab.Servers.QueryScalarAsync<long>(2, $"SELECT count(*) {Slots}", Cancellation));
        }
    }

    [Theory]
    [InlineData("VACUUM (TRUNCATE false) report")]
    [InlineData("TRUNCATE report")]
    public async Task Report_ThatBlocksTheReplay_IsEnded_AndTheHookReturnsWithAllReplayed(string conflict)
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.ConfigureAsync(2, "max_standby_archive_delay = -1\nwal_retrieve_retry_interval = 1h");
        await lab.Host.SqlAsync(1, "CREATE TABLE report AS SELECT generate_series(1, 100) AS n");
        await lab.DetachAsync(2);
        var report = lab.Servers.QueryScalarAsync<long>(2, "SELECT count(pg_sleep(600)) FROM report", Cancellation);
        await lab.UntilAsync(2, "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
        await lab.Host.SqlAsync(1, "DELETE FROM report", conflict);
        await lab.WriteAsync(20);
        await lab.CrashAsync();

        await lab.AssertHookAsync(0, @"is not known to lack any\.(?! Its replay)");

        Assert.Equal(21, await lab.CountAsync(2));
        var ended = await Assert.ThrowsAnyAsync<Exception>(() => report);
        Assert.Contains("administrator command", $"{ended}", StringComparison.Ordinal);
    }
}
