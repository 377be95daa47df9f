using System.Globalization;
using Primacy.Configuration;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Saving.SplitRecorderTests;

namespace Primacy.Tests.Saving;

/// <summary>Several clusters that save their WAL within one budget.</summary>
public sealed class FleetRecordingTests : IDisposable
{
    readonly TemporaryDirectory _files = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    /// <summary>The two busy clusters are the same servers, which keeps the test short.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task OtherClusters_FillTheBudgetWhileTheirStandbyIsDown_GiveWayToALoss(bool isRestarted)
    {
        await using var busy = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var idle = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await busy.Lab.StopAsync(2, Cancellation);
        var options = new WatchOptions
        {
            Clusters = [Declare("busy1", busy), Declare("busy2", busy), Declare("orders", idle)],
            Splits = new() { BytesMax = 16 << 20, ExportsRows = true },
            StateDirectory = _files.Path,
            Listen = null,
        };
        await using var service = await TestService.StartAsync(options);
        await Eventually.Holds(
            async () =>
            {
                await WriteNoiseAsync(busy, 1, mebibytes: 1);
                return HasStopped("busy1") && HasStopped("busy2");
            },
            "both have stopped for space"
        );

        if (isRestarted)
            await service.DisposeAsync();
        await using var restarted = isRestarted ? await TestService.StartAsync(options) : null;
        await Eventually.Holds(
            () => (restarted ?? service).Feed.Newest.Count(one => one.Value.IsComplete) == 3,
            "all are checked"
        );

        await FailoverRecordingTests.DetachAsync(idle);
        await idle.RunAsync(1, "INSERT INTO t VALUES (20)");
        var segment = await WriteSegmentsAsync(idle, 1, 1);
        await Eventually.Holds(() => Find($"{segment}.zst") is not [], "the commit is saved");
        Assert.InRange(SplitStore.Measure(_files["splits"]), 0, 16 << 20);
        await idle.Lab.KillAsync(1, Cancellation);
        await idle.Lab.PromoteAsync(2, Cancellation);

        await Eventually.Holds(() => Find(MergeLab.NameExport("node-1")).Any(IsFinished), "the WAL is decoded");
        await RecoverRun.MergeAsync(idle.Lab, 2, Find(MergeLab.NameExport("node-1"))[0]);
        Assert.Equal("1", await idle.QueryAsync(2, "SELECT count(*)::text FROM t WHERE x = 20"));

        bool HasStopped(string cluster) =>
            service
                .Feed.Newest.GetValueOrDefault(cluster)
                ?.Protection?.Gaps.Any(gap => gap.Detail.StartsWith("Saving WAL has stopped", StringComparison.Ordinal))
                is true;

        static bool IsFinished(string path) => !path.Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Recording_HasGivenWay_ReportsItsHole_AndFetchesEarlierWalInTheNextLag()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1, segmentMebibytes: 1);
        var (settings, time) = (WalEvidenceLab.Settings(servers.Lab, 1), TimeProvider.System);
        await using var server = new ComparedServer(new("db1"), settings, ProbeExtensions.GenerousTimeout, time);
        await server.IdentifyAsync(Cancellation);
        var info = Assert.IsType<WalServerInfo>(server.Info);
        var system = new SystemIdentifier(Convert.ToUInt64(info.System, CultureInfo.InvariantCulture));
        var target = new RepairTarget(
            "orders",
            new("db1"),
            settings.Host,
            settings.Port,
            system,
            new(1),
            info.StartedAt
        );
        using var recording = new WalRecording(target, new(info.FlushedLsn), _files["splits"], time)
        {
            Share = new(new(_files.Path, new(), time), 64 << 20),
        };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        Task run = recording.RecordAsync(settings, stop.Token);
        await RecordAsync(2);

        recording.GiveWay();
        var last = await RecordAsync(4);
        Assert.Contains("that no other member has", recording.Shortage, StringComparison.Ordinal);

        recording.Need = new(last) { IsReplicated = true };
        Assert.Null(recording.Shortage);
        while (recording.MeasureYielding() > 0)
            recording.GiveWay();
        Assert.False(await recording.TryRecordEarlierAsync(settings, Cancellation));
        recording.Need = new(last);
        Assert.True(await recording.TryRecordEarlierAsync(settings, Cancellation));
        Assert.Null(recording.Shortage);
        await stop.CancelAsync();
        await run.ConfigureAwait(
            ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing
        );

        async Task<Lsn> RecordAsync(int count)
        {
            var segment = await WriteSegmentsAsync(servers, 1, count);
            await Eventually.Holds(() => File.Exists($"{recording.Directory}/{segment}.zst"), $"{segment} is recorded");
            return WalSegmentWriter.ParseFileName(segment, info.SegmentBytes) ?? default;
        }
    }

    string[] Find(string name) =>
        Directory.Exists(_files["splits/orders"])
            ? Directory.GetFiles(_files["splits/orders"], name, SearchOption.AllDirectories)
            : [];

    static ClusterOptions Declare(string name, WalEvidenceLab servers) =>
        new()
        {
            Name = name,
            Repair = RepairMode.Propose,
            Instances =
            [
                .. servers.Lab.Instances.Select(one => new InstanceOptions(
                    new Instance(new InstanceId(one.Name), one.Host, one.RealPort),
                    WalEvidenceLab.Settings(servers.Lab, one.Number)
                )),
            ],
        };
}
