using Microsoft.Extensions.DependencyInjection;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Tests.Evidence;
using Primacy.Tests.Export;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>A coordinator ends its prepared transaction on an old primary that is fenced and exported.</summary>
[Trait("Category", "Long")]
public sealed class PreparedBehindFenceTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("COMMIT", 0, 1)]
    [InlineData("ROLLBACK", 0, 0)]
    [InlineData("ROLLBACK", 1, 1)]
    public async Task Transaction_EndsBehindTheFence_IsLostOnlyIfItWasCommitted(string end, int others, int missing)
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await DivergenceReaderTests.ConfigureAsync(servers, [], 2, 1);
        await servers.RunAsync(1, "ALTER ROLE primacy SUPERUSER");
        await servers.CatchUpAsync(1, 2);
        await using var service = await ConfiguredRepairService.StartAsync(
            servers.Lab.Instances.Select(one => one.Port),
            servers.Lab.Password,
            "mode: protect",
            "managers: none"
        );
        await servers.Lab.DetachAsync(2, Cancellation);
        await servers.RunAsync(1, [.. Enumerable.Repeat("INSERT INTO t VALUES (1)", others)]);
        await servers.RunAsync(1, "BEGIN; INSERT INTO t VALUES (20); PREPARE TRANSACTION 'transfer'");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "INSERT INTO t VALUES (30)");
        await Eventually.Holds(() => service.Primaries is ["node-2"], "the failover is observed");
        await servers.Lab.StartAsync(1, Cancellation);
        await service.ExportsAsync("saved.json", "transfer");

        await servers.RunAsync(1, "SET synchronous_commit = local", $"{end} PREPARED 'transfer'");

        var catalog = service.Services.GetRequiredService<CopyCatalog>();
        await Eventually.Holds(() => missing == 0 || catalog.Synchronize("orders").Any(IsNew), "it is exported again");
        await service.PageShowsAsync("/metrics", $"client_commits{{cluster=\"orders\",server=\"node-1\"}} {missing}");
        await servers.Lab.StopAsync(1, Cancellation);

        var losses = service.Services.GetRequiredService<LossRegistry>();
        await Eventually.Holds(
            () =>
                losses.LedgerOf("orders").Losses is [{ Count.Prepared: [] } loss]
                && loss.Missing == missing
                && loss.Outcome?.Kind == (missing == 0 ? LossEnding.NothingLost : null),
            "the loss has only what was committed"
        );

        bool IsNew(SavedCopy copy) =>
            copy is { Kind: CopyKind.Export, Instance.Name: "node-1", Prepared: [] } && copy.Commits == missing;
    }
}
