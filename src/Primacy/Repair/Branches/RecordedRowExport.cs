using System.Collections.Concurrent;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Rows.Decoding;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair.Branches;

/// <summary>
/// Decodes the recording of a primary that has stopped during a split. Its HA manager may have rewound it without a
/// warning, and then its last commits are nowhere else.
/// </summary>
internal sealed partial class RecordedRowExport(
    SnapshotFeed feed,
    ServerLookup lookup,
    SplitStore store,
    SplitRowExport rows,
    TimeProvider time,
    ILogger<RecordedRowExport> logger
)
{
    /// <summary>The subdirectory of a recording that gets its rows.</summary>
    const string DirectoryName = "rows";

    const int AttemptsMax = 30;

    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    /// <summary>The directories of ended recordings.</summary>
    readonly ConcurrentDictionary<string, (int Attempts, long At)> _waiting = new();

    /// <summary>Adds the directory of a recording that has ended.</summary>
    public void Add(string directory) => _waiting[directory] = (0, time.GetTimestamp());

    /// <summary>Adds the recordings that an earlier process has not decoded.</summary>
    public void AddUnfinished()
    {
        foreach (var directory in store.Entries.Where(one => !Directory.Exists(Path.Combine(one, DirectoryName))))
        {
            LoserRowExport.TryDelete(Path.Combine(directory, $"{DirectoryName}.partial"));
            Add(directory);
        }
    }

    /// <summary>Exports until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(PollInterval, time);
        while (await timer.WaitForNextTickAsync(cancellation))
        {
            foreach (var (directory, (attempts, at)) in _waiting)
            {
                if (attempts > 0 && time.GetElapsedTime(at) < RetryInterval)
                    continue;
                try
                {
                    if (await TryExportAsync(directory, cancellation))
                        _waiting.TryRemove(directory, out _);
                }
                // Whatever has failed, the WAL is still there.
                catch (Exception fault) when (!cancellation.IsCancellationRequested)
                {
                    _waiting[directory] = (attempts + 1, time.GetTimestamp());
                    if (
                        attempts < AttemptsMax
                        && fault is not (ExportException or BranchStorageException)
                        && ConnectionErrors.IsExpected(fault)
                    )
                        continue;
                    _waiting.TryRemove(directory, out _);
                    LogFailed(directory, fault.Message);
                }
            }
        }
    }

    /// <summary>Returns false if it has to wait for a primary that answers, or for the end of the split.</summary>
    async Task<bool> TryExportAsync(string directory, CancellationToken cancellation)
    {
        if (BranchDirectory.ReadManifest(directory) is not { Spare: false } manifest)
            return true;
        if (feed.Newest.GetValueOrDefault(manifest.Cluster) is not { View: { Primaries: [_, ..] } view } snapshot)
            return false;
        var instance = new InstanceId(manifest.Instance);
        var own = view.Primaries.FirstOrDefault(one =>
            one.Id == instance && one.State!.StartedAt == manifest.ServerStartedAt
        );
        if (own is not null)
        {
            // The view may not show yet that the server has shut down.
            if (
                manifest.Why == BranchManifest.CompleteReason
                || view.Primaries.Count > 1
                || snapshot.FindSplit() is { }
            )
                return false;
            BranchDirectory.WriteManifest(directory, manifest with { Spare = true });
            return true;
        }
        if (
            !rows.IsEnabled(manifest.Cluster)
            || view.Primaries[0].State!.System.ToString() != manifest.SystemIdentifier
            || lookup.FindInstance(manifest.Cluster, view.Primaries[0].Id) is not { } primary
        )
            return true;
        var (path, branch) = (Path.Combine(directory, DirectoryName), Open(directory, instance, manifest));
        string[] cutOff =
            manifest.Why == BranchManifest.CompleteReason
                ? []
                : [$"What {instance} committed after the end of its recording is missing. {manifest.Why}"];
        var result = await SplitRowExport.WriteAsync(
            path,
            async (files, stop) =>
                new()
                {
                    At = time.GetUtcNow(),
                    Sides = [],
                    Gaps =
                    [
                        .. await Task.Run(
                            () => branch.ExportAsync((view.Primaries[0].Id, primary.Connection), files, stop),
                            stop
                        ),
                        .. cutOff,
                    ],
                },
            () => store.EnsureSpace(0),
            time,
            cancellation
        );
        if (result.Gaps.Count == cutOff.Length)
            BranchDirectory.WriteManifest(directory, manifest with { Spare = true });
        LogExported(manifest.Cluster, instance, path);
        return true;
    }

    /// <summary>Includes the earlier recordings that this one continues.</summary>
    RecordedBranch Open(string directory, InstanceId instance, BranchManifest manifest)
    {
        var server = new WalServerInfo
        {
            StartedAt = manifest.ServerStartedAt,
            SegmentBytes = manifest.SegmentBytes,
            System = manifest.SystemIdentifier,
            Timeline = new TimelineId(manifest.Timeline),
            FlushedLsn = Lsn.Parse(manifest.HeldUpTo),
        };
        var segments = store.FindSegments(instance, server, withPartial: true);
        var (start, fork, size) = (Lsn.Parse(manifest.From), Lsn.Parse(manifest.Fork), manifest.SegmentBytes);
        while (
            start.Value + SplitRecording.SegmentsBeforeFork * size > fork.Value
            && segments.ContainsKey(new Lsn(start.Value - size))
        )
            start = new Lsn(start.Value - size);
        var history = Path.Combine(directory, HistoryFile.NameOf(new TimelineId(manifest.Timeline)));
        var switches = manifest.Timeline == 1 ? [] : HistoryFile.Read(File.ReadAllText(history));
        return new(new RecordedServer(instance, server, switches, new RecordedWal(segments, size), start), fork, time)
        {
            CountExported = at => rows.CountExported(manifest.Cluster, instance, at),
        };
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: the last changes of {Instance} are in {Directory}"
    )]
    partial void LogExported(string cluster, InstanceId instance, string directory);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "The rows in the WAL of {Directory} were not exported, and "
            + "need a backup to be read (docs/design/rows.md): {Reason}"
    )]
    partial void LogFailed(string directory, string reason);
}
