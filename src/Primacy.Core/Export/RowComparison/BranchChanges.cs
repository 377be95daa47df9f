using System.Runtime.CompilerServices;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// The net effect of the transactions that were committed on one branch, from its WAL. Changes are applied when their
/// transaction commits, since rows of a transaction that is rolled back never existed.
/// </summary>
/// <remarks>
/// WAL names files, not tables, and has no values of updated and deleted rows: names and values come from the server.
/// </remarks>
/// <param name="start">Start of reading, at or before the fork.</param>
/// <param name="fork">The last common position of the branches.</param>
/// <param name="sizeMax">The number of changed rows that may be kept in memory.</param>
internal sealed class BranchChanges(Lsn start, Lsn fork, int sizeMax)
{
    const int RecentFiles = 256;
    const int UnknownStartsMax = 1_000;

    readonly Lsn _start = start;
    readonly Dictionary<RelationFile, BranchFile> _files = [];
    readonly Dictionary<RelationFile, Lsn> _removed = [];
    readonly OpenTransactions _open = new();
    readonly Dictionary<uint, TransactionSnapshot> _snapshots = [];
    readonly BranchFile?[] _recentFiles = new BranchFile?[RecentFiles];
    readonly CommitApplier _committed = new();
    TransactionBaseline _baseline;
    long _openRows;
    long _commits;
    long _commitsWithoutBaseline;
    uint? _newestCommitted;

    public Lsn Fork { get; } = fork;

    /// <summary>Gets the committed transactions; null if only rows are counted.</summary>
    public TransactionLog? Log { get; init; }

    /// <summary>The number of transactions that the server can run at the same time; null if it is unknown.</summary>
    public int? ConcurrentMax { get; init; }

    /// <summary>The ID from which on transactions are known to have written nothing before the fork.</summary>
    public uint? FirstAfterFork { get; init; }

    /// <summary>Selects the changes that are kept; null for all.</summary>
    public ChangeFilter? Filter { get; init; }

    /// <summary>The newest ID that was committed before the fork; null if no such commit was read.</summary>
    public uint? LastBeforeFork { get; private set; }

    /// <summary>End of the last record.</summary>
    public Lsn To { get; private set; } = start;

    public IReadOnlyDictionary<RelationFile, BranchFile> Files => _files;

    /// <summary>Only filled if there is a <see cref="Log"/>.</summary>
    public UncountedChanges Uncounted { get; } = new();

    public PreparedTransactions Prepared { get; } = new();

    /// <summary>The first commit with changes that a snapshot lacks; null if there is none.</summary>
    public Lsn? FirstHidden { get; private set; }

    /// <summary>Number of committed transactions that changed rows, definitions, sequences or options.</summary>
    public long Commits => _commits + Uncounted.Commits;

    /// <summary>The databases in which a committed transaction has moved a sequence.</summary>
    public HashSet<uint> DrawingDatabases { get; } = [];

    /// <summary>The sequences moved by transactions without rows. A client may use such a number elsewhere.</summary>
    public HashSet<RelationFile> BareDraws { get; } = [];

    /// <summary>Committed transactions that may have changed rows before the start of reading.</summary>
    public long CommitsWithUnknownStart { get; private set; }

    /// <summary>The IDs of the first of them, except prepared ones, which both sides of a fork can commit.</summary>
    public List<uint> UnknownStarts { get; } = [];

    /// <summary>True if a whole database was created, moved or dropped.</summary>
    public bool HasChangedDatabases { get; private set; }

    /// <summary>Records of changes that could not be parsed.</summary>
    public long UnreadableRecords { get; private set; }

    /// <summary>True if more rows were changed than may be kept in memory. Later records are not counted.</summary>
    public bool IsOverLimit { get; private set; }

    /// <summary>The databases whose rows, definitions or sequences were changed; 0 for shared catalogs.</summary>
    public IEnumerable<uint> Databases =>
        _files
            .Values.Where(file => !CatalogFiles.IsInitial(file.Id.Number) || !file.Rows.IsEmpty)
            .Select(file => file.Id)
            .Concat(_removed.Keys)
            .Select(file => file.Database)
            .Concat(Uncounted.MayHaveCommits ? [0] : [])
            .Distinct();

    /// <summary>
    /// From now on, counts only commits in this database that a snapshot contains, so that the result matches what
    /// queries return.
    /// </summary>
    public void RestrictTo(uint database, TransactionSnapshot snapshot) => _snapshots[database] = snapshot;

