using System.Text;
using Primacy.Export.RowComparison;
using Primacy.Files;

namespace Primacy.Export.Writing;

/// <summary>
/// A new directory for rows of clients, which only Primacy's user can read. Existing files are never overwritten.
/// </summary>
internal sealed class ExportDirectory
{
    public const string GapsFile = $"{GapsName}.txt";

    /// <summary>Lists the changes that no merge applies.</summary>
    public const string UnappliedFile = $"{UnappliedName}.txt";

    const string UnappliedName = "not-applied";
    const string GapsName = "not-covered";
    const int NameBytesMax = 180;

    readonly HashSet<string> _names = new(StringComparer.OrdinalIgnoreCase);

    ExportDirectory(string path) => Path = path;

    public string Path { get; }

    /// <exception cref="IOException">The directory exists or cannot be created.</exception>
    public static ExportDirectory Create(string path)
    {
        var full = System.IO.Path.GetFullPath(path);
        EnsureIsNew(path);
        PrivateDirectory.Create(full);
        return new ExportDirectory(full);
    }

    /// <summary>
    /// Runs an export. The directory gets its name when all files are finished, so that an export that is cut off is
    /// never used. It is durable by then, because a rewind may follow at once.
    /// </summary>
    public static async Task<DataDivergence> WriteAsync(string path, Func<ExportDirectory, Task<DataDivergence>> export)
    {
        EnsureIsNew(path);
        var target = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
        var partial = $"{target}.partial";
        if (Directory.Exists(partial))
            throw new IOException($"'{partial}' is an unfinished export. Delete it, or name another directory.");
        var directory = Create(partial);
        DataDivergence result;
        try
        {
            result = await export(directory);
            directory.WriteList(GapsName, result.NotCovered);
            directory.WriteList(UnappliedName, result.Unapplied.Select(change => change.ToString()));
            DurableFile.SyncTree(partial);
            DurableFile.SyncDirectory(partial);
            Directory.Move(partial, target);
        }
        catch
        {
            Directory.Delete(partial, recursive: true);
            throw;
        }
        DurableFile.SyncDirectory($"{target}/..");
        return result;
    }

    /// <summary>Returns the first thing that an export in or below a directory lacks; null if there is none.</summary>
    public static string? FindGap(string path) =>
        Directory.Exists(path)
            ? FileTree.Find(path, GapsFile).SelectMany(file => File.ReadLines(file.FullName)).FirstOrDefault()
            : null;

    /// <summary>Writes a text file, unless there are no lines.</summary>
    public void WriteList(string name, IEnumerable<string> lines)
    {
        using var file = new ExportFile(this, name, "txt");
        foreach (var line in lines)
            file.WriteLine(HiddenCharacters.ReplaceWithSpaces(line));
    }

    /// <summary>
    /// Returns a subdirectory, which is created with its first file. It never takes the name of a note beside it.
    /// </summary>
    public ExportDirectory Enter(string name)
    {
        var escaped = Escape(name);
        if (System.IO.Path.GetExtension(escaped) is ".txt" or ".json")
            escaped = escaped.Replace(".", "%2E", StringComparison.Ordinal);
        return new(System.IO.Path.Combine(Path, escaped));
    }

    /// <summary>Returns an unused name. Names of tables may differ only in case, or in the place of a dot.</summary>
    public string ReserveName(string name) =>
        Enumerable.Range(1, int.MaxValue).Select(n => n == 1 ? name : $"{name}-{n}").First(_names.Add);

    /// <summary>Creates a file.</summary>
    public StreamWriter CreateFile(string name, string extension)
    {
        PrivateDirectory.Create(Path);
        var path = System.IO.Path.Combine(Path, $"{Escape(name)}.{extension}");
        var file = new BufferedStream(PrivateFile.Create(path), 64 << 10);
        return new StreamWriter(file, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false), 8 << 10);
    }

    static void EnsureIsNew(string path)
    {
        if (System.IO.Path.Exists(path))
            throw new IOException($"'{path}' already exists. Name a new directory.");
    }

    /// <summary>
    /// Returns a file name that is unique for the text: other characters than letters, digits, and - _ . inside of the
    /// name become %XX. Names that would be too long end with a checksum.
    /// </summary>
    internal static string Escape(string text)
    {
        var name = new StringBuilder();
        foreach (var one in Encoding.UTF8.GetBytes(text))
        {
            var letter = (char)one;
            if (char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' || (letter == '.' && name.Length > 0))
                name.Append(letter);
            else
                name.Append('%').Append(Convert.ToHexString([one]));
        }
        if (name.Length <= NameBytesMax)
            return name.ToString();
        var checksum = Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(Encoding.UTF8.GetBytes(text)));
        return $"{name.ToString(0, NameBytesMax)}%{checksum[..16]}";
    }
}
