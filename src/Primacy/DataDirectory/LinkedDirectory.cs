namespace Primacy.DataDirectory;

/// <summary>
/// Builds a data directory of links to a stopped server. A server that runs in it has its own signal files, lock file
/// and postmaster.opts, so that nothing has to be restored after an interruption.
/// </summary>
internal static class LinkedDirectory
{
    const string Statistics = "pg_stat_tmp";

    /// <summary>Returns the settings that keep a server in its links. Its configuration may be another's.</summary>
    public static List<string> ListSettings(string links, int major)
    {
        List<string> settings = [$"data_directory={links}", $"wal_keep_size={StandbyConfiguration.AllWal}"];
        if (major < 15)
            settings.Add($"stats_temp_directory={Statistics}");
        return settings;
    }

    /// <summary>Links the directories, so that a server changes the real data.</summary>
    public static void CreateShared(string data, string target) => LinkEntries(data, target, _ => true);

    /// <summary>
    /// Links each file, and copies those that every start writes. A standby that has no WAL to replay changes nothing
    /// of the real data then. It deletes unlogged tables, but only their links.
    /// </summary>
    public static void CreateReadOnly(string data, string target)
    {
        LinkEntries(data, target, name => !DataFiles.Contains(name));
        foreach (var (path, bytes) in DataFiles.List(data))
        {
            var (real, link) = (Path.Combine(data, path), Path.Combine(target, path));
            var parts = path.Split('/');
            if (parts is ["pg_replslot" or "pg_stat" or "pg_dynshmem" or "pg_subtrans" or "pg_notify", _, ..])
                continue;
            if (parts is ["pg_tblspc", var tablespace])
            {
                // A standby accepts only links there.
                DataFiles.CreateDirectory(target, $"tablespace-{tablespace}");
                Directory.CreateSymbolicLink(link, $"../tablespace-{tablespace}");
            }
            else if (bytes is null)
                DataFiles.CreateDirectory(target, path);
            else if (path is DataFiles.Control)
                File.Copy(real, link);
            else
                File.CreateSymbolicLink(link, real);
        }
    }

    static void LinkEntries(string data, string target, Func<string, bool> isLinked)
    {
        DataFiles.CreateDirectory(data, target);
        DataFiles.CreateDirectory(target, Statistics);
        foreach (var entry in new DirectoryInfo(data).GetFileSystemInfos())
        {
            var isOfOneStart =
                entry.Name is StartGuard.FileName or "postmaster.pid" or "postmaster.opts" or "promote" or Statistics
                || entry.Extension is ".signal";
            if (!isOfOneStart && isLinked(entry.Name))
                File.CreateSymbolicLink(Path.Combine(target, entry.Name), entry.FullName);
        }
    }
}
