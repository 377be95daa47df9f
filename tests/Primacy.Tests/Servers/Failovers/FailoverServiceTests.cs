using System.Text.Json.Nodes;
using Primacy.Tests.Cli;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>Readiness, archiving and the record of a failover, on real servers.</summary>
public sealed class FailoverServiceTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Failover_IsRecordedCountedAndSentOnlyWhereRouted()
    {
        await using var receiver = await RecordingReceiver.Start();
        await using var lab = await WatchedLab.StartAsync(
            instances: 2,
            $$"""
            receivers:
              - { name: chat, slack: { url: "{{receiver.Url}}" } }
              - { name: pager, webhook: { url: "{{receiver.Url}}" } }
            routes: [{ verdicts: failover, receivers: chat }, { receivers: pager }]
            """
        );
        using var watcher = lab.Watch();
        await ShowsAsync(watcher, "/clusters/orders", "db2 can take over from db1");
        Assert.Contains(
            "failover ready: db2",
            (await CliRun.Of($"top --url {watcher.Address}")).Out,
            StringComparison.Ordinal
        );

        await lab.Servers.Lab.StopAsync(1, Cancellation);
        await lab.Servers.Lab.PromoteAsync(2, Cancellation);

        await ShowsAsync(watcher, "/metrics", "primacy_failovers_total{cluster=\"orders\"} 1");
        await Eventually.Holds(
            () =>
                receiver.Bodies.Any(body =>
                    body.Contains("[FAILOVER] orders: db2 took over from db1", StringComparison.Ordinal)
                ),
            "the chat is notified"
        );
        var record = Assert.Single(JsonNode.Parse(await watcher.AnswerAsync("/api/v1/failovers"))!.AsArray())!;
        Assert.EndsWith(
            "without a primary; it has the WAL that db1 had at its last response.",
            (string?)record["summary"],
            StringComparison.Ordinal
        );
        var key = Uri.EscapeDataString((string)record["key"]!);
        Assert.Single(JsonNode.Parse(await watcher.AnswerAsync($"/api/v1/deliveries?incident={key}"))!.AsArray());
        Assert.DoesNotContain(
            "/failover/",
            await watcher.AnswerAsync("/api/v1/incidents?all=true"),
            StringComparison.Ordinal
        );

        watcher.Kill();
        using var restarted = lab.Watch();
        await ShowsAsync(restarted, "/clusters/orders", "db2 took over from db1");
        await ShowsAsync(restarted, $"/incidents/{record["key"]}", "db2 took over from db1");
        await ShowsAsync(restarted, "/metrics", "primacy_failovers_total{cluster=\"orders\"} 0");
    }

    [Fact]
    public async Task Obstacles_AreNamed_AndTheirFixesRemoveThem()
    {
        await using var lab = await WatchedLab.StartAsync(instances: 2, major: 18);
        var servers = lab.Servers;
        await servers.RunAsync(1, "SELECT pg_create_physical_replication_slot('db2', true)");
        foreach (var number in new[] { 1, 2 })
        {
            await SetAsync(number, "wal_level = logical", "archive_mode = on", "archive_command = 'KEY=hunter2 true'");
            await servers.RestartAsync(number);
        }
        await SetAsync(2, "hot_standby_feedback = on", "primary_slot_name = db2");
        await servers.RunAsync(1, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput', failover => true)");
        await ChecksAsync(1, "at-risk (slot-lost, subscriber-ahead)");

        var conninfo = await servers.QueryAsync(2, "SHOW primary_conninfo");
        await SetAsync(2, $"primary_conninfo = '{conninfo} dbname=postgres'", "sync_replication_slots = on");
        await SetAsync(1, "synchronized_standby_slots = db2", "synchronous_standby_names = '*'");
        await Eventually.Holds(
            async () =>
            {
                // As a consumer does: a copy becomes permanent only when the slot has caught up with the standby.
                await servers.RunAsync(
                    1,
                    "SELECT pg_log_standby_snapshot(), pg_replication_slot_advance('feed', pg_current_wal_lsn())::text"
                );
                return await servers.QueryAsync(
                        2,
                        "SELECT count(*)::text FROM pg_replication_slots WHERE NOT temporary"
                    ) == "1";
            },
            "the slot is synchronized"
        );
        await ChecksAsync(0, "ready: db2 can take over from db1; it is synchronous");

        foreach (var number in new[] { 1, 2 })
            await SetAsync(number, "archive_command = 'KEY=hunter2 false'");
        await Eventually.Holds(
            async () =>
                await servers.QueryAsync(
                    1,
                    "SELECT failed_count::text, pg_log_standby_snapshot(), pg_switch_wal() FROM pg_stat_archiver, pg_sleep(0.5)"
                ) != "0",
            "archiving has failed"
        );
        await ChecksAsync(1, "db1 fails to archive 0000");

        await servers.Lab.PromoteAsync(2, Cancellation);
        await ChecksAsync(2, "db1 is a primary and archives with the same command as db2");
        Assert.Equal("feed", await servers.QueryAsync(2, "SELECT slot_name::text FROM pg_replication_slots"));

        async Task SetAsync(int number, params string[] settings)
        {
            foreach (var setting in settings)
                await servers.RunAsync(number, $"ALTER SYSTEM SET {setting}");
            await servers.RunAsync(number, "SELECT pg_reload_conf()");
        }

        Task ChecksAsync(int exit, string text) =>
            Eventually.Holds(
                async () =>
                {
                    var result = await lab.RunAsync(
                        TestedProgram.Path,
                        "check",
                        "--ready",
                        "--config",
                        lab.Configuration
                    );
                    TestContext.Current.TestOutputHelper!.WriteLine(result.StandardOutput + result.StandardError);
                    Assert.DoesNotContain("hunter2", result.StandardOutput, StringComparison.Ordinal);
                    return result.ExitCode == exit && result.StandardOutput.Contains(text, StringComparison.Ordinal);
                },
                text
            );
    }

    [Fact]
    public async Task Standby_HasAnotherCollationVersion_IsAnObstacle()
    {
        await using var lab = await WatchedLab.StartAsync(instances: 2, major: 18);
        await lab.Servers.RunAsync(
            1,
            "CREATE DATABASE old TEMPLATE template0 ENCODING utf8 LOCALE_PROVIDER builtin LOCALE 'C' COLLATION_VERSION '0'"
        );

        await Eventually.Holds(
            async () =>
                await lab.RunAsync(TestedProgram.Path, "check", "--ready", "--config", lab.Configuration)
                    is { ExitCode: 1 } run
                && run.StandardOutput.Contains("collation-differs", StringComparison.Ordinal),
            "the collation is an obstacle"
        );
    }

    internal static Task ShowsAsync(WatchProcess watcher, string path, string text) =>
        watcher.HoldsAsync(
            async () => (await watcher.GetAsync(path))?.Contains(text, StringComparison.Ordinal) is true,
            $"{path} shows {text}"
        );
}
