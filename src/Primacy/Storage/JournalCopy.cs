using Microsoft.Data.Sqlite;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// A copy of the journal in memory, for a start while its disk is full or read-only: SQLite cannot create the files
/// beside the journal then. With the open incidents, monitoring continues where it stopped.
/// </summary>
internal static class JournalCopy
{
    /// <summary>The cluster views take up to 512 MiB, and only pages about the past read them.</summary>
    const string OmittedTable = "look";

    /// <summary>Returns the copy, which is empty if the file is missing; null if the file cannot be read.</summary>
    public static SqliteConnection? TryCreate(string path)
    {
        var copy = new SqliteConnection("Data Source=file::memory:;Pooling=False");
        try
        {
            copy.Open();
            if (Exists(path))
                Fill(copy, path);
            JournalSchema.Migrate(copy, path);
            return copy;
        }
        catch (Exception fault) when (fault is JournalException || JournalErrors.IsExpected(fault))
        {
            copy.Dispose();
            return null;
        }
    }

    /// <summary>Unlike <see cref="File.Exists"/>, throws if the directory may not be read.</summary>
    static bool Exists(string path) => new FileInfo(path).Attributes is not (FileAttributes)(-1);

    static void Fill(SqliteConnection copy, string path)
    {
        // Both ways need neither locks nor new files. See https://www.sqlite.org/uri.html.
        var access = File.Exists($"{path}-wal") ? "mode=ro&vfs=unix-none" : "immutable=1";
        var uri = $"file:{Uri.EscapeDataString(path)}?{access}";
        // In this mode, SQLite keeps the index of the write-ahead log in memory instead of a file.
        copy.Execute("PRAGMA locking_mode = EXCLUSIVE");
        copy.Execute($"ATTACH {uri} AS disk");
        var objects = copy.Query(
            "SELECT type, name, sql FROM disk.sqlite_schema WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite_%'",
            row => (Type: row.GetString(0), Name: row.GetString(1), Sql: row.GetString(2))
        );
        foreach (var definition in objects)
            copy.Execute(definition.Sql);
        foreach (var table in objects.Where(one => one.Type == "table" && one.Name != OmittedTable))
            copy.Execute("INSERT INTO main.\"" + table.Name + "\" SELECT * FROM disk.\"" + table.Name + "\"");
        var version = copy.Query("PRAGMA disk.user_version", row => row.GetInt32(0))[0];
        copy.Execute("DETACH disk");
        // An interpolated value would become a parameter, which PRAGMA does not accept.
        copy.Execute("PRAGMA user_version = " + version);
    }
}
