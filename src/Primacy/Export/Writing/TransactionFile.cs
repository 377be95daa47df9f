using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Primacy.Export.Writing.Released;
using Primacy.Files;
using Primacy.Topology;

namespace Primacy.Export.Writing;

/// <summary>
/// Finds and reads the file with one side's transactions in one database, such as shop/merge.db1.data. It has only rows
/// and facts, as <see cref="FilePart"/> shows, because the other side goes on writing until the merge decides.
/// </summary>
internal static class TransactionFile
{
    /// <summary>A new number is needed if an earlier release would misread the file. Keep reading all others.</summary>
    public const int Format = 1;

    public const string Extension = "data";

    /// <summary>Ends the lines of a part.</summary>
    public const string EndOfLines = @"\.";

    /// <summary>Returns the name of a side's file, in the directory of each database.</summary>
    public static string NameOf(string side) => NamesOf(side)[0];

    /// <summary>Also returns the name that earlier releases have given it.</summary>
    public static string[] NamesOf(string side) =>
        Array.ConvertAll(
            [Extension, ScriptConverter.Extension],
            one => $"{ExportDirectory.Escape($"merge.{side}")}.{one}"
        );

    /// <summary>Returns the files below a directory.</summary>
    public static IEnumerable<FileInfo> FindAll(DirectoryInfo directory) =>
        FileTree.Find(directory.FullName, $"merge.*.{Extension}").Concat(ScriptConverter.FindAll(directory));

    /// <summary>Returns the parts of a file of any release, without the last one.</summary>
    /// <exception cref="InvalidDataException">The file is not complete, or not valid.</exception>
    public static IEnumerable<FilePart> Read(string path) =>
        ScriptConverter.IsScript(path) ? ScriptConverter.Read(path) : ReadParts(path);

    /// <exception cref="InvalidDataException">The file does not begin with its source.</exception>
    public static SourcePart ReadSource(string path) => (SourcePart)Read(path).First();

