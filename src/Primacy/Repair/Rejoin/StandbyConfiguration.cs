using System.Text;
using Primacy.Postgres;
using Primacy.Repair.Branches;
using Primacy.Topology;

namespace Primacy.Repair.Rejoin;

/// <summary>
/// Writes the configuration of a rejoined server: its own files, and what makes it a standby of the kept primary.
/// </summary>
internal static class StandbyConfiguration
{
    const string AutomaticFile = "postgresql.auto.conf";

    const string SignalFile = "standby.signal";

    /// <summary>
    /// Entries of a data directory that PostgreSQL writes itself. All others belong to the administrator.
    /// </summary>
    static readonly string[] OwnEntries =
    [
        "PG_VERSION",
        "backup_label",
        "backup_label.old",
        "backup_manifest",
        "base",
        "current_logfiles",
        "global",
        "log",
        "postmaster.pid",
        "recovery.signal",
        "standby.signal",
        "tablespace_map",
        "tablespace_map.old",
    ];

    /// <summary>A target would end the recovery, and a setting of these overrides one in any other file.</summary>
    static readonly string[] RecoveryTargets =
    [
        "recovery_target",
        "recovery_target_lsn",
        "recovery_target_name",
        "recovery_target_time",
        "recovery_target_xid",
    ];

    /// <summary>Whether the server would start as a standby.</summary>
    public static bool IsStandby(string directory) => HasSignal(directory) && !StartGuard.IsSet(directory);

    public static bool HasSignal(string directory) => File.Exists(Path.Combine(directory, SignalFile));

    /// <summary>
    /// Restores the configuration files of a server in a directory that has those of the primary: pg_rewind and
    /// pg_basebackup copy port, cluster name and certificates, too.
    /// </summary>
    public static void Restore(string from, string to, CancellationToken cancellation)
    {
        var copy = new DirectoryCopy(new CopyProgress(_ => { }, TimeProvider.System));
        foreach (var entry in new DirectoryInfo(from).EnumerateFileSystemInfos().Where(IsConfiguration))
        {
            var target = Path.Combine(to, entry.Name);
            if (entry.LinkTarget is { } link)
            {
                File.Delete(target);
                File.CreateSymbolicLink(target, link);
            }
            else if (entry is FileInfo file)
                file.CopyTo(target, overwrite: true);
            else
            {
                // The copy that came from the primary.
                if (Directory.Exists(target))
                    Directory.Delete(target, recursive: true);
                copy.Copy(entry.FullName, target, cancellation);
            }
        }
    }

    /// <summary>Whether <see cref="Write"/> was called for this primary.</summary>
    public static bool Follows(string directory, ConnectionSettings primary) =>
        File.ReadLines(Path.Combine(directory, AutomaticFile)).Contains(ConninfoLine(primary));

    /// <summary>Makes the server start as a standby of the primary, whatever its other files contain.</summary>
    /// <param name="primary">The primary, and the name under which the standby appears there.</param>
    /// <param name="slot">The replication slot; null for none.</param>
    public static void Write(string directory, ConnectionSettings primary, string? slot)
    {
        var path = Path.Combine(directory, AutomaticFile);
        string[] replaced = ["primary_conninfo", "primary_slot_name", "recovery_target_timeline", .. RecoveryTargets];
        var kept = File.Exists(path) ? File.ReadAllLines(path).Where(line => !replaced.Contains(NameOf(line))) : [];
        string[] lines =
        [
            .. WithoutFence([.. kept]),
            ConninfoLine(primary),
            $"primary_slot_name = {Quote(slot ?? "")}",
            "recovery_target_timeline = 'latest'",
            .. RecoveryTargets.Select(name => $"{name} = ''"),
        ];
        // The signal comes first: without it, the server would start as a primary.
        DurableFile.Write(Path.Combine(directory, SignalFile), []);
        File.Delete(Path.Combine(directory, "recovery.signal"));
        DurableFile.Write(path, Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n"));
        // It may contain a password.
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        StartGuard.Remove(directory);
    }

    /// <summary>Replaces the lines of a fence by the values that it has saved.</summary>
    static IEnumerable<string> WithoutFence(string[] lines)
    {
        const string Names = "synchronous_standby_names";
        const string ReadOnly = "default_transaction_read_only";
        var value = lines.LastOrDefault(line => NameOf(line) == Names)?.Split('=', 2)[^1].Trim().Trim('\'');
        if (FenceSettings.Parse(value ?? "") is not { } former)
            return lines;
        string?[] restored =
        [
            former.ReadOnly is { } isOn ? $"{ReadOnly} = {(isOn ? "on" : "off")}" : null,
            former.StandbyNames is { } names
                ? $"{Names} = {Quote(names.Replace(@"\", @"\\", StringComparison.Ordinal))}"
                : null,
        ];
        return lines.Where(line => NameOf(line) is not (Names or ReadOnly)).Concat(restored.OfType<string>());
    }

    static string NameOf(string line) => line.Split('=')[0].Trim();

    static bool IsConfiguration(FileSystemInfo entry) =>
        entry.Name.EndsWith(".conf", StringComparison.Ordinal)
        || !(entry.Name.StartsWith("pg_", StringComparison.Ordinal) || OwnEntries.Contains(entry.Name));

    static string ConninfoLine(ConnectionSettings primary)
    {
        var password = primary.Password is { } secret ? $" password={Conninfo.Quote(secret)}" : "";
        return $"primary_conninfo = {Quote(Conninfo.Write(primary) + password)}";
    }

    static string Quote(string value) => $"'{value.Replace("'", "''", StringComparison.Ordinal)}'";
}
