using System.Text;
using System.Text.Json;
using Primacy.Export.Reading;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Wal;

namespace Primacy.Export.Decoding;

/// <summary>Writes the committed changes of recorded WAL as JSON, in their order, to a file for each table.</summary>
/// <param name="tables">The changed relations whose layouts are known.</param>
internal sealed class ChangeLog(
    string side,
    BranchSurvey survey,
    Dictionary<RelationFile, StoredTable> tables,
    ExportDirectory directory,
    SpaceShare space
)
{
    const int BytesPerLine = 100;
    const int BytesPerValue = 8;

    readonly Dictionary<(string Database, string Table), ExportFile> _files = [];
    bool _isFull;

    public RowPrinter Printer { get; } = new(tables);

    public OmittedKeys OmittedKeys { get; } = new();

    /// <inheritdoc cref="RowPrinter.Notes"/>
    public IEnumerable<string> Notes =>
        _isFull
            ? Printer.Notes.Append("The JSON lacks changes, also parts of transactions, for lack of disk space.")
            : Printer.Notes;

    /// <param name="read">Passes all records to a handler.</param>
    public void Write(Action<RecordHandler> read)
    {
        var decoder = new RowDecoder(
            (file, block) => tables.ContainsKey(file) && survey.Pages.ContainsKey((file, block)),
            Zstd.Decompress,
            ForkValues.PageBytesMax
        );
        try
        {
            read(
                (in WalRecord record) =>
                {
                    foreach (var change in decoder.Decode(record, survey))
                    {
                        var isCopy = record.End <= tables.GetValueOrDefault(change.File)?.OwnedFrom;
                        if (!isCopy)
                            Add(change);
                    }
                }
            );
        }
        finally
        {
            foreach (var file in _files.Values)
                file.Dispose();
            _files.Clear();
        }
    }

    static long Measure(List<(StoredColumn Column, string? Value)>? row) =>
        row?.Sum(one => BytesPerValue + one.Column.Name.Length + (long)Encoding.UTF8.GetByteCount(one.Value ?? ""))
        ?? 0;

    static void WriteChange(Utf8JsonWriter json, StoredChange change, PrintedChange printed)
    {
        json.WriteString(
            "change",
            printed.New is null ? "delete"
                : change.Operation is RowOperation.Insert ? "insert"
                : "update"
        );
        json.WriteNumber("transaction", change.Commit.Transaction);
        json.WriteString("committed", TimePrinter.PrintTimestamp(change.Commit.At));
        foreach (var (name, row) in new[] { ("old", printed.Old), ("new", printed.New) })
        {
            if (row is null)
                continue;
            json.WriteStartObject(name);
            foreach (var (column, value) in row)
            {
                json.WritePropertyName(column.Name);
                RowJson.WriteValue(json, value, column.Type.IsNumberOrBoolean);
            }
            json.WriteEndObject();
        }
    }

    void Add(StoredChange change)
    {
        // Roles and databases are in shared catalogs.
        if (change.File.Database == 0)
            return;
        if (
            survey.Omitted.Contains(change.Commit.Transaction)
            && tables.GetValueOrDefault(change.File) is { Kind: not StoredTableKind.Other } table
        )
            OmittedKeys.Add(table, change);
        else if (Printer.Print(change) is { } printed)
            Write(change, printed);
    }

    void Write(StoredChange change, PrintedChange printed)
    {
        var table = printed.Table;
        if (!space.TryTake(change.Commit.Transaction, BytesPerLine + Measure(printed.Old) + Measure(printed.New)))
        {
            _isFull = true;
            return;
        }
        if (!_files.TryGetValue((table.Database, table.Name), out var file))
            file = _files[(table.Database, table.Name)] = new(
                directory.Enter(table.Database),
                $"{table.Name}.{side}",
                "jsonl"
            );
        file.WriteLine(json => WriteChange(json, change, printed));
    }
}

/// <summary>Receives a record of WAL.</summary>
internal delegate void RecordHandler(in WalRecord record);
