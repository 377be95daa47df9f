using System.Text.Json;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>Recordings of a primary's branch, from real servers.</summary>
public sealed class BranchRecorderTests
{
    const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Recording_ServerShutsDown_IsComplete(int? major)
    {
        await using var fixture = await BranchRecorderLab.StartAsync(major);
        var fork = await fixture.PositionAsync();
        await using var recording = await fixture.RecordAsync(fork);
        await fixture.WriteAsync(400_000);

        await fixture.Servers.Lab.StopAsync(1, Cancellation);
        var end = await recording.CompleteAsync(null, Cancellation);

        Assert.Null(end.Fault);
        Assert.Null(recording.Fault);
        await fixture.AssertSameFilesAsync(recording, end.UpTo);
        Assert.Equal("complete", State(recording));
        Assert.Equal(OwnerOnly, OperatingSystem.IsWindows() ? default : File.GetUnixFileMode(recording.Directory));
    }

    [Fact]
    public async Task Recording_Complete_IsReadableByPgWaldump()
    {
        Assert.SkipUnless(WalDump.Exists, WalDump.Missing);
        await using var fixture = await BranchRecorderLab.StartAsync(WalDump.Major);
        await using var recording = await fixture.RecordAsync(await fixture.PositionAsync());
        await fixture.WriteAsync(400_000);
        await fixture.Servers.RunAsync(1, "CREATE TABLE last_of_all ()");

        await fixture.Servers.Lab.StopAsync(1, Cancellation);
        await recording.CompleteAsync(null, Cancellation);

        var records = await WalDump.ReadAsync(recording.Directory);
        Assert.Contains("CHECKPOINT_SHUTDOWN", records[^1], StringComparison.Ordinal);
        Assert.InRange(
            records.Count(record => record.Contains("rmgr: Heap ", StringComparison.Ordinal)),
            400_000,
            int.MaxValue
        );
    }

    [Fact]
    public async Task Recording_ReplayedOnOlderBackup_RestoresRows()
    {
        Assert.SkipUnless(WalDump.Exists, WalDump.Missing);
        await using var fixture = await BranchRecorderLab.StartAsync(WalDump.Major, instances: 2);
        await using var copy = await RestoredCopy.TakeAsync(fixture.Servers.Lab, 1);
        await fixture.Servers.SplitAsync(2);
        var fork = await fixture.Servers.ForkByHistoryAsync(2);
        await using var recording = await fixture.RecordAsync(fork);
        await fixture.Servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 1234)");
        await fixture.Servers.Lab.StopAsync(1, Cancellation);
        await recording.CompleteAsync(null, Cancellation);

        await copy.ReplayAsync(recording.Directory, timeline: "1");

