using System.Collections.Concurrent;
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
/// written without an approval, and are therefore limited in size. What may be the only copy of rows is deleted last.
/// </summary>
/// <param name="stateDirectory">The state directory, which also contains the journal and the kept branches.</param>
internal sealed class SplitStore(string stateDirectory, SplitOptions options, TimeProvider time)
{
    public static readonly TimeSpan Retention = TimeSpan.FromDays(7);

    readonly Lock _gate = new();

    public string Root { get; } = Path.Combine(Path.GetFullPath(stateDirectory), "splits");

    public SplitOptions Options => options;

    /// <summary>The directories that were deleted for space although they may have been the only copy.</summary>
    public ConcurrentQueue<string> Displaced { get; } = new();

    /// <summary>The recordings and exports of all clusters.</summary>
    public IEnumerable<string> Entries => List(Root).SelectMany(List);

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

    /// <summary>Makes room for more bytes: deletes spare WAL, and then what is older than the retention time.</summary>
    /// <exception cref="BranchStorageException">They do not fit.</exception>
    public void EnsureSpace(long bytes)
    {
        lock (_gate)
        {
            while (BranchStorageException.Wrap(Root, () => FindShortage(bytes)) is { } shortage)
            {
                if (!BranchStorageException.Wrap(Root, TryDeleteOldest))
                    throw new BranchStorageException(shortage);
            }
        }
    }

    /// <summary>Returns the number of bytes that a new split could not take over.</summary>
    public long MeasureProtected() =>
        Entries.Where(entry => !IsOld(entry)).Sum(entry => IsSpare(entry) ? List(entry).Sum(Measure) : Measure(entry));

    /// <summary>
    /// Returns what is recorded of a postmaster. Recordings of its predecessors do not count: it may have been rewound.
    /// </summary>
    public RecordedWal Find(InstanceId instance, WalServerInfo server) =>
        new(FindSegments(instance, server, withPartial: false), server.SegmentBytes);

    /// <summary>Returns where a new recording of a postmaster can continue. Spare WAL may go at any time.</summary>
    public Lsn? FindEnd(InstanceId instance, WalServerInfo server) =>
        FindSegments(instance, server, withPartial: false)
            .Where(segment => Path.GetDirectoryName(segment.Value) is { } entry && !IsSpare(entry))
            .Max(segment => (Lsn?)new Lsn(segment.Key.Value + server.SegmentBytes));

    /// <summary>Returns the recorded files of a postmaster, by the position of their start.</summary>
    /// <param name="withPartial">True to include the last segment of a recording, which ends with zeros.</param>
    public Dictionary<Lsn, string> FindSegments(InstanceId instance, WalServerInfo server, bool withPartial)
    {
        var segments = new Dictionary<Lsn, string>();
        try
        {
            // A later recording has more of a segment than the one that it continues.
            var files =
                from directory in Entries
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

    /// <summary>Deletes spare WAL and the remains of downloads after the retention time.</summary>
    /// <exception cref="IOException">A directory cannot be deleted.</exception>
    public void DeleteExpired()
    {
        lock (_gate)
        {
            foreach (var entry in Entries.Where(entry => IsOld(entry) && IsSpare(entry)))
                DeleteWal(entry);
            foreach (var download in List(Root).Where(one => Path.GetFileName(one) is ['.', ..] && IsOld(one)))
                Directory.Delete(download, recursive: true);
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

    static bool IsSpare(string entry) => BranchDirectory.ReadManifest(entry) is { Spare: true };

    /// <summary>Leaves the rows that were decoded from it. The manifest goes last, in case of a crash.</summary>
    static void DeleteWal(string entry)
    {
        foreach (var file in Directory.GetFiles(entry).OrderBy(one => Path.GetFileName(one) == BranchManifest.FileName))
            File.Delete(file);
        if (List(entry) is [])
            Directory.Delete(entry);
    }

    bool IsOld(string entry) =>
        time.GetUtcNow() - Directory.GetLastWriteTimeUtc(entry) > Retention
        && BranchDirectory.ReadManifest(entry) is not { State: BranchManifest.Recording };

    /// <summary>As much as is used has to stay free, so that a repair can still keep its branch.</summary>
    string? FindShortage(long bytes)
    {
        var (used, free) = (Measure(Root) + bytes, new DriveInfo(stateDirectory).AvailableFreeSpace - bytes);
        if (used > options.BytesMax)
            return $"{Root} is limited to {options.BytesMax >> 20} MiB. "
                + "Delete what is no longer needed there, or raise 'maxMiB' of 'splits'.";
        return free < used + (long)WalSegmentWriter.ReserveBytes
            ? $"The rest of the disk of {Root} is reserved for the journal and for repairs."
            : null;
    }

    bool TryDeleteOldest()
    {
        var entries = Entries.OrderBy(Directory.GetLastWriteTimeUtc).ToList();
        if (entries.Find(IsSpare) is { } spare)
        {
            DeleteWal(spare);
            return true;
        }
        if (entries.Find(IsOld) is not { } old)
            return false;
        Directory.Delete(old, recursive: true);
        Displaced.Enqueue(old);
        return true;
    }
}
