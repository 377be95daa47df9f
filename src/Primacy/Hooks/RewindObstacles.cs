using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.DataDirectory;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>Checks a data directory for the cause and the result of a rewind that fails halfway.</summary>
internal static class RewindObstacles
{
    const string SocketSetting = "unix_socket_directories";

    /// <summary>
    /// pg_rewind empties the files that it replaces before it fetches them, among them Patroni's copy of its dynamic
    /// configuration. A database's pg_filenode.map is one of the first, and is empty otherwise only in a directory that
    /// a crash has left behind.
    /// </summary>
    /// <exception cref="HookException">A rewind has left files empty.</exception>
    public static void RefuseEmptiedFiles(ManagedMember member)
    {
        var databases = $"{member.DataDirectory}/base";
        if (
            !member.HasServer
            || member.IsRunning
            || !Directory.Exists(databases)
            || !Directory
                .GetDirectories(databases)
                .Any(one => new FileInfo($"{one}/pg_filenode.map") is { Exists: true, Length: 0 })
        )
            return;
        var platform = member.Manager is HaManagers.Patroni ? ClusterPlatform.Patroni : ClusterPlatform.Repmgr;
        var saved =
            KeptRescue.List(member).Count > 0
                ? $"A clone keeps the copies in {member.KeptDirectory}. If the newest is from that rewind,"
                : "No copy is saved. Copy the data directory, and then";
        throw new HookException(
            $"a rewind has emptied files in {member.DataDirectory}. Unless pg_rewind still runs or the server can "
                + $"start, it has failed. {saved} {PlatformAdvice.Rebuild(platform)}"
        );
    }

    /// <summary>pg_rewind takes a socket in the data directory of its source for a file, and cannot read it.</summary>
    /// <exception cref="HookException">The server has a socket there, or will create one.</exception>
    public static async Task RefuseSocketAsync(ManagedMember member, CancellationToken cancellation)
    {
        var managed = (member.Configuration.Get("parameters") as JsonObject)?[SocketSetting]?.ToString();
        var value =
            managed is not null && IsWithinData(member, managed)
                ? managed
                : await ReadSettingAsync(member, cancellation);
        var remedy =
            value is not null && IsWithinData(member, value)
                ? $"{SocketSetting} = '{value}' puts a socket into the data directory. Set it to another directory, such as "
                    + $"/var/run/postgresql, on every member{(member.Manager is HaManagers.Patroni ? " in Patroni's configuration" : "")}, and restart the servers"
            : member.HasServer
            && Directory.GetFiles(member.DataDirectory, ".s.PGSQL.*").Where(IsSocket).Min(StringComparer.Ordinal)
                is { } socket
                ? $"{socket} is left from an earlier value of {SocketSetting}. Restart the server, and delete that file if it stays"
            : null;
        if (remedy is not null)
            throw new HookException(
                $"the rewind hook is installed, but a rewind from this member will fail and empty the files of the other one: {remedy}"
            );
    }

    /// <summary>A base backup copies the lock file of a socket, which a rewind can read.</summary>
    static bool IsSocket(string path) => !path.EndsWith(".lock", StringComparison.Ordinal);

    /// <summary>A relative directory starts at the data directory. A name with @ is not in the file system.</summary>
    static bool IsWithinData(ManagedMember member, string directories) =>
        directories
            .Split(',', StringSplitOptions.TrimEntries)
            .Select(one => one.Trim('"'))
            .Where(one => one is not ("" or ['@', ..]))
            .Select(one => RejoinDirectories.ResolveLinks(Path.GetFullPath(one, member.DataDirectory)))
            .Any(one => $"{one}/".StartsWith($"{member.DataDirectory}/", StringComparison.Ordinal));

    /// <summary>Returns the value in the server's files; null if they cannot be read.</summary>
    static async Task<string?> ReadSettingAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (!member.HasServer)
            return null;
        var server = LocalServer.Open(member.DataDirectory, member.Programs, null);
        var result = await member.Owner.RunAsync(
            server.Programs.PathOf("postgres"),
            ["-C", SocketSetting, "-D", member.DataDirectory, .. server.Options],
            cancellation
        );
        return result.IsSuccess ? result.Output.Trim() : null;
    }
}