    /// <summary>Returns the commit that removed a file; null if it was not removed.</summary>
    public Lsn? RemovalOf(RelationFile file) => _removed.TryGetValue(file, out var at) ? at : null;

    /// <summary>Adds all records for which the reader has data.</summary>
    public void AddAll(WalReader reader)
    {
        while (reader.Read() == WalReadResult.Record)
        {
            Add(reader.Current);
            AddRestOfPage(reader);
        }
        _committed.Flush();
    }

    void AddRestOfPage(WalReader reader)
    {
        var page = reader.PeekRestOfPage();
        while (page.TryRead(out var record))
            Add(record);
        reader.MovePast(page);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void Add(in WalRecord record)
    {
        if (IsOverLimit)
            return;
        To = record.End;
        var manager = record.ResourceManager;
        if (manager == ResourceManager.Heap)
            AddHeap(record);
        else if (manager == ResourceManager.Transaction)
            AddTransactionEnd(record);
        else if (manager != ResourceManager.Heap2)
            AddOther(record);
        else if ((record.Operation & HeapRecord.Operations) == HeapRecord.MultiInsert)
            AddMultiInsert(record);
    }

    void AddOther(in WalRecord record)
    {
        if (Log is not null && record.Lsn >= Fork && FenceMessage.Read(record) is { } isFenced)
            Log.IsFenced = isFenced;
        Log?.AddWaits(record);
        switch (record.ResourceManager)
        {
            case ResourceManager.Sequence when record.Lsn >= Fork:
                AddSequence(record.TransactionId, WalRecordContent.Of(record));
                break;
            case ResourceManager.Database when record.Lsn >= Fork:
                HasChangedDatabases = true;
                break;
            case ResourceManager.LogicalMessage when Log is not null && record.TransactionId != 0:
                Uncounted.AddMessage(record);
                break;
            case ResourceManager.Storage:
                AddStorage(record);
                break;
            case ResourceManager.Xlog when record.Operation == HeapRecord.FullPage:
                AddCopiedPage(record);
                break;
            case ResourceManager.Xlog or ResourceManager.Standby:
                _baseline = _baseline.With(record, _start);
                break;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void AddHeap(in WalRecord record)
    {
        var operation = record.Operation & HeapRecord.Operations;
        if (operation is not (HeapRecord.Insert or HeapRecord.Delete or HeapRecord.Update or HeapRecord.HotUpdate))
            return;
        if (WalRecordContent.TryReadOneBlock(record, out var block, out var main))
            AddHeap(record.TransactionId, operation, block, block.Block, main);
        else
            AddHeapOfAnyLayout(record, operation);
    }

    void AddHeapOfAnyLayout(in WalRecord record, int operation)
    {
        var content = WalRecordContent.Of(record);
        // The old page is only named if it is another one. Pages of the visibility map, another fork, may follow.
        var old = content.Second is { File.Number: not 0, Fork: 0 } ? content.Second : content.First;
        AddHeap(record.TransactionId, operation, content.First, old.Block, content.Main);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void AddHeap(uint id, int operation, BlockReference block, uint oldBlock, ReadOnlySpan<byte> main)
    {
        var file = block.File;
        if (CatalogFiles.IsInitial(file.Number))
        {
            if (UncountedChanges.AreOptions(file))
                AddOption(id, operation, block, oldBlock, main);
            if (IsHousekeeping(file))
                return;
            if (file.Number == CatalogFiles.Relations)
                AddCatalogEntry(id, isNew: operation == HeapRecord.Insert);
        }
        else if (Log?.InitialNumberOf(file) == CatalogFiles.Relations)
            AddCatalogEntry(id, isNew: operation == HeapRecord.Insert);
        if (operation == HeapRecord.Delete && HeapRecord.IsMove(main))
            Log?.AddMove(To);
        if (file.Number != 0 && HeapRecord.TryRead(operation, main, oldBlock, block.Block, out var from, out var to))
            Add(id, file, from, to);
        else
            UnreadableRecords++;
    }

    void AddOption(uint id, int operation, BlockReference block, uint oldBlock, ReadOnlySpan<byte> main)
    {
        if (Log is not null && HeapRecord.TryRead(operation, main, oldBlock, block.Block, out var from, out var to))
            Uncounted.AddOption(id, block.File, from, to, To);
    }

    void AddMultiInsert(in WalRecord record)
    {
        var content = WalRecordContent.Of(record);
        var (file, block) = (content.First.File, content.First.Block);
        if (IsHousekeeping(file))
            return;
        var rows = HeapRecord.ReadOffsets(record, content.Main, out var count);
        if (count < 0)
            UnreadableRecords++;
        for (var i = 0; i < count; i++)
            Add(record.TransactionId, file, default, new RowPosition(block, HeapRecord.OffsetAt(rows, i)));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void Add(uint id, RelationFile file, RowPosition from, RowPosition to)
    {
        if (Filter is null)
            Keep(id, file, from, to);
        else
            Keep(file, Filter.Apply(id, file, from, to, this));
    }

    void Keep(RelationFile file, FilteredChange change)
    {
        if (change.IsFirstOmission)
            Keep(change.Id, file, RowChange.Omitted, RowChange.Truncated);
        if (change.From != default || change.To != default)
            Keep(change.Id, file, change.From, change.To);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void Keep(uint id, RelationFile file, RowPosition from, RowPosition to)
    {
        _open.GetOrAdd(id).Add(new RowChange(GetFile(file), from, to, To));
        if (++_openRows + _committed.Size <= sizeMax)
            return;
        // Changes of the same row take less memory once they are applied.
        _committed.Flush();
        IsOverLimit |= _openRows + _committed.Size > sizeMax;
    }

    /// <summary>Also marks the database as changed.</summary>
    void AddSequence(uint id, in WalRecordContent content)
    {
        var file = MakeRecent(content.First.File);
        // A new file begins with a value that was not drawn.
        if (SequenceRecord.Read(content.Main) is not (var value, IsCalled: true))
            return;
        var (first, low, high, count) = file.Logged ?? (value, value, value, 0);
        file.Logged = (first, Math.Min(low, value), Math.Max(high, value), count + 1);
        if (id != 0)
            _open.GetOrAdd(id).AddDrawn(file);
        else
            file.HasCommittedDraw = true;
    }

    void AddStorage(in WalRecord record)
    {
        var cursor = new ByteCursor(WalRecordContent.Of(record).Main);
        if (record.Operation == HeapRecord.CreateFile)
        {
            if (!BlockReference.TryReadFile(ref cursor, out var created) || !cursor.TryRead(out uint fork) || fork != 0)
                return;
            var file = GetFile(created);
            file.IsCreated = record.Lsn >= Fork;
            file.HasKnownStart = true;
            if (record.TransactionId != 0)
                _open.GetOrAdd(record.TransactionId).AddCreated(file);
        }
        else if (
            record.TransactionId != 0
            && cursor.TryRead(out uint block)
            && BlockReference.TryReadFile(ref cursor, out var truncated)
            && _files.ContainsKey(truncated)
        )
            Add(record.TransactionId, truncated, new RowPosition(block, 0), RowChange.Truncated);
    }

    /// <summary>
    /// The first catalog change after a file was created shows its purpose. Catalogs have their initial file numbers
    /// until VACUUM FULL rewrites them; then the purpose stays unknown.
    /// </summary>
    void AddCatalogEntry(uint id, bool isNew)
    {
        if (_open.Find(id)?.Created is [.., { Content: FileContent.Unknown } file])
            (file.Content, file.EnteredAt) = (isNew ? FileContent.NewRelation : FileContent.Emptied, To);
    }

    void AddCopiedPage(in WalRecord record)
    {
        var block = WalRecordContent.Of(record).First;
        if (block.Fork == 0 && _files.TryGetValue(block.File, out var file) && file.HasKnownStart)
            file.HasCopiedPages = true;
    }

    void AddTransactionEnd(in WalRecord record)
    {
        Prepared.Add(record);
        if (!TransactionEnd.TryRead(record, out var end))
            return;
        if (!end.IsValid)
        {
            UnreadableRecords++;
            return;
        }
        var transaction = end.Subtransactions.IsEmpty ? Take(end.TransactionId) : Merge(end);
        Uncounted.AddEnd(
            end,
            isLost: end.IsCommit && record.Lsn >= Fork,
            isCounted: transaction is not null,
            followsRows: _commits > 0
        );
        if (!end.IsCommit)
            return;
        if (_baseline.Next is null)
            DeriveBaseline(end.TransactionId);
        if (record.Lsn < Fork)
        {
            var newest =
                end.SubtransactionCount > 0 ? end.Subtransaction(end.SubtransactionCount - 1) : end.TransactionId;
            if (LastBeforeFork is not { } last || (int)(newest - last) > 0)
                LastBeforeFork = newest;
            return;
        }
        Log?.AddIds(end);
        if (_snapshots.Count == 0 || IsVisible(end, transaction))
            Commit(end, transaction, record.Lsn);
        else
            FirstHidden ??= record.Lsn;
    }

    /// <summary>
    /// A busy server fills many segments between two records with a baseline. Of more transactions than it can run at
    /// the same time, the newest one began after the start of reading, and so did all that follow it.
    /// </summary>
    void DeriveBaseline(uint committed)
    {
        if (_newestCommitted is not { } newest || (int)(committed - newest) > 0)
            _newestCommitted = committed;
        if (++_commitsWithoutBaseline > ConcurrentMax)
            _baseline = _baseline with { Next = _newestCommitted };
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void Commit(in TransactionEnd end, OpenTransaction? transaction, Lsn at)
    {
        if (transaction?.IsVacuum() is true)
            transaction = null;
        if (transaction is { } || end.DropsFiles)
            _commits++;
        var hasUnknownStart =
            !_baseline.Covers(end) && !new TransactionBaseline(FirstAfterFork, IsFresh: false).Covers(end);
        if (hasUnknownStart)
            AddUnknownStart(end);
        if (end.DropsFiles)
            RemoveFiles(end, transaction, at);
        if (transaction is null)
            return;
        if (transaction.DrewIn is { } database)
        {
            DrawingDatabases.Add(database);
            foreach (var sequence in transaction.Drawn!)
                sequence.HasCommittedDraw = true;
            if (transaction.Rows.IsEmpty)
                BareDraws.UnionWith(transaction.Drawn!.Select(file => file.Id));
        }
        _committed.Add(transaction, at);
        Log?.Add(transaction, end, Fork, hasUnknownStart);
    }

    void AddUnknownStart(in TransactionEnd end)
    {
        CommitsWithUnknownStart++;
        if (!end.WasPrepared && UnknownStarts.Count < UnknownStartsMax)
            UnknownStarts.Add(end.TransactionId);
    }

    bool IsVisible(in TransactionEnd end, OpenTransaction? transaction)
    {
        var database = transaction?.FindDatabase() ?? (end.FileCount > 0 ? end.File(0).Database : 0);
        return !_snapshots.TryGetValue(database, out var snapshot) || snapshot.Contains(end.TransactionId);
    }

    void RemoveFiles(in TransactionEnd end, OpenTransaction? transaction, Lsn at)
    {
        _committed.Flush();
        var isRewrite = transaction?.Created?.Exists(file => file.Content == FileContent.NewRelation) is true;
        var number = transaction is null ? null : Log?.Transactions.Count;
        for (var i = 0; i < end.FileCount; i++)
            Remove(end.File(i), at, number, isRewrite);
    }

    void Remove(RelationFile id, Lsn at, int? transaction, bool isRewrite)
    {
        if (IsHousekeeping(id))
            return;
        _removed[id] = at;
        if (!_files.TryGetValue(id, out var file))
            return;
        (file.RemovedAt, file.RemovedBy) = (at, transaction);
        file.WasCopiedElsewhere = isRewrite && file.IsCreated && !file.Rows.IsEmpty;
    }

    /// <summary>
    /// Returns the changes of a transaction and its subtransactions in their order; null if there are none.
    /// </summary>
    OpenTransaction? Merge(in TransactionEnd end)
    {
        OpenTransaction? whole = null;
        for (var i = 0; i <= end.SubtransactionCount; i++)
        {
            if (Take(i == 0 ? end.TransactionId : end.Subtransaction(i - 1)) is not { } part)
                continue;
            whole ??= new OpenTransaction();
            whole.Add(part);
        }
        whole?.Rows.Sort(
            static (one, other) =>
                (one.RecordEnd.Value, one.To.Value).CompareTo((other.RecordEnd.Value, other.To.Value))
        );
        return whole;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    OpenTransaction? Take(uint id)
    {
        if (_open.Remove(id) is not { } transaction)
            return null;
        _openRows -= transaction.Rows.Length;
        return transaction;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    BranchFile GetFile(RelationFile id) =>
        _recentFiles[id.Number % RecentFiles] is { } recent
        && (recent.Id.Number, recent.Id.Database, recent.Id.Tablespace) == (id.Number, id.Database, id.Tablespace)
            ? recent
            : MakeRecent(id);

    BranchFile MakeRecent(RelationFile id)
    {
        if (!_files.TryGetValue(id, out var file))
            _files[id] = file = new BranchFile(id);
        return _recentFiles[id.Number % RecentFiles] = file;
    }

    /// <summary>ANALYZE changes planner statistics, and Primacy's fence the options of databases and roles.</summary>
    static bool IsHousekeeping(RelationFile file) =>
        CatalogFiles.IsStatistics(file.Number) || UncountedChanges.AreOptions(file);
}
