using Npgsql;

namespace Primacy.Lab.Servers;

/// <summary>
/// Copies a data directory: all of it from a stopped server, the content of a base backup from a running one. See
/// https://www.postgresql.org/docs/current/continuous-archiving.html#BACKUP-LOWLEVEL-BASE-BACKUP-DATA.
/// </summary>
internal sealed class DataDirectoryCopy(ServerAccount account, bool isRunning)
{
    static readonly HashSet<string> EmptiedDirectories =
    [
        "pg_dynshmem",
        "pg_notify",
        "pg_replslot",
        "pg_serial",
        "pg_snapshots",
        "pg_stat_tmp",
        "pg_subtrans",
    ];

    static readonly HashSet<string> OmittedFiles =
    [
        "backup_label",
        "backup_manifest",
        "pg_internal.init",
        "postmaster.opts",
        "postmaster.pid",
        "recovery.signal",
        "standby.signal",
        "tablespace_map",
    ];

    public void Copy(string source, string target)
    {
        if (Directory.EnumerateFileSystemEntries(Path.Combine(source, "pg_tblspc")).Any())
            throw new LabException($"'{source}' has tablespaces, which are not supported in a lab. Drop them first.");
        account.CreateDirectory(target);
        CopyContent(new DirectoryInfo(source), target, relative: "");
        // The control file is copied last, so that it is never older than a copied page.
        CopyFile(Path.Combine(source, "global", "pg_control"), Path.Combine(target, "global", "pg_control"));
    }

    void CopyContent(DirectoryInfo source, string target, string relative)
    {
        foreach (var entry in source.EnumerateFileSystemInfos())
        {
            var path = Path.Combine(relative, entry.Name);
            var copy = Path.Combine(target, entry.Name);
            if (entry is DirectoryInfo directory)
            {
                account.CreateDirectory(copy);
                if (!isRunning || !EmptiedDirectories.Contains(path))
                    CopyContent(directory, copy, path);
            }
            else if (IsWanted(path, entry.Name))
                CopyFile(entry.FullName, copy);
        }
    }

    /// <summary>
    /// From a running server, no WAL is copied except timeline histories, since the standby streams it.
    /// </summary>
    bool IsWanted(string path, string name)
    {
        if (OmittedFiles.Contains(name) || path == "global/pg_control")
            return false;
        return !isRunning
            || !(
                path.StartsWith("pg_wal/", StringComparison.Ordinal)
                || name.StartsWith("pgsql_tmp", StringComparison.Ordinal)
            )
            || name.EndsWith(".history", StringComparison.Ordinal);
    }

    /// <summary>Like a base backup, this sets new file times. A volume snapshot preserves them.</summary>
    static void CopyContent(string source, string target)
    {
        using var from = File.OpenRead(source);
        var options = new FileStreamOptions
        {
            Mode = FileMode.Create,
            Access = FileAccess.Write,
            UnixCreateMode = File.GetUnixFileMode(source),
        };
        using var to = new FileStream(target, options);
        from.CopyTo(to);
    }

    void CopyFile(string source, string target)
    {
        try
        {
            if (isRunning)
                CopyContent(source, target);
            else
                File.Copy(source, target, overwrite: true);
        }
        catch (FileNotFoundException)
        {
            // The running server removed the file. Replaying its WAL has the same effect on the copy.
            return;
        }
        account.TakeOwnership(target);
    }
}

/// <summary>
/// Takes a base backup of a running server with SQL and file copies, since not all sets of binaries include
/// pg_basebackup. See https://www.postgresql.org/docs/current/continuous-archiving.html#BACKUP-LOWLEVEL-BASE-BACKUP.
/// </summary>
internal static class BaseBackup
{
    /// <summary>Otherwise the backup's checkpoint removes WAL that other standbys are still receiving.</summary>
    const string HoldWal =
        "SELECT pg_create_physical_replication_slot('lab_backup_' || pg_backend_pid(), true, temporary => true)";

    /// <summary>Copies one backup to several targets in parallel. The targets must not exist.</summary>
    public static async Task TakeAsync(
        NpgsqlConnection source,
        string sourceDirectory,
        IReadOnlyList<string> targets,
        ServerAccount account,
        CancellationToken cancellationToken
    )
    {
        var names = Names(source.PostgreSqlVersion.Major);
        await using (var hold = new NpgsqlCommand(HoldWal, source))
            await hold.ExecuteNonQueryAsync(cancellationToken);
        await using (var start = new NpgsqlCommand(names.Start, source))
            await start.ExecuteNonQueryAsync(cancellationToken);
        var copy = new DataDirectoryCopy(account, isRunning: true);
        await Task.WhenAll(
            targets.Select(target => Task.Run(() => copy.Copy(sourceDirectory, target), cancellationToken))
        );
        await using var stop = new NpgsqlCommand(names.Stop, source);
        var label =
            await stop.ExecuteScalarAsync(cancellationToken) as string
            ?? throw new InvalidOperationException("pg_backup_stop returned no backup label.");
        foreach (var target in targets)
            account.WriteFile(Path.Combine(target, "backup_label"), label);
    }

    /// <summary>PostgreSQL 15 renamed both functions and removed the exclusive mode.</summary>
    static (string Start, string Stop) Names(int major) =>
        major >= 15
            ? (
                "SELECT pg_backup_start('primacy lab', fast => true)",
                "SELECT labelfile FROM pg_backup_stop(wait_for_archive => false)"
            )
            : (
                "SELECT pg_start_backup('primacy lab', fast => true, exclusive => false)",
                "SELECT labelfile FROM pg_stop_backup(exclusive => false, wait_for_archive => false)"
            );
}
