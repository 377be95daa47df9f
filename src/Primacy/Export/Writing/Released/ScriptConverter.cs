using System.Text;
using Primacy.Files;

namespace Primacy.Export.Writing.Released;

/// <summary>
/// Reads the psql scripts that releases up to 0.8 have saved, such as merge.db1.sql, as the parts of a
/// <see cref="TransactionFile"/>. Their rows stand between two pieces of that release's SQL, which is never run.
/// </summary>
internal static class ScriptConverter
{
    public const string Extension = "sql";

    /// <summary>The first words of the scripts of all releases.</summary>
    const string Title = "-- Carries the transactions of ";

    /// <summary>Ends a script whose export has failed.</summary>
    const string Failure = "DO $$ BEGIN RAISE 'the export of this database failed; see not-covered.txt'; END $$;";

    /// <summary>Follows the source. The merge makes this check itself.</summary>
    const string Check = "CALL check_target();";

    public static bool IsScript(string path) =>
        File.ReadLines(path).FirstOrDefault("").StartsWith(Title, StringComparison.Ordinal);

    /// <summary>Returns the scripts below a directory. The files of a schema "merge" had similar names.</summary>
    public static IEnumerable<FileInfo> FindAll(DirectoryInfo directory) =>
        FileTree.Find(directory.FullName, $"merge.*.{Extension}").Where(file => IsScript(file.FullName));

    public static IEnumerable<FilePart> Read(string path)
    {
        using var reader = new StreamReader(path);
        var line = ReadLine(reader, path);
        while (!ScriptStatement.BeginsSource(line))
            line = ReadLine(reader, path);
        // In all releases, the export has no comment, and the SQL after it begins with one.
        for (var isFirst = true; !line.StartsWith("--", StringComparison.Ordinal); isFirst = false)
        {
            if (line is Failure)
                throw TransactionFile.Failed();
            while (EndsInQuotes(line))
                line += $"\n{ReadLine(reader, path)}";
            if (line is not Check)
            {
                if (ScriptStatement.Parse(line) is not { } part || part is SourcePart != isFirst)
                    throw TransactionFile.Changed(path, line);
                foreach (var complete in TransactionFile.WithLines(part, reader, path))
                    yield return complete is FactsPart facts ? Convert(facts) : complete;
            }
            line = ReadLine(reader, path);
        }
    }

    /// <summary>
    /// A script has named no columns where it has filled all that its release had. Later ones are null.
    /// </summary>
    static FactsPart Convert(FactsPart facts)
    {
        var all = FactKinds.ColumnsOf(facts.Fact);
        return facts switch
        {
            { Fact: FactKind.Unapplied } => new(facts.Fact, all) { Lines = facts.Lines.Select(ScriptDdl.AddCodes) },
            { Columns: [] } => new(facts.Fact, all) { Lines = facts.Lines.Select(Fill) },
            _ => facts,
        };

        string Fill(string line) =>
            line + string.Concat(all.Skip(line.AsSpan().Count('\t') + 1).Select(_ => $"\t{ScriptDdl.Null}"));
    }

    static bool EndsInQuotes(string sql)
    {
        char? open = null;
        foreach (var character in sql)
        {
            if (character == open)
                open = null;
            else if (character is '\'' or '"')
                open ??= character;
        }
        return open is not null;
    }

    /// <summary>Reads up to a line feed. A carriage return can be part of a name.</summary>
    static string ReadLine(StreamReader reader, string path)
    {
        var line = new StringBuilder();
        for (var character = reader.Read(); character != '\n'; character = reader.Read())
            line.Append(character < 0 ? throw TransactionFile.CutOff(path) : (char)character);
        return line.ToString();
    }
}
