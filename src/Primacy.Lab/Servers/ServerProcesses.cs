using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;

namespace Primacy.Lab.Servers;

/// <summary>The processes of a server, identified by its data directory, and the signals to them.</summary>
internal sealed class ServerProcesses(string dataDirectory, TimeProvider time)
{
    static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(30);
    static readonly TimeSpan FreezeTimeout = TimeSpan.FromSeconds(10);

    string PostmasterPath => Path.Combine(dataDirectory, "postmaster.pid");

    public bool AreRunning => ProcessTable.PostgresProcessesIn(dataDirectory).Count > 0;

    /// <summary>Whether the postmaster is suspended with SIGSTOP.</summary>
    public bool AreFrozen => Postmaster is { } id && ProcessTable.IsFrozen(id);

    /// <summary>The process ID in postmaster.pid, if it belongs to this server.</summary>
    public int? Postmaster => PostmasterOf(PostmasterFile());

    /// <summary>
    /// True if the server listens. It is not connected to, since that would appear in its log: a postmaster writes its
    /// addresses to postmaster.pid once it listens.
    /// </summary>
    public bool IsListening => PostmasterFile() is [_, _, _, _, _, not "", ..] file && PostmasterOf(file) is not null;

    /// <summary>Performs a fast shutdown. Returns true when all processes end before the timeout.</summary>
    public async Task<bool> StopAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        SendToPostmaster(UnixSignal.FastShutdown);
        return await GoneAsync(timeout, cancellationToken);
    }

    public void SendToPostmaster(UnixSignal signal)
    {
        if (Postmaster is { } postmaster)
            Send(signal, postmaster);
    }

    /// <summary>Ends the server immediately, but lets the postmaster remove its shared memory if possible.</summary>
    public async Task DiscardAsync(CancellationToken cancellationToken)
    {
        if (Postmaster is { } postmaster)
        {
            Thaw();
            Send(UnixSignal.ImmediateShutdown, postmaster);
            await GoneAsync(KillTimeout, cancellationToken);
        }
        await KillAsync(cancellationToken);
    }

    /// <summary>Kills all processes with SIGKILL, the postmaster first, so that it cannot start new ones.</summary>
    public async Task KillAsync(CancellationToken cancellationToken)
    {
        var gone = await Polling.UntilAsync(() => SendAll(UnixSignal.Kill) == 0, KillTimeout, time, cancellationToken);
        if (!gone)
            throw new LabException(
                $"Processes of the server in '{dataDirectory}' still exist {KillTimeout.TotalSeconds:0} s after SIGKILL."
            );
        SharedMemory.Release(PostmasterFile());
    }

    public void Freeze()
    {
        // The second round suspends processes that the postmaster started during the first.
        SendAll(UnixSignal.Freeze);
        SendAll(UnixSignal.Freeze);
        // Signals are delivered asynchronously.
        SpinWait.SpinUntil(() => Postmaster is null || AreFrozen, FreezeTimeout);
    }

    public void Thaw() => SendAll(UnixSignal.Thaw);

    Task<bool> GoneAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Polling.UntilAsync(() => !AreRunning, timeout, time, cancellationToken);

    int SendAll(UnixSignal signal)
    {
        var postmaster = Postmaster;
        var processes = ProcessTable
            .PostgresProcessesIn(dataDirectory)
            .OrderByDescending(id => id == postmaster)
            .ToList();
        foreach (var process in processes)
            Send(signal, process);
        return processes.Count;
    }

    static void Send(UnixSignal signal, int process) => _ = LibC.Kill(process, (int)signal);

    int? PostmasterOf(string[] file) =>
        file is [var first, ..]
        && int.TryParse(first, CultureInfo.InvariantCulture, out var id)
        && ProcessTable.IsPostgresProcessIn(dataDirectory, id)
            ? id
            : null;

    string[] PostmasterFile()
    {
        try
        {
            return File.ReadAllLines(PostmasterPath);
        }
        catch (IOException)
        {
            return [];
        }
    }
}

