using Primacy.Evidence;
using Primacy.Saving.Copies;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Repair;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Saving.SplitRecorderTests;

namespace Primacy.Tests.Saving;

/// <summary>Rows that come back despite an outdated member, an interruption, damage or a full budget.</summary>
public sealed class StoredWalTests : IDisposable
{
    const string Readers = "FROM pg_stat_replication WHERE application_name = 'primacy examination'";
    const string Rows = "SELECT array_agg(x ORDER BY x)::text FROM t WHERE x > 1";

    readonly TemporaryDirectory _files = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    [Fact]
    public async Task OutdatedMember_TakesOverWithAFullBudget_GetsTheRows_AndPruneFreesTheirCopy()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 3, segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        service.Configure("mode: protect", "\nexporter: true");
        await service.RestartAsync();
        await service.HealthyAsync();
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.StopAsync(2, Cancellation);
        var segment = await CommitAsync(servers, service, 20);
        var metrics = await service.GetAsync("/metrics?target=node-1");
        Assert.Contains("pg_stat_replication_pg_wal_lsn_diff", metrics, StringComparison.Ordinal);
        Assert.DoesNotMatch("pg_stat_replication.*primacy examination", metrics);
        await using (var ballast = File.Create($"{StateOf(service)}/splits/sparse"))
            ballast.SetLength(new SplitOptions().BytesMax);

        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.KillAsync(3, Cancellation);
        await servers.Lab.StartAsync(2, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync("/api/v1/losses", "2 transactions");

        var kept = await service.CommandAsync("prune", "--force");
        Assert.Contains("open-loss", kept.ToString(), StringComparison.Ordinal);
        var young = await service.CommandAsync("prune", "--force", "--older-than", "1d");
        Assert.Contains("recent", young.Out, StringComparison.Ordinal);
        Assert.DoesNotContain("open-loss", young.Out, StringComparison.Ordinal);
        await MergeAsync(servers, service);
        Assert.Equal("{20}", await servers.QueryAsync(2, Rows));
        await service.NotifiedAsync("The merge has brought back");
        Assert.Equal(0, (await service.CommandAsync("prune", "--force")).Exit);
        Assert.False(Directory.Exists(Path.GetDirectoryName(segment)));
    }

    [Fact]
    public async Task Recording_ServerRemovesWalDuringAnInterruption_ResumesAndBringsBackBothParts()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
        await CommitAsync(servers, service, 20);
        var senders = await servers.QueryAsync(1, $"SELECT string_agg(pid::text, ' ') {Readers}");

