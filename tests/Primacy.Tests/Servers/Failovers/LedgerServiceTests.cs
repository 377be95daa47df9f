using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>The proofs and the copies of the ledger, on real servers.</summary>
public sealed class LedgerServiceTests
{
    const string Losses = "/api/v1/losses";
    const string Events = "CREATE SCHEMA repmgr; CREATE TABLE repmgr.events (event text)";
    const string Event = "INSERT INTO repmgr.events VALUES ('child_node_disconnect')";
    internal const string JobLog = "CREATE SCHEMA cron; CREATE TABLE cron.job_run_details (runid int8 PRIMARY KEY)";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task LocalCommit_InASynchronousCluster_IsALoss_ThatSurvivesADamagedJournal()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, "ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await LoseAsync(servers, service, "SET synchronous_commit = local", "INSERT INTO t VALUES (20)");
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.NotifiedAsync("1 transaction of node-1 is missing on node-2");

        await service.StopAsync();
        foreach (var file in Directory.GetFiles(StateOf(service), "primacy.db*"))
            await File.WriteAllTextAsync(file, new string('x', 8192), Cancellation);
        await service.RestartAsync();

        await service.PageShowsAsync("/metrics", "primacy_lost_transactions{cluster=\"orders\"} 1");
        var script = Directory.GetFiles(StateOf(service), MergeLab.NameExport("node-1"), SearchOption.AllDirectories)[
            0
        ];
        await RecoverRun.MergeAsync(servers.Lab, 2, script);
        await service.NotifiedAsync("The merge has brought back 1 transaction");
        Assert.Equal("1", await servers.QueryAsync(2, "SELECT count(*)::text FROM t WHERE x = 20"));
    }

    [Theory]
    [InlineData("node-1", "node-2")]
    [InlineData("node-2", "node-1")]
    [Trait("Category", "Long")]
    public async Task Merge_LostInAnotherFailover_OpensItsLossAgain_AndBothAreMergedWithOneRow(
        string first,
        string second
    )
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 3, segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await servers.CatchUpAsync(1, 3);
        await servers.Lab.StopAsync(3, Cancellation);
        await LoseAsync(servers, service, "INSERT INTO t VALUES (20)");
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.Lab.FollowAsync(3, 2, Cancellation);
        await servers.Lab.StartAsync(3, Cancellation);
        await service.NotifiedAsync("1 transaction of node-1 is missing on node-2");
        await servers.CatchUpAsync(2, 3);
        await servers.Lab.DetachAsync(3, Cancellation);
        await MergeAsync("node-1", 2);
        await service.NotifiedAsync("The merge has brought back 1 transaction");
        var segment = await servers.QueryAsync(2, "SELECT pg_walfile_name(pg_switch_wal())");
        await Eventually.Holds(() => service.HasRecorded(segment), "the merge is recorded");

        await servers.Lab.KillAsync(2, Cancellation);
        await servers.Lab.PromoteAsync(3, Cancellation);

        await service.NotifiedAsync("1 transaction of node-1 is missing on node-3");
        await service.PageShowsAsync(Losses, MergeLab.NameExport("node-2"));
        await MergeAsync(first, 3);
        await MergeAsync(second, 3);
        await Eventually.Holds(async () => await service.ReadMergedAsync() is [true, true], "both losses are merged");
        Assert.Equal("1", await servers.QueryAsync(3, "SELECT count(*)::text FROM t WHERE x = 20"));

        string[] ScriptsOf(string side) =>
            Directory.GetFiles(StateOf(service), MergeLab.NameExport(side), SearchOption.AllDirectories);

        Task MergeAsync(string side, int primary) => RecoverRun.MergeAsync(servers.Lab, primary, ScriptsOf(side)[0]);
    }

    [Fact]
    public async Task Merge_BesideTheReturnedPrimary_ResolvesTheAlert()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await LoseAsync(servers, service, "INSERT INTO t VALUES (20)");
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.NotifiedAsync("1 transaction of node-1 is missing on node-2");
        var script = Directory.GetFiles(StateOf(service), MergeLab.NameExport("node-1"), SearchOption.AllDirectories)[
            0
        ];
        await servers.Lab.StartAsync(1, Cancellation);
        await service.NotifiedAsync("MultiplePrimaries");

        await RecoverRun.MergeAsync(servers.Lab, 2, script);

        Assert.Equal(200, await service.PostAsync("/api/v1/clusters/orders/losses/refresh", "{}"));
        // The warning about the rest ends when the fenced side is counted.
        Assert.DoesNotContain(false, await service.ReadMergedAsync());
        await service.NotifiedAsync("The merge has brought back 1 transaction");
    }

    [Fact]
    public async Task Recording_DamagedAfterAKill_IsKeptAndNamed()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var segment = await LoseAsync(servers, service, "INSERT INTO t VALUES (20)");
        await service.StopAsync();
        var directory = Path.GetDirectoryName(segment)!;
        var manifest = Assert.IsType<BranchManifest>(BranchDirectory.ReadManifest(directory));
        BranchDirectory.WriteManifest(directory, manifest with { State = BranchManifest.Recording });
        using (var file = File.OpenHandle(segment, FileMode.Open, FileAccess.Write))
            await RandomAccess.WriteAsync(file, new byte[RandomAccess.GetLength(file)], 0, Cancellation);
        var surveyed = new RecordingDecoder(directory).Survey(Cancellation);
        Assert.Equal(surveyed.HeldUpTo, surveyed.LastCommit);

        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.RestartAsync();

        await service.NotifiedAsync($"A part of its WAL is saved in {directory}");
        await service.PageShowsAsync(Losses, "was not read completely");
        Assert.True(File.Exists(segment));

        // A decoding that fails later has a side, which must not count the WAL as free of commits.
        await service.StopAsync();
        var failed = new ExportSummary(manifest.WrittenAt, [new("node-1", manifest.Fork, 0, [])], ["Damaged."]);
        failed.Write(Path.Combine(directory, SplitStore.DecodedRows));
        Assert.Null(CopyCatalog.ReadEntry(directory)[1].To);
    }

    [Fact]
    public async Task Crash_RecordingHasOnlyAnEventOfRepmgr_IsNotCounted()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, Events, "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");

        await LoseAsync(servers, service, Event);
        await servers.Lab.PromoteAsync(2, Cancellation);

        await service.PageShowsAsync(Losses, "\"commits\":0");
    }

    [Theory]
    [InlineData("SELECT 1", 0)]
    [InlineData("INSERT INTO t VALUES (20)", 1)]
    public async Task Crash_DuringAScheduledJob_CountsItsWorkButNotItsLog(string job, int commits)
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, JobLog, "CREATE SEQUENCE cron.runid_seq", "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        string[] run = ["SELECT nextval('cron.runid_seq')", "INSERT INTO cron.job_run_details VALUES (1)", job];

        await LoseAsync(servers, service, run);
        await servers.Lab.PromoteAsync(2, Cancellation);

        await service.PageShowsAsync(Losses, commits == 0 ? "\"commits\":0" : MergeLab.NameExport("node-1"));
        if (commits > 0)
            await RecoverAsync(servers, service, "back on node-2");
        Assert.Equal($"{commits}", await servers.QueryAsync(2, "SELECT count(*)::text FROM t WHERE x = 20"));
        Assert.Equal("0", await servers.QueryAsync(2, "SELECT count(*)::text FROM cron.job_run_details"));
    }

    [Fact]
    public async Task Crash_ClientHasOnlyDrawnANumber_IsALossUntilTheSequenceHasPassedIt()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, Events, "CREATE SEQUENCE tickets", "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");

        await LoseAsync(servers, service, Event, "SELECT nextval('tickets')");
        await servers.Lab.PromoteAsync(2, Cancellation);

        await RecoverAsync(servers, service, "back on node-2");
        Assert.Equal("true", await servers.QueryAsync(2, "SELECT (nextval('tickets') > 1)::text"));
    }

    [Fact]
    public async Task Split_ClientHasOnlyChangedASetting_IsALossThatNamesIt()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, Events, "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(
            servers.Lab.Instances.Select(one => one.Port),
            servers.Lab.Password,
            "mode: propose, bookkeeping: [repmgr.events]",
            "\nsplits: { exportRows: true }"
        );
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(1, Event, "ALTER ROLE postgres SET work_mem = '5MB'");
        var segment = await servers.QueryAsync(1, "SELECT pg_walfile_name(pg_switch_wal())");
        await service.NotifiedAsync("MultiplePrimaries");
        await Eventually.Holds(() => service.HasRecorded(segment), "the WAL is recorded");

        await servers.Lab.RejoinAsync(1, 2, cancellationToken: Cancellation);

        await RecoverAsync(servers, service, "altered the setting work_mem of role postgres");
    }

    [Fact]
    public async Task TwoFailovers_WhileTheServiceIsDown_TheUnobservedBranchIsALoss()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        await service.StopAsync();
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.Lab.FollowAsync(1, 2, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        await servers.CatchUpAsync(2, 1);
        await servers.Lab.KillAsync(2, Cancellation);
        await servers.Lab.PromoteAsync(1, Cancellation);

        await service.RestartAsync();

        await service.PageShowsAsync(Losses, "The last commits of timeline 2 may be missing on node-1");
        await Eventually.Holds(
            async () =>
                await service.GetAsync(Losses) is var losses
                && !losses.Contains("commits of node-1", StringComparison.Ordinal)
                && !losses.Contains("commits of timeline 1", StringComparison.Ordinal),
            "the switchover is proven"
        );
    }

    [Fact]
    public async Task Failover_InAnOutageThatDestroysTheJournal_IsALoss()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        await service.StopAsync();
        Array.ForEach(Directory.GetFiles(StateOf(service), "primacy.db*"), File.Delete);
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);

        await service.RestartAsync();

        await service.PageShowsAsync(Losses, "missing on node-2");
    }

    /// <summary>Waits for a loss with a script, whose merge must end the alert.</summary>
    static async Task RecoverAsync(WalEvidenceLab servers, ConfiguredRepairService service, string output)
    {
        await service.PageShowsAsync(Losses, MergeLab.NameExport("node-1"));
        await service.NotifiedAsync("primacy recover orders");
        string[] orders = ["orders", "--url", $"{service.Address}", "--token-file", $"{StateOf(service)}/../token"];
        var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password });
        var run = await terminal.RecoverAsync([.. orders, "--yes", "--definitions-applied"]);
        Terminal.Expect(run, 0, output, "The alert is resolved");
    }

    static string StateOf(ConfiguredRepairService service) => $"{Path.GetDirectoryName(service.ConfigFile)}/state";

    /// <summary>Runs statements that only the service receives, kills the primary, and returns their segment.</summary>
    static async Task<string> LoseAsync(WalEvidenceLab servers, ConfiguredRepairService service, params string[] sql)
    {
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, sql);
        var segment = await servers.QueryAsync(1, "SELECT pg_walfile_name(pg_switch_wal())");
        await Eventually.Holds(() => service.HasRecorded(segment), "the WAL is recorded");
        await servers.Lab.KillAsync(1, Cancellation);
        return Directory.GetFiles(StateOf(service), $"{segment}.zst", SearchOption.AllDirectories)[0];
    }
}
