using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// The committed transactions of a branch, and the rows that each has changed. The writers of a row whose versions
/// are not known form a group, which can only be applied as a whole.
/// </summary>
/// <param name="countMax">The number of transactions that may be kept in memory.</param>
internal sealed class TransactionLog(int countMax)
{
    /// <summary>Limits the memory of <see cref="FileHistory.Replaced"/>.</summary>
    const int ReplacedVersionsMax = 1_000_000;

    /// <summary>Rows that never outlived their transaction matter little, and must leave room for the others.</summary>
    const int ScratchRowsMax = 10_000;

    readonly List<CommittedTransaction> _transactions = [];
    readonly DisjointSets _groups = new();

    /// <summary>The updates of rows that another transaction wrote to a catalog, in the order of commits.</summary>
    readonly List<(int Earlier, int Later)> _redefinitions = [];
    readonly Dictionary<RelationFile, FileHistory> _files = [];
    readonly HashSet<Lsn> _moves = [];

    /// <summary>A bit for each committed ID, in words of 64 consecutive IDs.</summary>
    readonly Dictionary<uint, ulong> _ids = [];

    /// <summary>The commits whose wait in a hold has ended with their session.</summary>
    readonly HashSet<uint> _interrupted = [];

    /// <summary>The commits in the last <see cref="WaitMessage"/>.</summary>
    HashSet<uint> _waiting = [];
    int _replacedVersions;
    int _scratchRows;

    /// <summary>The transactions in the order of their commits. Their index is their number.</summary>
    public IReadOnlyList<CommittedTransaction> Transactions => _transactions;

    public IReadOnlyDictionary<RelationFile, FileHistory> Files => _files;

    /// <summary>True if there were too many transactions. Nothing is known about rows then.</summary>
    public bool IsFull { get; private set; }

    /// <summary>True while the WAL is between the two marks of <see cref="FenceMessage"/>.</summary>
    public bool IsFenced { get; set; }

    /// <summary>The OIDs of the catalogs that had already left their initial files at the fork, if known.</summary>
    public Dictionary<RelationFile, uint> RewrittenCatalogs { get; init; } = [];

    /// <summary>Returns the number by which <see cref="CatalogFiles"/> recognises a file.</summary>
    public uint InitialNumberOf(RelationFile file) => RewrittenCatalogs.GetValueOrDefault(file, file.Number);

    /// <summary>Notes that the record which ends here deletes a row to insert it into another partition.</summary>
    public void AddMove(Lsn recordEnd) => _moves.Add(recordEnd);

    /// <summary>Follows the commits that wait in the holds of a guard.</summary>
    public void AddWaits(in WalRecord record)
    {
        if (WaitMessage.EndsWaits(record))
            _interrupted.UnionWith(_waiting);
        else if (WaitMessage.Read(record) is { } waiting)
            _waiting = [.. waiting];
    }

    /// <summary>Checks whether a commit has waited under a fence or a hold, and was never acknowledged.</summary>
    public bool IsUnacknowledged(CommittedTransaction transaction) =>
        transaction.IsFenced || _waiting.Contains(transaction.Id) || _interrupted.Contains(transaction.Id);

    /// <summary>Notes a commit after the fork, also one that changed no rows.</summary>
    public void AddIds(in TransactionEnd end)
    {
        for (var i = 0; i <= end.SubtransactionCount; i++)
        {
            var id = i == 0 ? end.TransactionId : end.Subtransaction(i - 1);
            _ids[id / 64] = _ids.GetValueOrDefault(id / 64) | 1UL << (int)(id % 64);
        }
    }

    /// <summary>Returns whether a transaction or subtransaction was committed after the fork.</summary>
    public bool Contains(uint id) => (_ids.GetValueOrDefault(id / 64) & 1UL << (int)(id % 64)) != 0;

    public void Add(OpenTransaction transaction, in TransactionEnd end, Lsn fork, bool hasUnknownStart)
    {
        if (IsFull |= _transactions.Count == countMax)
        {
            _files.Clear();
            return;
        }
        var number = _transactions.Count;
        var changesFiles = end.DropsFiles || transaction.Created is { };
        var isOld = transaction.Rows is [var first, ..] && first.RecordEnd <= fork;
        _transactions.Add(
            new(end.TransactionId, end.At, transaction.FindDatabase() ?? 0, changesFiles, isOld, hasUnknownStart)
            {
                Span = hasUnknownStart ? null : SpanOf(transaction),
                IsFenced = IsFenced,
            }
        );
        _groups.Add();
        AddRows(transaction, number);
    }

