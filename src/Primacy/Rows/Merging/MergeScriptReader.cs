using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Primacy.Topology;

namespace Primacy.Rows.Merging;

/// <summary>Reads the statements that load the export from a merge script, without the fixed SQL around them.</summary>
internal static partial class MergeScriptReader
{
    const int QuotedLengthMax = 200;
    const string Source = "INSERT INTO merge_source VALUES (";

    /// <summary>Release 0.2 called procedures in pg_temp. OldScripts.sql has their replacements.</summary>
    const string OldCall = "CALL pg_temp.";

    public static IEnumerable<MergeStatement> Read(string path)
    {
        using var reader = new StreamReader(path);
        var first = ReadSource(reader, path);
        var isOld = first.StartsWith(OldCall, StringComparison.Ordinal);
        if (isOld)
            yield return new(MergeSql.Read("OldScripts"));
        var hasOldSums = false;
        // In all releases, the export has no comment, and the SQL after it begins with one.
        for (var sql = first; !IsComment(sql); sql = Complete(ReadLine(reader, path), reader, path))
        {
            var isCopy = sql.StartsWith("COPY ", StringComparison.Ordinal);
            // Up to release 0.4, that table had only these columns.
            if (sql is "COPY merge_held FROM STDIN;")
                sql = "COPY merge_held (g, reason) FROM STDIN;";
            // Releases 0.4 and 0.5 listed the shares of sums instead of steps.
            if (sql is "COPY merge_increments FROM STDIN;")
            {
                hasOldSums = true;
                yield return new(MergeSql.Read("OldSums"));
            }
            yield return new(isOld ? Upgrade(sql) : sql, isCopy ? ReadData(reader, path) : null);
        }
        if (isOld)
            yield return new("CALL convert_old_rows()");
        if (hasOldSums)
            yield return new("CALL convert_old_sums()");
    }

    public static string ReadDatabase(string path)
    {
        using var reader = new StreamReader(path);
        return Literal()
            .Match(ReadSource(reader, path))
            .Groups[1]
            .Value.Replace("''", "'", StringComparison.Ordinal)
            .Replace(@"\\", @"\", StringComparison.Ordinal);
    }

    /// <summary>Returns the database system of the lost server; null for an unreadable script.</summary>
    public static SystemIdentifier? ReadSystem(string path)
    {
        try
        {
            using var reader = new StreamReader(path);
            var third = Literal().Matches(ReadSource(reader, path)).ElementAtOrDefault(2)?.Groups[1].Value;
            return ulong.TryParse(third, CultureInfo.InvariantCulture, out var system) ? new(system) : null;
        }
        catch (Exception fault) when (fault is InvalidDataException or FileNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Returns the ID and the time of each commit, which are the same in every copy of a branch.</summary>
    public static IEnumerable<string> ReadCommits(string path) => ReadTransactions(path).Select(one => one.Commit);

    /// <summary>Returns the time of each commit; none for an unreadable script.</summary>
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

    /// <summary>
    /// Checks whether some transactions can only be applied together, as all writers of a row up to release 0.5.
    /// </summary>
    public static bool HasTiedTransactions(string path) =>
        ReadTransactions(path).CountBy(one => one.Group).Any(group => group.Value > 1);

    /// <summary>Checks whether the export was made with --add.</summary>
    public static bool HasAddedColumns(string path)
    {
        using var reader = new StreamReader(path);
        return !ReadSource(reader, path).EndsWith("ARRAY[]::text[]);", StringComparison.Ordinal);
    }

    static IEnumerable<(string Group, string Commit)> ReadTransactions(string path) =>
        from statement in Read(path)
        let hasCommits = statement.Sql.StartsWith("COPY merge_transactions ", StringComparison.Ordinal)
        from line in statement.Data ?? []
        where hasCommits
        select line.Split('\t') is [var number, var id, var committed, ..]
            ? (number, $"{id} {committed}")
            : throw Incomplete(path);

    /// <summary>Counts the transactions that the export itself does not hold back; 0 in an unreadable script.</summary>
    public static long CountApplicable(string path)
    {
        var groups = new Dictionary<string, long>();
        try
        {
            foreach (var statement in Read(path))
            {
                var hasCommits = statement.Sql.StartsWith("COPY merge_transactions ", StringComparison.Ordinal);
                var hasHolds = statement.Sql.StartsWith("COPY merge_held ", StringComparison.Ordinal);
                foreach (var line in statement.Data ?? [])
                {
                    if (hasCommits && line.Split('\t')[0] is var group)
                        groups[group] = groups.GetValueOrDefault(group) + 1;
                    else if (hasHolds)
                        groups.Remove(line.Split('\t')[0]);
                }
            }
            return groups.Values.Sum();
        }
        catch (InvalidDataException)
        {
            return 0;
        }
    }

    static bool IsComment(string line) => line.StartsWith("--", StringComparison.Ordinal);

    static string Upgrade(string sql)
    {
        if (sql.StartsWith(OldCall, StringComparison.Ordinal))
            return $"CALL old_{sql[OldCall.Length..]}";
        return sql switch
        {
            "COPY merge_transactions FROM STDIN;" =>
                "COPY merge_transactions (g, id, committed, changes_definitions) FROM STDIN;",
            "COPY merge_incomplete FROM STDIN;" => "COPY merge_incomplete (name) FROM STDIN;",
            _ => sql,
        };
    }

    /// <summary>Returns the first statement of the export, which names its database and server.</summary>
    static string ReadSource(StreamReader reader, string path)
    {
        while (true)
        {
            var line = ReadLine(reader, path);
            if (line.StartsWith(Source, StringComparison.Ordinal) || line.StartsWith(OldCall, StringComparison.Ordinal))
                return Complete(line, reader, path);
        }
    }

    /// <summary>Adds further lines to a statement while a quoted name or literal is open, and checks it.</summary>
    static string Complete(string sql, StreamReader reader, string path)
    {
        if (IsComment(sql))
            return sql;
        if (sql == MergeScript.Failure)
            throw new InvalidDataException("the export of this database failed; see not-covered.txt");
        while (EndsInQuotes(sql))
            sql += $"\n{ReadLine(reader, path)}";
        return LoadingStatement.IsValid(sql)
            ? sql
            : throw new InvalidDataException(
                $"{path} was changed after its export, or is from a later release. "
                    + $"This statement does not load rows: {string.Concat(sql.Take(QuotedLengthMax))}"
            );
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

    static IEnumerable<string> ReadData(StreamReader reader, string path)
    {
        for (var line = reader.ReadLine(); line != MergeScript.EndOfData; line = reader.ReadLine())
            yield return line ?? throw Incomplete(path);
    }

    /// <summary>Reads up to a line feed. A carriage return can be part of a name.</summary>
    static string ReadLine(StreamReader reader, string path)
    {
        var line = new StringBuilder();
        for (var character = reader.Read(); character != '\n'; character = reader.Read())
            line.Append(character < 0 ? throw Incomplete(path) : (char)character);
        return line.ToString();
    }

    static InvalidDataException Incomplete(string path) =>
        new($"{path} is cut off, or is not a merge script. Copy or export it again.");

    [GeneratedRegex("'((?:[^']|'')*)'")]
    private static partial Regex Literal();
}
