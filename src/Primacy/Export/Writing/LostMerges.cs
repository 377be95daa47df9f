using System.Buffers.Binary;
using System.Text;
using Primacy.Export.RowDecoding;
using Primacy.Wal;

namespace Primacy.Export.Writing;

/// <summary>
/// The transactions of a side that are merges or undos themselves. Each has written to the schema primacy_merge which
/// transactions it has carried or taken back, and the WAL has those rows. LostMerges.sql compares them with the history
/// of the kept primary, so that nothing is applied twice.
/// </summary>
internal sealed class LostMerges(ExportedSide side)
{
    const string Schema = "primacy_merge";

    /// <summary>The only history that the scripts before 0.4 write.</summary>
    const string CommitTable = "transactions";

    /// <summary>The columns of that table: id and committed.</summary>
    static readonly StoredType[] CommitColumns = [new("", 8, 8), new("", 8, 8)];

    /// <summary>The first columns of a journal (Journal.sql): entry, g, transaction and committed.</summary>
    static readonly StoredType[] JournalColumns = [new("", -1, 4), new("", 4, 4), .. CommitColumns];

    /// <summary>The numbers of the files that the side has created for the history.</summary>
    readonly HashSet<uint> _files = [];

    /// <summary>The transactions that each merge has carried, and no undo has taken back, by the merge's ID.</summary>
    public Dictionary<uint, List<RecordedCommit>> Originals { get; } = [];

    /// <summary>The fork and the postmaster from which each merge has taken them, by the merge's ID.</summary>
    public Dictionary<uint, string> Origins { get; } = [];

    /// <summary>The ID of the merge and the transactions that each undo has taken back, by the undo's ID.</summary>
    public Dictionary<uint, (uint Merge, List<RecordedCommit> Commits)> Undos { get; } = [];

    public async Task ReadAsync(IEnumerable<CatalogChange> changes, CatalogChanges catalog, CancellationToken stop)
    {
        var created = changes
            .Where(change => change is { Operation: RowOperation.Insert, Table.Name: StoredCatalog.Relations })
            .Select(change => change.New)
            .OfType<StoredCatalogRow>()
            .ToList();
        foreach (var relation in created.Where(one => catalog.NameOf(one.GetNumber("relnamespace")) is Schema))
        {
            if (!await IsSuperuserAsync($"{relation.GetNumber("relowner")}", stop))
                continue;
            var (name, file) = (relation.GetText("relname"), relation.GetNumber("relfilenode"));
            var toast = created.Where(one => one.Oid == relation.GetNumber("reltoastrelid"));
            _files.UnionWith([file, .. toast.Select(one => one.GetNumber("relfilenode"))]);
            if (name is CommitTable)
                await ReadCommitTableAsync(file, stop);
            else if (relation.GetText("relkind") is "m")
                await ReadJournalAsync(file, isUndo: name.StartsWith("undo_", StringComparison.Ordinal), stop);
        }
        foreach (var table in side.Database.Relations.Where(one => one is { Schema: Schema, Name: CommitTable }))
        {
            var owner = $"(SELECT relowner FROM pg_class WHERE oid = {table.Oid})";
            if (!_files.Contains(table.File.Number) && await IsSuperuserAsync(owner, stop))
                await ReadCommitTableAsync(table.File.Number, stop);
        }
    }

    /// <param name="transaction">Its number in the log.</param>
    public bool Contains(int transaction) =>
        Originals.ContainsKey(IdOf(transaction)) || Undos.ContainsKey(IdOf(transaction)) || IsUndone(transaction);

    /// <summary>Checks that a changed file has only history. An undo has dropped the journal of its merge.</summary>
    public bool IsHistory(RelationFile file) =>
        side.Log.Files[file].Transactions.TrueForAll(_files.Contains(file.Number) ? Contains : IsUndone);

    /// <summary>Checks for a merge that the same side has taken back completely.</summary>
    bool IsUndone(int transaction) =>
        !Originals.ContainsKey(IdOf(transaction)) && Undos.Values.Any(undo => undo.Merge == IdOf(transaction));

    uint IdOf(int transaction) => side.Log.Transactions[transaction].Id;

    /// <summary>The owner of a database can create the schema, too.</summary>
    ValueTask<bool> IsSuperuserAsync(string role, CancellationToken stop) =>
        side.Session.ReadAsync($"SELECT 1 FROM pg_roles WHERE rolsuper AND oid = {role}").AnyAsync(stop);

    async Task ReadCommitTableAsync(uint file, CancellationToken stop)
    {
        foreach (var merge in (await ReadRowsAsync(file, CommitColumns, stop)).GroupBy(row => row.Writer))
            Originals.TryAdd(merge.Key, ListCommits(merge));
    }

    /// <summary>The entry "run" names the merge, because a partial undo writes the rest of a journal again.</summary>
    async Task ReadJournalAsync(uint file, bool isUndo, CancellationToken stop)
    {
        var rows = await ReadRowsAsync(file, JournalColumns, stop);
        if (rows.Find(row => row.Committed is null) is not { } run)
            return;
        if (isUndo)
            Undos[run.Writer] = (run.Transaction, ListCommits(rows));
        else if (side.Log.Contains(run.Transaction))
            (Originals[run.Transaction], Origins[run.Transaction]) = (ListCommits(rows), run.Origin);
    }

    /// <summary>Reads the column "name" of the entry "run", without the header of its value.</summary>
    static string ReadOrigin(StoredRow run) =>
        StoredRow.TrySplit(run.Bytes, [.. JournalColumns, new("", -1, 4)]) is [.., var name]
        && name.Span.IndexOf("fork="u8) is >= 0 and var start
            ? Encoding.ASCII.GetString(name.Span[start..])
            : "";

    static List<RecordedCommit> ListCommits(IEnumerable<HistoryRow> rows) =>
        [
            .. from row in rows
            where row.Committed is not null
            select new RecordedCommit(row.Transaction, row.Committed.GetValueOrDefault()),
        ];

    /// <summary>Returns the new rows that name a commit or a run; none unless all rows could be read.</summary>
    async Task<List<HistoryRow>> ReadRowsAsync(uint number, StoredType[] columns, CancellationToken stop)
    {
        var versions =
            from file in side.Log.Files
            where file.Key.Database == side.Database.Oid && file.Key.Number == number
            from row in file.Value.Present
            select (new RowVersion(file.Key, row.Key, row.Value.Last), IdOf(row.Value.Transaction));
        var unread = versions.ToDictionary();
        List<HistoryRow> rows = [];
        if (unread.Count > 0)
            await ForkValues.ReplayAsync(side, [.. unread.Keys], Add, stop);
        return unread.Count == 0 ? rows : [];

        void Add(RowVersion version, StoredRow row)
        {
            if (
                StoredRow.TrySplit(row.Bytes, columns) is not [.., var id, var committed] values
                || !unread.Remove(version, out var writer)
                || !BinaryPrimitives.TryReadUInt32LittleEndian(id.Span, out var transaction)
            )
                return;
            if (BinaryPrimitives.TryReadInt64LittleEndian(committed.Span, out var at))
                rows.Add(new(writer, transaction, at));
            else if (values[0].Span.EndsWith("run"u8))
                rows.Add(new(writer, transaction, null, ReadOrigin(row)));
        }
    }

    /// <summary>A row of the history, with the ID of the transaction that has written it.</summary>
    /// <param name="Committed">Null in the entry "run" of a journal.</param>
    sealed record HistoryRow(uint Writer, uint Transaction, long? Committed, string Origin = "");
}
