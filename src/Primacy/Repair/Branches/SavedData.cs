using System.Formats.Tar;
using System.IO.Compression;
using Primacy.Monitoring;
using Primacy.RowComparison;
using Primacy.Rows;

namespace Primacy.Repair.Branches;

/// <summary>The rows and WAL in the state directory, as users fetch them.</summary>
internal sealed class SavedData(string stateDirectory, ServerLookup lookup, DivergenceReader reader, TimeProvider time)
{
    static readonly string[] Kinds = ["rows", "branches", "splits"];

    /// <summary>Returns a warning if they take more space than is left; otherwise null.</summary>
    public string? FindShortage()
    {
        try
        {
            var used = Kinds.Sum(kind => SplitStore.Measure(Path.Combine(stateDirectory, kind)));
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
    /// exported for it, as the directory "current".
    /// </summary>
    /// <exception cref="BranchStorageException">That export does not fit. Nothing was written.</exception>
    public async Task WriteAsync(ClusterSnapshot snapshot, Stream output, CancellationToken cancellation)
    {
        var current = Path.Combine(stateDirectory, "splits", $".download-{Guid.NewGuid():N}", "rows");
        try
        {
            var hasCurrent = await ExportAsync(snapshot, current, cancellation);
            await using var compressed = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true);
            // Not disposed after an error, so that a part of the archive does not look like the whole.
            var archive = new TarWriter(compressed, leaveOpen: true);
            // An archive without any entry would not be valid.
            await archive.WriteEntryAsync(
                new PaxGlobalExtendedAttributesTarEntry([new("comment", snapshot.Cluster)]),
                cancellation
            );
            if (hasCurrent)
                await AddAsync(archive, current, "current", cancellation);
            var cluster = BranchDirectory.Sanitize(snapshot.Cluster);
            foreach (var kind in Kinds)
            {
                var saved = SplitStore.List(Path.Combine(stateDirectory, kind, cluster));
                foreach (var path in saved.Where(one => Path.GetExtension(one) != WalSegmentWriter.PartialSuffix))
                    await AddAsync(archive, path, $"{kind}/{Path.GetFileName(path)}", cancellation);
            }
            await archive.DisposeAsync();
        }
        finally
        {
            LoserRowExport.TryDelete(Path.GetDirectoryName(current)!);
        }
    }

    async Task<bool> ExportAsync(ClusterSnapshot snapshot, string path, CancellationToken cancellation)
    {
        var sides = (
            from name in DivergedServers.Of(snapshot.View)
            let server = lookup.FindInstance(snapshot.Cluster, name)
            where server is not null
            select (name, server.Connection)
        ).ToArray();
        if (sides.Length < 2)
            return false;
        await SplitRowExport.WriteAsync(
            path,
            async (files, stop) => (await reader.ReadAsync(sides, files, stop)).WithGapsOf(snapshot.View),
            () => LoserRowExport.EnsureSpace(stateDirectory),
            time,
            cancellation
        );
        return true;
    }

    /// <summary>
    /// Opens all files first: during a split, an export may be deleted for a newer one at any moment.
    /// </summary>
    static async Task AddAsync(TarWriter archive, string directory, string name, CancellationToken cancellation)
    {
        List<FileStream> files = [];
        try
        {
            var paths = Directory.GetFiles(directory, "*", SearchOption.AllDirectories);
            foreach (var path in paths.Where(one => Path.GetExtension(one) != ".new"))
                files.Add(new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete));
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
        }
        catch (DirectoryNotFoundException)
        {
            // It was replaced, and "current" is newer.
        }
        finally
        {
            foreach (var file in files)
                await file.DisposeAsync();
        }
    }
}