    /// <summary>The changes of subtransactions need not be in the order of the WAL.</summary>
    static (Lsn First, Lsn Last)? SpanOf(OpenTransaction transaction)
    {
        if (transaction.Rows is not [var one, ..])
            return null;
        var (first, last) = (one.RecordEnd, one.RecordEnd);
        foreach (ref readonly var change in transaction.Rows)
            (first, last) = (change.RecordEnd < first ? change.RecordEnd : first, Lsn.Max(last, change.RecordEnd));
        return (first, last);
    }

    void AddRows(OpenTransaction transaction, int number)
    {
        foreach (ref readonly var change in transaction.Rows)
        {
            if (change.To == RowChange.Truncated && change.From != RowChange.Omitted)
            {
                // VACUUM only cuts off empty blocks.
                if (transaction.Created?.Contains(change.File) is true)
                    EmptyInPlace(change.File);
                continue;
            }
            if (!_files.TryGetValue(change.File.Id, out var file))
                _files[change.File.Id] = file = BeginFile(change.File, transaction, number);
            if (file.Transactions is not [.., var last] || last != number)
                file.Transactions.Add(number);
            if (change.To == default && file.Revisions is not null)
                NoteRewrite(transaction, file.Find(change.From), change.RecordEnd);
            if (change.To == RowChange.Truncated)
                file.Incomplete.Add(number);
            else
                Add(file, change, number);
        }
    }

    /// <summary>Returns the number of the first transaction of a transaction's group.</summary>
    public int FindGroup(int number) => _groups.Find(number);

    /// <summary>Puts two transactions into one group, because only their net change of a row is known.</summary>
    public void Join(int one, int other) => _groups.Join(one, other);

    /// <summary>Adds the transactions whose rows of catalogs some others have updated.</summary>
    public HashSet<int> WithEarlierDefiners(IEnumerable<int> numbers)
    {
        var all = numbers.ToHashSet();
        foreach (var (earlier, later) in Enumerable.Reverse(_redefinitions))
        {
            if (all.Contains(later))
                all.Add(earlier);
        }
        return all;
    }

    /// <summary>Joins the writers of each row of a file, unless an export has all versions of that row.</summary>
    /// <param name="exported">The <see cref="RowHistory.Previous"/> of those rows.</param>
    /// <returns>True if it has the versions of all rows.</returns>
    public bool JoinWriters(FileHistory file, IEnumerable<int> exported)
    {
        var isExported = new bool[file.Replaced.Count + 1];
        foreach (var number in exported)
            isExported[number] = true;
        var isComplete = !file.LacksVersions;
        for (var number = file.Replaced.Count; number > 0; number--)
        {
            var version = file.Replaced[number - 1];
            isExported[version.Previous] = isExported[number];
            isComplete &= isExported[number];
            if (!isExported[number])
                Join(version.Writer, version.Successor);
        }
        return isComplete;
    }

    /// <summary>TRUNCATE keeps a file that its own transaction has created.</summary>
    void EmptyInPlace(BranchFile file)
    {
        file.WasEmptiedInPlace = true;
        _files.GetValueOrDefault(file.Id)?.Clear();
    }

    /// <summary>A rewrite fills the file of a new relation, and deletes the row of that relation in pg_class.</summary>
    void NoteRewrite(OpenTransaction transaction, RowHistory? deleted, Lsn at)
    {
        var filled = transaction.Created?.FindLast(file => file.EnteredAt == deleted?.First);
        if (filled is { Content: FileContent.NewRelation } && _files.TryGetValue(filled.Id, out var rows))
            rows.CopiedUntil = at;
    }

    FileHistory BeginFile(BranchFile file, OpenTransaction transaction, int number) =>
        new()
        {
            Creator = transaction.Created?.Contains(file) is true ? number : null,
            Revisions = InitialNumberOf(file.Id) is CatalogFiles.Relations or CatalogFiles.Columns ? new() : null,
        };

