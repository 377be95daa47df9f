using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Files;

namespace Primacy.DataDirectory;

/// <summary>
/// The data directory of a rejoin, its lock, and the directories beside it. Only incomplete copies are ever deleted.
/// </summary>
internal sealed partial class RejoinDirectories(string dataDirectory, Action<string> report, TimeProvider time)
    : IDisposable
{
    const string PartialEnding = ".partial";

    static readonly TimeSpan ProcessTimeout = TimeSpan.FromSeconds(10);

    FileStream? _lock;

    public string Data { get; } = ResolveLinks(Path.GetFullPath(dataDirectory));

    /// <summary>The ending of all new names of this run.</summary>
    public string Suffix { get; } =
        time.GetUtcNow().ToString("'.rejoin-'yyyyMMdd-HHmmss", CultureInfo.InvariantCulture);

    /// <summary>A complete new data directory of an earlier release, which built it beside the old one.</summary>
    public string Ready => $"{Data}.rejoin-ready";

    string Parent => Path.GetDirectoryName(Data)!;

    /// <summary>Returns the name of a new directory beside another one.</summary>
    public static string NameBeside(string directory, string suffix) => FormerSuffix().Replace(directory, "") + suffix;

    /// <summary>Prevents a second run, and completes or deletes what an interrupted one has left.</summary>
    /// <exception cref="RejoinException">Another run is in progress, or the directory is not writable.</exception>
    public void Lock()
    {
        if (!Directory.Exists(Data) && Directory.Exists(Ready))
        {
            report("Completing an interrupted run: the new data directory takes its name.");
            Directory.Move(Ready, Data);
            DurableFile.SyncDirectory(Parent);
        }
        LocalServer.ReadVersion(Data);
        var path = Path.Combine(Data, $"{DataFiles.Temporary}.rejoin.lock");
        try
        {
            _lock = CreateTemporary(path);
        }
        catch (IOException fault) when (File.Exists(path))
        {
            throw new RejoinException($"{Data} is being rejoined by another run of this command", fault);
        }
        var options = new EnumerationOptions { AttributesToSkip = FileAttributes.None };
        var pattern = $"{Path.GetFileName(Data)}.rejoin-*{PartialEnding}";
        foreach (var partial in Directory.GetDirectories(Parent, pattern, options))
        {
            if (!FormerSuffix().IsMatch(partial[..^PartialEnding.Length]))
                continue;
            report($"Deleting {partial}, the incomplete copy of an interrupted run.");
            EndProcesses(partial);
            DeletePartial(partial);
        }
    }

    /// <summary>Copies the stopped server to a directory beside it, unless an interrupted run has done that.</summary>
    public async Task CopyAsync(string suffix, PostgresPrograms programs, CancellationToken cancellation)
    {
        var partial = Data + suffix + PartialEnding;
        if (Directory.Exists(Data + suffix))
            return;
        report($"Copying the old directory to {Data + suffix}. --no-copy leaves that out.");
        try
        {
            var copy = new DirectoryCopy(new CopyProgress(report, time));
            copy.CopyServer(Data, partial, suffix, cancellation);
            (await programs.RunAsync("initdb", ["--sync-only", "-D", partial], cancellation)).Check();
        }
        catch
        {
            // Its blocks may be the last ones of the volume.
            DeletePartial(partial);
            throw;
        }
        Directory.Move(partial, Data + suffix);
        DurableFile.SyncDirectory(Parent);
    }

    /// <summary>Deletes an incomplete copy with its directories outside of the data directory.</summary>
    void DeletePartial(string partial)
    {
        var suffix = partial[Data.Length..^PartialEnding.Length];
        var inUse = DirectoryCopy.LinkTargets(Data).ToHashSet();
        var outside = inUse
            .Select(path => NameBeside(path, suffix))
            .Concat(DirectoryCopy.LinkTargets(partial))
            .Where(path => path.EndsWith(suffix, StringComparison.Ordinal) && !inUse.Contains(path))
            .Distinct()
            .ToList();
        // The links to the others are in the partial directory, so it goes last.
        foreach (var path in outside.Append(partial).Where(Directory.Exists))
            Directory.Delete(path, recursive: true);
    }

    /// <summary>Checks that a whole copy can be made beside the data directory and the linked ones.</summary>
    public void CheckCopy()
    {
        foreach (var directory in DirectoryCopy.LinkTargets(Data).Prepend(Data))
        {
            try
            {
                CreateTemporary($"{directory}{Suffix}.test").Dispose();
            }
            catch (Exception fault) when (fault is UnauthorizedAccessException or IOException)
            {
                throw new RejoinException(
                    $"{Path.GetDirectoryName(directory)} is not writable for {Environment.UserName}, and a whole copy of "
                        + $"{directory} is kept there: add --no-copy to keep only the changes",
                    fault
                );
            }
        }
    }

    /// <summary>Checks that new files fit on their volumes.</summary>
    /// <param name="needed">The bytes needed in each directory.</param>
    /// <param name="advice">What else the user can do, as sentences.</param>
    public static void CheckRoom(IEnumerable<(string Directory, long Bytes)> needed, string advice)
    {
        foreach (var volume in needed.GroupBy(one => MountPointOf(ResolveLinks(one.Directory))))
        {
            var bytes = volume.Sum(one => one.Bytes);
            var free = new DriveInfo(volume.Key).AvailableFreeSpace;
            if (free < bytes)
                throw new RejoinException(
                    $"about {HumanReadable.Bytes((ulong)bytes)} are needed on {volume.Key}, but only "
                        + $"{HumanReadable.Bytes((ulong)free)} are free. {advice}"
                );
        }
    }

    /// <summary>Gives the name of the data directory to <see cref="Ready"/>.</summary>
    public void Replace()
    {
        Directory.Move(Data, Data + Suffix);
        Directory.Move(Ready, Data);
        DurableFile.SyncDirectory(Parent);
    }

    public void Dispose() => _lock?.Dispose();

    static FileStream CreateTemporary(string path) =>
        new(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None, 1, FileOptions.DeleteOnClose);

    public static string MountPointOf(string path) =>
        File.ReadLines("/proc/self/mounts")
            .Select(line => line.Split(' ')[1].Replace(@"\040", " ", StringComparison.Ordinal))
            .Where(mount => path == mount || path.StartsWith($"{mount}/", StringComparison.Ordinal))
            .MaxBy(mount => mount.Length)
        ?? "/";

    /// <summary>Returns a path as /proc shows it, without links in any part. It need not exist.</summary>
    public static string ResolveLinks(string path)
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
    public static void EndProcesses(string directory)
    {
        foreach (var found in Process.GetProcesses())
        {
            using var process = found;
            try
            {
                var current = new FileInfo($"/proc/{process.Id}/cwd").LinkTarget ?? "";
                var words = File.ReadAllText($"/proc/{process.Id}/cmdline").Split('\0');
                var named = words.Where((_, at) => at > 0 && words[at - 1] is "-D");
                if (!named.Any(path => Path.Combine(current, path) == directory))
                    continue;
                process.Kill(entireProcessTree: true);
                process.WaitForExit(ProcessTimeout);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidOperationException)
            {
                // It has ended, or belongs to another user.
            }
        }
    }

    [GeneratedRegex(@"\.rejoin-\d{8}-\d{6}$")]
    private static partial Regex FormerSuffix();
}
