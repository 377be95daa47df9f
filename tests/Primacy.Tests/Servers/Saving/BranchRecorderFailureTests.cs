using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>Recordings that are cut short by a full disk, a killed process or an internal error.</summary>
public sealed class BranchRecorderFailureTests
{
    const int SegmentBytes = 16 << 20;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recording_ProcessKilled_FilesStayReadable()
    {
        await using var fixture = await BranchRecorderLab.StartAsync(WalDump.Exists ? WalDump.Major : null);
        var fork = await fixture.PositionAsync();
        using var state = new TemporaryDirectory();
        using var child = await StartAsync(fixture, fork, state.Path);
        var directory = await child.StandardOutput.ReadLineAsync(Cancellation);
        await fixture.WriteAsync(600_000);
        var written = await fixture.PositionAsync();
        // The recording lags behind the server, and there is a moment without a partial file between two segments.
        var name =
            WalSegmentWriter.GetFileName(new TimelineId(1), written, SegmentBytes) + WalSegmentWriter.PartialSuffix;
        var last = new FileInfo(Path.Combine(directory!, name));
        await LabPolling.UntilAsync(() =>
        {
            last.Refresh();
            return Task.FromResult(last is { Exists: true, Length: SegmentBytes });
        });

        child.Kill();
        await child.WaitForExitAsync(Cancellation);

        var whole = Directory
            .GetFiles(directory!, "0000*")
            .Where(file => Path.GetExtension(file) is "" or ".zst")
            .ToArray();
        Assert.NotEmpty(whole);
        foreach (var file in whole)
        {
            var theirs = Path.Combine(fixture.Loser.DataDirectory, "pg_wal", Path.GetFileName(file)[..24]);
            Assert.Equal(await File.ReadAllBytesAsync(theirs, Cancellation), SegmentFileTests.Read(file));
        }
        var partial = Assert.Single(Directory.GetFiles(directory!, "*.partial"));
        Assert.Equal(SegmentBytes, new FileInfo(partial).Length);
        if (WalDump.Exists)
            Assert.NotEmpty(await WalDump.ReadAsync(directory!));
        Assert.True(written > fork);
    }

    [Fact]
    public async Task Recording_DiskFull_StopsWithReason()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        using var child = await StartAsync(fixture, await fixture.PositionAsync(), "/mnt", "112m");
        var directory = await child.StandardOutput.ReadLineAsync(Cancellation);
        await SkipIfMountForbiddenAsync(child, directory);
        await SplitRecorderTests.WriteNoiseAsync(fixture.Servers, 1, mebibytes: 96);

        var output = await child.StandardOutput.ReadToEndAsync(Cancellation);