        Assert.Equal("1234", await copy.QueryAsync("SELECT count(*)::text FROM t"));
    }

    [Fact]
    public async Task Recording_AcrossTimelines_IncludesHistoryFile()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        var fork = await fixture.PositionAsync();
        await fixture.WriteAsync(400_000);
        await fixture.Servers.Lab.StopAsync(1, Cancellation);
        await File.WriteAllTextAsync(Path.Combine(fixture.Loser.DataDirectory, "standby.signal"), "", Cancellation);
        await fixture.Servers.Lab.StartAsync(1, Cancellation);
        await fixture.Servers.Lab.PromoteAsync(1, Cancellation);
        await using var recording = await fixture.RecordAsync(fork);
        await fixture.WriteAsync(400_000);

        var stand = await fixture.PositionAsync();
        var end = await recording.CompleteAsync(stand, Cancellation);

        Assert.Null(end.Fault);
        Assert.True(recording.FlushedLsn >= stand);
        // A crash after this moment leaves a manifest that states what was recorded.
        Assert.Equal("blocked", State(recording));
        await recording.DisposeAsync();
        Assert.Equal("blocked", State(recording));
        await fixture.AssertSameFilesAsync(recording, stand);
        var names = Directory.GetFiles(recording.Directory).Select(Path.GetFileName).ToArray();
        Assert.Contains(names, name => name!.StartsWith("00000001", StringComparison.Ordinal));
        Assert.Equal(
            await File.ReadAllTextAsync(
                Path.Combine(fixture.Loser.DataDirectory, "pg_wal", "00000002.history"),
                Cancellation
            ),
            await File.ReadAllTextAsync(Path.Combine(recording.Directory, "00000002.history"), Cancellation)
        );
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Streaming_DoesNotReleaseSynchronousCommit(int? major)
    {
        await using var fixture = await BranchRecorderLab.StartAsync(major);
        var servers = fixture.Servers;
        await using var recording = await fixture.RecordAsync(await fixture.PositionAsync());
        // The server requests a status update after half of this time, and ends a connection that is silent for all of
        // it.
        await servers.RunAsync(
            1,
            "ALTER SYSTEM SET wal_sender_timeout = '20s'",
            "ALTER SYSTEM SET synchronous_standby_names = '*'",
            "SELECT pg_reload_conf()"
        );
        await LabPolling.UntilAsync(async () => await servers.QueryAsync(1, "SHOW synchronous_standby_names") == "*");
        // Commits only wait once the checkpointer has read the setting.
        await servers.RunAsync(1, "CHECKPOINT");

        var commit = servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await LabPolling.UntilAsync(async () => await WaitingAsync(servers) == "1");
        var written = await fixture.PositionAsync();
        await recording.CompleteAsync(written, Cancellation);

        var hasReported = $"SELECT (write_lsn >= '{written}' AND flush_lsn IS NULL)::text FROM pg_stat_replication";
        await LabPolling.UntilAsync(async () => await servers.QueryAsync(1, hasReported) == "true");
        await LabPolling.StaysSilentAsync(commit);
        Assert.Equal("1", await WaitingAsync(servers));
        Assert.Equal(
            "async 0",
            await servers.QueryAsync(1, "SELECT sync_state || ' ' || sync_priority FROM pg_stat_replication")
        );
        await servers.RunAsync(1, "ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()");
        await commit;
    }

    [Fact]
    public async Task Recording_SmartShutdown_IsComplete()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        await using var recording = await fixture.RecordAsync(await fixture.PositionAsync());
        await fixture.WriteAsync(10);

        fixture.Servers.Lab.BeginSmartShutdown(1);

        var end = await recording.CompleteAsync(null, Cancellation);
        Assert.Null(end.Fault);
        await fixture.AssertSameFilesAsync(recording, end.UpTo);
    }

    [Theory]
    [InlineData("0/3000060", 16, "000000070000000000000003")]
    [InlineData("1/0", 16, "000000070000000100000000")]
    [InlineData("2/FFFFFFFF", 16, "0000000700000002000000FF")]
    [InlineData("2/FFFFFFFF", 1, "000000070000000200000FFF")]
    [InlineData("A/40000000", 1024, "000000070000000A00000001")]
    public void GetFileName_ReturnsNameOfPostgresSegment(string position, int megabytes, string name) =>
        Assert.Equal(
            name,
            WalSegmentWriter.GetFileName(new TimelineId(7), Lsn.Parse(position), (ulong)megabytes << 20)
        );

    [Fact]
    public async Task Recording_ServerKilled_IsIncomplete()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        await using var recording = await fixture.RecordAsync(await fixture.PositionAsync());
        await fixture.WriteAsync(10);
        var written = await fixture.PositionAsync();
        await Eventually.Holds(() => recording.FlushedLsn >= written, "the WAL is recorded");

        await fixture.Servers.Lab.KillAsync(1, Cancellation);
        var end = await recording.CompleteAsync(null, Cancellation);

        Assert.True(end.UpTo >= written);
        Assert.Equal((end.Fault, "incomplete"), (recording.Fault, State(recording)));
        Assert.StartsWith("node-1 ended its stream without shutting down", end.Fault, StringComparison.Ordinal);
        await fixture.AssertSameFilesAsync(recording, written);
    }

    [Fact]
    public async Task Recording_WalRemoved_IsRefusedWithoutFiles()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        var fork = await fixture.PositionAsync();
        await fixture.Servers.RunAsync(
            1,
            "ALTER SYSTEM SET wal_keep_size = 0",
            "ALTER SYSTEM SET max_wal_size = '32MB'",
            "SELECT pg_reload_conf()"
        );
        for (var i = 0; i < 4; i++)
            await fixture.Servers.RunAsync(1, "INSERT INTO t VALUES (1)", "SELECT pg_switch_wal()", "CHECKPOINT");
        var target = await fixture.GetTargetAsync();

        var start = Assert.IsType<RecordingStart.Refused>(
            await fixture.Recorder.StartAsync(target, fork, Cancellation)
        );
        var availability = Assert.IsType<Primacy.Repair.ActionAvailability.Impossible>(
            await fixture.Recorder.CheckAvailabilityAsync(target, fork, Cancellation)
        );

        Assert.Equal(
            $"node-1 has already removed WAL that is needed to save its commits from {fork} on.",
            start.Reason
        );
        Assert.Equal(start.Reason, availability.Reason);
        Assert.False(Directory.Exists(fixture.Root));
    }

    [Fact]
    public async Task Recording_DifferentServer_IsRefused()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        var (fork, target) = (await fixture.PositionAsync(), await fixture.GetTargetAsync());
        await fixture.Servers.Lab.StopAsync(1, Cancellation);
        await fixture.Servers.Lab.StartAsync(1, Cancellation);
        Primacy.Repair.RepairTarget[] others =
        [
            target,
            await fixture.GetTargetAsync() with
            {
                System = new SystemIdentifier(1),
            },
            await fixture.GetTargetAsync() with
            {
                Timeline = new TimelineId(7),
            },
        ];
        string[] words = ["it was started at", "it has the system identifier", "it is on timeline 1, expected 7"];

        foreach (var (other, word) in others.Zip(words))
        {
            var start = Assert.IsType<RecordingStart.Refused>(
                await fixture.Recorder.StartAsync(other, fork, Cancellation)
            );
            Assert.Contains(word, start.Reason, StringComparison.Ordinal);
        }
        Assert.False(Directory.Exists(fixture.Root));
    }

    [Fact]
    public async Task Recording_SecondOfSameBranch_HasOwnDirectory()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        var (fork, target) = (await fixture.PositionAsync(), await fixture.GetTargetAsync());
        await fixture.WriteAsync(10);

        var availability = Assert.IsType<Primacy.Repair.ActionAvailability.Possible>(
            await fixture.Recorder.CheckAvailabilityAsync(target, fork, Cancellation)
        );
        var again = await fixture.Recorder.CheckAvailabilityAsync(target, fork, Cancellation);
        await using var first = await fixture.RecordAsync(fork);
        await using var second = await fixture.RecordAsync(fork);

        Assert.Equal(availability, again);
        Assert.Contains(fixture.Root, availability.Description, StringComparison.Ordinal);
        Assert.Equal($"{first.Directory}-2", second.Directory);
        await LabPolling.UntilAsync(async () =>
            await fixture.Servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_replication") == "2"
        );
    }

    static string? State(IBranchRecording recording)
    {
        var manifest = File.ReadAllText(Path.Combine(recording.Directory, BranchManifest.FileName));
        return JsonDocument.Parse(manifest).RootElement.GetProperty("state").GetString();
    }

    static Task<string> WaitingAsync(WalEvidenceLab servers) =>
        servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
}

