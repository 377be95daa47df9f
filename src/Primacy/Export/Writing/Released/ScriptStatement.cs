using System.Globalization;
using System.Text.RegularExpressions;

namespace Primacy.Export.Writing.Released;

/// <summary>
/// Turns a statement with which a script has loaded its export into a part of a file.
/// <code>
/// part    release 0.2                                            later releases
/// source  CALL pg_temp.check_target(database, side, system,      INSERT INTO merge_source VALUES (database, side,
///             started, timeline, added)                              system, started, timeline, first ID, added)
/// table   CALL pg_temp.stage(staged, name, columns, key,         CALL stage(staged, name, OID, columns, key)
///             assigned)
/// rows    COPY merge_rows_1 (columns) FROM STDIN                 the same
/// facts   COPY merge_held FROM STDIN                             the same, or with a list of columns
/// </code>
/// </summary>
internal static partial class ScriptStatement
{
    const string Source = "INSERT INTO merge_source VALUES (";
    const string FirstSource = "CALL pg_temp.check_target(";
    const string Stage = "CALL stage(";
    const string FirstStage = "CALL pg_temp.stage(";

    /// <summary>As <see cref="SqlLiteral"/> writes it: a backslash is doubled, so it cannot escape a quote.</summary>
    const string Text = @"E?'(?:[^'\\\0]|''|\\\\)*'";
    const string Constant = $@"(?<value>NULL|[0-9]+|{Text}|ARRAY\[(?:{Text}(?:, {Text})*)?\]::(?:text|name)\[\])";
    const string Column = @"(?<column>[a-z_]+|(?:""[^""\0]*"")+)";

    public static bool BeginsSource(string line) =>
        line.StartsWith(Source, StringComparison.Ordinal) || line.StartsWith(FirstSource, StringComparison.Ordinal);

    /// <summary>Returns null for any other statement.</summary>
    public static FilePart? Parse(string sql)
    {
        var part = Copy().Match(sql) is { Success: true } copy ? ParseCopy(copy) : ParseCall(Call().Match(sql));
        return part?.IsValid() is true ? part : null;
    }

    static FilePart? ParseCall(Match call) =>
        (call.Groups["start"].Value, call.Groups["value"].Captures.Select(one => one.Value).ToArray()) switch
        {
            (Source, { Length: 7 } values) => ParseSource(values, first: TextOf(values[5])),
            (FirstSource, { Length: 6 } values) => ParseSource(values, first: null),
            (Stage, [var staged, var name, var oid, var columns, var key]) when NumberOf(oid) is { } number =>
                new TablePart($"{TextOf(staged)}", $"{TextOf(name)}", number, TextsOf(columns), TextsOf(key)),
            (FirstStage, [var staged, var name, var columns, var key, var assigned]) => new TablePart(
                $"{TextOf(staged)}",
                $"{TextOf(name)}",
                Oid: 0,
                TextsOf(columns),
                TextsOf(key)
            )
            {
                Assigned = TextsOf(assigned),
            },
            _ => null,
        };

    static SourcePart? ParseSource(string[] values, string? first) =>
        Array.ConvertAll(values, TextOf) is [{ } database, { } side, var system, var start, var timeline, ..]
        && DateTimeOffset.TryParse(start, CultureInfo.InvariantCulture, out var started)
            ? new(TransactionFile.Format, database, side, system, started, timeline, NumberOf(first))
            {
                Added = TextsOf(values[^1]),
            }
            : null;

    static FilePart? ParseCopy(Match copy)
    {
        var table = copy.Groups["table"].Value;
        string[] columns = [.. copy.Groups["column"].Captures.Select(one => Unquote(one.Value))];
        foreach (var fact in Enum.GetValues<FactKind>())
        {
            if (table == FactKinds.TableOf(fact))
                return new FactsPart(fact, columns);
        }
        return new RowsPart(table, columns);

        static string Unquote(string name) =>
            name is ['"', .. var inner, '"'] ? inner.Replace("\"\"", "\"", StringComparison.Ordinal) : name;
    }

    static uint? NumberOf(string? text) =>
        uint.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : null;

    static string? TextOf(string constant) => TextsOf(constant).FirstOrDefault();

    static string[] TextsOf(string constant) =>
        [
            .. from literal in Literal().Matches(constant)
            select literal
                .Value.TrimStart('E')[1..^1]
                .Replace("''", "'", StringComparison.Ordinal)
                .Replace(@"\\", @"\", StringComparison.Ordinal),
        ];

    [GeneratedRegex($@"\A(?<start>[A-Za-z_. ]+\(){Constant}(?:, {Constant})*\);\z")]
    private static partial Regex Call();

    [GeneratedRegex($@"\ACOPY (?<table>[a-z0-9_]+)(?: \({Column}(?:, {Column})*\))? FROM STDIN;\z")]
    private static partial Regex Copy();

    [GeneratedRegex(Text)]
    private static partial Regex Literal();
}