        Assert.StartsWith($"{directory} cannot be written: ", output, StringComparison.Ordinal);
        Assert.EndsWith(
            " MiB free, of which 32 MiB are reserved for the journal.",
            output.Split('\n')[0],
            StringComparison.Ordinal
        );
        Assert.Contains("\"state\": \"incomplete\"", output, StringComparison.Ordinal);
        await child.WaitForExitAsync(Cancellation);
    }

    [Fact]
    public async Task Recording_DiskTooSmall_IsRefused()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        using var child = await StartAsync(fixture, await fixture.PositionAsync(), "/mnt", "20m");

        var output = await child.StandardOutput.ReadLineAsync(Cancellation);

        await SkipIfMountForbiddenAsync(child, output);
        Assert.StartsWith("The disk of /mnt has 20 MiB free, but the branch needs ", output, StringComparison.Ordinal);
        await child.WaitForExitAsync(Cancellation);
    }

    [Fact]
    public async Task Recording_UnexpectedError_IsReported()
    {
        await using var fixture = await BranchRecorderLab.StartAsync();
        var clock = new BrokenClock();
        var recorder = new BranchRecorder(
            _ => WalEvidenceLab.Settings(fixture.Servers.Lab, 1),
            fixture.Root,
            clock,
            NullLogger.Instance
        );
        var started = await recorder.StartAsync(
            await fixture.GetTargetAsync(),
            await fixture.PositionAsync(),
            Cancellation
        );
        await using var recording = Assert.IsType<RecordingStart.Started>(started).Recording;

        clock.IsBroken = true;
        await fixture.Servers.Lab.StopAsync(1, Cancellation);
        var end = await recording.CompleteAsync(null, Cancellation);

        Assert.Equal("The clock is broken.", end.Fault);
        Assert.Equal("The clock is broken.", recording.Fault);
    }

    static async Task SkipIfMountForbiddenAsync(Process child, string? output)
    {
        if (output is not null)
            return;
        var complaint = await child.StandardError.ReadToEndAsync(Cancellation);
        Assert.SkipWhen(
            complaint.Contains("unshare", StringComparison.Ordinal)
                || complaint.Contains("mount:", StringComparison.Ordinal),
            $"this machine allows no mount namespaces: {complaint}"
        );
        Assert.Equal("", complaint);
    }

    /// <summary>Starts a process that records, on a disk of its own if a size is given.</summary>
    static async Task<Process> StartAsync(BranchRecorderLab fixture, Lsn fork, string root, string? size = null)
    {
        var settings = WalEvidenceLab.Settings(fixture.Servers.Lab, 1);
        var argument = BranchRecorderProcess.Argument(settings, await fixture.GetTargetAsync(), fork, root);
        var mounted = $"mount -t tmpfs -o size={size} none /mnt && exec \"$0\" \"$@\"";
        string[] prefix = size is null ? [] : ["unshare", "-rm", "sh", "-c", mounted];
        return ChildProcess.Start(nameof(BranchRecorderProcess), argument, prefix);
    }

    sealed class BrokenClock : TimeProvider
    {
        public bool IsBroken { get; set; }

        public override DateTimeOffset GetUtcNow() =>
            IsBroken ? throw new InvalidOperationException("The clock is broken.") : base.GetUtcNow();
    }
}

/// <summary>
/// A child process that records a branch and prints its directory and result. It runs on one thread, since no other
/// thread may run code of a module that is being initialized.
/// </summary>
static class BranchRecorderProcess
{
    /// <summary>Encodes all settings in one argument.</summary>
    public static string Argument(ConnectionSettings server, RepairTarget loser, Lsn fork, string root) =>
        string.Join(
            '|',
            [
                root,
                server.Password!,
                .. new object[] { server.Port, loser.System, loser.Timeline, loser.StartedAt.UtcTicks, fork }.Select(
                    part => Convert.ToString(part, CultureInfo.InvariantCulture)!
                ),
            ]
        );

    public static void Run(string argument)
    {
        var parts = argument.Split('|');
        var port = int.Parse(parts[2], CultureInfo.InvariantCulture);
        var settings = ProbeExtensions.Settings(port) with
        {
            User = Primacy.Lab.LabCluster.MonitorRole,
            Password = parts[1],
        };
        var loser = new RepairTarget(
            "orders",
            WalEvidenceLab.Id(1),
            settings.Host,
            port,
            new SystemIdentifier(ulong.Parse(parts[3], CultureInfo.InvariantCulture)),
            new TimelineId(uint.Parse(parts[4], CultureInfo.InvariantCulture)),
            new DateTimeOffset(long.Parse(parts[5], CultureInfo.InvariantCulture), TimeSpan.Zero)
        );
        var recorder = new BranchRecorder(_ => settings, parts[0], TimeProvider.System, NullLogger.Instance);
        var start = recorder.StartAsync(loser, Lsn.Parse(parts[6]), CancellationToken.None).GetAwaiter().GetResult();
        if (start is not RecordingStart.Started { Recording: var recording })
        {
            Console.WriteLine(((RecordingStart.Refused)start).Reason);
            return;
        }
        Console.WriteLine(recording.Directory);
        var end = recording.CompleteAsync(null, CancellationToken.None).GetAwaiter().GetResult();
        Console.WriteLine(end.Fault ?? "complete");
        Console.WriteLine(File.ReadAllText(Path.Combine(recording.Directory, BranchManifest.FileName)));
    }
}
