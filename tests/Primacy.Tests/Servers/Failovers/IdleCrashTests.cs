using Primacy.Evidence;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>The proof that a crashed primary had no WAL after the fork, on real servers.</summary>
/// <remarks>The service has to see the crash within 3 s of the last answer.</remarks>
[Collection(nameof(Alone))]
public sealed class IdleCrashTests
{
    const string Losses = "/api/v1/losses";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task FormerPrimary_StreamsWithItsOwnData_ClosesTheLoss_WhichACloneCannot()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        // After a checkpoint, an idle server writes no record that the standby could miss.
        await servers.RunAsync(1, "INSERT INTO t VALUES (20)", "CHECKPOINT");
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync(Losses, "may be missing on node-2");

        await servers.Lab.FollowAsync(1, 2, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);

        await Eventually.Holds(async () => await service.GetAsync(Losses) is "[]", "the loss is closed");
        Assert.Equal("1", await servers.QueryAsync(2, "SELECT count(*)::text FROM t WHERE x = 20"));
        var fork = await servers.ForkByHistoryAsync(2);
        Assert.Equal(new(new(1), fork), await ReadAsync());
        await servers.Lab.RejoinAsync(1, 2, Cancellation);
        Assert.True((await ReadAsync())?.At > fork);

        Task<RecoveryPoint?> ReadAsync() =>
            RecoveryPoint.ReadAsync(WalEvidenceLab.Settings(servers.Lab, 1), TimeProvider.System, Cancellation);
    }
}
