using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>Decodes the tables that a side has created, altered, truncated, rewritten or dropped.</summary>
/// <param name="side">Has a relation for each of those files.</param>
/// <param name="gaps">Gets what the export lacks.</param>
internal sealed class RedefinedTables(
    ExportedSide side,
    TransactionFileWriter writer,
    TableDecoder decoder,
    List<Gap> gaps
)
{
    readonly List<ExportedTable> _files = [];
    readonly List<(ExportedTable Table, RewrittenRows Rows)> _rewritten = [];

    public async Task WriteAsync(IEnumerable<TableHistory> tables, CancellationToken cancellation)
    {
        foreach (var table in tables.Where(table => ListWriters(table).Any()))
        {
            var obstacle = table.Relation.IsReadable ? table.Obstacle : "Primacy's role may not read";
            if ((obstacle ?? await PrepareAsync(table, cancellation)) is { } reason)
                Hold(table, reason);
        }
        foreach (var (table, rows) in _rewritten)
            Write(table, rows);
        _rewritten.Clear();
        await decoder.WriteAsync(side, writer, _files, cancellation);
    }

    /// <summary>Checks that every change in the last file of a table can be decoded.</summary>
    public async Task<bool> CanDecodeAsync(TableHistory table, CancellationToken cancellation) =>
        table.Obstacle is null
        && await decoder
            .ReadAsync(Open(table, table.Files[^1]), cancellation)
            .AllAsync(row => row.IsComplete, cancellation);

    /// <summary>Counts the changed rows of all files. Those that a rewrite has only copied do not count.</summary>
    public TableChanges Count(TableHistory table)
    {
        var files = table.Files.Select(file => Open(table, file).Changes).ToList();
        return new()
        {
            Kind = table switch
            {
                { IsNew: true } => TableChangeKind.Created,
                { DroppedBy: not null } => TableChangeKind.Dropped,
                { Files: [.., { Generation: > 0 }] } => TableChangeKind.Truncated,
                { Files.Count: > 1 } => TableChangeKind.Rewritten,
                _ => TableChangeKind.Kept,
            },
            Inserted = files.Sum(file => file.Inserted),
            Updated = files.Sum(file => file.Updated),
            Deleted = files.Sum(file => file.Deleted),
            Relation = table.Relation,
        };
    }

    static string?[] WithoutMarks(string?[] row) =>
        Array.ConvertAll(row, value => value is RewrittenRows.Undecoded ? null : value);

    /// <summary>The copies of a later rewrite may supply the unchanged values of a row without a key.</summary>
    static bool LacksOnlyUnchangedValues(TableHistory table, DecodedChange change) =>
        !table.HasKey
        && change is { Old: { Unknown: null } old, Row: { } row }
        && row.Zip(old.Values).All(pair => pair.First is not RewrittenRows.Undecoded || pair.First == pair.Second);

    FileHistory HistoryOf(TableFile file) => side.Log.Files.GetValueOrDefault(file.File) ?? new();

    IEnumerable<int> ListWriters(TableHistory table) => table.Files.SelectMany(file => HistoryOf(file).Transactions);

    /// <summary>Returns an obstacle; null if there is none.</summary>
    async Task<string?> PrepareAsync(TableHistory table, CancellationToken cancellation)
    {
        foreach (var files in table.Files.GroupBy(file => file.Generation, (_, same) => same.ToList()))
        {
            if (files is [var only])
                _files.Add(Open(table, only));
            else if (await CombineAsync(table, files, cancellation) is { } rows)
                Add(table, files[0], rows);
            else
                return "was rewritten, and whose rows could not be followed through that";
        }
        return null;
    }

    async Task<RewrittenRows?> CombineAsync(TableHistory table, List<TableFile> files, CancellationToken cancellation)
    {
        var rows = new RewrittenRows(table, decoder.BytesMax - _rewritten.Sum(one => one.Rows.Bytes));
        foreach (var (index, file) in files.Index())
        {
            // Later changes of the rows that an omitted transaction has written would not be recognised.
            if (index < files.Count - 1 && HistoryOf(file).Incomplete is not [])
                return null;
            if (index > 0 && rows.BeginRewrite(files[index - 1], file))
            {
                var copies = Open(table, file, HistoryOf(file).Until(file.From));
                await foreach (var copy in decoder.ReadAsync(copies, cancellation))
                    rows.AddCopy(copy.Row!);
                rows.EndCopies();
            }
            await foreach (var change in decoder.ReadAsync(Open(table, file), cancellation))
            {
                if (
                    change.History is not { } history
                    || !(change.IsComplete || LacksOnlyUnchangedValues(table, change))
                    || rows.HasFailed
                )
                    return null;
                rows.Add(new(history, change.Old?.Values, change.Row));
            }
        }
        return rows.HasFailed || rows.LacksValues ? null : rows;
    }

    void Add(TableHistory table, TableFile first, RewrittenRows rows)
    {
        foreach (var (earlier, later) in rows.Ties)
            side.Log.Join(earlier, later);
        foreach (var transaction in rows.Unconverted)
            writer.Hold(transaction, $"replaced a value of {table.Name} whose column was converted afterwards");
        foreach (var conversion in table.Conversions)
            writer.Migrations.Wait(rows.Converted, conversion);
        if (rows.Changes.Count > 0)
            _rewritten.Add((Open(table, first, new()), rows));
    }

    void Write(ExportedTable table, RewrittenRows rows)
    {
        using var merge = new TableRowWriter(writer, table, versions: null);
        foreach (var change in rows.Changes)
        {
            if (change is { Old: { } old, New: { } row })
                merge.Update(change.History, new(WithoutMarks(old)), WithoutMarks(row));
            else if (change.Old is { } deleted)
                merge.Delete(change.History, new(WithoutMarks(deleted)));
            else if (change.New is { } inserted)
                merge.Insert(change.History, WithoutMarks(inserted));
        }
    }

    ExportedTable Open(TableHistory table, TableFile file) =>
        Open(table, file, file.Origin is FileOrigin.Converted ? HistoryOf(file).Since(file.From) : HistoryOf(file));

    ExportedTable Open(TableHistory table, TableFile file, FileHistory history) =>
        new(
            side,
            TableChanges.Of(table.Relation with { File = file.File }, TableChangeKind.Kept, history.ToChanges()),
            RowSource.Describe(side.Session, table, file)
        )
        {
            History = history,
            CertainColumns = table.CertainColumns,
        };

    void Hold(TableHistory table, string reason) =>
        gaps.Add(writer.HoldTable(table.Relation, table.Files.Select(file => file.File), reason));
}
