using System.IO.Enumeration;
using Primacy.Evidence;
using Primacy.Topology;

namespace Primacy.Repair.Branches;

/// <summary>Settings for the data that is saved during a split.</summary>
internal sealed record SplitOptions
{
    /// <summary>The disk space for all clusters together; 0 saves nothing.</summary>
    public long BytesMax { get; init; } = 2L << 30;

    /// <summary>True if the changed rows are saved in addition to WAL; null to save them under protect.</summary>
    public bool? ExportsRows { get; init; }
}

/// <summary>
/// The directory for the WAL and rows that are saved during splits. Unlike the branches that repairs keep, they are
/// written without an approval, and are therefore limited in size and age.
/// </summary>
/// <param name="stateDirectory">The state directory, which also contains the journal and the kept branches.</param>
internal sealed class SplitStore(string stateDirectory, SplitOptions options)
{
    public static readonly TimeSpan Retention = TimeSpan.FromDays(7);

    readonly Lock _gate = new();

    public string Root { get; } = Path.Combine(Path.GetFullPath(stateDirectory), "splits");

    public SplitOptions Options => options;

    public string GetDirectory(string cluster) => Path.Combine(Root, BranchDirectory.Sanitize(cluster));

    /// <summary>Creates a file if there is space for it.</summary>
    /// <exception cref="BranchStorageException">There is none.</exception>
    public void Allocate(long bytes, Action create)
    {
        lock (_gate)
        {
            EnsureSpace(bytes);
            create();
        }
    }

    /// <summary>
    /// Checks that more bytes fit. As much as is used has to stay free, so that a repair can still keep its branch.
    /// </summary>
    /// <exception cref="BranchStorageException">They do not fit.</exception>
    public void EnsureSpace(long bytes)
    {
        var (used, free) = BranchStorageException.Wrap(
            Root,
            () => (Measure(Root) + bytes, new DriveInfo(stateDirectory).AvailableFreeSpace - bytes)
        );
        if (used > options.BytesMax)
            throw new BranchStorageException(
                $"{Root} is limited to {options.BytesMax >> 20} MiB. "
                    + "Delete what is no longer needed there, or raise 'maxMiB' of 'splits'."
            );
        if (free < used + (long)WalSegmentWriter.ReserveBytes)
            throw new BranchStorageException(
                $"The rest of the disk of {Root} is reserved for the journal and for repairs."
            );
    }

    /// <summary>
    /// Returns what is recorded of a postmaster. Recordings of its predecessors do not count: it may have been rewound.
    /// </summary>
    public RecordedWal Find(InstanceId instance, WalServerInfo server) =>
        new(FindSegments(instance, server, withPartial: false), server.SegmentBytes);

    /// <summary>Returns the recorded files of a postmaster, by the position of their start.</summary>
    /// <param name="withPartial">True to include the last segment of a recording, which ends with zeros.</param>
    public Dictionary<Lsn, string> FindSegments(InstanceId instance, WalServerInfo server, bool withPartial)
    {
        var segments = new Dictionary<Lsn, string>();
        try
        {
            // A later recording has more of a segment than the one that it continues.
            var files =
                from directory in List(Root).SelectMany(List)
                let manifest = BranchDirectory.ReadManifest(directory)
                where
                    manifest is not null
                    && (manifest.Instance, manifest.SystemIdentifier, manifest.ServerStartedAt, manifest.Timeline)
                        == (instance.Name, server.System, server.StartedAt, server.Timeline?.Value)
                from file in Directory.GetFiles(directory)
                orderby Path.HasExtension(file) descending, manifest.BeganAt
                select file;
            foreach (var file in files)
            {
                var name = withPartial ? Path.GetFileNameWithoutExtension(file) : Path.GetFileName(file);
                if (WalSegmentWriter.ParseFileName(name, server.SegmentBytes) is { } start)
                    segments[start] = file;
            }
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // Other users than that of the service read from the servers only.
        }
        return segments;
    }

    /// <summary>Deletes what was last written before the retention time, except for clusters that are split.</summary>
    /// <exception cref="IOException">A directory cannot be deleted.</exception>
    public void DeleteExpired(DateTimeOffset now, IEnumerable<string> splitClusters)
    {
        foreach (var directory in List(Root).Except(splitClusters.Select(GetDirectory)).SelectMany(List))
        {
            if (now - Directory.GetLastWriteTimeUtc(directory) > Retention)
                Directory.Delete(directory, recursive: true);
        }
    }

    public static string[] List(string directory) =>
        Directory.Exists(directory) ? Directory.GetDirectories(directory) : [];

    public static long Measure(string directory) =>
        Directory.Exists(directory)
            ? new FileSystemEnumerable<long>(
                directory,
                (ref entry) => entry.IsDirectory ? 0 : entry.Length,
                new EnumerationOptions { RecurseSubdirectories = true }
            ).Sum()
            : 0;
}
