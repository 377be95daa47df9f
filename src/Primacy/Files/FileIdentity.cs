using System.Runtime.InteropServices;

namespace Primacy.Files;

/// <summary>The device and inode of a file or directory, which are the same under all of its names.</summary>
internal readonly partial record struct FileIdentity(ulong Device, ulong Inode)
{
    // struct statx has the same layout on all architectures. See statx(2).
    const int StatusBytes = 256;
    const int LinksOffset = 16;
    const int OwnerOffset = 20;
    const int InodeOffset = 32;
    const int DeviceOffset = 136;
    const int CurrentDirectory = -100;
    const int NoFollow = 0x100;
    const uint BasicFields = 0x7FF;

    /// <summary>Follows symbolic links. Returns null if the file does not exist or cannot be reached.</summary>
    public static FileIdentity? Of(string path) =>
        ReadStatus(path) is { } status
            ? new FileIdentity(BitConverter.ToUInt64(status, DeviceOffset), BitConverter.ToUInt64(status, InodeOffset))
            : null;

    /// <summary>Returns whether a regular file has further names.</summary>
    public static bool HasHardLinks(string path) =>
        ReadStatus(path) is { } status && BitConverter.ToUInt32(status, LinksOffset) > 1;

    /// <summary>Returns whether the user of this process owns a file. It does not follow a symbolic link.</summary>
    public static bool IsOwn(string path) =>
        ReadStatus(path, NoFollow) is { } status && BitConverter.ToUInt32(status, OwnerOffset) == GetUser();

    static byte[]? ReadStatus(string path, int flags = 0)
    {
        var status = new byte[StatusBytes];
        return GetStatus(CurrentDirectory, path, flags, BasicFields, status) == 0 ? status : null;
    }

    [LibraryImport("libc", EntryPoint = "geteuid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial uint GetUser();

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetStatus(int directory, string path, int flags, uint fields, [Out] byte[] status);
}
