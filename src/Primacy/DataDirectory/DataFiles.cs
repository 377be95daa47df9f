using System.Text.RegularExpressions;
using Primacy.Files;

namespace Primacy.DataDirectory;

/// <summary>
/// The files of a data directory that come from the primary. All others, such as configuration, keys, logs and
/// lost+found, belong to the host and are never replaced. Paths are relative to the data directory.
/// </summary>
internal static partial class DataFiles
{
    /// <summary>No server starts without this file, so it leaves a directory first and arrives last.</summary>
    public const string Control = ControlFile.Name;

    public const string Wal = "pg_wal";

    /// <summary>Backups and pg_rewind skip names with this prefix.</summary>
    public const string Temporary = "pgsql_tmp";

    /// <summary>Returns whether an entry at the top of a data directory is data.</summary>
    public static bool Contains(string name) => TopEntry().IsMatch(name);

    /// <summary>
    /// Returns all files, and all directories with a size of null. Links to directories are followed.
    /// </summary>
    public static List<(string Path, long? Bytes)> List(string root)
    {
        // Clusters of other versions may share the directory of a tablespace.
        var version = $"PG_{File.ReadAllText(Path.Combine(root, "PG_VERSION")).Trim()}_";
        var entries = new List<(string, long?)>();
        Add("");
        return entries;

        void Add(string directory)
        {
            foreach (var entry in new DirectoryInfo(Path.Combine(root, directory)).EnumerateFileSystemInfos())
            {
                var isData = directory switch
                {
                    "" => Contains(entry.Name),
                    Wal => entry is FileInfo || entry.Name is "archive_status" or "summaries",
                    _ when Path.GetDirectoryName(directory) is "pg_tblspc" => entry.Name.StartsWith(
                        version,
                        StringComparison.Ordinal
                    ),
                    _ => entry.Name is not "lost+found" && !entry.Name.StartsWith(Temporary, StringComparison.Ordinal),
                };
                if (!isData)
                    continue;
                entries.Add((Path.Combine(directory, entry.Name), (entry as FileInfo)?.Length));
                if (entry is DirectoryInfo)
                    Add(Path.Combine(directory, entry.Name));
            }
        }
    }

    /// <summary>Returns the files that contain the rows of tables and indexes, and whether each is unlogged.</summary>
    public static IEnumerable<(string Path, long Bytes, bool IsUnlogged)> ListRelations(string root)
    {
        var entries = List(root);
        var paths = entries.Select(entry => entry.Path).ToHashSet();
        return entries
            .Where(entry => entry.Bytes is not null && MainFork().IsMatch(entry.Path))
            .Select(file => (file.Path, file.Bytes!.Value, paths.Contains($"{file.Path.Split('.')[0]}_init")));
    }

    /// <summary>Returns the links to tablespaces, with their targets.</summary>
    public static IEnumerable<(string Path, string Target)> ListTablespaces(string root) =>
        from link in Directory.Exists(Path.Combine(root, "pg_tblspc"))
            ? new DirectoryInfo(Path.Combine(root, "pg_tblspc")).GetFileSystemInfos()
            : []
        where link.LinkTarget is not null
        select ($"pg_tblspc/{link.Name}", link.ResolveLinkTarget(returnFinalTarget: false)!.FullName);

    /// <summary>Moves entries durably to another directory, or deletes them if that is null.</summary>
    public static void Move(string from, string? to, IEnumerable<(string Path, long? Bytes)> entries)
    {
        var (directories, hasFiles) = (new List<string> { "" }, false);
        foreach (var (path, bytes) in entries)
        {
            hasFiles |= bytes is not null;
            if (bytes is null)
                directories.Add(path);
            if (to is not null && bytes is null)
                CreateDirectory(to, path);
            else if (to is not null)
                Move(Path.Combine(from, path), Path.Combine(to, path));
            else if (bytes is not null)
                File.Delete(Path.Combine(from, path));
        }
        // Each flush waits for the disk. Nothing was moved to an empty directory, also by an interrupted run.
        if (to is not null)
            directories.RemoveAll(path => !Directory.EnumerateFileSystemEntries(Path.Combine(to, path)).Any());
        foreach (var root in ((string?[])[to, hasFiles || to is null ? from : null]).OfType<string>())
            directories.ForEach(path => DurableFile.SyncDirectory(Path.Combine(root, path)));
    }

    /// <summary>Moves one file durably.</summary>
    public static void Move(string from, string? to, string path) =>
        Move(from, to, [(Path.GetDirectoryName(path)!, null), (path, 0)]);

    /// <summary>Creates a directory with the permissions of its root, which may include a group.</summary>
    public static void CreateDirectory(string root, string path)
    {
        if (!OperatingSystem.IsWindows())
            Directory.CreateDirectory(Path.Combine(root, path), File.GetUnixFileMode(root));
    }

    public static void CopyDurably(string from, string to)
    {
        File.Copy(from, to, overwrite: true);
        using var copy = File.OpenHandle(to, access: FileAccess.ReadWrite);
        RandomAccess.FlushToDisk(copy);
    }

    static void Move(string from, string to)
    {
        try
        {
            // Unlike File.Move, it never copies to another volume without a flush.
            Directory.Move(from, to);
        }
        catch (IOException) when (File.Exists(from))
        {
            CopyDurably(from, to);
            File.Delete(from);
        }
    }

    [GeneratedRegex(
        """
            \A(?: base | global | backup_label | backup_manifest | tablespace_map
                | pg_(?: commit_ts | dynshmem | logical | multixact | notify | replslot | serial | snapshots | stat
                       | subtrans | tblspc | twophase | wal | xact )
            )\z
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex TopEntry();

    [GeneratedRegex(@"\A(?:global|base/\d+|pg_tblspc/\d+/[^/]+/\d+)/\d+(?:\.\d+)?\z")]
    private static partial Regex MainFork();
}

/// <summary>The parts in which two versions of a file differ.</summary>
/// <param name="CommonBytes">The size of the shorter version. Everything after it differs.</param>
/// <param name="Blocks">The numbers of the blocks before it that differ.</param>
internal sealed record FilePatch(long CommonBytes, List<int> Blocks)
{
    /// <summary>Copies these parts and the size from one version to another one, durably.</summary>
    public void Copy(string from, string to, int blockBytes)
    {
        using var source = File.OpenRead(from);
        using var target = PrivateFile.Create(to, FileMode.OpenOrCreate);
        var block = new byte[blockBytes];
        foreach (var number in Blocks)
        {
            source.Position = target.Position = (long)number * blockBytes;
            source.ReadExactly(block);
            target.Write(block);
        }
        source.Position = target.Position = CommonBytes;
        source.CopyTo(target);
        target.SetLength(source.Length);
        target.Flush(flushToDisk: true);
    }
}