/// <summary>Functions of libc that .NET does not provide.</summary>
internal static partial class LibC
{
    [LibraryImport("libc", EntryPoint = "geteuid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial uint EffectiveUserId();

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial int Kill(int processId, int signal);

    [LibraryImport("libc", EntryPoint = "lchown", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial int ChangeOwner(string path, uint userId, uint groupId);

    [LibraryImport("libc", EntryPoint = "shmctl", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial int ControlSharedMemory(int segment, int command, nint buffer);

    [LibraryImport("libc", EntryPoint = "readlink", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial nint ReadLink(string path, Span<byte> target, nint targetBytes);

    [LibraryImport("libc", EntryPoint = "posix_openpt")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial int OpenTerminal(int flags);

    [LibraryImport("libc", EntryPoint = "unlockpt")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial int UnlockTerminal(int descriptor);

    [LibraryImport("libc", EntryPoint = "ptsname_r")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static partial int GetTerminalPath(int descriptor, Span<byte> path, nint pathBytes);
}

internal static class ProcessTable
{
    const int PathBytesMax = 512;

    static IEnumerable<int> All() =>
        Directory
            .EnumerateDirectories("/proc")
            .Select(path =>
                int.TryParse(Path.GetFileName(path), NumberStyles.None, CultureInfo.InvariantCulture, out var id)
                    ? id
                    : 0
            )
            .Where(id => id > 0);

    /// <summary>
    /// Returns the PostgreSQL processes that work in a directory, such as the data directory of a server.
    /// </summary>
    public static IReadOnlyList<int> PostgresProcessesIn(string directory) =>
        [.. All().Where(id => IsPostgresProcessIn(directory, id))];

    /// <summary>
    /// Returns true if a process ID belongs to PostgreSQL in this directory. IDs are reused, so both are checked. After
    /// a package upgrade, the path of a running executable ends with " (deleted)".
    /// </summary>
    public static bool IsPostgresProcessIn(string directory, int id) =>
        LinkOf(id, "cwd") == directory
        && Path.GetFileName(LinkOf(id, "exe"))?.Split(' ')[0] is "postgres" or "initdb" or "pg_ctl";

    /// <summary>
    /// Returns the start time in clock ticks since boot, which identifies a process together with its ID; null when it
    /// does not exist.
    /// </summary>
    public static string? StartTimeOf(int id) => Stat(id) is { } fields ? fields[19] : null;

    public static bool IsFrozen(int id) => Stat(id) is ["T", ..];

    /// <summary>
    /// Reads a link with one system call. .NET uses three, which is noticeable when polling every few milliseconds.
    /// </summary>
    static string? LinkOf(int id, string name)
    {
        Span<byte> target = stackalloc byte[PathBytesMax];
        var length = (int)LibC.ReadLink($"/proc/{id}/{name}", target, target.Length);
        return length < 0 ? null : Encoding.UTF8.GetString(target[..length]);
    }

    /// <summary>
    /// Returns the fields of /proc/ID/stat from the third one; the second is a name that may contain any character.
    /// </summary>
    static string[]? Stat(int id)
    {
        try
        {
            var text = File.ReadAllText($"/proc/{id}/stat");
            return text[(text.LastIndexOf(')') + 2)..].Split(' ');
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}

/// <summary>
/// Removes the System V segment with which PostgreSQL detects processes of a dead postmaster. A killed server leaves it
/// behind, and it would remain after the data directory is deleted. See
/// https://www.postgresql.org/docs/current/kernel-resources.html.
/// </summary>
internal static class SharedMemory
{
    const string Segments = "/proc/sysvipc/shm";
    const int RemoveCommand = 0;
    const int LineInPostmasterFile = 6;

    /// <summary>Removes the segment that postmaster.pid names, if it is unused.</summary>
    public static void Release(IReadOnlyList<string> postmasterFile)
    {
        if (postmasterFile.Count <= LineInPostmasterFile || !File.Exists(Segments))
            return;
        if (Fields(postmasterFile[LineInPostmasterFile]) is not [var unsignedKey, var segment, ..])
            return;
        if (!ulong.TryParse(unsignedKey, CultureInfo.InvariantCulture, out var wideKey))
            return;
        // PostgreSQL writes the key unsigned, the kernel prints it signed.
        var key = unchecked((int)wideKey).ToString(CultureInfo.InvariantCulture);
        // The columns: key, shmid, perms, size, cpid, lpid, nattch, and others.
        var unused = File.ReadLines(Segments)
            .Select(Fields)
            .Any(row => row.Length > 6 && row[0] == key && row[1] == segment && row[6] == "0");
        if (unused && int.TryParse(segment, CultureInfo.InvariantCulture, out var id))
            _ = LibC.ControlSharedMemory(id, RemoveCommand, 0);
    }

    static string[] Fields(string line) => line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
}

/// <summary>
/// Linux signal numbers, with the meaning for a postmaster. See
/// https://www.postgresql.org/docs/current/server-shutdown.html.
/// </summary>
internal enum UnixSignal
{
    /// <summary>SIGINT: fast shutdown.</summary>
    FastShutdown = 2,

    /// <summary>SIGQUIT: immediate shutdown.</summary>
    ImmediateShutdown = 3,

    /// <summary>SIGKILL.</summary>
    Kill = 9,

    /// <summary>SIGTERM: smart shutdown.</summary>
    SmartShutdown = 15,

    /// <summary>SIGCONT.</summary>
    Thaw = 18,

    /// <summary>SIGSTOP.</summary>
    Freeze = 19,
}
