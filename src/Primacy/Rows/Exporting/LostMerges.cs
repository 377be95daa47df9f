using System.Buffers.Binary;
using Primacy.RowComparison;
using Primacy.RowDecoding;

namespace Primacy.Rows.Exporting;

/// <summary>
/// The transactions of a side that are merges themselves. Each has created a journal (Journal.sql), whose rows in the
/// WAL name the transactions that it has carried. LostMerges.sql keeps these from being applied twice.
/// </summary>
internal sealed class LostMerges
{
    const string Schema = "primacy_merge";

    /// <summary>The first columns of a journal: entry, g, transaction and committed.</summary>
    static readonly StoredType[] JournalColumns = [new("", -1, 4), new("", 4, 4), new("", 8, 8), new("", 8, 8)];

    /// <summary>The transactions that each merge has carried, by the merge's number in the log.</summary>
    public Dictionary<int, List<RecordedCommit>> Originals { get; } = [];

    /// <summary>The numbers of the files that the merges have created for their history.</summary>
    public HashSet<uint> Files { get; } = [];

    /// <param name="changes">The changed rows of the catalogs, by the number of their last transaction.</param>
    public static async Task<LostMerges> ReadAsync(
        ExportedSide side,
        ILookup<int, CatalogChange> changes,
        CatalogChanges catalog,
        CancellationToken cancellation
    )
    {
        var merges = new LostMerges();
        foreach (var transaction in changes)
        {
            // An undo drops a journal, and may create another one with the rest of it.
            if (
                transaction.Where(IsJournal).ToArray() is not [{ Operation: RowOperation.Insert, New: { } journal }]
                || !await IsSuperuserAsync(side, journal.GetNumber("relowner"), cancellation)
                || await ReadOriginalsAsync(side, journal.GetNumber("relfilenode"), cancellation) is not [_, ..] carried
            )
                continue;
            merges.Originals[transaction.Key] = carried;
            merges.Files.UnionWith(
                from change in transaction
                where change is { Operation: RowOperation.Insert, Table.Name: StoredCatalog.Relations }
                select change.New?.GetNumber("relfilenode") ?? 0
            );
        }
        return merges;

        bool IsJournal(CatalogChange change) =>
            change.Operation is not RowOperation.Update
            && change.Row?.GetText("relkind") is "m"
            && catalog.NameOf(change.Schema) is Schema;
    }

    public bool Contains(int transaction) => Originals.ContainsKey(transaction);

    /// <summary>The owner of a database can create the schema, too.</summary>
    static ValueTask<bool> IsSuperuserAsync(ExportedSide side, uint role, CancellationToken cancellation) =>
        side.Session.ReadAsync($"SELECT 1 FROM pg_roles WHERE rolsuper AND oid = {role}").AnyAsync(cancellation);

    /// <summary>Returns none unless the whole journal could be read.</summary>
    static async Task<List<RecordedCommit>> ReadOriginalsAsync(
        ExportedSide side,
        uint journal,
        CancellationToken cancellation
    )
    {
        HashSet<RowVersion> wanted =
        [
            .. from file in side.Log.Files
            where file.Key.Database == side.Database.Oid && file.Key.Number == journal
            from row in file.Value.Present
            select new RowVersion(file.Key, row.Key, row.Value.Last),
        ];
        var unread = wanted.Count;
        List<RecordedCommit> originals = [];
        await ForkValues.ReplayAsync(side, wanted, Add, cancellation);
        return unread == 0 ? originals : [];

        void Add(RowVersion version, StoredRow row)
        {
            if (StoredRow.TrySplit(row.Bytes, JournalColumns) is not [_, _, var id, var committed])
                return;
            unread--;
            // Only the entries "transaction" and "original" have a time.
            if (
                BinaryPrimitives.TryReadInt64LittleEndian(committed.Span, out var at)
                && BinaryPrimitives.TryReadUInt32LittleEndian(id.Span, out var number)
            )
                originals.Add(new(number, at));
        }
    }
}
