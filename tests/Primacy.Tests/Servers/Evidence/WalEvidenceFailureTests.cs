using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Removed WAL, unavailable servers and missing privileges.</summary>
public sealed class WalEvidenceFailureTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Compare_WalOfForkRemoved_HasTheForkOfTheHistoryAndTheEndOfTheBranch(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.SplitAsync(2);
        var fork = await servers.ForkByHistoryAsync(2);
        await RemoveWalAsync(servers, 1);
        await RemoveWalAsync(servers, 2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");

        var comparison = await servers.CompareAsync(1, 2, fork);

        Assert.Equal(
            (WalRelation.Forked, fork, true),
            (comparison.Relation, comparison.Fork, comparison.IsForkRecycled)
        );
        Assert.True(comparison.OneWrote is { ClientCommits: >= 1, From: var start } && start > fork);
        Assert.Null(comparison.OtherWrote);
    }

    [Fact]
    public async Task Compare_OnlyTheOldPrimaryHasRemovedItsWal_CountsItsTransactionIds()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)");
        await servers.RunAsync(1, [.. Enumerable.Repeat("INSERT INTO t VALUES (1)", 200)]);
        await RemoveWalAsync(servers, 1);

        var comparison = await servers.CompareAsync(1, 2, await servers.ForkByHistoryAsync(2));

        Assert.InRange(comparison.OlderTransactionIds ?? 0, 200, 220);
        Assert.Equal((0, 1), (comparison.OneWrote?.ClientCommits, comparison.OtherWrote?.ClientCommits));
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Compare_WalOfTwinPromotionsRemoved_AreApart(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, instances: 3);
        await servers.SplitAsync(2, 3);
        var fork = await servers.ForkByHistoryAsync(2);
        await RemoveWalAsync(servers, 2);
        await RemoveWalAsync(servers, 3);
        await servers.RunAsync(2, "INSERT INTO t VALUES (1)");

        var comparison = await servers.CompareAsync(2, 3, fork);

        Assert.Equal(WalRelation.Apart, comparison.Relation);
        Assert.True(comparison.Fork > fork);
        Assert.Contains("no longer has the WAL", comparison.UnknownReason, StringComparison.Ordinal);
        Assert.True(comparison.OneWrote?.ClientCommits >= 1);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Compare_OldForkOnOlderTimeline_IsFound(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, instances: 3);
        await servers.RunAsync(1, SwitchSegments(3));
        await servers.SplitAsync(2, 3);
        var fork = await servers.ForkByHistoryAsync(2);
        await servers.RunAsync(2, [.. SwitchSegments(6), "INSERT INTO t VALUES (2)"]);
        await servers.RunAsync(3, [.. SwitchSegments(5), "INSERT INTO t VALUES (3)"]);

        var comparison = await servers.CompareAsync(2, 3);

        Assert.Equal(
            (WalRelation.Forked, fork, null),
            (comparison.Relation, comparison.Fork, comparison.UnknownReason)
        );
        Assert.Equal((7, 6), (comparison.OneWrote!.ClientCommits, comparison.OtherWrote!.ClientCommits));
    }

    [Fact]
    public async Task Compare_ServerFrozen_TimesOutAndContinuesLater()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        var time = new FakeTimeProvider(DateTimeOffset.UnixEpoch.AddYears(56));
        var examiner = WalEvidenceLab.ExaminerOf(servers.Lab, time);
        var pair = new EvidenceRequest.CompareWal(WalEvidenceLab.Id(1), WalEvidenceLab.Id(2), null);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        servers.Lab.Freeze(2);

        var comparing = examiner.CompareAsync(pair, null, Cancellation);
        await Eventually.Holds(
            () =>
            {
                time.Advance(WalEvidenceReader.Deadline);
                return comparing.IsCompleted;
            },
            "the comparison has timed out"
        );
        var frozen = await comparing;
        servers.Lab.Thaw(2);
        var thawed = await examiner.CompareAsync(pair, frozen, Cancellation);

        Assert.Equal(WalRelation.Unknown, frozen.Relation);
        Assert.Contains("within 30 s", frozen.UnknownReason, StringComparison.Ordinal);
        Assert.Equal((WalRelation.Forked, null), (thawed.Relation, thawed.UnknownReason));
    }

    [Fact]
    public async Task Compare_DeadlineExceeded_ContinuesWithNextCall()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 1000000)", "INSERT INTO t VALUES (1)");
        var time = new DeadlineClock();
        var examiner = WalEvidenceLab.ExaminerOf(servers.Lab, time);
        var pair = new EvidenceRequest.CompareWal(
            WalEvidenceLab.Id(1),
            WalEvidenceLab.Id(2),
            await servers.ForkByHistoryAsync(2)
        );
        await servers.LogRequestsAsync(1);

        // If the machine stalls, everything may have been read before the deadline; then the test reads again.
        WalComparison partial;
        var attempts = 0;
        do
        {
            Assert.True(++attempts <= 20, "Everything was read before the deadline each time.");
            var requests = (await servers.RequestsAsync(1)).Count;
            var comparing = examiner.CompareAsync(pair, null, Cancellation);
            await LabPolling.UntilAsync(async () => (await servers.RequestsAsync(1)).Count > requests);
            time.ExpireDeadlines();
            partial = await comparing;
        } while (partial.UnknownReason is null);
        var whole = await examiner.CompareAsync(pair, partial, Cancellation);

        Assert.Contains("within 30 s", partial.UnknownReason, StringComparison.Ordinal);
        Assert.Null(whole.UnknownReason);
        Assert.Equal((2, 0), (whole.OneWrote!.ClientCommits, whole.OtherWrote!.ClientCommits));
        if (partial.Relation == WalRelation.Forked)
            Assert.True((await servers.RequestsAsync(1))[^1] > partial.Fork, "reading continued at the last position");
    }

    [Fact]
    public async Task Compare_ServerDown_KeepsLastResult()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        var before = await servers.CompareAsync(1, 2);
        await servers.Lab.KillAsync(2, Cancellation);

        var during = await servers.CompareAsync(1, 2, null, before);
        await servers.Lab.StartAsync(2, Cancellation);
        var after = await servers.CompareAsync(1, 2, null, during);

        Assert.StartsWith("node-2 could not be read: ", during.UnknownReason, StringComparison.Ordinal);
        Assert.Equal(before, during with { UnknownReason = null });
        Assert.Equal((WalRelation.Forked, before.Fork, null), (after.Relation, after.Fork, after.UnknownReason));
        Assert.True(after.OtherStartedAt > before.OtherStartedAt);
    }

    [Fact]
    public async Task Compare_Cancelled_Throws()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        servers.Lab.Freeze(2);
        using var cancelled = new CancellationTokenSource();
        var comparing = servers.Examiner.CompareAsync(
            new EvidenceRequest.CompareWal(WalEvidenceLab.Id(1), WalEvidenceLab.Id(2), null),
            null,
            cancelled.Token
        );

        await cancelled.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => comparing);
        servers.Lab.Thaw(2);
    }

    [Fact]
    public async Task Compare_ServerKilled_ReturnsReason()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 2000000)");
        var whole = await servers.QueryAsync(1, "SELECT pg_current_wal_lsn()::text");

        var comparing = servers.CompareAsync(1, 2, await servers.ForkByHistoryAsync(2));
        await LabPolling.UntilAsync(async () =>
            comparing.IsCompleted
            || await servers.QueryAsync(
                1,
                $"SELECT count(*)::text FROM pg_stat_replication WHERE sent_lsn > '0/5000000' AND sent_lsn < '{whole}'"
            ) == "1"
        );
        await servers.Lab.KillAsync(1, Cancellation);
        var comparison = await comparing;

        // Everything may have been read before the server was killed.
        if (comparison.UnknownReason is { } why)
            Assert.StartsWith("node-1 could not be read: ", why, StringComparison.Ordinal);
        else
            Assert.Equal(Lsn.Parse(whole), comparison.OneWrote!.To);
    }

    [Fact]
    public async Task Compare_AfterCrash_AreTheSame()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        // The checkpoint after the crash would remove the WAL that is compared.
        await servers.Lab.KeepWalAsync();
        var first = await servers.CompareAsync(1, 2);
        var busy = servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 20000000)");
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, "SELECT (pg_current_wal_lsn() > '0/6000000')::text") == "true"
        );
        await servers.Lab.KillAsync(1, Cancellation);
        await Assert.ThrowsAnyAsync<Exception>(() => busy);
        await servers.Lab.StartAsync(1, Cancellation);
        await servers.CatchUpAsync(1, 2);

        var second = await servers.CompareAsync(1, 2, null, first);
        var fromStart = await servers.CompareAsync(1, 2, Lsn.Parse("0/3000000"));

        Assert.Equal((WalRelation.Same, null), (second.Relation, second.UnknownReason));
        Assert.Equal((WalRelation.Same, null), (fromStart.Relation, fromStart.UnknownReason));
        Assert.True(fromStart.To >= second.To);
    }

    [Fact]
    public async Task ReadHistory_NoFreeWalSender_NamesSetting()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        await servers.RunAsync(1, "ALTER SYSTEM SET max_wal_senders = 0");
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);

        var history = await servers.ReadHistoryAsync(1);

        Assert.Null(history.Switches);
        Assert.Equal(new TimelineId(1), history.Timeline);
        Assert.Contains("max_wal_senders", Assert.Single(history.MissingPrivileges).Grant, StringComparison.Ordinal);
    }

    [Fact]
    public async Task ReadHistory_WithoutPgMonitor_OmitsFileTimes()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, $"REVOKE pg_monitor FROM {LabCluster.MonitorRole}");
        await servers.SplitAsync(2);

        var history = await servers.ReadHistoryAsync(2);

        Assert.Single(history.Switches!.Value);
        Assert.Null(history.HistoryWrittenAt);
        Assert.Equal("GRANT pg_monitor TO \"primacy\"", Assert.Single(history.MissingPrivileges).Grant);
    }

    static string[] SwitchSegments(int count) =>
        [
            .. Enumerable
                .Range(0, count)
                .SelectMany(_ => (string[])["INSERT INTO t VALUES (0)", "SELECT pg_switch_wal()"]),
        ];

    static async Task RemoveWalAsync(WalEvidenceLab servers, int number)
    {
        await servers.RunAsync(
            number,
            [
                "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots",
                "ALTER SYSTEM SET wal_keep_size = 0",
                "SELECT pg_reload_conf()",
                .. SwitchSegments(3),
                "CHECKPOINT",
                "SELECT pg_switch_wal()",
                "CHECKPOINT",
            ]
        );
        await LabPolling.UntilAsync(async () =>
        {
            await servers.RunAsync(number, "CHECKPOINT");
            var left = "SELECT count(*)::text FROM pg_ls_waldir() WHERE name ~ '^0000000[12]0000000000000003$'";
            return await servers.QueryAsync(number, left) == "0";
        });
    }

    /// <summary>Advancing a clock would end the shorter limit for a stalled stream first.</summary>
    sealed class DeadlineClock() : FakeTimeProvider(DateTimeOffset.UnixEpoch.AddYears(56))
    {
        readonly ConcurrentQueue<Action> _deadlines = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (dueTime == WalEvidenceReader.Deadline)
                _deadlines.Enqueue(() => callback(state));
            return base.CreateTimer(callback, state, dueTime, period);
        }

        public void ExpireDeadlines()
        {
            while (_deadlines.TryDequeue(out var expire))
                expire();
        }
    }
}