    /// <summary>Returns the database system of the lost server; null for an unreadable file.</summary>
    public static SystemIdentifier? ReadSystem(string path)
    {
        try
        {
            return ulong.TryParse(ReadSource(path).System, CultureInfo.InvariantCulture, out var system)
                ? new(system)
                : null;
        }
        catch (Exception fault) when (fault is InvalidDataException or FileNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Returns the ID and the time of each commit, which are the same in every copy of a branch.</summary>
    public static IEnumerable<string> ReadCommits(string path) => ReadTransactions(path).Select(one => one.Commit);

    /// <summary>Returns the time of each commit; none for an unreadable file.</summary>
    public static IReadOnlyList<DateTimeOffset> ReadCommitTimes(string path)
    {
        try
        {
            var times = ReadCommits(path).Select(commit => commit.Split(' ', 2)[1]);
            return
            [
                .. times.Select(at =>
                    DateTimeOffset.Parse(at, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal)
                ),
            ];
        }
        catch (Exception fault) when (fault is InvalidDataException or FormatException)
        {
            return [];
        }
    }

    /// <summary>Checks whether some transactions can only be applied together, because a row lacks versions.</summary>
    public static bool HasTiedTransactions(string path) =>
        ReadTransactions(path).CountBy(one => one.Group).Any(group => group.Value > 1);

    /// <summary>
    /// Returns the commits that the merges in a file have applied, if a later transaction has changed a row of one of
    /// these merges. It then returns those of all merges, because each may build on the others.
    /// </summary>
    public static IEnumerable<string> ReadChangedOriginals(string path)
    {
        var originals = (
            from facts in Read(path).OfType<FactsPart>()
            where facts.Fact is FactKind.Originals
            from line in facts.Lines
            select line.Split('\t') is [var merge, var id, var committed, ..]
                ? (Merge: merge, Commit: $"{id} {committed}")
                : throw CutOff(path)
        ).ToLookup(one => one.Merge, one => one.Commit);
        Dictionary<string, string> mergers = [];
        foreach (var (row, writer) in originals.Count > 0 ? ReadWriters(path) : [])
        {
            if (mergers.GetValueOrDefault(row, writer) != writer)
                return originals.SelectMany(commits => commits);
            if (originals.Contains(writer))
                mergers[row] = writer;
        }
        return [];
    }

    /// <summary>
    /// Checks whether all transactions of a file are merges of a branch that begins at this fork; false for an
    /// unreadable file.
    /// </summary>
    public static bool HasOnlyMergesOf(string path, string fork)
    {
        try
        {
            var merges = (
                from facts in Read(path).OfType<FactsPart>()
                where facts.Fact is FactKind.Origins
                from line in facts.Lines
                let fields = line.Split('\t')
                where fields is [_, var origin] && origin.StartsWith($"fork={fork} ", StringComparison.Ordinal)
                select fields[0]
            ).ToHashSet();
            return merges.Count > 0 && ReadCommits(path).All(commit => merges.Contains(commit.Split(' ')[0]));
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    /// <summary>Counts the transactions that the export itself does not hold back; 0 in an unreadable file.</summary>
    public static long CountApplicable(string path)
    {
        var groups = new Dictionary<string, long>();
        try
        {
            foreach (
                var facts in Read(path)
                    .OfType<FactsPart>()
                    .Where(one => one.Fact is FactKind.Transactions or FactKind.Held)
            )
            foreach (var group in facts.Lines.Select(line => line.Split('\t')[0]))
            {
                if (facts.Fact is FactKind.Transactions)
                    groups[group] = groups.GetValueOrDefault(group) + 1;
                else
                    groups.Remove(group);
            }
            return groups.Values.Sum();
        }
        catch (InvalidDataException)
        {
            return 0;
        }
    }

    /// <summary>
    /// Returns a part, with its lines if it has any. Those that the caller does not read are skipped.
    /// </summary>
    public static IEnumerable<FilePart> WithLines(FilePart part, StreamReader reader, string path)
    {
        if (part is not LinesPart withLines)
        {
            yield return part;
            yield break;
        }
        var hasEnded = false;
        yield return withLines with
        {
            Lines = ReadLines(),
        };
        _ = ReadLines().Count();

        IEnumerable<string> ReadLines()
        {
            while (!hasEnded)
            {
                var line = reader.ReadLine() ?? throw CutOff(path);
                hasEnded = line is EndOfLines;
                if (!hasEnded)
                    yield return line;
            }
        }
    }

    public static InvalidDataException CutOff(string path) =>
        new($"{path} is cut off, or does not have the transactions of an export. Copy or export it again.");

    public static InvalidDataException Failed() =>
        new($"the export of this database failed; see {ExportDirectory.GapsFile}");

    public static InvalidDataException Changed(string path, string line) =>
        new(
            $"{path} was changed after its export, or is from a later release. "
                + $"This line does not describe rows: {string.Concat(line.Take(200))}"
        );

    static IEnumerable<(string Group, string Commit)> ReadTransactions(string path) =>
        from facts in Read(path).OfType<FactsPart>()
        where facts.Fact is FactKind.Transactions
        from line in facts.Lines
        select line.Split('\t') is [var number, var id, var committed, ..]
            ? (number, $"{id} {committed}")
            : throw CutOff(path);

    /// <summary>Returns the writers of shared rows in order. A group stands for its rows without versions.</summary>
    static IEnumerable<(string Row, string Writer)> ReadWriters(string path)
    {
        foreach (var part in Read(path).OfType<LinesPart>())
        {
            var (row, writer) = part switch
            {
                RowsPart => (part.Columns.IndexOf("#net"), part.Columns.IndexOf("#transaction")),
                FactsPart { Fact: FactKind.Transactions } => (0, 1),
                _ => (-1, -1),
            };
            var count = Math.Max(row, writer) + 2;
            foreach (var fields in Math.Min(row, writer) < 0 ? [] : part.Lines.Select(line => line.Split('\t', count)))
            {
                if (fields.Length < count - 1)
                    throw CutOff(path);
                if (fields[row] is not @"\N")
                    yield return ($"{part.Columns[row]} {fields[row]}", fields[writer]);
            }
        }
    }

    static IEnumerable<FilePart> ReadParts(string path)
    {
        using var reader = new StreamReader(path);
        var first = reader.ReadLine() ?? "";
        if (Parse(first, FilePartJson.Default.FormatNumber) is { Format: not Format and var later })
            throw new InvalidDataException(
                $"{path} has the format {later} of a later release. Merge it with that release."
            );
        yield return Parse(first, FilePartJson.Default.FilePart) as SourcePart ?? throw CutOff(path);
        while (reader.ReadLine() is { } line)
        {
            var part = Parse(line, FilePartJson.Default.FilePart);
            if (part is EndPart { IsComplete: true })
                yield break;
            if (part is EndPart)
                throw Failed();
            if (part is null or SourcePart || !part.IsValid())
                throw reader.EndOfStream ? CutOff(path) : Changed(path, line);
            foreach (var complete in WithLines(part, reader, path))
                yield return complete;
        }
        throw CutOff(path);
    }

    static T? Parse<T>(string line, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize(line, type);
        }
        // The second is for an object that does not name its kind of part.
        catch (Exception fault) when (fault is JsonException or NotSupportedException)
        {
            return null;
        }
    }
}
