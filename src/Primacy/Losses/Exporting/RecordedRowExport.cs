using System.Collections.Concurrent;
using Primacy.Evidence;
using Primacy.Losses.Copies;
using Primacy.Losses.Recording;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.RowComparison;
using Primacy.Rows.Decoding;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses.Exporting;

/// <summary>
/// Decodes the recording of a primary that another one has replaced. Its HA manager may have rewound it without a
/// warning, and then its last commits are nowhere else. Releases the recordings that turn out to be needless.
/// </summary>
internal sealed partial class RecordedRowExport(
    SnapshotFeed feed,
    ServerLookup lookup,
    SplitStore store,
    SplitRowExport rows,
    UnreplicatedWalTracker unreplicated,
    TimeProvider time,
    ILogger<RecordedRowExport> logger
)
{
    const int AttemptsMax = 30;

    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    /// <summary>The directories of ended recordings.</summary>
    readonly ConcurrentDictionary<string, (int Attempts, long At)> _waiting = new();

    readonly ConcurrentDictionary<string, string> _failures = new();

    /// <summary>Returns why the last attempt to decode a recording has failed; null if it has not.</summary>
    public string? FindFailure(string directory) => _failures.GetValueOrDefault(directory);

    /// <summary>Adds the directory of a recording that has ended.</summary>
    public void Add(string directory) => _waiting[directory] = (0, time.GetTimestamp());

    /// <summary>Adds the recordings that an earlier process has not decoded.</summary>
    public void AddUnfinished()
    {
        foreach (
            var directory in store.Entries.Where(one => !Directory.Exists(Path.Combine(one, SplitStore.DecodedRows)))
        )
        {
            LoserRowExport.TryDelete(Path.Combine(directory, $"{SplitStore.DecodedRows}.partial"));
            Add(directory);
        }
    }

    /// <summary>Checks whether a recording is about to yield the rows of a primary that was replaced.</summary>
    public bool IsPending(string cluster) =>
        rows.IsEnabled(cluster)
        && feed.Newest.GetValueOrDefault(cluster) is { View: { Primaries.Count: > 0 } view }
        && store.Entries.Any(entry =>
            BranchDirectory.ReadManifest(entry) is { Spare: false } manifest
            && manifest.Cluster == cluster
            && manifest.FindPrimary(view) is null
            && !_failures.ContainsKey(entry)
            && (manifest.State == BranchManifest.Recording || _waiting.ContainsKey(entry))
        );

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
                    _failures.TryRemove(directory, out _);
                    if (await TryExportAsync(directory, cancellation))
                        _waiting.TryRemove(directory, out _);
                }
                // Whatever has failed, the WAL is still there.
                catch (Exception fault) when (!cancellation.IsCancellationRequested)
                {
                    _failures[directory] = $"Its rows were not decoded: {fault.Message}";
                    _waiting[directory] = (attempts + 1, time.GetTimestamp());
                    if (
                        attempts < AttemptsMax
                        && (fault is BranchStorageException || ConnectionErrors.IsExpected(fault))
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
        if (manifest.FindPrimary(view) is { } own)
            return TryRelease(directory, manifest, snapshot, own);
        // The server itself may be a primary again, on the recorded branch.
        var kept = view.Primaries.FirstOrDefault(one => one.Id.Name != manifest.Instance, view.Primaries[0]);
        if (
            rows.IsEnabled(manifest.Cluster)
            && kept.State?.System.ToString() == manifest.SystemIdentifier
            && lookup.FindInstance(manifest.Cluster, kept.Id) is { } primary
        )
            await ExportAsync(directory, manifest, (kept.Id, primary.Connection), cancellation);
        return true;
    }

    /// <summary>Gives up the recording of a server that is still a primary; false while its WAL may be lost.</summary>
    bool TryRelease(string directory, BranchManifest manifest, ClusterSnapshot snapshot, Member own)
    {
        // The view may not show yet that the server has shut down.
        var isOutdated = manifest.Why == BranchManifest.CompleteReason && own.KnownStart == manifest.ServerStartedAt;
        if (isOutdated || snapshot.View.Primaries.Count > 1 || snapshot.FindSplit() is { })
            return false;
        if (!manifest.Precaution || !rows.IsEnabled(manifest.Cluster) || snapshot.View.Members.Count == 1)
            BranchDirectory.WriteManifest(directory, manifest with { Spare = true });
        else if (unreplicated.Find(manifest.Cluster, own) is { IsReplicated: true })
            store.Delete(directory);
        else
            return false;
        return true;
    }

    async Task ExportAsync(
        string directory,
        BranchManifest manifest,
        (InstanceId, ConnectionSettings) kept,
        CancellationToken cancellation
    )
    {
        var (path, instance) = (Path.Combine(directory, SplitStore.DecodedRows), new InstanceId(manifest.Instance));
        var (branch, endedAt) = Open(directory, instance, manifest);
        string[] cutOff =
            manifest.Why == BranchManifest.CompleteReason
                ? []
                : [$"What {instance} committed after the end of its recording is missing. {manifest.Why}"];
        var result = await SplitRowExport.WriteAsync(path, DecodeAsync, () => store.EnsureSpace(0), time, cancellation);
        if (manifest.Precaution && branch.IsEmpty)
        {
            Directory.Delete(path, recursive: true);
            store.Delete(directory);
            LogEmpty(manifest.Cluster, instance, manifest.HeldUpTo, manifest.Why);
            return;
        }
        if (result.Gaps.Count == cutOff.Length)
            store.MarkExported(manifest);
        LogExported(manifest.Cluster, instance, path);

        async Task<DataDivergence> DecodeAsync(ExportDirectory files, CancellationToken stop)
        {
            var decoded = await Task.Run(() => branch.ExportAsync(kept, files, stop), stop);
            SplitRowExport.DateScripts(files, endedAt, cutOff is [] ? null : "is from a recording that was cut off");
            return decoded with { At = endedAt, Gaps = [.. decoded.Gaps, .. cutOff] };
        }
    }

    /// <summary>Includes the earlier recordings that this one continues.</summary>
    (RecordedBranch Branch, DateTimeOffset EndedAt) Open(string directory, InstanceId instance, BranchManifest manifest)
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
        while (segments.TryGetValue(new Lsn(start.Value - size), out var file) && !Path.HasExtension(file))
            start = new Lsn(start.Value - size);
        var history = Path.Combine(directory, HistoryFile.NameOf(new TimelineId(manifest.Timeline)));
        var switches = manifest.Timeline == 1 ? [] : HistoryFile.Read(File.ReadAllText(history));
        var recorded = new RecordedServer(instance, server, switches, new RecordedWal(segments, size), start);
        var branch = new RecordedBranch(recorded, fork, time)
        {
            // Earlier releases have noted an unknown fork as the start.
            IsForkUnknown = manifest.ForkUnknown || manifest.Fork == manifest.From,
            CountExported = at => rows.CountExported(manifest.Cluster, instance, at),
        };
        return (
            branch,
            segments.Count > 0 ? File.GetLastWriteTimeUtc(segments[segments.Keys.Max()]) : manifest.WrittenAt
        );
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: the recording of {Instance} has no lost commit up to {End}, and was deleted. {Reason}"
    )]
    partial void LogEmpty(string cluster, InstanceId instance, string end, string reason);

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
