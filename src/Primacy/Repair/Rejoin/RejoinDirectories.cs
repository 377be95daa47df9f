using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Repair.Branches;

namespace Primacy.Repair.Rejoin;

/// <summary>
/// The directories of a rejoin. The new data directory is built beside the old one and then takes its name, so that an
/// interruption at any point leaves a complete one. Only incomplete copies are ever deleted.
/// </summary>
internal sealed partial class RejoinDirectories : IDisposable
{
    const string PartialEnding = ".partial";

    static readonly TimeSpan ProcessTimeout = TimeSpan.FromSeconds(10);

    readonly Action<string> _report;
    FileStream? _lock;

    public RejoinDirectories(string dataDirectory, Action<string> report, TimeProvider time)
    {
        // A link stays as it is, and the directory behind it is replaced on its own volume.
        Data = ResolveLinks(Path.GetFullPath(dataDirectory));
        Suffix = time.GetUtcNow().ToString("'.rejoin-'yyyyMMdd-HHmmss", CultureInfo.InvariantCulture);
        _report = report;
    }

    /// <summary>The data directory.</summary>
    public string Data { get; }

    /// <summary>The ending of all new names of this run.</summary>
    public string Suffix { get; }

    /// <summary>The name that the old data directory gets.</summary>
    public string Old => Data + Suffix;

    /// <summary>The new data directory while it is incomplete.</summary>
    public string Partial => Data + Suffix + PartialEnding;

    /// <summary>A complete new data directory that has not taken the name of the old one yet.</summary>
    public string Ready => $"{Data}.rejoin-ready";

    string Parent => Path.GetDirectoryName(Data)!;

    /// <summary>Returns the name of a new directory beside one that is outside of the data directory.</summary>
    public string NameBeside(string directory) => FormerSuffix().Replace(directory, "") + Suffix;

    /// <summary>Prevents a second run, and proves that this one can create directories.</summary>
    /// <exception cref="RejoinException">Another run is in progress, or the directory is not writable.</exception>
    public void Lock()
    {
        var path = $"{Data}.rejoin.lock";
        try
        {
            _lock = new FileStream(
                path,
                FileMode.OpenOrCreate,
                FileAccess.ReadWrite,
                FileShare.None,
                bufferSize: 1,
                FileOptions.DeleteOnClose
            );
        }
        catch (UnauthorizedAccessException fault)
        {
            throw new RejoinException(
                $"{Parent} is not writable for {Environment.UserName}, and the new data directory is built there: make it "
                    + "writable, or run this command as the owner of the data directory",
                fault
            );
        }
        catch (IOException fault) when (File.Exists(path))
        {
            throw new RejoinException($"{Data} is being rejoined by another run of this command", fault);
        }
    }

    /// <summary>Completes or deletes what an interrupted run has left.</summary>
    public void Recover(CancellationToken cancellation)
    {
        if (!Directory.Exists(Data) && Directory.Exists(Ready))
        {
            _report("Completing an interrupted run: the new data directory takes its name.");
            Directory.Move(Ready, Data);
            DurableFile.SyncDirectory(Parent);
        }
        if (!Directory.Exists(Data))
            return;
        foreach (var path in Directory.GetDirectories(Parent, $"{Path.GetFileName(Data)}.rejoin-*{PartialEnding}"))
        {
            if (!FormerSuffix().IsMatch(path[..^PartialEnding.Length]))
                continue;
            _report($"Deleting {path}, the incomplete copy of an interrupted run.");
            EndProcesses(path);
            DeletePartial(path, cancellation);
        }
    }

    /// <summary>Deletes an incomplete copy with its directories outside of the data directory.</summary>
    public void DeletePartial(string partial, CancellationToken cancellation)
    {
        var suffix = partial[Data.Length..^PartialEnding.Length];
        var inUse = DirectoryCopy.LinkedDirectories(Data).Select(link => link.Target).ToHashSet();
        var outside = inUse
            .Select(path => FormerSuffix().Replace(path, "") + suffix)
            .Concat(
                Directory.Exists(partial) ? DirectoryCopy.LinkedDirectories(partial).Select(link => link.Target) : []
            )
            .Where(path => path.EndsWith(suffix, StringComparison.Ordinal) && !inUse.Contains(path))
            .Distinct()
            .ToList();
        // The links to the others are in the partial directory, so it goes last.
        foreach (var path in outside.Append(partial).Where(Directory.Exists))
        {
            cancellation.ThrowIfCancellationRequested();
            Directory.Delete(path, recursive: true);
        }
    }

    /// <summary>Checks whether the data directory can be replaced by another one.</summary>
    public void CheckReplaceable()
    {
        if (MountPointOf(Data) == Data)
            throw new RejoinException(
                $"{Data} is a mount point and cannot be replaced: move the data to a subdirectory first"
            );
    }

    /// <summary>Checks that the new directories fit on their volumes.</summary>
    /// <param name="needed">The bytes needed beside each directory.</param>
    public static void CheckRoom(IEnumerable<(string Directory, long Bytes)> needed)
    {
        foreach (var volume in needed.GroupBy(one => MountPointOf(Path.GetDirectoryName(one.Directory)!)))
        {
            var bytes = volume.Sum(one => one.Bytes);
            var free = new DriveInfo(volume.Key).AvailableFreeSpace;
            if (free < bytes)
                throw new RejoinException(
                    $"the old data is kept, and the new copy needs {HumanReadable.Bytes((ulong)bytes)} on {volume.Key}, but only "
                        + $"{HumanReadable.Bytes((ulong)free)} are free. Free some space there. If the file system shares blocks "
                        + "between copies (XFS, Btrfs), use --ignore-room"
                );
        }
    }

    /// <summary>Marks the new data directory as complete.</summary>
    public void Complete() => Directory.Move(Partial, Ready);

    /// <summary>Gives the name of the data directory to the new one.</summary>
    public void Replace()
    {
        Directory.Move(Data, Old);
        Directory.Move(Ready, Data);
        DurableFile.SyncDirectory(Parent);
    }

    public void Dispose() => _lock?.Dispose();

    static string MountPointOf(string path) =>
        File.ReadLines("/proc/self/mounts")
            .Select(line => line.Split(' ')[1].Replace(@"\040", " ", StringComparison.Ordinal))
            .Where(mount => path == mount || path.StartsWith($"{mount}/", StringComparison.Ordinal))
            .MaxBy(mount => mount.Length)
        ?? "/";

    /// <summary>Returns a path as /proc shows it, without links in any part. It need not exist.</summary>
    static string ResolveLinks(string path)
    {
        path = Path.TrimEndingDirectorySeparator(path);
        if (Path.GetDirectoryName(path) is not { } parent)
            return path;
        var directory = new DirectoryInfo(Path.Combine(ResolveLinks(parent), Path.GetFileName(path)));
        return directory.LinkTarget is null
            ? directory.FullName
            : ResolveLinks(directory.ResolveLinkTarget(returnFinalTarget: true)!.FullName);
    }

    /// <summary>Ends programs that an interrupted run has left, which still write to its directory.</summary>
    static void EndProcesses(string partial)
    {
        foreach (var process in Process.GetProcesses())
        {
            using (process)
            {
                try
                {
                    if (!File.ReadAllText($"/proc/{process.Id}/cmdline").Split('\0').Contains(partial))
                        continue;
                    process.Kill();
                    process.WaitForExit(ProcessTimeout);
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidOperationException)
                {
                    // It has ended, or belongs to another user.
                }
            }
        }
    }

    [GeneratedRegex(@"\.rejoin-\d{8}-\d{6}$")]
    private static partial Regex FormerSuffix();
}
