using System.Collections.Concurrent;
using System.IO.Enumeration;
using System.Text;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving.Copies;

/// <summary>Settings for the data that is saved during a split.</summary>
internal sealed record SplitOptions
{
    /// <summary>Of this, a cluster's share is three segments of the usual size.</summary>
    const long DefaultBytesPerCluster = 64 << 20;

    readonly long? _bytesMax;

    /// <summary>The disk space for all clusters together; 0 saves nothing. The default grows with a fleet.</summary>
    public long BytesMax
    {
        get => GetBytesMax(clusters: 1);
        init => _bytesMax = value;
    }

    /// <summary>True if the changed rows are saved in addition to WAL; null to save them except in observe.</summary>
    public bool? ExportsRows { get; init; }

    public long GetBytesMax(int clusters) => _bytesMax ?? Math.Max(2L << 30, clusters * DefaultBytesPerCluster);

    /// <param name="cluster">Null if it is no longer monitored.</param>
    public SavingPolicy PolicyOf(ClusterOptions? cluster) =>
        new(
            BytesMax > 0,
            ExportsRows ?? cluster?.Repair >= RepairMode.Propose,
            cluster?.Repair is RepairMode.Protect,
            cluster?.RepairOptions.AllowsCatchUp is true
        )
        {
            IsReadOnly =
                ExportsRows is not true
                && cluster is { Repair: RepairMode.Observe, RepairOptions.AllowsCatchUp: false },
        };
}

/// <summary>
/// The saved copies of all clusters, within one budget. What a repair keeps counts towards it, but is never
/// refused. What may be the only copy of rows is deleted last.
/// </summary>
/// <param name="stateDirectory">The state directory, which also contains the journal.</param>
internal sealed class SplitStore(string stateDirectory, SplitOptions options, TimeProvider time)
{
    /// <summary>The subdirectory of a recording that gets its rows.</summary>
    public const string DecodedRows = "rows";

    /// <summary>The size of a segment of WAL, unless a server shows another.</summary>
    const long UsualSegmentBytes = 16 << 20;

    /// <summary>The directories for the exports of repairs, their branches, and everything else.</summary>
    static readonly string[] Kinds = ["rows", "branches", "splits"];

    readonly Lock _gate = new();
    readonly DateTimeOffset _openedAt = time.GetUtcNow();

    /// <summary>The entries of earlier releases, which are outside of the budget; null until they are found.</summary>
    string[]? _inherited;

    public string Root { get; } = Path.Combine(Path.GetFullPath(stateDirectory), "splits");

    public SplitOptions Options => options;

    /// <summary>Returns the losses of all clusters. The last copy of an open one is never deleted.</summary>
    public Func<IEnumerable<Loss>> FindLosses { get; init; } = () => [];

    /// <summary>Returns the clusters that get a share of the budget.</summary>
    public Func<IEnumerable<string>> FindSharers { get; init; } = () => [];

    /// <summary>Returns the newest view of a cluster; null if there is none.</summary>
    public Func<string, ClusterView?> FindView { get; init; } = _ => null;

    /// <summary>The recordings of the service that are running.</summary>
    public ConcurrentDictionary<RepairTarget, IRunningRecording> Running { get; } = new();

    /// <summary>The budget for the present number of clusters.</summary>
    public long BytesMax => options.GetBytesMax(FindSharers().Count());

    /// <summary>The directories that were deleted for space, with merged rows or with the only copy of rows.</summary>
    public ConcurrentQueue<(string Path, EntryState State)> Displaced { get; } = new();

    /// <summary>The recordings and exports of all clusters, without those of repairs.</summary>
    public IEnumerable<string> Entries => ListEntries(Root);

    /// <summary>The recordings and exports of all clusters, including those of repairs.</summary>
    public IEnumerable<string> AllEntries => Roots.SelectMany(ListEntries);

    BudgetPolicy Budget => new([.. FindLosses()], time.GetUtcNow());

    string InheritedFile => Path.Combine(Root, ".inherited");

    IEnumerable<string> Roots => Kinds.Select(kind => Path.Combine(Path.GetFullPath(stateDirectory), kind));

    public string GetDirectory(string cluster) => Path.Combine(Root, BranchDirectory.Sanitize(cluster));

    /// <summary>Returns the name under which the store knows the cluster of a recording or an export.</summary>
    public static string ClusterOf(string entry) => Path.GetFileName(Path.GetDirectoryName(entry)) ?? "";

    /// <summary>Returns all recordings and finished exports of a cluster, with their names in a download.</summary>
    public IEnumerable<(string Name, string Path)> FindEntries(string cluster) =>
        from root in Roots
        from entry in List(Path.Combine(root, BranchDirectory.Sanitize(cluster)))
        where Path.GetExtension(entry) != WalSegmentWriter.PartialSuffix
        select ($"{Path.GetFileName(root)}/{Path.GetFileName(entry)}", entry);