/// <summary>Real servers, the first of which is the loser, and a recorder of its branch.</summary>
internal sealed class BranchRecorderLab : IAsyncDisposable
{
    readonly TemporaryDirectory _state = new();

    BranchRecorderLab(WalEvidenceLab servers) => Servers = servers;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public WalEvidenceLab Servers { get; }

    public string Root => _state["branches"];

    public BranchRecorder Recorder =>
        new(
            _ => WalEvidenceLab.Settings(Servers.Lab, 1),
            Root,
            TimeProvider.System,
            new LogLines(ServiceLog.Current.Add)
        );

    public LabInstance Loser => Servers.Lab.Instances[0];

    /// <summary>Starts a lab that retains its segments, so that the recorded ones can be compared with them.</summary>
    public static async Task<BranchRecorderLab> StartAsync(int? major = null, int instances = 1) =>
        new(await WalEvidenceLab.StartAsync(major, instances, segmentMebibytes: 16));

    /// <summary>Identifies the server as a plan does.</summary>
    public async Task<RepairTarget> GetTargetAsync()
    {
        await using var probe = ProbeExtensions.Of(WalEvidenceLab.Settings(Servers.Lab, 1));
        var state = await probe.ObserveStateAsync();
        return new RepairTarget(
            "orders",
            WalEvidenceLab.Id(1),
            Loser.Host,
            Loser.RealPort,
            state.System,
            Assert.NotNull(state.Timeline),
            state.StartedAt
        );
    }

    /// <summary>Returns the flushed end of WAL.</summary>
    public async Task<Lsn> PositionAsync() =>
        Lsn.Parse(await Servers.QueryAsync(1, "SELECT pg_current_wal_flush_lsn()::text"));

    public async Task<IBranchRecording> RecordAsync(Lsn fork) =>
        Assert
            .IsType<RecordingStart.Started>(await Recorder.StartAsync(await GetTargetAsync(), fork, Cancellation))
            .Recording;

    /// <summary>Writes enough to fill segments.</summary>
    public Task WriteAsync(int rows) =>
        Servers.RunAsync(1, $"INSERT INTO t SELECT generate_series(1, {rows})", "CHECKPOINT");

    /// <summary>Compares the recorded files with the server's own, up to the end of the recording.</summary>
    public async Task AssertSameFilesAsync(IBranchRecording recording, Lsn upTo)
    {
        const ulong SegmentBytes = 16 << 20;
        var files = Directory.GetFiles(recording.Directory, "0000*").Where(file => !file.EndsWith(".history")).Order();
        Assert.NotEmpty(files);
        foreach (var file in files)
        {
            var name = Path.GetFileName(file)[..24];
            var isOpen = file.Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal);
            var ours = SegmentFileTests.Read(file);
            var theirs = await File.ReadAllBytesAsync(Path.Combine(Loser.DataDirectory, "pg_wal", name), Cancellation);
            var length = isOpen ? (int)(upTo.Value % SegmentBytes) : (int)SegmentBytes;
            Assert.Equal((int)SegmentBytes, ours.Length);
            Assert.True(ours.AsSpan(0, length).SequenceEqual(theirs.AsSpan(0, length)), $"{name} differs");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Servers.DisposeAsync();
        _state.Dispose();
    }
}
