using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Recovery;

namespace Primacy.Cli.Recover;

/// <summary>
/// Writes the lost rows as CSV (RFC 4180), one line for each. Their values are in JSON objects, so that a spreadsheet
/// neither runs nor rounds them. See https://owasp.org/www-community/attacks/CSV_Injection.
/// </summary>
internal static partial class RecoveryCsv
{
    /// <summary>Excel reads UTF-8 only after a byte order mark.</summary>
    const string Header =
        "\uFEFFdatabase,transaction,committed_utc,state,reason,table,change,before,after,fate,new_keys,decided_by,other_columns\r\n";

    /// <summary>Excel continues a cell of more than 32,767 characters in new cells, which could be formulas.</summary>
    const int CellLengthMax = 32_000;

    const string Formula = """(?=[\s"]*[-=+@－＝＋＠])""";

    static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static void Write(TextWriter output, IEnumerable<MergeResult> databases)
    {
        output.Write(Header);
        foreach (var result in databases)
        {
            var rows = result.LostRows.ToLookup(row => row.Transaction);
            foreach (var transaction in result.Transactions)
            {
                foreach (var row in rows[transaction.Id].DefaultIfEmpty())
                    WriteLine(output, result.Database, transaction, row);
            }
        }
    }

    static void WriteLine(TextWriter output, string database, LostTransaction transaction, LostRow? row)
    {
        string?[] cells =
        [
            Text(database),
            $"{transaction.Id}",
            TransactionOutput.FormatTime(transaction),
            transaction.State,
            Text(transaction.Reason),
            Text(row?.Table),
            row?.Change,
            Json(row?.Before),
            Json(row?.After),
            transaction.Fate,
            Text(row is null ? null : TransactionOutput.DescribeKeys(row.Keys)),
            Text(transaction.DecidedBy),
            Json(row?.Mask(row.Context) is { } others ? ToJson(others) : null),
        ];
        output.Write($"{string.Join(',', cells)}\r\n");
    }

    /// <summary>Letters stay as they are, so that a spreadsheet finds a name.</summary>
    static string ToJson(Dictionary<string, string?> values) =>
        new JsonObject(values.Select(one => KeyValuePair.Create(one.Key, (JsonNode?)one.Value))).ToJsonString(
            Unescaped
        );

    static string Text(string? text) => Quote(FormulaStart().Replace(ConsoleOutput.Sanitize(text ?? ""), "'"));

    static string Json(string? json) => Quote(Escaped().Replace(json ?? "", found => $"\\u{(int)found.Value[0]:x4}"));

    static string Quote(string cell)
    {
        if (cell.Length > CellLengthMax)
            cell = $"{cell[..CellLengthMax].TrimEnd('\\')} … (cut off; the export has all values)";
        return cell is "" ? "" : $"\"{cell.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
    }

    /// <summary>In many countries, a spreadsheet begins a new cell after a semicolon.</summary>
    [GeneratedRegex($"(?<=^|;){Formula}")]
    private static partial Regex FormulaStart();

    /// <summary>Such a semicolon, and the characters that control a terminal or the direction of text.</summary>
    [GeneratedRegex($@";{Formula}|[\u007f-\u009f\u202a-\u202e\u2066-\u2069]")]
    private static partial Regex Escaped();
}
