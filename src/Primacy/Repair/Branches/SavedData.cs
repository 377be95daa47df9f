using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using Primacy.Monitoring;
using Primacy.RowComparison;
using Primacy.Rows;
using Primacy.Rows.Exporting;

namespace Primacy.Repair.Branches;

/// <summary>The rows and WAL in the state directory, as users fetch them.</summary>
internal sealed class SavedData(
    string stateDirectory,
    SplitStore store,
    ServerLookup lookup,
    DivergenceReader reader,
    TimeProvider time
)
{
    /// <summary>The directory of a download that has the rows of the servers that are diverged now.</summary>
    public const string Current = "current";

    static readonly string[] Kinds = ["rows", "branches", "splits"];

    /// <summary>Returns a warning if they take more space than is left on the disk or for splits.</summary>
    public string? FindShortage()
    {
        try
        {
            var (taken, limit) = (store.MeasureProtected(), store.Options.BytesMax);
            if (limit > 0 && taken > limit - taken)
                return $"Earlier splits take {taken >> 20} of the {limit >> 20} MiB in {store.Root}. Fetch them with "
                    + "'primacy divergence CLUSTER --export DIR' and delete them there, or raise 'maxMiB' of 'splits'.";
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
    /// exported for it, as the directory "current". If they do not fit, that has only the reason.
    /// </summary>
    public async Task WriteAsync(ClusterSnapshot snapshot, Stream output, CancellationToken cancellation)
    {
        var current = Path.Combine(stateDirectory, "splits", $".download-{Guid.NewGuid():N}", "rows");
        try
        {
            var failure = await TryExportAsync(snapshot, current, cancellation);
            await using var compressed = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true);
            // Not disposed after an error, so that a part of the archive does not look like the whole.
            var archive = new TarWriter(compressed, leaveOpen: true);
            // An archive without any entry would not be valid.
            await archive.WriteEntryAsync(
                new PaxGlobalExtendedAttributesTarEntry([new("comment", snapshot.Cluster)]),
                cancellation
            );
            if (failure is { })
                await AddGapAsync(archive, failure, cancellation);
            else if (Directory.Exists(current))
                await AddAsync(archive, current, Current, cancellation);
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

    static async Task AddGapAsync(TarWriter archive, string gap, CancellationToken cancellation)
    {
        using var content = new MemoryStream(Encoding.UTF8.GetBytes($"{gap}\n"));
        var entry = new PaxTarEntry(TarEntryType.RegularFile, $"{Current}/{ExportDirectory.GapsFile}")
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