    /// <summary>Returns the subdirectories; none if the directory is gone, as an export may be at any moment.</summary>
    public static string[] List(string directory)
    {
        try
        {
            return Directory.Exists(directory) ? Directory.GetDirectories(directory) : [];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    public static void TryDelete(string path)
    {
        try
        {
            Directory.Delete(path, recursive: true);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // An operator has moved it, or it stays as a second copy.
        }
    }

    /// <summary>
    /// Notes that the rows of a recording are exported, and with them those of its other copies. Copies of an earlier
    /// process stay: version 0.2 promised to keep the branch of a repair until a person deletes it.
    /// </summary>
    public void MarkExported(BranchManifest recording)
    {
        foreach (var (_, entry) in FindEntries(recording.Cluster))
        {
            if (
                BranchDirectory.ReadManifest(entry) is { State: not BranchManifest.Recording } copy
                && copy.IsOfSameBranch(recording)
                && (
                    copy.BeganAt == recording.BeganAt
                    || (recording.State is BranchManifest.Complete && copy.BeganAt >= _openedAt)
                )
            )
                BranchDirectory.WriteManifest(entry, copy with { Spare = true });
        }
    }

    /// <summary>Deletes a recording that has nothing which the cluster lacks.</summary>
    public void Delete(string entry)
    {
        lock (_gate)
            DeleteWal(entry);
    }

    /// <summary>Creates a file if there is space for it.</summary>
    /// <exception cref="BranchStorageException">There is none.</exception>
    public void Allocate(string cluster, long bytes, SpacePriority priority, Action create)
    {
        lock (_gate)
        {
            EnsureSpace(cluster, bytes, priority);
            create();
        }
    }

    /// <summary>Makes room for the data of a cluster, as <see cref="SharePolicy"/> decides.</summary>
    /// <exception cref="BranchStorageException">They do not fit.</exception>
    public void EnsureSpace(string cluster, long bytes, SpacePriority priority = SpacePriority.Rows)
    {
        lock (_gate)
        {
            SaveInherited();
            while (!HasSpace(bytes, priority) && BranchStorageException.Wrap(Root, TryFree)) { }
        }

        bool TryFree()
        {
            switch (ReadShares().Decide(BranchDirectory.Sanitize(cluster), bytes, priority))
            {
                case SpaceDecision.Refuse(var reason):
                    throw new BranchStorageException(reason);
                case SpaceDecision.GiveWay(var entry):
                    GiveWay(entry.Path);
                    return true;
                case SpaceDecision.Delete(var entry, EntryState.Spare):
                    DeleteWal(entry.Path);
                    return true;
                case SpaceDecision.Delete(var entry, var state):
                    Directory.Delete(entry.Path, recursive: true);
                    Displaced.Enqueue((entry.Path, state));
                    return true;
                default:
                    return false;
            }
        }
    }

    /// <summary>Returns why the disk can take no export; null if it can. It lists no directory.</summary>
    public string? FindDiskFault()
    {
        try
        {
            return MeasureFree(stateDirectory) == 0
                ? $"The disk of {stateDirectory} is too full to save lost rows. Free space there, or enlarge it."
                : null;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return $"The disk of {stateDirectory} cannot be used: {fault.Message}";
        }
    }

    /// <summary>Checks whether a file fits without any deletion.</summary>
    public bool HasSpace(long bytes, SpacePriority priority) =>
        BranchStorageException.Wrap(Root, MeasureSpace).Fits(bytes, priority);

    /// <summary>Reads all entries. Returns null if a directory was replaced meanwhile, or cannot be read.</summary>
    public SharePolicy? TryReadShares()
    {
        try
        {
            return ReadShares();
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or BranchStorageException)
        {
            return null;
        }
    }

    /// <summary>Returns why a cluster lacks the space to save its WAL; null if it does not.</summary>
    public string? FindShortage(string cluster, SharePolicy? shares)
    {
        if (options.BytesMax == 0)
            return null;
        foreach (var (_, recording) in Running)
        {
            if (recording is { IsReplicated: false, Shortage: { } shortage } && recording.Cluster == cluster)
                return shortage;
        }
        var view = FindView(cluster);
        var segment = view?.Members.Max(one => view.HistoryOf(one)?.WalFiles?.SegmentBytes);
        return shares?.FindShortage(BranchDirectory.Sanitize(cluster), (long?)segment ?? UsualSegmentBytes);
    }

    /// <summary>
    /// Returns the space for the exports of a recording. They leave half of the budget to further recordings, but get
    /// a quarter of it even if it is used up.
    /// </summary>
    public long FindRoomToDecode()
    {
        var ofBudget = Math.Max(BytesMax / 2 - MeasureCounted(), BytesMax / 4);
        return Math.Min(Math.Max(ofBudget, StoreSpace.DecodingBytesMin), MeasureFree(stateDirectory));
    }

    /// <summary>Returns the bytes of a disk that exports may fill. The rest is for the journal and for WAL.</summary>
    public static long MeasureFree(string directory) =>
        Math.Max(0, new DriveInfo(directory).AvailableFreeSpace - 2 * (long)WalSegmentWriter.ReserveBytes);

    /// <summary>Finds the entries of earlier releases: all that exist before this one has saved anything.</summary>
    public void FindInherited() =>
        _inherited = File.Exists(InheritedFile)
            ? [.. AllEntries.IntersectBy(File.ReadAllLines(InheritedFile), NameOf)]
            : [.. AllEntries];

    /// <summary>Returns the path of an entry within the state directory.</summary>
    public string NameOf(string entry) => Path.GetRelativePath(stateDirectory, entry);

    /// <summary>Deletes as much of an entry as its state allows, and returns that state and the freed bytes.</summary>
    /// <param name="isForced">True to delete also what may be the only copy, unless its loss is open.</param>
    public (EntryState State, long Bytes) Prune(string entry, bool isForced, bool isDryRun)
    {
        lock (_gate)
        {
            var state = Budget.StateOf(Read(entry));
            var isWhole = state is EntryState.Merged || (isForced && state is EntryState.Spare or EntryState.Unmerged);
            if (!isWhole && state is not EntryState.Spare)
                return (state, 0);
            var bytes = Measure(entry) - (isWhole ? 0 : List(entry).Sum(Measure));
            if (isDryRun)
                return (state, bytes);
            if (isWhole)
                Directory.Delete(entry, recursive: true);
            else
                DeleteWal(entry);
            return (state, bytes);
        }
    }

    /// <summary>Checks whether an entry has data of at least this age. One of unknown age has not.</summary>
    public bool IsOlderThan(string entry, TimeSpan age) => time.GetUtcNow() - Read(entry).At >= age;

    /// <summary>Returns the complete segments of a running server, and the WAL of its earlier postmasters.</summary>
    public SavedWal Find(InstanceId instance, WalServerInfo server) =>
        new(
            RecordedSegments.Find(SinceRevert(AllEntries, server), instance, server, withPartial: false),
            server.SegmentBytes
        )
        {
            Earlier = RecordedSegments.FindEarlier(AllEntries, instance, server),
        };

    /// <summary>Returns when a postmaster last went back to an earlier position; null if it never did.</summary>
    public DateTimeOffset? FindRevert(DateTimeOffset startedAt) =>
        FindLosses().Select(loss => loss.Branch.Revert).Where(one => one?.FormerStart == startedAt).Max(one => one?.At);

    /// <summary>Returns the segments that a new recording need not copy again. Spare WAL may go at any time.</summary>
    public HashSet<Lsn> FindLasting(InstanceId instance, WalServerInfo server) =>
        [
            .. RecordedSegments
                .Find(SinceRevert(Entries, server), instance, server, withPartial: false)
                .GroupBy(segment => Path.GetDirectoryName(segment.Value), segment => segment.Key)
                .Where(entry => entry.Key is { } directory && !IsSpare(directory))
                .SelectMany(starts => starts),
        ];

    /// <summary>Deletes spare WAL after the retention time.</summary>
    /// <exception cref="IOException">A directory cannot be deleted.</exception>
    public void DeleteExpired()
    {
        lock (_gate)
        {
            foreach (var entry in Entries.Where(entry => IsSpare(entry) && Budget.IsExpired(Read(entry))))
                DeleteWal(entry);
        }
    }

    /// <summary>Deletes the exports and downloads that an earlier process has not finished.</summary>
    public void DeleteUnfinished()
    {
        var exports = AllEntries
            .SelectMany(entry => new[] { entry, Path.Combine(entry, DecodedRows + WalSegmentWriter.PartialSuffix) })
            .Where(path => Path.GetExtension(path) == WalSegmentWriter.PartialSuffix && Directory.Exists(path));
        foreach (var path in exports.Concat(List(Root).Where(one => Path.GetFileName(one) is ['.', ..])))
            TryDelete(path);
    }

    /// <summary>Leaves out the directories of downloads.</summary>
    static IEnumerable<string> ListEntries(string root) =>
        List(root).Where(cluster => Path.GetFileName(cluster) is not ['.', ..]).SelectMany(List);

    public static long Measure(string directory) =>
        Directory.Exists(directory)
            ? new FileSystemEnumerable<long>(
                directory,
                (ref entry) => entry.IsDirectory ? 0 : entry.Length,
                new EnumerationOptions { RecurseSubdirectories = true }
            ).Sum()
            : 0;

    long MeasureCounted() => Roots.Sum(Measure) - (_inherited ?? []).Sum(Measure);

    void SaveInherited()
    {
        if (_inherited is null || File.Exists(InheritedFile))
            return;
        try
        {
            PrivateDirectory.Create(Root);
            DurableFile.Write(InheritedFile, Encoding.UTF8.GetBytes(string.Join('\n', _inherited.Select(NameOf))));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // The caller's own file fails in the same way.
        }
    }

    StoredEntry Read(string entry) =>
        new(entry, CopyCatalog.ReadEntry(entry), BranchDirectory.ReadManifest(entry)?.StateIn(entry))
        {
            IsExporting = List(entry)
                .Append(entry)
                .Any(one => Path.GetExtension(one) == WalSegmentWriter.PartialSuffix),
            IsLinked = new DirectoryInfo(entry) is { LinkTarget: not null } or { Parent.LinkTarget: not null },
            MayExpire =
                new DirectoryInfo(entry).Parent?.Parent?.FullName == Root && _inherited?.Contains(entry) is not true,
        };

    /// <summary>Leaves out what a postmaster has written before it was reverted.</summary>
    IEnumerable<string> SinceRevert(IEnumerable<string> entries, WalServerInfo server) =>
        FindRevert(server.StartedAt) is { } at
            ? entries.Where(one => BranchDirectory.ReadManifest(one)?.BeganAt >= at)
            : entries;

    static bool IsSpare(string entry) => BranchDirectory.ReadManifest(entry) is { Spare: true };

    /// <summary>Leaves the rows that were decoded from it. The manifest goes last, in case of a crash.</summary>
    static void DeleteWal(string entry)
    {
        foreach (var file in Directory.GetFiles(entry).OrderBy(one => Path.GetFileName(one) == BranchManifest.FileName))
            File.Delete(file);
        if (List(entry) is [])
            Directory.Delete(entry);
    }

    StoreSpace MeasureSpace() =>
        new(Path.GetFullPath(stateDirectory), BytesMax, MeasureCounted(), MeasureFree(stateDirectory));

    SharePolicy ReadShares()
    {
        List<Loss> losses = [.. FindLosses()];
        List<StoredEntry> entries = [.. AllEntries.Select(entry => ReadWithSize(entry, losses))];
        var sharers = FindSharers().Select(BranchDirectory.Sanitize).ToHashSet();
        return new(new(losses, time.GetUtcNow()), MeasureSpace(), entries, sharers);
    }

    StoredEntry ReadWithSize(string entry, List<Loss> losses)
    {
        var read = Read(entry) with { Cluster = ClusterOf(entry) };
        if (_inherited?.Contains(entry) is true)
            return read;
        read = read with { Bytes = Measure(entry), DecodedBytes = List(entry).Sum(Measure) };
        if (
            read.IsLinked
            || BranchDirectory.ReadManifest(entry) is not { Spare: false } manifest
            || FindView(manifest.Cluster) is not { } view
            || !CopyCatalog.ReadRecording(entry, manifest).CanGiveWay(view, losses)
        )
            return read;
        var running = FindRunning(entry);
        return read with
        {
            IsPrecaution = true,
            IsReplicated = running is { IsReplicated: true },
            YieldingBytes =
                running?.MeasureYielding()
                ?? (read.Recording is RecordingState.Streaming ? 0 : read.Bytes - read.DecodedBytes),
        };
    }

    IRunningRecording? FindRunning(string entry) => Running.Values.FirstOrDefault(one => one.Directory == entry);

    /// <summary>A recording that has ended loses its last segment, and has to be surveyed again.</summary>
    void GiveWay(string entry)
    {
        if (FindRunning(entry) is { } running)
        {
            running.GiveWay();
            return;
        }
        if (BranchDirectory.ReadManifest(entry) is not { } manifest)
            return;
        var segments = Directory
            .GetFiles(entry)
            .ToLookup(one => WalSegmentWriter.FindStart(one, manifest.SegmentBytes));
        if (segments.Max(one => one.Key) is not { } last || last <= Lsn.Parse(manifest.From))
        {
            DeleteWal(entry);
            return;
        }
        var end = Lsn.Min(last, Lsn.Parse(manifest.HeldUpTo));
        const string Why = "Its end was deleted for space, while the server still had those commits.";
        BranchDirectory.WriteManifest(entry, manifest with { HeldUpTo = $"{end}", LastCommit = null, Why = Why });
        foreach (var file in segments[last])
            File.Delete(file);
    }
}
