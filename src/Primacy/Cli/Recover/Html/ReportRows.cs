using System.Text.Json;
using Primacy.Merge;

namespace Primacy.Cli.Recover.Html;

/// <summary>Prepares the rows of one database for the report, and cuts what is too long.</summary>
/// <param name="disputed">The numbers of the rows that conflicts are about. They are never left out.</param>
internal sealed class ReportRows(HashSet<string> disputed)
{
    public const int RowsMax = 1_000;
    const int ValueLengthMax = 2_000;

    /// <summary>A column of the type json may be nested more deeply than the default allows.</summary>
    static readonly JsonDocumentOptions AnyDepth = new() { MaxDepth = int.MaxValue };

    readonly Dictionary<ParentRow, int> _places = [];
    readonly Queue<ParentRow> _newParents = [];

    public ReportTransaction Describe(LostTransaction one, LostRow[] rows, IEnumerable<string> caveats)
    {
        ReportRow[] shown =
        [
            .. rows.Where((row, index) => index < RowsMax || disputed.Contains(row.Number)).Select(Describe),
        ];
        return new(
            one.Id,
            one.Committed,
            one.Fate,
            one.Reason,
            one.DecidedBy,
            [.. ListNotes(one, shown.Length, rows.Length), .. caveats],
            shown,
            rows.Length
        );
    }

    /// <summary>Returns the rows that have been referred to for the first time, in the order of their places.</summary>
    public IEnumerable<ReportParent> TakeNewParents()
    {
        while (_newParents.TryDequeue(out var row))
            yield return new(row.Table, [.. row.Versions.Select(ReadValues)], [.. row.Parents.Select(Describe)]);
    }

    static IEnumerable<string> ListNotes(LostTransaction transaction, int shown, int rows)
    {
        if (transaction.ChangesDefinitions)
            yield return "It has also changed a definition or emptied a table, which is not shown here.";
        if (transaction.LacksRows)
            yield return "The saved copy lacks rows of this transaction.";
        if (rows > shown)
            yield return $"These are {shown:N0} of its {rows:N0} rows. The CSV has all.";
    }

    ReportRow Describe(LostRow row) =>
        new(
            row.Number,
            row.Root ?? row.Table,
            row.Change,
            ReadValues(row.Before),
            ReadValues(row.After),
            ReadValues(row.Context),
            ReadValues(row.Present ?? ""),
            row.Present is "",
            [.. row.Keys.Select(key => new ReportKey(key.Column, $"{key.Old}", $"{key.New}"))],
            [.. row.Parents.Select(Describe)]
        );

    ReportReference Describe(RowReference reference)
    {
        if (_places.TryAdd(reference.Row, _places.Count))
            _newParents.Enqueue(reference.Row);
        return new(_places[reference.Row], reference.Column, reference.Key, reference.IsGuess);
    }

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
