using System.Globalization;
using System.Runtime.Versioning;
using Primacy.Files;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// The directory of the journal, which one process locks at a time. The kernel releases the lock when the process ends
/// for any reason, so a stale lock cannot exist.
/// </summary>
internal sealed class StateDirectory : IDisposable
{
    public const string JournalName = "primacy.db";

    /// <summary>EWOULDBLOCK, the error of a file that another process has locked.</summary>
    const int WouldBlockOnLinux = 11;

    const int WouldBlockOnBsd = 35;

    readonly string _path;
    readonly FileStream _lock;

    StateDirectory(string path, FileStream held) => (_path, _lock) = (path, held);

    /// <summary>Creates the directory if it does not exist, accessible to its owner only, and locks it.</summary>
    /// <exception cref="JournalException">
    /// The directory cannot be created or written, or another process has locked it.
    /// </exception>
    public static StateDirectory Take(string directory)
    {
        var path = Path.GetFullPath(directory);
        try
        {
            PrivateDirectory.Create(path);
            return new StateDirectory(path, Claim(path, Lock(path)));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new JournalException(
                $"The state directory {path} cannot be used: {fault.Message} "
                    + "Use a writable directory with --state.",
                fault
            );
        }
    }

    /// <summary>Renames the journal and the files that belong to it, and returns its new path.</summary>
    public string SetJournalAside()
    {
        var journal = Path.Combine(_path, JournalName);
        var kept = $"{journal}.damaged-{TimeProvider.System.GetUtcNow():yyyyMMdd'T'HHmmss.fff'Z'}";
        foreach (var suffix in ((string[])["-wal", "-shm", ""]).Where(suffix => File.Exists(journal + suffix)))
            File.Move(journal + suffix, kept + suffix);
        if (!OperatingSystem.IsWindows())
            RestrictAccess(_path);
        return kept;
    }

    public void Dispose() => _lock.Dispose();

    /// <summary>
    /// Removes the access of other users to the journal and its directory, which may have been created with it. A
    /// directory that contains other files, or belongs to another user like a volume of Kubernetes, stays as it is.
    /// </summary>
    [UnsupportedOSPlatform("windows")]
    static void RestrictAccess(string path)
    {
        var journal = Path.Combine(path, JournalName);
        // SQLite gives the files beside the journal the same mode.
        if (!File.Exists(journal))
            PrivateFile.Create(journal).Dispose();
        try
        {
            foreach (var file in Directory.EnumerateFiles(path, $"{JournalName}*"))
                File.SetUnixFileMode(file, PrivateFile.Mode);
            if (Directory.EnumerateFileSystemEntries(path).All(IsOurs))
                File.SetUnixFileMode(path, PrivateDirectory.Mode);
        }
        catch (UnauthorizedAccessException)
        {
            // Only the owner may change the mode.
        }
    }

    static bool IsOurs(string path)
    {
        var name = Path.GetFileName(path);
        return name is "branches" or "splits" or "rows" or "lost+found"
            || name.StartsWith("primacy.", StringComparison.Ordinal);
    }

    static FileStream Lock(string path)
    {
        var file = Path.Combine(path, "primacy.lock");
        try
        {
            return new FileStream(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException fault) when (fault.HResult is WouldBlockOnLinux or WouldBlockOnBsd)
        {
            throw new JournalException(
                $"Another Primacy (pid {Holder(path)}) already uses the state directory {path}. "
                    + "Stop it, or use another directory with --state.",
                fault
            )
            {
                IsInUse = true,
            };
        }
    }

    /// <summary>
    /// Writes the process ID to a separate file, because other processes may not be able to read a locked one.
    /// </summary>
    static FileStream Claim(string path, FileStream held)
    {
        try
        {
            if (!OperatingSystem.IsWindows())
                RestrictAccess(path);
            File.WriteAllText(PidFile(path), Environment.ProcessId.ToString(CultureInfo.InvariantCulture));
            return held;
        }
        catch (IOException)
        {
            // On a full disk. Only the message to a second process needs it.
            return held;
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    static string Holder(string path)
    {
        try
        {
            return File.ReadAllText(PidFile(path));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return "unknown";
        }
    }

    static string PidFile(string path) => Path.Combine(path, "primacy.pid");
}
