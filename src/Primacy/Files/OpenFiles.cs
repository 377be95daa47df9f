using System.Runtime.InteropServices;

namespace Primacy.Files;

/// <summary>
/// Divides the limit of open files, so that servers and HTTP clients leave an eighth for notifications and the journal.
/// </summary>
internal static partial class OpenFiles
{
    /// <summary>RLIMIT_NOFILE of Linux.</summary>
    const int Resource = 7;

    /// <summary>The limit, after it was raised as far as allowed. A native program starts with 1,024.</summary>
    public static long Limit { get; } = OperatingSystem.IsLinux() ? Raise() : int.MaxValue;

    /// <summary>The maximum number of HTTP connections to the service.</summary>
    public static long ClientsMax => Limit / 8;

    /// <summary>Returns whether a socket to a server may keep its descriptor, the lowest free one.</summary>
    public static bool IsForServers(nint descriptor) => descriptor < Limit / 4 * 3;

    /// <summary>Raises the soft limit to the hard one, and returns the limit that applies.</summary>
    static long Raise()
    {
        ulong[] limits = [int.MaxValue, int.MaxValue];
        var isRaised = GetLimits(Resource, limits) == 0 && SetLimits(Resource, [limits[1], limits[1]]) == 0;
        return (long)Math.Min(limits[isRaised ? 1 : 0], int.MaxValue);
    }

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetLimits(int resource, [Out] ulong[] limits);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetLimits(int resource, [In] ulong[] limits);
}