    /// <summary>Keeps the last version of each writer. Returns the new <see cref="RowHistory.Previous"/>.</summary>
    int KeepVersion(FileHistory file, RowHistory former, in RowChange change, int number)
    {
        var isOwn = former.Transaction == number;
        var isScratch = isOwn && change.To == default && former is { Origin.Value: 0, Previous: 0 };
        if (isOwn && !isScratch)
            return former.Previous;
        if (former.Last < file.CopiedUntil)
            return 0;
        if (_replacedVersions == ReplacedVersionsMax || (isScratch && _scratchRows == ScratchRowsMax))
        {
            Join(former.Transaction, number);
            file.LacksVersions = true;
            return 0;
        }
        _replacedVersions++;
        _scratchRows += isScratch ? 1 : 0;
        file.Replaced.Add(new(former.Transaction, number, change.From, former.Last, former.Previous));
        return file.Replaced.Count;
    }

    void Add(FileHistory file, in RowChange change, int number)
    {
        var row = new RowHistory(number, change.From, change.RecordEnd, change.RecordEnd, IsMoved: false);
        if (change.From != default && file.Remove(change.From) is { } former)
        {
            // Catalog rows would join all transactions that use temporary tables.
            if (!CatalogFiles.IsInitial(InitialNumberOf(change.File.Id)))
                row = row with { Previous = KeepVersion(file, former, change, number) };
            else if (change.To != default && former.Transaction != number)
                _redefinitions.Add((former.Transaction, number));
            file.AddReplacement(former, change, number);
            row = row with { Origin = former.Origin, First = former.First };
        }
        if (change.To != default)
            file.Add(change.To, row);
        else
        {
            var isMoved = _moves.Remove(change.RecordEnd);
            if (row.Origin != default)
                file.Deleted[row.Origin] = row with { IsMoved = isMoved };
            else if (file.ReplacedInitialRows.ContainsKey(row.First))
                file.DeletedInitialRows.Add(row with { IsMoved = isMoved });
            if (row is { Origin.Value: 0, Previous: > 0 })
                file.Transient.Add(row with { IsMoved = isMoved });
        }
    }
}

/// <summary>A transaction that was committed after the fork.</summary>
/// <param name="At">Time of the commit by the server's clock, in microseconds since 2000.</param>
/// <param name="Database">The OID of its database; 0 if it changed only shared catalogs.</param>
/// <param name="ChangesFiles">True if it has created or removed a relation's file.</param>
/// <param name="HasUnknownStart">True if it may have changed further rows before the oldest WAL.</param>
internal readonly record struct CommittedTransaction(
    uint Id,
    long At,
    uint Database,
    bool ChangesFiles,
    bool BeganBeforeFork,
    bool HasUnknownStart = false
)
{
    /// <summary>The positions of its first and last change of a row; null if they are unknown.</summary>
    public (Lsn First, Lsn Last)? Span { get; init; }

    /// <summary>True if it was committed while the server was fenced.</summary>
    public bool IsFenced { get; init; }
}

/// <summary>The changes of a row since the fork.</summary>
/// <param name="Transaction">The number of the last transaction that changed it.</param>
/// <param name="Origin">Its position at the fork; the default value for an inserted row.</param>
/// <param name="First">The end of the record of its first change.</param>
/// <param name="Last">The end of the record of its last change.</param>
/// <param name="IsMoved">True if it was deleted because it belongs to another partition now.</param>
/// <param name="Previous">The number of its last version in <see cref="FileHistory.Replaced"/>; 0 for none.</param>
internal readonly record struct RowHistory(
    int Transaction,
    RowPosition Origin,
    Lsn First,
    Lsn Last,
    bool IsMoved,
    int Previous = 0
);

/// <summary>A version of a row that one transaction has written, and another one has replaced or deleted.</summary>
/// <param name="Written">The end of the record that wrote it.</param>
/// <param name="Previous">The number of the version before it; 0 for none.</param>
internal readonly record struct ReplacedVersion(
    int Writer,
    int Successor,
    RowPosition At,
    Lsn Written,
    int Previous = 0
);
