using System.Runtime.InteropServices;

namespace Primacy.Files;

/// <summary>
/// Writes files durably. Without a flush of the directory, a new or renamed file may be gone after a power failure.
/// </summary>
internal static partial class DurableFile
{
    /// <summary>O_RDONLY, which is 0 wherever .NET runs.</summary>
    const int ReadOnly = 0;

    /// <summary>EINVAL, from file systems that cannot flush a directory. PostgreSQL ignores it, too.</summary>
    const int Unsupported = 22;

    /// <summary>Flushes the entries of a directory. See https://man7.org/linux/man-pages/man2/fsync.2.html.</summary>
    public static void SyncDirectory(string directory)
    {
        if (OperatingSystem.IsWindows())
            return;
        var descriptor = Open(directory, ReadOnly);
        if (descriptor < 0)
            throw new IOException($"{directory} cannot be opened: {Marshal.GetLastPInvokeErrorMessage()}");
        try
        {
            if (Sync(descriptor) != 0 && Marshal.GetLastPInvokeError() != Unsupported)
                throw new IOException($"{directory} cannot be synced: {Marshal.GetLastPInvokeErrorMessage()}");
        }
        finally
        {
            _ = Close(descriptor);
        }
    }

    /// <summary>Flushes all files and directories below a directory.</summary>
    public static void SyncTree(string directory)
    {
        foreach (var path in Directory.EnumerateFileSystemEntries(directory, "*", SearchOption.AllDirectories))
            SyncDirectory(path);
    }

    /// <summary>Writes a file atomically and durably.</summary>
    public static void Write(string path, ReadOnlySpan<byte> content)
    {
        var temporary = $"{path}.new";
        using (var file = PrivateFile.Create(temporary, FileMode.Create))
        {
            file.Write(content);
            file.Flush(flushToDisk: true);
        }
        File.Move(temporary, path, overwrite: true);
        SyncDirectory(Path.GetDirectoryName(path)!);
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Sync(int descriptor);

    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Close(int descriptor);
}
