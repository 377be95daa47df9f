using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using Primacy.Analysis;
using Primacy.Losses.Copies;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.RowComparison;
using Primacy.Rows;
using Primacy.Rows.Exporting;
using Primacy.Topology;

namespace Primacy.Losses.Exporting;

/// <summary>The rows and WAL in the state directory, as users fetch them.</summary>
internal sealed class SavedData(
    string stateDirectory,
    SplitStore store,
    ServerLookup lookup,
    DivergenceReader reader,
    RecordedRowExport recordings,
    TimeProvider time
)
{
    /// <summary>The directory of a download that has the rows of the servers that are diverged now.</summary>
    public const string Current = "current";

    /// <summary>The file in a directory of a download that states why its scripts are not the ones to run.</summary>
    public const string StaleFile = "stale.txt";

    const int OpenAttemptsMax = 5;

    static readonly TimeSpan DecodingTimeout = TimeSpan.FromMinutes(1);
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Returns a warning if they take more space than is left on the disk or for splits.</summary>
    public string? FindShortage()
    {
        try
        {
            var (taken, limit) = (store.MeasureProtected(), store.Options.BytesMax);
            if (limit > 0 && taken > limit - taken)
                return $"Saved rows and WAL take {taken >> 20} of {limit >> 20} MiB in {stateDirectory}. "
                    + "Fetch them with 'primacy divergence CLUSTER --export DIR' and delete them there, "
                    + "or raise 'maxMiB' of 'splits'.";
            var used = store.MeasureAll();
            var free = new DriveInfo(stateDirectory).AvailableFreeSpace;
            return used <= free
                ? null
                : $"Saved rows and WAL take {used >> 20} MiB in {stateDirectory}, and {free >> 20} MiB are left. Fetch them "
                    + "with 'primacy divergence CLUSTER --export DIR' and delete them there, or enlarge the volume.";
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // A directory was replaced meanwhile. The next check measures again.
            return null;
        }
    }

    /// <summary>
    /// Writes all that is saved of a cluster as a compressed tar archive. If servers are diverged, their rows are
    /// exported for it, as the directory "current". If they do not fit, that has only the reason.
    /// </summary>
    public async Task WriteAsync(ClusterSnapshot snapshot, Stream output, CancellationToken cancellation)
    {
        var current = Path.Combine(stateDirectory, "splits", $".download-{Guid.NewGuid():N}", "rows");
        try
        {
            var failure = await TryExportAsync(snapshot, current, cancellation);
            if (!Directory.Exists(current))
                failure ??= await WaitForDecodingAsync(snapshot.Cluster, cancellation);
            await using var compressed = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true);
            // Not disposed after an error, so that a part of the archive does not look like the whole.
            var archive = new TarWriter(compressed, leaveOpen: true);
            // An archive without any entry would not be valid.
            await archive.WriteEntryAsync(
                new PaxGlobalExtendedAttributesTarEntry([new("comment", snapshot.Cluster)]),
                cancellation
            );
            if (failure is { })
                await AddTextAsync(archive, $"{Current}/{ExportDirectory.GapsFile}", failure, cancellation);
            else if (Directory.Exists(current))
                await AddAsync(archive, current, Current, cancellation);
            await AddSavedAsync(archive, snapshot.View, cancellation);
            await archive.DisposeAsync();
        }
        finally
        {
            LoserRowExport.TryDelete(Path.GetDirectoryName(current)!);
        }
    }

    async Task AddSavedAsync(TarWriter archive, ClusterView view, CancellationToken cancellation)
    {
        SavedSide[] saved = [.. store.FindExports(view.Cluster).SelectMany(export => export.Summary.Sides)];
        foreach (var (name, path) in store.FindEntries(view.Cluster))
        {
            // Nothing of it is lost so far.
            if (BranchDirectory.ReadManifest(path) is { Precaution: true } wal && wal.FindPrimary(view) is { })
                continue;
            var (staleness, failure) = (FindStaleness(path, saved, view), recordings.FindFailure(path));
            if (!await AddAsync(archive, path, name, cancellation))
                continue;
            if (staleness is { })
                await AddTextAsync(archive, $"{name}/{StaleFile}", staleness, cancellation);
            if (failure is { })
                await AddTextAsync(archive, $"{name}/{ExportDirectory.GapsFile}", failure, cancellation);
        }
    }

    /// <summary>Returns why an entry does not have the latest lost rows; null if it may have them.</summary>
    static string? FindStaleness(string entry, SavedSide[] all, ClusterView view)
    {
        var summary = SplitStore.FindExport(entry)?.Summary;
        if (summary is { Merged: true })
            return "Its transactions were merged.";
        foreach (var side in summary?.Sides ?? [])
        {
            if (all.Where(side.IsSameBranch).Max(one => (long?)one.Commits) is { } most && most > side.Commits)
                return $"It has {side.Commits} of the {most} saved transactions of {side.Instance}.";
        }
        // Rows are exported after the promotion that loses them.
        var rows = Path.Combine(entry, SplitStore.DecodedRows);
        var exportedAt = Directory.GetLastWriteTimeUtc(Directory.Exists(rows) ? rows : entry);
        var hasRows = Directory.Exists(rows) || BranchDirectory.ReadManifest(entry) is null;
        return hasRows && view.Primaries is [{ LastKnown.OtherRoleSeenAt: { } at } primary] && exportedAt < at
            ? $"It is from an incident before {primary.Id} became the primary at {HumanReadable.Utc(at)}."
            : null;
    }

    /// <summary>Returns a sentence if the rows of the last failover are not ready in time.</summary>
    async Task<string?> WaitForDecodingAsync(string cluster, CancellationToken cancellation)
    {
        var startedAt = time.GetTimestamp();
        while (recordings.IsPending(cluster))
        {
            if (time.GetElapsedTime(startedAt) > DecodingTimeout)
                return "The WAL of the former primary is not decoded yet. Repeat the export later.";
            await Task.Delay(PollInterval, time, cancellation);
        }
        return null;
    }

    static async Task AddTextAsync(TarWriter archive, string name, string text, CancellationToken cancellation)
    {
        using var content = new MemoryStream(Encoding.UTF8.GetBytes($"{text}\n"));
        var entry = new PaxTarEntry(TarEntryType.RegularFile, name)
        {
            DataStream = content,
            Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        };
        await archive.WriteEntryAsync(entry, cancellation);
    }

    /// <summary>Returns why the rows could not be written; null if they were, or if no servers are diverged.</summary>
    async Task<string?> TryExportAsync(ClusterSnapshot snapshot, string path, CancellationToken cancellation)
    {
        var sides = (
            from name in DivergedServers.Of(snapshot.View)
            let server = lookup.FindInstance(snapshot.Cluster, name)
            where server is not null
            select (name, server.Connection)
        ).ToArray();
        if (sides.Length < 2)
            return null;
        try
        {
            await SplitRowExport.WriteAsync(
                path,
                async (files, stop) => (await reader.ReadAsync(sides, files, stop)).WithGapsOf(snapshot.View),
                () => LoserRowExport.EnsureSpace(stateDirectory),
                time,
                cancellation
            );
            return null;
        }
        catch (Exception fault) when (fault is BranchStorageException or IOException or UnauthorizedAccessException)
        {
            return $"The current rows were not exported. {fault.Message}";
        }
    }

    /// <summary>
    /// Opens all files at once. At any moment, an export may be deleted for a newer one, and a segment be renamed.
    /// </summary>
    static List<FileStream> OpenAll(string directory)
    {
        for (var attempt = 1; Directory.Exists(directory); attempt++)
        {
            List<FileStream> files = [];
            try
            {
                var unfinished = Path.Combine(directory, SplitStore.DecodedRows + WalSegmentWriter.PartialSuffix);
                foreach (var path in Directory.GetFiles(directory, "*", SearchOption.AllDirectories))
                {
                    if (Path.GetExtension(path) != ".new" && !path.StartsWith(unfinished, StringComparison.Ordinal))
                        files.Add(new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete));
                }
                return files;
            }
            catch (IOException)
            {
                files.ForEach(file => file.Dispose());
                if (attempt == OpenAttemptsMax)
                    throw;
            }
        }
        return [];
    }

    /// <summary>Returns false if the directory is gone.</summary>
    static async Task<bool> AddAsync(TarWriter archive, string directory, string name, CancellationToken cancellation)
    {
        var files = OpenAll(directory);
        try
        {
            foreach (var file in files)
            {
                var path = $"{name}/{Path.GetRelativePath(directory, file.Name)}";
                var entry = new PaxTarEntry(TarEntryType.RegularFile, path)
                {
                    DataStream = file,
                    ModificationTime = File.GetLastWriteTimeUtc(file.SafeFileHandle),
                    Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                };
                await archive.WriteEntryAsync(entry, cancellation);
            }
            return files.Count > 0;
        }
        finally
        {
            foreach (var file in files)
                await file.DisposeAsync();
        }
    }
}
