using Microsoft.Extensions.DependencyInjection;
using Primacy.Saving;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The service deletes the rows of old undo logs by itself.</summary>
public sealed class UndoLogExpiryTests
{
    const string Logs = """
        SELECT string_agg(matviewname, ' ' ORDER BY matviewname) FROM pg_matviews WHERE matviewname ~ '^(run|pruned)'
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Service_MergeOlderThan30Days_DeletesItsRowsOnceTheLossIsClosed()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, "CREATE TABLE person (id int PRIMARY KEY, who text)", "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var expiry = service.Services.GetRequiredService<UndoLogExpiry>();
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "INSERT INTO person VALUES (1, 'Lovelace')", "INSERT INTO person VALUES (2, 'Amy')");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "ALTER TABLE person ADD CONSTRAINT holds_amy CHECK (who <> 'Amy')");
        await service.NotifiedAsync("primacy recover orders");

        await MergeAsync(exit: 3, "run_000001", daysAgo: 31);
        await servers.RunAsync(2, "ANALYZE primacy_merge.run_000001");
        await expiry.ExpireAsync(Cancellation);
        Assert.Equal("run_000001", await servers.QueryAsync(2, Logs));

        await servers.RunAsync(2, "ALTER TABLE person DROP CONSTRAINT holds_amy");
        await MergeAsync(exit: 0, "run_000002", daysAgo: 29);
        await expiry.ExpireAsync(Cancellation);
        Assert.Equal("pruned_000001 run_000002", await servers.QueryAsync(2, Logs));
        const string Traces = """
            SELECT count(*)::text FROM (SELECT j::text FROM primacy_merge.pruned_000001 AS j
                UNION ALL SELECT s::text FROM pg_stats AS s WHERE schemaname = 'primacy_merge') AS t (line)
             WHERE line ~ 'Lovelace'
            """;
        Assert.Equal("0", await servers.QueryAsync(2, Traces));

        // The role of the service cannot choose a shorter age.
        await servers.RunAsync(
            2,
            "CREATE ROLE watcher IN ROLE pg_monitor; SET SESSION AUTHORIZATION watcher; "
                + "SELECT primacy_merge.prune('{}', '0 s'); RESET SESSION AUTHORIZATION"
        );
        Assert.Equal("pruned_000001 run_000002", await servers.QueryAsync(2, Logs));

        async Task MergeAsync(int exit, string log, int daysAgo)
        {
            var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password });
            var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
            Expect(
                await terminal.RecoverAsync(["orders", "--url", $"{service.Address}", "--token-file", token, "--yes"]),
                exit
            );
            var comment = await servers.QueryAsync(2, $"SELECT obj_description('primacy_merge.{log}'::regclass)");
            var at = TimeProvider.System.GetUtcNow().AddDays(-daysAgo).ToUnixTimeSeconds();
            await servers.RunAsync(
                2,
                $"COMMENT ON MATERIALIZED VIEW primacy_merge.{log} IS '{$"{comment}".Split(" time=")[0]} time={at}'"
            );
        }
    }
}
