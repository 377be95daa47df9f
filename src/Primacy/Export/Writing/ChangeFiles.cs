using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Files;

namespace Primacy.Export.Writing;

/// <summary>Writes the changes of one side to a table for people and their programs, as JSON lines.</summary>
/// <param name="directory">The directory of the database.</param>
/// <param name="name">The name of the files, without an extension.</param>
/// <param name="withCsv">True to write CSV too, because "recover --output csv" cannot list these rows.</param>
internal sealed class ChangeFiles(ExportDirectory directory, string name, ExportedTable from, bool withCsv)
    : IDisposable
{
    const string CsvHeader = $"{CsvCells.ByteOrderMark}change,transaction,committed_utc,before,after";

    readonly ExportFile _json = new(directory, name, "jsonl");
    readonly RowSource _source = from.Rows!;
    ExportFile? _csv;

    /// <param name="change">insert, update or delete; write if it is unknown whether the row is new.</param>
    public void Write(RowHistory? history, string change, ForkRow? old, string?[]? row)
    {
        var transaction = from.FindTransaction(history);
        _json.WriteLine(RowJson.Change(change, _source, old, row, transaction));
        if (!withCsv)
            return;
        if (_csv is null)
        {
            _csv = new(directory, name, "csv");
            _csv.WriteLine(CsvHeader);
        }
        string?[] cells =
        [
            change,
            $"{transaction?.Id}",
            transaction is { } known ? TimePrinter.PrintTimestamp(known.At) : null,
            CsvCells.Json(old is null ? null : RowJson.ToText(_source, old)),
            CsvCells.Json(row is null ? null : RowJson.ToText(_source, new(row))),
        ];
        _csv.WriteLine(string.Join(',', cells));
    }

    public void Dispose()
    {
        using var csv = _csv;
        _json.Dispose();
    }
}

/// <summary>The rows of one side that are in the file of a table's conflicts.</summary>
/// <param name="Name">The name of the table in the names of files.</param>
/// <param name="Rows">The positions at the fork of rows that both sides have changed.</param>
/// <param name="Clashes">The present positions of this side's rows with a clashing key.</param>
internal sealed record TableConflicts(string Name, HashSet<RowPosition> Rows, HashSet<RowPosition> Clashes);
