using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Files;
using Primacy.Merge;

namespace Primacy.Cli.Recover;

/// <summary>Writes the lost rows as CSV, one line for each. Their values are in JSON objects.</summary>
internal static class RecoveryCsv
{
    const string Header =
        CsvCells.ByteOrderMark
        + "database,transaction,committed_utc,state,reason,table,change,before,after,fate,new_keys,decided_by,"
        + "other_columns\r\n";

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
            CsvCells.Json(row?.Before),
            CsvCells.Json(row?.After),
            transaction.Fate,
            Text(row is null ? null : TransactionOutput.DescribeKeys(row.Keys)),
            Text(transaction.DecidedBy),
            CsvCells.Json(LostRow.Parse(row?.Context ?? "") is { } others ? ToJson(others) : null),
        ];
        output.Write($"{string.Join(',', cells)}\r\n");
    }

    /// <summary>Letters stay as they are, so that a spreadsheet finds a name.</summary>
    static string ToJson(Dictionary<string, string?> values) =>
        new JsonObject(values.Select(one => KeyValuePair.Create(one.Key, (JsonNode?)one.Value))).ToJsonString(
            Unescaped
        );

    static string Text(string? text) => CsvCells.Text(ConsoleOutput.Sanitize(text ?? ""));
}
