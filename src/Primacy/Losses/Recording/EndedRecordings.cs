using System.Collections.Concurrent;
using Primacy.Ledger;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Losses.Recording;

/// <summary>
/// Carries out what <see cref="RecordingPolicy"/> decides about the recordings that have ended. An HA manager may have
/// rewound their server without a warning, and then its last commits are nowhere else.
/// </summary>
internal sealed partial class EndedRecordings(
    SnapshotFeed feed,
    IServerLookup lookup,
    LossRegistry losses,
    SplitStore store,
    CopyCatalog catalog,
    FindSavingPolicy saving,
    FindEarlierWal findEarlier,
    UnreplicatedWalTracker unreplicated,
    TimeProvider time,
    ILogger<EndedRecordings> logger
)
{
    static readonly TimeSpan RetryPauseMin = TimeSpan.FromSeconds(1);
    static readonly TimeSpan RetryPauseMax = TimeSpan.FromMinutes(10);

    /// <summary>An interrupted decoding is repeated until its pause is this long. Then its result stays.</summary>
    static readonly TimeSpan InterruptedPauseMax = TimeSpan.FromMinutes(2);

    /// <summary>The clusters with a recording that may need a step.</summary>
    readonly ConcurrentDictionary<string, bool> _due = new();

    readonly ConcurrentDictionary<string, bool> _unclosed = new();

    readonly Dictionary<string, (long At, TimeSpan Pause)> _failures = [];

    /// <summary>Has the recordings of a cluster checked again, because they or its ledger have changed.</summary>
    public void Add(string cluster) => _due[cluster] = true;

    /// <summary>Takes over a recording that could not write its end to its manifest, as on a full disk.</summary>
    public void CloseLater(string path) => _unclosed[path] = true;

    /// <summary>Adds the recordings of an earlier process.</summary>
    public void AddStored()
    {
        foreach (var entry in store.Entries)
        {
            if (BranchDirectory.ReadManifest(entry) is { } manifest)
                Add(manifest.Cluster);
            else if (File.Exists(Path.Combine(entry, BranchManifest.FileName)))
                LogDamaged(entry);
        }
    }

    /// <summary>Checks whether a recording is about to add to the ledger.</summary>
    public bool IsPending(string cluster) =>
        feed.Newest.GetValueOrDefault(cluster) is { View.Primaries.Count: > 0 } snapshot
        && (
            snapshot.Branches.WaitingSince is not null
            || List(snapshot)
                .Where(one =>
                    one.Manifest.FindPrimary(snapshot.View) is null && !catalog.Obstacles.ContainsKey(one.Path)
                )
                .Any(one => Decide(one.Path, one.Manifest, snapshot) is RecordingStep.Survey or RecordingStep.Decode)
        );

    /// <summary>Checks for a recording of a loss that has ended, and is still to be searched for damage.</summary>
    public bool HasUnread(string cluster, Loss loss) =>
        feed.Newest.GetValueOrDefault(cluster) is { } snapshot
        && List(snapshot)
            .Exists(one =>
                one.Manifest is { State: not BranchManifest.Recording, LastCommit: null }
                && one.Manifest.FindPrimary(snapshot.View) is null
                && !catalog.Obstacles.ContainsKey(one.Path)
                && CopyCatalog.ReadWal(one.Path, one.Manifest).IsOf(loss)
            );

    /// <summary>Takes the next step for each recording, one at a time, because decoding takes much memory.</summary>
    public async Task ProcessAsync(CancellationToken cancellation)
    {
        foreach (var cluster in _due.Keys)
        {
            if (feed.Newest.GetValueOrDefault(cluster) is not { IsComplete: true, View.Primaries.Count: > 0 } snapshot)
                continue;
            _due.TryRemove(cluster, out _);
            foreach (var (path, _) in List(snapshot))
            {
                if (!await TryFinishAsync(path, feed.NewestOf(snapshot), cancellation))
                    Add(cluster);
            }
        }
    }

    List<(string Path, BranchManifest Manifest)> List(ClusterSnapshot snapshot) =>
        [
            .. from entry in SplitStore.List(store.GetDirectory(snapshot.Cluster))
            let manifest = BranchDirectory.ReadManifest(entry)
            where manifest?.Cluster == snapshot.Cluster && manifest.SystemIdentifier == $"{snapshot.View.System}"
            select (entry, manifest),
        ];

    async Task<bool> TryFinishAsync(string path, ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        if (_failures.TryGetValue(path, out var failure) && time.GetElapsedTime(failure.At) < failure.Pause)
            return false;
        try
        {
            if (_unclosed.ContainsKey(path))
            {
                BranchDirectory.Close(path, "The end of the recording could not be written.", time.GetUtcNow());
                _unclosed.TryRemove(path, out _);
                catalog.Obstacles.TryRemove(path, out _);
                _failures.Remove(path);
            }
            // A recording in progress is added when it ends.
            return BranchDirectory.ReadManifest(path) is not { State: not BranchManifest.Recording } manifest
                || await StepAsync(path, manifest, snapshot, cancellation);
        }
        // Whatever has failed, the WAL is still there.
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            logger.LogIfDefect("Decoding a recording", fault);
            var pause = Math.Clamp(2 * failure.Pause.Ticks, RetryPauseMin.Ticks, RetryPauseMax.Ticks);
            _failures[path] = (time.GetTimestamp(), TimeSpan.FromTicks(pause));
            catalog.Obstacles[path] = $"Its rows were not decoded: {fault.Message}";
            LogFailed(path, fault.Message);
            return false;
        }
    }

    /// <summary>Returns false if a further step may follow.</summary>
    async Task<bool> StepAsync(
        string path,
        BranchManifest manifest,
        ClusterSnapshot snapshot,
        CancellationToken cancellation
    )
    {
        if (manifest.FindPrimary(snapshot.View) is { } own)
            return manifest is { Spare: true, Precaution: false } || TryRelease(path, manifest, snapshot, own);
        switch (Decide(path, manifest, snapshot))
        {
            case RecordingStep.Survey when !List(snapshot).Exists(one => Continues(one.Manifest)):
                var surveyed = new RecordingDecoder(path).Survey(cancellation);
                BranchDirectory.WriteManifest(path, surveyed);
                return await StepAsync(path, surveyed, snapshot, cancellation);
            case RecordingStep.Decode:
                await DecodeAsync(path, manifest, snapshot, cancellation);
                return false;
            case RecordingStep.Release:
                // The ledger gets the proof before the WAL goes.
                catalog.Synchronize(snapshot.Cluster);
                Release(path, manifest);
                return true;
            case RecordingStep.Keep:
                catalog.Synchronize(snapshot.Cluster);
                return true;
            default:
                return false;
        }

        bool Continues(BranchManifest other) =>
            other.State is BranchManifest.Recording && other.ServerStartedAt == manifest.ServerStartedAt;
    }

    RecordingStep Decide(string path, BranchManifest manifest, ClusterSnapshot snapshot)
    {
        var decoded = Path.Combine(path, SplitStore.DecodedRows);
        var fork = manifest.DecodedFor ?? ExportSummary.Read(decoded)?.Sides.FirstOrDefault()?.Fork;
        return RecordingPolicy.Decide(
            CopyCatalog.ReadWal(path, manifest),
            new(
                saving(snapshot.Cluster).SavesRows,
                manifest.Spare || Directory.Exists(decoded),
                fork is null ? null : Lsn.Parse(fork)
            ),
            losses.LedgerOf(snapshot.Cluster).Losses,
            snapshot.View,
            snapshot.Branches
        );
    }

    void Release(string path, BranchManifest manifest)
    {
        if (manifest.Precaution)
        {
            store.Delete(path);
            LogEmpty(manifest.Cluster, manifest.Instance, manifest.HeldUpTo, manifest.Why);
        }
        else if (!manifest.Spare)
            BranchDirectory.WriteManifest(path, manifest with { Spare = true });
    }

    /// <summary>Gives up the recording of a server that is still a primary; false while its WAL may be lost.</summary>
    bool TryRelease(string path, BranchManifest manifest, ClusterSnapshot snapshot, Member own)
    {
        // The view may not show yet that the server has shut down.
        var isOutdated = manifest.State is BranchManifest.Complete && own.KnownStart == manifest.ServerStartedAt;
        var isNeeded = CopyPolicy.IsNeeded(
            [CopyCatalog.ReadWal(path, manifest)],
            losses.LedgerOf(snapshot.Cluster).Losses
        );
        if (isOutdated || isNeeded || snapshot.Branches is not { Undisputed: not null, WaitingSince: null })
            return false;
        if (
            !manifest.Precaution
            || !saving(manifest.Cluster).RecordsUnreplicatedWal
            || snapshot.View.Members.Count == 1
        )
            BranchDirectory.WriteManifest(path, manifest with { Spare = true });
        else if (unreplicated.Find(manifest.Cluster, own) is { IsReplicated: true })
            store.Delete(path);
        else
        {
            // While one member stays down, WAL that the others have must not keep newer WAL from being recorded.
            if (!manifest.Spare && unreplicated.Find(manifest.Cluster, own)?.SharedTo >= Lsn.Parse(manifest.HeldUpTo))
                BranchDirectory.WriteManifest(path, manifest with { Spare = true });
            return false;
        }
        return true;
    }

    async Task DecodeAsync(
        string path,
        BranchManifest manifest,
        ClusterSnapshot snapshot,
        CancellationToken cancellation
    )
    {
        var (wal, target) = (CopyCatalog.ReadWal(path, manifest), Path.Combine(path, SplitStore.DecodedRows));
        if (
            CopyPolicy.FindNearestPrimary(wal.Lineage, snapshot.View) is not { } primary
            || lookup.FindInstance(snapshot.Cluster, primary.Id) is not { Connection: var settings }
        )
            return;
        var entries = losses.LedgerOf(snapshot.Cluster).Losses;
        var fork = CopyPolicy.FindFork(wal, entries, snapshot.View);
        // The scripts for another fork go, so the WAL is the only copy again.
        BranchDirectory.WriteManifest(path, manifest with { Spare = false });
        SplitStore.TryDelete(target);
        catalog.Synchronize(snapshot.Cluster);
        var exporter = Exporter.OutsideBudget(target, store.Root, time) with { SpaceBytes = store.FindRoomToDecode() };
        var ofEntry = entries.LastOrDefault(one => one.Outcome is null && wal.IsOf(one))?.Fork;
        await using var earlier = findEarlier(manifest, path);
        var decoder = new RecordingDecoder(path) { EarlierWal = earlier.TryReadIntoAsync };
        var source = decoder.ToSource((primary.Id, settings), ofEntry, time, cancellation);
        await exporter.ExportAsync(source, cancellation);
        if (
            (source.Branch.Interruption ?? earlier.Interruption) is { } interruption
            && ExportSummary.Read(target) is not { Sides: [{ Databases: not null }] }
            && _failures.GetValueOrDefault(path).Pause < InterruptedPauseMax
        )
        {
            SplitStore.TryDelete(target);
            catalog.Synchronize(snapshot.Cluster);
            throw new IOException(interruption);
        }
        BranchDirectory.WriteManifest(path, manifest with { Spare = false, DecodedFor = fork?.ToString() });
        if (ExportSummary.Read(target) is { Sides: [{ Databases: not null }] })
            store.MarkExported(manifest);
        catalog.Obstacles.TryRemove(path, out _);
        _failures.Remove(path);
        catalog.Synchronize(snapshot.Cluster);
        LogExported(manifest.Cluster, manifest.Instance, target);
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: the recording of {Instance} has no lost commit up to {End}, and was deleted. {Reason}"
    )]
    partial void LogEmpty(string cluster, string instance, string end, string reason);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: the last changes of {Instance} are in {Directory}"
    )]
    partial void LogExported(string cluster, string instance, string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Decoding the WAL in {Directory} failed, will retry: {Reason}")]
    partial void LogFailed(string directory, string reason);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "The manifest of {Directory} is damaged, so its WAL is neither decoded nor deleted"
    )]
    partial void LogDamaged(string directory);
}
