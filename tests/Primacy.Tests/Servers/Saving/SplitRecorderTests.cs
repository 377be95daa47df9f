using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Configuration;
using Primacy.Export;
using Primacy.Export.Writing;
using Primacy.Hosting;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Repair;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The WAL and rows that the service saves while real servers are split.</summary>
public sealed class SplitRecorderTests : IDisposable
{
    const string Readers = "FROM pg_stat_replication WHERE application_name = 'primacy examination'";

    readonly TemporaryDirectory _state = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string Cluster => Path.Combine(_state.Path, "splits", "orders");

    public void Dispose() => _state.Dispose();

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Split_ServersRemoveTheirWal_ReportStaysExact(int? major)
    {
        await using var servers = await SplitAsync(major);
        await using var service = await WatchAsync(servers, new SplitOptions());
        foreach (var side in (int[])[1, 2])
        {
            await WaitUntilRecordedAsync(side, await WriteSegmentsAsync(servers, side, 3));
            await servers.RunAsync(side, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
        }
        var reader = new DivergenceReader(TimeProvider.System, ProbeExtensions.GenerousTimeout);
        var sides = servers
            .Lab.Instances.Select(one => (new InstanceId(one.Name), WalEvidenceLab.Settings(servers.Lab, one.Number)))
            .ToArray();
        await LabPolling.UntilAsync(async () =>
        {
            await Task.WhenAll(servers.RunAsync(1, "CHECKPOINT"), servers.RunAsync(2, "CHECKPOINT"));
            return !(await reader.ReadAsync(sides, null, Cancellation)).IsComplete;
        });
        await servers.RunAsync(2, "DELETE FROM t WHERE x = 0");

        var result = await new DivergenceReader(TimeProvider.System, ProbeExtensions.GenerousTimeout)
        {
            FindRecording = new SplitStore(_state.Path, new SplitOptions(), TimeProvider.System).Find,
        }.ReadAsync(sides, null, Cancellation);

        Assert.Equal([], result.NotCovered);
        Assert.Equal(
            [(4, 0), (4, 1)],
            Assert.Single(result.Tables).Sides.Select(side => (side.Inserted, side.Deleted))
        );
    }

    [Fact]
    public async Task Split_ConnectionLostThenRepaired_RecordingContinuesAndEnds()
    {
        await using var servers = await SplitAsync();
        await using var service = await WatchAsync(servers, new SplitOptions());
        await WaitUntilRecordedAsync(1, await WriteSegmentsAsync(servers, 1, 1));
        await WaitUntilRecordedAsync(2, await WriteSegmentsAsync(servers, 2, 1));

        await servers.RunAsync(2, $"SELECT pg_terminate_backend(pid) {Readers}");
        await WaitUntilRecordedAsync(2, await WriteSegmentsAsync(servers, 2, 2));
        await servers.Lab.StopAsync(2, Cancellation);
        await WaitForStateAsync(2, "complete");
        await servers.Lab.HealAsync(2, Cancellation);
        await servers.Lab.RejoinAsync(2, 1, Cancellation);

        await WaitForStateAsync(1, "incomplete");
        await LabPolling.UntilAsync(async () => await servers.QueryAsync(1, $"SELECT count(*)::text {Readers}") == "0");
        await WaitAsync(1, directory => BranchDirectory.ReadManifest(directory) is { Spare: true });
        Assert.False(BranchDirectory.ReadManifest(Find("node-2-*")!)!.Spare);
    }

    [Fact]
    public async Task Split_PrimaryCrashesAndReturns_RowsOfItsRecordingAreSavedDuringTheSplit()
    {
        await using var servers = await SplitAsync();
        await using var service = await WatchAsync(servers, new SplitOptions { ExportsRows = true });
        await WaitUntilRecordedAsync(2, await WriteSegmentsAsync(servers, 2, 1));
        var file = Path.Combine(Find("node-2-*")!, "rows", "postgres", "public.t.node-2.jsonl");

        await servers.Lab.KillAsync(2, Cancellation);
        await servers.Lab.StartAsync(2, Cancellation);

        await LabPolling.UntilAsync(() => Task.FromResult(File.Exists(file)));
        Assert.Contains("200", await File.ReadAllTextAsync(file, Cancellation), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Split_OneSideExceedsItsShare_OtherSideIsStillRecorded()
    {
        await using var servers = await SplitAsync();
        using var log = new LogLines();
        await using var service = await WatchAsync(servers, _state.Path, new() { BytesMax = 12 << 20 }, log: log);
        await WaitUntilRecordedAsync(1, await WriteSegmentsAsync(servers, 1, 13));

        await WriteNoiseAsync(servers, 1, mebibytes: 13);

        await Eventually.Holds(
            () => log.All.Any(line => line.Contains("6 MiB, is used up", StringComparison.Ordinal)),
            "the share is full"
        );
        Assert.InRange(
            Directory.GetFiles(Find("node-1-*")!, "0*").Sum(file => new FileInfo(file).Length),
            4 << 20,
            6 << 20
        );
        await WaitUntilRecordedAsync(2, await WriteSegmentsAsync(servers, 2, 1));
    }

    [Fact]
    public async Task Split_StoreIsFull_RecordingBeginsWhenFilesAreDeleted()
    {
        var ballast = Path.Combine(Directory.CreateDirectory(Path.Combine(_state.Path, "splits")).FullName, "old");
        await File.WriteAllBytesAsync(ballast, new byte[20 << 20], Cancellation);
        await using var servers = await SplitAsync();
        var segment = await WriteSegmentsAsync(servers, 1, 1);
        using var log = new LogLines();
        await using var service = await WatchAsync(
            servers,
            _state.Path,
            new SplitOptions { BytesMax = 20 << 20 },
            log: log
        );
        await Eventually.Holds(
            () => log.All.Count(line => line.Contains("are limited to 20 MiB", StringComparison.Ordinal)) == 2,
            "neither side has space"
        );

        File.Delete(ballast);

        await WaitUntilRecordedAsync(1, segment);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Split_ExportRowsOrProtect_SavesRowsOfBothSides(bool isProtected)
    {
        await using var servers = await SplitAsync();
        await using var service = isProtected
            ? await WatchAsync(servers, new SplitOptions(), RepairMode.Protect)
            : await WatchAsync(servers, new SplitOptions { ExportsRows = true });

        await LabPolling.UntilAsync(() => Task.FromResult(Find("rows-*Z") is { }));

        foreach (var side in (int[])[1, 2])
        {
            var export = Path.Combine(Find("rows-*Z")!, "postgres", TransactionFile.NameOf($"node-{side}"));
            Assert.NotEmpty(TransactionFile.ReadCommits(export));
            var file = Path.Combine(Find("rows-*Z")!, "postgres", $"public.t.node-{side}.jsonl");
            Assert.Contains(
                $"\"x\":{side}00",
                await File.ReadAllTextAsync(file, Cancellation),
                StringComparison.Ordinal
            );
        }
    }

    [Fact]
    public async Task Split_StoreCannotBeWritten_IsNotifiedAndSavedRowsAreFetched()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        var state = Path.Combine(Path.GetDirectoryName(service.ConfigFile)!, "state");
        await File.WriteAllTextAsync($"{state}/splits", "not a directory", Cancellation);
        Directory.CreateDirectory($"{state}/rows/orders/earlier");
        await File.WriteAllTextAsync($"{state}/rows/orders/earlier/t.jsonl", "saved", Cancellation);

        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.NotifiedAsync("The WAL of node-1 is not saved");
        var run = await service.CommandAsync("divergence", "--export", _state["export"]);

        Assert.True(run.Exit == 3, run.ToString());
        Assert.Contains("The current rows were not exported", run.Error, StringComparison.Ordinal);
        Assert.Equal("saved", await File.ReadAllTextAsync(_state["export/rows/earlier/t.jsonl"], Cancellation));
    }

    [Fact]
    public async Task Plan_TakesOverTheRecording_OneStreamRemainsAndAllRowsAreDecoded()
    {
        await using var servers = await SplitAsync();
        await using var service = await WatchAsync(servers, new SplitOptions { ExportsRows = true });
        var segment = await WriteSegmentsAsync(servers, 2, 1);
        await WaitUntilRecordedAsync(2, segment);
        var view = service.Feed.Newest["orders"].View;
        var loser = RepairCaseFinder.TargetOnAnyTimeline(view, view.Members[1]);

        var start = await service
            .Services.GetRequiredService<IBranchRecorder>()
            .StartAsync(loser, await servers.ForkByHistoryAsync(2), Cancellation);
        await using var plan = Assert.IsType<RecordingStart.Started>(start).Recording;
        await WriteSegmentsAsync(servers, 2, 1);
        await Eventually.Holds(
            () => plan.FlushedLsn.Value > WalSegmentWriter.ParseFileName(segment, 1 << 20)?.Value + (1 << 20),
            "the plan streams"
        );
        await LabPolling.UntilAsync(async () => await servers.QueryAsync(2, $"SELECT count(*)::text {Readers}") == "1");
        await servers.RunAsync(2, "INSERT INTO t VALUES (300)");
        await servers.Lab.StopAsync(2, Cancellation);

        Assert.Null((await plan.CompleteAsync(null, Cancellation)).Fault);
        await WaitAsync(2, directory => BranchDirectory.ReadManifest(directory) is { Spare: true, State: "complete" });
        await RecoverRun.MergeAsync(
            servers.Lab,
            1,
            $"{Find("node-2-*")}/rows/postgres/{MergeLab.NameExport("node-2")}"
        );
        Assert.Equal("{0,1,1,100,200,300}", await servers.QueryAsync(1, "SELECT array_agg(x ORDER BY x)::text FROM t"));
    }

    [Fact]
    public async Task Restart_RecordingWasNotDecoded_DecodesIt()
    {
        await using var servers = await SplitAsync();
        await using (await WatchAsync(servers, new SplitOptions()))
        {
            await WaitUntilRecordedAsync(2, await WriteSegmentsAsync(servers, 2, 1));
            await servers.Lab.StopAsync(2, Cancellation);
            await WaitForStateAsync(2, "complete");
        }
        var rows = Path.Combine(Find("node-2-*")!, "rows");
        Directory.CreateDirectory($"{rows}.partial");

        await using var service = await WatchAsync(servers, new SplitOptions { ExportsRows = true });

        await WaitAsync(2, _ => File.Exists($"{rows}/postgres/public.t.node-2.jsonl"));
        await RecoverRun.MergeAsync(servers.Lab, 1, $"{rows}/postgres/{MergeLab.NameExport("node-2")}");
        Assert.Equal("{0,1,100,200}", await servers.QueryAsync(1, "SELECT array_agg(x ORDER BY x)::text FROM t"));
        await WaitAsync(2, directory => BranchDirectory.ReadManifest(directory) is { Spare: true });
    }

    static async Task<WalEvidenceLab> SplitAsync(int? major = null)
    {
        var servers = await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1);
        await servers.RunAsync(1, "INSERT INTO t VALUES (0)", "CHECKPOINT");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (100)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (200)");
        return servers;
    }

    Task<WatchHost> WatchAsync(WalEvidenceLab servers, SplitOptions splits, RepairMode mode = RepairMode.Observe) =>
        WatchAsync(servers, _state.Path, splits, mode);

    internal static Task<WatchHost> WatchAsync(
        WalEvidenceLab servers,
        string state,
        SplitOptions splits,
        RepairMode mode = RepairMode.Observe,
        LogLines? log = null
    )
    {
        var instances = servers.Lab.Instances.Select(one => new InstanceOptions(
            new Instance(new InstanceId(one.Name), one.Host, one.RealPort),
            WalEvidenceLab.Settings(servers.Lab, one.Number)
        ));
        return TestService.StartAsync(
            new WatchOptions
            {
                Clusters =
                [
                    new ClusterOptions
                    {
                        Name = "orders",
                        Instances = [.. instances],
                        Repair = mode,
                    },
                ],
                Splits = splits,
                StateDirectory = state,
                Listen = null,
            },
            services => services.AddSingleton<ILoggerProvider>(log ?? new())
        );
    }

    /// <summary>Writes segments with one row each, and returns the name of the last one.</summary>
    internal static async Task<string> WriteSegmentsAsync(WalEvidenceLab servers, int side, int count)
    {
        var name = "";
        for (var i = 0; i < count; i++)
        {
            await servers.RunAsync(side, "INSERT INTO t VALUES (1)");
            name = await servers.QueryAsync(side, "SELECT pg_walfile_name(pg_switch_wal())");
        }
        return name;
    }

    /// <summary>Writes WAL that does not compress, because it repeats only beyond the size of a frame.</summary>
    internal static Task WriteNoiseAsync(WalEvidenceLab servers, int side, int mebibytes) =>
        servers.RunAsync(
            side,
            $"""
            SELECT count(pg_logical_emit_message(true, 'noise', noise))
              FROM (SELECT string_agg(sha256(int4send(n)), '') AS noise FROM generate_series(1, 2048) AS n) AS one,
                   generate_series(1, {16 * mebibytes})
            """
        );

    string? Find(string pattern) =>
        Directory.Exists(Cluster)
            ? Directory.GetDirectories(Cluster, pattern).MinBy(one => BranchDirectory.ReadManifest(one)?.BeganAt)
            : null;

    Task WaitUntilRecordedAsync(int side, string segment) =>
        WaitAsync(side, directory => File.Exists(Path.Combine(directory, $"{segment}.zst")));

    Task WaitForStateAsync(int side, string state) =>
        WaitAsync(side, directory => BranchDirectory.ReadManifest(directory)?.State == state);

    Task WaitAsync(int side, Func<string, bool> condition) =>
        LabPolling.UntilAsync(() => Task.FromResult(Find($"node-{side}-*") is { } directory && condition(directory)));
}
