using Primacy.Postgres;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The WAL since the last checkpoint, which the new primary keeps for the decoder.</summary>
public sealed class RetainedWalTests
{
    const string Slots = "SELECT count(*)::text FROM pg_replication_slots WHERE temporary";
    const string Switch = "INSERT INTO t VALUES (1); SELECT pg_switch_wal()";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Slot_FollowsTheRestartpointsOfAStandby_AndStaysAfterItsPromotion()
    {
        const string IsAtCheckpoint =
            "SELECT (restart_lsn = redo_lsn)::text FROM pg_replication_slots, pg_control_checkpoint() WHERE temporary";
        await using var servers = await WalEvidenceLab.StartAsync();
        var (checks, isNeeded) = (0, true);
        var hold = new TemporarySlot("'kept'", "true", WalShare: 1) { FollowsRestartpoints = true }.HoldAsync(
            WalEvidenceLab.Settings(servers.Lab, 2),
            TimeSpan.FromMinutes(1),
            _ => { },
            () => Interlocked.Increment(ref checks) > 0 && Volatile.Read(ref isNeeded),
            TimeProvider.System,
            Cancellation
        );
        await ChecksAsync(1);

        await servers.RunAsync(1, "INSERT INTO t VALUES (1)", "CHECKPOINT");
        await servers.CatchUpAsync(1, 2);
        await servers.RunAsync(2, "CHECKPOINT");
        await ChecksAsync(2);
        Assert.Equal("true", await servers.QueryAsync(2, IsAtCheckpoint));

        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "CHECKPOINT");
        await ChecksAsync(2);
        Assert.Equal("false", await servers.QueryAsync(2, IsAtCheckpoint));
        Volatile.Write(ref isNeeded, false);
        Assert.Equal(SlotEnding.NotNeeded, await hold);

        Task ChecksAsync(int count)
        {
            var goal = Volatile.Read(ref checks) + count;
            return Eventually.Holds(() => Task.FromResult(Volatile.Read(ref checks) >= goal), "the slot is checked");
        }
    }

    /// <param name="seemsToStream">True if nothing but its position shows that the standby may be promoted.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task Update_WhosePageImageOnlyTheStandbyHas_ComesBack_AndTheSlotEndsAtItsLimit(bool seemsToStream)
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var lab = servers.Lab;
        await servers.RunAsync(
            1,
            "CREATE TABLE products (id int PRIMARY KEY, details jsonb, stock int)",
            "GRANT pg_read_all_stats TO primacy; GRANT SELECT ON products TO primacy",
            "CHECKPOINT",
            "INSERT INTO products VALUES (1, '[1, 2, 3]', 40)"
        );
        await servers.RunAsync(1, [.. Enumerable.Repeat(Switch, 5)]);
        await servers.CatchUpAsync(1, 2);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: protect");
        await service.HealthyAsync();
        await SlotsAreAsync("0");

        if (seemsToStream)
        {
            var sender = await servers.QueryAsync(
                1,
                "SELECT pid::text FROM pg_stat_replication WHERE replay_lsn > '0/0'"
            );
            await new RejoinedServer(lab).ShellAsync($"kill -STOP {sender}");
        }
        else
            await lab.DetachAsync(2, Cancellation);
        await servers.RunAsync(1, "UPDATE products SET stock = stock - 1");
        await SlotsAreAsync("1");
        if (!seemsToStream)
        {
            var holder = await servers.QueryAsync(
                2,
                "SELECT active_pid::text FROM pg_replication_slots WHERE temporary"
            );
            await servers.RunAsync(2, $"SELECT pg_terminate_backend({holder})");
            await Eventually.Holds(
                async () => await servers.QueryAsync(2, $"{Slots} AND active_pid <> {holder}") == "1",
                "the slot is created again"
            );
        }
        Assert.Equal(
            seemsToStream,
            await servers.QueryAsync(2, "SELECT status FROM pg_stat_wal_receiver") == "streaming"
        );
        var segment = await servers.QueryAsync(1, "SELECT pg_walfile_name(pg_current_wal_lsn())");
        var wal = Directory.CreateDirectory(Path.Combine(lab.Directory, "saved")).FullName;
        await lab.KillAsync(1, Cancellation);
        File.Copy($"{lab.Instances[0].DataDirectory}/pg_wal/{segment}", $"{wal}/{segment}");
        await lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "UPDATE products SET details = '[]'", "VACUUM products", Switch, "CHECKPOINT");
        await servers.RunAsync(2, Switch, "CHECKPOINT");

        var primary = $"host=127.0.0.1 port={lab.Instances[1].RealPort} user=postgres password={lab.Password}";
        var answers = Path.Combine(lab.Directory, "answers.txt");
        await File.WriteAllTextAsync(answers, "ignore products.details", Cancellation);
        string[] options = ["--yes", "--from", wal, "--primary", primary, "--decisions", answers];
        var run = await service.CommandAsync("recover", options);

        Assert.True(await servers.QueryAsync(2, "SELECT stock::text FROM products") == "39", run.Out + run.Error);
        await servers.RunAsync(2, "ALTER SYSTEM SET max_wal_size = '2MB'", "SELECT pg_reload_conf()", Switch);
        await SlotsAreAsync("0");

        await servers.RunAsync(2, "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", "SELECT pg_reload_conf()");
        await service.PlanShowsAsync("Set max_slot_wal_keep_size", "--readiness");

        Task SlotsAreAsync(string count) =>
            Eventually.Holds(async () => await servers.QueryAsync(2, Slots) == count, $"there are {count} slots");
    }
}
