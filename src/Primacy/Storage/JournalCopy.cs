using System.Globalization;
using Microsoft.Data.Sqlite;

namespace Primacy.Storage;

/// <summary>
/// A copy of the journal in memory, for a start while its disk is full: SQLite cannot create the files beside the
/// journal then. With the open incidents, monitoring continues where it stopped.
/// </summary>
internal static class JournalCopy
{
    /// <summary>The cluster views take up to 512 MiB, and only pages about the past read them.</summary>
    const string OmittedTable = "look";

    /// <summary>Returns the copy; an empty journal if the file does not exist or cannot be read.</summary>
    public static SqliteConnection Create(string path)
    {
        if (File.Exists(path))
        {
            var copy = OpenInMemory();
            try
            {
                Fill(copy, path);
                JournalSchema.Migrate(copy, path);
                return copy;
            }
            catch (SqliteException)
            {
                copy.Dispose();
            }
        }
        var empty = OpenInMemory();
        JournalSchema.Migrate(empty, path);
        return empty;
    }

    static SqliteConnection OpenInMemory()
    {
        var connection = new SqliteConnection("Data Source=:memory:;Pooling=False");
        connection.Open();
        return connection;
    }

    static void Fill(SqliteConnection copy, string path)
    {
        copy.Execute($"ATTACH {path} AS disk");
        // In this mode, SQLite keeps the index of the write-ahead log in memory instead of a file.
        copy.Execute("PRAGMA disk.locking_mode = EXCLUSIVE");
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
        copy.Execute(string.Create(CultureInfo.InvariantCulture, $"PRAGMA user_version = {version}"));
    }
}
