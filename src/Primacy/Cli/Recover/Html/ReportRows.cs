using System.Text.Json;
using Primacy.Merge;

namespace Primacy.Cli.Recover.Html;

/// <summary>Prepares the rows of a transaction for the report, and cuts what is too long.</summary>
internal static class ReportRows
{
    public const int RowsMax = 1_000;
    const int ValueLengthMax = 2_000;

    /// <summary>A column of the type json may be nested more deeply than the default allows.</summary>
    static readonly JsonDocumentOptions AnyDepth = new() { MaxDepth = int.MaxValue };

    public static ReportTransaction Describe(LostTransaction one, LostRow[] rows, IEnumerable<string> caveats) =>
        new(
            one.Id,
            one.Committed,
            one.Fate,
            one.Reason,
            one.DecidedBy,
            [.. ListNotes(one, rows.Length), .. caveats],
            [.. rows.Take(RowsMax).Select(Describe)]
        );

    static IEnumerable<string> ListNotes(LostTransaction transaction, int rows)
    {
        if (transaction.ChangesDefinitions)
            yield return "It has also changed a definition or emptied a table, which is not shown here.";
        if (transaction.LacksRows)
            yield return "The saved copy lacks rows of this transaction.";
        if (rows > RowsMax)
            yield return $"These are {RowsMax:N0} of its {rows:N0} rows. The CSV has all.";
    }

    static ReportRow Describe(LostRow row) =>
        new(
            row.Table,
            row.Change,
            ReadValues(row.Before),
            ReadValues(row.After),
            ReadValues(row.Context),
            [.. row.Keys.Select(key => new ReportKey(key.Column, $"{key.Old}", $"{key.New}"))],
            [
                .. from one in row.Parents
                select new ReportParent(one.Table, ReadValues(one.Values), one.Column, one.Key, one.IsGuess),
            ]
        );

    static Dictionary<string, string?>? ReadValues(string json)
    {
        if (json is "")
            return null;
        using var document = JsonDocument.Parse(json, AnyDepth);
        Dictionary<string, string?> values = [];
        foreach (var column in document.RootElement.EnumerateObject())
            values[column.Name] = column.Value.ValueKind switch
            {
                JsonValueKind.Null => null,
                JsonValueKind.String => Cut(column.Value.GetString()!),
                _ => Cut(column.Value.GetRawText()),
            };
        return values;
    }

    static string Cut(string value) =>
        value.Length > ValueLengthMax ? $"{value[..ValueLengthMax]} … (cut off; see the CSV)" : value;
}
