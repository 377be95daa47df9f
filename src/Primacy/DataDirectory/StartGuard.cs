using Primacy.Files;

namespace Primacy.DataDirectory;

/// <summary>
/// Prevents every start of a server during a rejoin, by a file with which PostgreSQL refuses to start:
/// https://www.postgresql.org/docs/current/recovery-config.html. A standby.signal is not safe: a diverged server that
/// connects to a primary on the same timeline overwrites its own WAL, including its last checkpoint.
/// </summary>
internal static class StartGuard
{
    public const string FileName = "recovery.conf";

    static ReadOnlySpan<byte> Content =>
        """
        # Written by 'primacy rejoin', so that this server does not start. Run that command again to make it a standby.
        # If you delete this file instead, the server starts in its former role, possibly as a second primary.

        """u8;

    public static bool IsSet(string directory) => File.Exists(Path.Combine(directory, FileName));

    public static void Set(string directory) => DurableFile.Write(Path.Combine(directory, FileName), Content);

    public static void Remove(string directory)
    {
        File.Delete(Path.Combine(directory, FileName));
        DurableFile.SyncDirectory(directory);
    }
}
