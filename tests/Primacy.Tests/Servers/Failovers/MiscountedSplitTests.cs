using Microsoft.Extensions.DependencyInjection;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>
/// Only a recording that reaches the shutdown proves that nothing was lost. A server drops a recorder that is silent
/// for two seconds, so these tests run alone.
/// </summary>
[Collection(nameof(Alone))]
public sealed class MiscountedSplitTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("SELECT", false)]
    [InlineData("INSERT INTO outbox VALUES (1); DELETE FROM outbox", true)]
    [InlineData("SELECT pg_logical_emit_message(true, 'shop', 'paid')", true)]
    public async Task Split_BookkeepingWasCountedWhileUnreadable_IsALossOnlyWithOtherWork(string work, bool isLoss)
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, "CREATE DATABASE jobs");
        await using var scheduler = await servers.ConnectAsync(1, "jobs");
        await WalEvidenceLab.RunAsync(
            scheduler,
            $"{LedgerServiceTests.JobLog}; CREATE TABLE outbox (id int PRIMARY KEY)"
        );
        await servers.RunAsync(1, "ALTER DATABASE jobs ALLOW_CONNECTIONS false", "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(
            servers.Lab.Instances.Select(one => one.Port),
            servers.Lab.Password,
            "mode: propose",
            "\nsplits: { exportRows: true }"
        );
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await WalEvidenceLab.RunAsync(scheduler, "INSERT INTO cron.job_run_details VALUES (1)");
        await service.PageShowsAsync("/metrics", "client_commits{cluster=\"orders\",server=\"node-1\"} 1");
        await WalEvidenceLab.RunAsync(scheduler, work);
        var segment = await servers.QueryAsync(1, "SELECT pg_walfile_name(pg_switch_wal())");
        await Eventually.Holds(() => service.HasRecorded(segment), "the WAL is recorded");
        await servers.RunAsync(2, "ALTER DATABASE jobs ALLOW_CONNECTIONS true");

        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.RejoinAsync(1, 2, cancellationToken: Cancellation);

        var catalog = service.Services.GetRequiredService<CopyCatalog>();
        await Eventually.Holds(
            () => catalog.Synchronize("orders").Any(one => one is { Kind: not CopyKind.Wal, Lineage: not null }),
            "the recording is decoded"
        );
        var losses = service.Services.GetRequiredService<LossRegistry>();
        var feed = service.Services.GetRequiredService<SnapshotFeed>();
        await Eventually.Holds(
            () => losses.LedgerOf("orders").Losses is [var loss] && !feed.Newest["orders"].Branches.IsLive(loss),
            "the split has ended, so that its entry takes copies"
        );
        catalog.Synchronize("orders");
        var entry = Assert.Single(losses.LedgerOf("orders").Losses);
        Assert.Equal(isLoss ? null : LossEnding.NothingLost, entry.Outcome?.Kind);
        Assert.Equal(isLoss, entry.Missing > 0);
    }
}