        await servers.RunAsync(1, $"COPY (SELECT WHERE false) TO PROGRAM 'kill -STOP {senders}; true'");
        await servers.RunAsync(1, "CHECKPOINT", "SELECT pg_switch_wal()", "CHECKPOINT");
        await servers.RunAsync(1, $"COPY (SELECT WHERE false) TO PROGRAM 'kill -CONT {senders}; true'");
        await CommitAsync(servers, service, 30);
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);

        Assert.Contains("damaged or was not saved", await MergeAsync(servers, service), StringComparison.Ordinal);
        Assert.Equal("{20,30}", await servers.QueryAsync(2, Rows));
    }

    [Fact]
    public async Task Damage_ToTheManifestAndOnBothSidesOfTheFork_LeavesTheOtherRows_AndTheLossOpen()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(
            1,
            "SELECT pg_switch_wal()",
            "INSERT INTO t SELECT 0 FROM generate_series(1, 2000)",
            "CHECKPOINT"
        );
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await FailoverRecordingTests.DetachAsync(servers);
        string[] damaged = [await CommitAsync(servers, service, 20), await CommitAsync(servers, service, 30)];
        var intact = SegmentFile.PlainName(await CommitAsync(servers, service, 40));
        await servers.Lab.KillAsync(1, Cancellation);
        await service.StopAsync();
        foreach (var path in damaged.Append($"{Path.GetDirectoryName(damaged[0])}/{BranchManifest.FileName}"))
        {
            using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write);
            await RandomAccess.WriteAsync(file, new byte[16], 40, Cancellation);
        }

        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.RestartAsync();
        await MergeAsync(servers, service);

        Assert.Equal("{20}", await servers.QueryAsync(2, Rows));
        var changes = await File.ReadAllTextAsync(Find(_files.Path, "public.t.node-1.jsonl"), Cancellation);
        Assert.Contains("\"x\":40", changes, StringComparison.Ordinal);
        Assert.Equal(
            await File.ReadAllBytesAsync($"{servers.Lab.Instances[0].DataDirectory}/pg_wal/{intact}", Cancellation),
            await File.ReadAllBytesAsync(Find(_files.Path, intact), Cancellation)
        );
        Assert.Equal(200, await service.PostAsync("/api/v1/clusters/orders/losses/refresh", "{}"));
        Assert.NotEqual("[]", await service.GetAsync("/api/v1/losses"));
        Assert.NotNull(CopyCatalog.ReadEntry(Path.GetDirectoryName(damaged[0])!)[0].IntactFrom);
    }

    [Fact]
    public async Task MemberStaysDown_UntilTheShareIsFull_FirstAndLastCommitsAreKept()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 3, segmentMebibytes: 1);
        await servers.Lab.StopAsync(3, Cancellation);
        await using var service = await WatchAsync(
            servers,
            _files.Path,
            new() { BytesMax = 16 << 20, ExportsRows = true }
        );
        await UntilSavedAsync("0*.partial");
        var first = await WriteSegmentsAsync(servers, 1, 1);
        // WAL that no standby was seen to have would rightly take the place of the first segments.
        for (var step = 0; step < 12; step++)
        {
            await WriteNoiseAsync(servers, 1, mebibytes: 1);
            var written = Lsn.Parse(await servers.QueryAsync(1, "SELECT pg_current_wal_flush_lsn()::text"));
            await Eventually.Holds(
                () => service.Feed.Newest["orders"].View[new InstanceId("node-2")]?.State?.Lsn >= written,
                "the standby is seen with that WAL"
            );
        }
        await servers.RunAsync(1, "CHECKPOINT");
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "INSERT INTO t VALUES (20)");
        await UntilSavedAsync($"{await WriteSegmentsAsync(servers, 1, 1)}.zst");
        await UntilSavedAsync($"{first}.zst");

        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);

        var script =
            $"{Directory.GetDirectories(_files["splits/orders"], "node-1-*")[0]}/rows/postgres/{MergeLab.NameExport("node-1")}";
        await Eventually.Holds(() => File.Exists(script), "the WAL is decoded");
        await RecoverRun.MergeAsync(servers.Lab, 2, script);
        Assert.Equal("{20}", await servers.QueryAsync(2, Rows));

        Task UntilSavedAsync(string name) =>
            Eventually.Holds(
                () => Directory.EnumerateFiles(_files.Path, name, SearchOption.AllDirectories).Any(),
                $"{name} is saved"
            );
    }

    [Fact]
    public async Task ForcedPrune_WhileOnlyAnOutdatedPrimaryRuns_IsRefused()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: propose");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync("/metrics", "primacy_failovers_total{cluster=\"orders\"} 1");
        await servers.Lab.KillAsync(2, Cancellation);
        await Eventually.Holds(() => service.Primaries is [], "no primary runs");
        await servers.Lab.StartAsync(1, Cancellation);
        await Eventually.Holds(() => service.Primaries is ["node-1"], "the former primary runs");

        Assert.Equal(409, await service.PostAsync("/api/v1/prune", """{"cluster":"orders","force":true}"""));
    }

    [Fact]
    public async Task FourWalSenders_AreLeftToTheMissingStandbyAndToBackups()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "ALTER SYSTEM SET max_wal_senders = 4");
        await servers.Lab.StopAsync(2, Cancellation);
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        using var log = new LogLines();

        await using var service = await WatchAsync(servers, _files.Path, new() { ExportsRows = true }, log: log);

        await Eventually.Holds(
            () => log.All.Any(line => line.Contains("fewer than 4 of its", StringComparison.Ordinal)),
            "it is refused"
        );
        Assert.False(Directory.Exists(_files["splits/orders"]));
    }

    static string StateOf(ConfiguredRepairService service) => $"{Path.GetDirectoryName(service.ConfigFile)}/state";

    static string Find(string directory, string name) =>
        Directory.GetFiles(directory, name, SearchOption.AllDirectories)[0];

    /// <summary>Commits a row, and returns the recorded file of its segment.</summary>
    static async Task<string> CommitAsync(WalEvidenceLab servers, ConfiguredRepairService service, int value)
    {
        await servers.RunAsync(1, $"INSERT INTO t VALUES ({value})");
        var segment = await WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(segment), "the WAL is recorded");
        return Find(StateOf(service), $"{segment}.zst");
    }

    /// <summary>Merges a download into the new primary, and returns the messages of the download.</summary>
    async Task<string> MergeAsync(WalEvidenceLab servers, ConfiguredRepairService service)
    {
        await service.NotifiedAsync("primacy recover orders");
        var run = await service.CommandAsync("divergence", "--export", _files["export"]);
        Assert.True(File.Exists(_files["export/scripts.txt"]), run.ToString());
        await RecoverRun.MergeAsync(servers.Lab, 2, Find(_files.Path, MergeLab.NameExport("node-1")));
        return run.ToString();
    }
}
