using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Analysis;

namespace Primacy.DataDirectory;

/// <summary>
/// Copies a stopped server with its tablespaces. File systems that support it share the blocks of both copies, which
/// takes neither time nor space.
/// </summary>
internal sealed class DirectoryCopy(CopyProgress? progress)
{
    /// <summary>
    /// Copies a data directory. Directories outside of it, which are linked from it, are copied to new ones beside
    /// them, so that neither copy changes the other.
    /// </summary>
    /// <param name="to">The new directory, which must not exist.</param>
    /// <param name="suffix">The ending of the names of the copies of linked directories.</param>
    public void CopyServer(string from, string to, string suffix, CancellationToken cancellation)
    {
        progress?.Start(GetSize(from) + LinkTargets(from).Sum(GetSize));
        Copy(from, to, cancellation);
        foreach (var (path, target) in LinkedDirectories(from))
        {
            var copy = RejoinDirectories.NameBeside(target, suffix);
            Copy(target, copy, cancellation);
            var link = Path.Combine(to, Path.GetRelativePath(from, path));
            File.Delete(link);
            Directory.CreateSymbolicLink(link, copy);
        }
    }

    /// <summary>Copies what a server needs besides its data, and not its logs.</summary>
    public static void CopyConfiguration(string from, string to)
    {
        var others = List(from).Where(entry => !DataFiles.Contains(entry.Name));
        var needed = others.Where(entry => entry.Name is not ("PG_VERSION" or "log" or "pg_log"));
        new DirectoryCopy(progress: null).Copy(needed, to, CancellationToken.None);
    }

    public static IEnumerable<string> LinkTargets(string data) => LinkedDirectories(data).Select(link => link.Target);

    /// <summary>Returns the links to tablespaces and to WAL on another volume, with their targets.</summary>
    static IEnumerable<(string Path, string Target)> LinkedDirectories(string dataDirectory) =>
        from path in DataFiles.ListTablespaces(dataDirectory).Select(link => link.Path).Prepend(DataFiles.Wal)
        let link = new DirectoryInfo(Path.Combine(dataDirectory, path))
        where link.LinkTarget is not null
        select (link.FullName, link.ResolveLinkTarget(returnFinalTarget: true)!.FullName);

    /// <summary>Returns the size of the files in a directory, without those behind links.</summary>
    public static long GetSize(string directory) =>
        List(directory)
            .Where(entry => entry.LinkTarget is null)
            .Sum(entry => (entry as FileInfo)?.Length ?? GetSize(entry.FullName));

    /// <summary>The lock file comes and goes while a supervisor tries to start the server.</summary>
    static IEnumerable<FileSystemInfo> List(string directory) =>
        new DirectoryInfo(directory)
            .EnumerateFileSystemInfos()
            .Where(entry => entry.Name is not ("postmaster.pid" or "lost+found" or StartGuard.FileName))
            .Where(entry => !entry.Name.StartsWith(DataFiles.Temporary, StringComparison.Ordinal));

    /// <summary>Copies a directory with the permissions of all files; links stay links.</summary>
    void Copy(string from, string to, CancellationToken cancellation)
    {
        DataFiles.CreateDirectory(from, to);
        Copy(List(from), to, cancellation);
    }

    void Copy(IEnumerable<FileSystemInfo> entries, string to, CancellationToken cancellation)
    {
        foreach (var entry in entries)
        {
            cancellation.ThrowIfCancellationRequested();
            var target = Path.Combine(to, entry.Name);
            if (entry.LinkTarget is { } link)
                File.CreateSymbolicLink(target, link);
            else if (entry is DirectoryInfo)
                Copy(entry.FullName, target, cancellation);
            else
            {
                File.Copy(entry.FullName, target);
                progress?.Add(((FileInfo)entry).Length);
            }
        }
    }
}

/// <summary>Reports the progress of a long copy with its rate and the time left.</summary>
internal sealed partial class CopyProgress(Action<string> report, TimeProvider time)
{
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    long _total;
    long _copied;
    long _startedAt = time.GetTimestamp();
    long _reportedAt = time.GetTimestamp();

    public void Start(long total)
    {
        (_total, _copied) = (total, 0);
        _startedAt = _reportedAt = time.GetTimestamp();
    }

    public void Add(long bytes) => Set(_copied + bytes, _total);

    void Set(long copied, long total)
    {
        (_copied, _total) = (copied, total);
        if (time.GetElapsedTime(_reportedAt) < Interval)
            return;
        _reportedAt = time.GetTimestamp();
        var rate = copied / time.GetElapsedTime(_startedAt).TotalSeconds;
        var left = rate > 0 ? $", {HumanReadable.Elapsed(TimeSpan.FromSeconds((total - copied) / rate))} left" : "";
        var sizes = $"{HumanReadable.Bytes((ulong)copied)} of {HumanReadable.Bytes((ulong)total)}";
        report($"Copied {sizes}, {HumanReadable.Bytes((ulong)rate)}/s{left}");
    }

    /// <summary>Reads the progress that pg_basebackup prints: "123/456 kB (26%), 0/1 tablespace".</summary>
    public void Read(string line)
    {
        if (Sizes().Match(line) is { Success: true } match)
            Set(Kilobytes(match.Groups[1]), Kilobytes(match.Groups[2]));
    }

    static long Kilobytes(Group digits) => long.Parse(digits.ValueSpan, CultureInfo.InvariantCulture) * 1024;

    [GeneratedRegex(@"(\d+)/(\d+) kB")]
    private static partial Regex Sizes();
}
