using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Counts committed transactions, and those with client data, from a server's records. A transaction that stays
/// prepared counts as a client's commit. Memory is only needed for transactions in progress.
/// </summary>
internal sealed class TransactionCounter
{
    /// <summary>With more transactions in progress than this, every commit counts as a client transaction.</summary>
    public const int TransactionsMax = 1 << 20;

    /// <summary>Enough to find the commit of each waiting session on all but the largest servers.</summary>
    const int NewestMax = 1024;

    static readonly DateTimeOffset Epoch = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    readonly HashSet<uint> _clientTransactions;

    /// <summary>Transactions whose changes are bookkeeping if they commit soon after a promotion.</summary>
    readonly HashSet<uint> _definingTransactions = [];

    /// <summary>The merges in progress; null if they count as the work of clients.</summary>
    readonly HashSet<uint>? _merges;

    readonly Lsn _start;
    readonly Bookkeeping? _bookkeeping;
    Queue<ClientCommit> _newest = new();
    PreparedTransactions _prepared = new();
    DateTimeOffset? _promotedAt;
    uint _lastClientTransaction;
    TransactionBaseline _baseline;
    bool _isSaturated;
    long _commits;
    long _clientCommits;
    Lsn? _lastCommit;
    DateTimeOffset? _firstAt;
    DateTimeOffset? _lastAt;
    (TimeSpan Length, DateTimeOffset? End) _longestPause;

    /// <param name="start">Start of reading; earlier changes are unknown.</param>
    /// <param name="bookkeeping">
    /// The changes that, like Primacy's merges, are not the work of clients; null to count all changes.
    /// </param>
    public TransactionCounter(Lsn start, Bookkeeping? bookkeeping = null)
    {
        _bookkeeping = bookkeeping is { Files.Count: 0, Operator: OperatorWrites.None } ? null : bookkeeping;
        _merges = bookkeeping is null ? null : [];
        (_clientTransactions, _start, From, To) = ([], start, start, start);
    }

    /// <summary>Starts a count in which the transactions from an ID on have no earlier changes.</summary>
    public TransactionCounter(Lsn start, Bookkeeping? bookkeeping, uint nextId)
        : this(start, bookkeeping) => _baseline = new(nextId, IsFresh: false);

    /// <summary>Starts a new count with what another one knows about transactions in progress.</summary>
    TransactionCounter(TransactionCounter parent, HashSet<uint> clientTransactions, Lsn from, Lsn to)
    {
        (_clientTransactions, _start, From, To) = (clientTransactions, parent._start, from, to);
        (_baseline, _isSaturated, _bookkeeping) = (parent._baseline, parent._isSaturated, parent._bookkeeping);
        (_definingTransactions, _promotedAt) = ([.. parent._definingTransactions], parent._promotedAt);
        _merges = parent._merges is { } merges ? [.. merges] : null;
    }

    public Lsn From { get; }

    public Lsn To { get; private set; }

    /// <summary>True if the start of all following transactions is known.</summary>
    public bool HasBaseline => _baseline.Next is { };

    /// <summary>The ID of the first transaction that has committed; null if none has.</summary>
    public uint? FirstId { get; private set; }

    /// <summary>The highest ID that has committed, or a checkpoint's next one; null for neither.</summary>
    public uint? LastId
    {
        get => _baseline.Next is { } next ? Higher(field, next) : field;
        private set;
    }

    public TransactionCounts Counts
    {
        get
        {
            var prepared = _prepared.ListAfter(From).Count;
            return new(From, To, _commits + prepared, _clientCommits + prepared, _firstAt, _lastAt)
            {
                LongestPause = _longestPause.Length,
                ResumedAt = _longestPause.End,
                LastCommit = prepared > 0 && _prepared.Last.MayBeAbove(_lastCommit) ? _prepared.Last : _lastCommit,
            };
        }
    }

    /// <summary>Returns the counts with a copy of <see cref="TransactionCounts.Newest"/>.</summary>
    public TransactionCounts ListCommits() =>
        Counts with
        {
            Newest = [.. _newest.TakeLast((int)Math.Min(_clientCommits, NewestMax))],
        };

    /// <summary>Starts a new count at a fork, with the transactions in progress at that point.</summary>
    public TransactionCounter Branch(Lsn fork) => new(this, [.. _clientTransactions], fork, fork);

    /// <summary>Returns this count without its first part, and replaces this instance.</summary>
    /// <param name="beginning">The count of the first part.</param>
    /// <param name="firstAt">Time of the first client commit after it.</param>
    public TransactionCounter Excluding(TransactionCounter beginning, DateTimeOffset? firstAt)
    {
        var rest = new TransactionCounter(this, _clientTransactions, beginning.To, To)
        {
            _newest = _newest,
            _prepared = _prepared,
        };
        rest._commits = _commits - beginning._commits;
        rest._clientCommits = _clientCommits - beginning._clientCommits;
        if (rest._clientCommits > 0)
            (rest._firstAt, rest._lastAt, rest._longestPause, rest._lastCommit) = (
                firstAt,
                _lastAt,
                _longestPause,
                _lastCommit
            );
        return rest;
    }

    public void Add(in WalRecord record)
    {
        To = record.End;
        if (record.ResourceManager == ResourceManager.Transaction)
        {
            _prepared.Add(record);
            if (TransactionEnd.TryRead(record, out var end))
                Add(end);
        }
        else if (record.ResourceManager is ResourceManager.Xlog or ResourceManager.Standby)
        {
            _baseline = _baseline.With(record, _start);
            if (TransactionBaseline.FindPromotion(record) is { } promotedAt)
                _promotedAt = Time(promotedAt);
        }
        else if (MergeMark.IsIn(record))
            _merges?.Add(record.TransactionId);
        else if (
            record.TransactionId is var id and not 0
            && id != _lastClientTransaction
            && ClientChanges.Contains(record)
            && _bookkeeping?.Contains(record) is not true
        )
            AddChange(record, id);
    }

    /// <summary>
    /// Includes the beginning of a record, which commits nothing. The WAL writer writes whole pages, so the WAL of an
    /// idle server can end inside a record for a long time.
    /// </summary>
    public void ExtendTo(Lsn read) => To = read > To ? read : To;

    void AddChange(in WalRecord record, uint id)
    {
        var transactions = _definingTransactions;
        if (_promotedAt is null || _bookkeeping?.MayBeOfPromotion(record) is not true)
            (transactions, _lastClientTransaction) = (_clientTransactions, id);
        if (transactions.Count < TransactionsMax)
            transactions.Add(id);
        else
            _isSaturated = true;
    }

    /// <summary>Forgets a transaction and its subtransactions. Returns true if the set had one of them.</summary>
    static bool Remove(HashSet<uint> transactions, in TransactionEnd end)
    {
        var isFound = transactions.Remove(end.TransactionId);
        for (var i = 0; i < end.SubtransactionCount; i++)
            isFound |= transactions.Remove(end.Subtransaction(i));
        return isFound;
    }

    void Add(in TransactionEnd end)
    {
        _lastClientTransaction = 0;
        var isClientCommit = _isSaturated || !end.IsValid || end.DropsFiles || !_baseline.Covers(end);
        isClientCommit |= Remove(_clientTransactions, end);
        if (_definingTransactions.Count > 0 && Remove(_definingTransactions, end))
            isClientCommit |= ((Time(end.At) - _promotedAt)?.Duration()).MayBeAtLeast(Bookkeeping.PromotionTime);
        if (_merges is { Count: > 0 } && Remove(_merges, end))
            isClientCommit = false;
        if (!end.IsCommit)
            return;
        _commits++;
        (FirstId, LastId) = (FirstId ?? end.TransactionId, Higher(LastId, end.TransactionId));
        if (!isClientCommit)
            return;
        _clientCommits++;
        _lastCommit = To;
        var commit = new ClientCommit(end.WasPrepared ? 0 : end.TransactionId, end.IsValid ? Time(end.At) : null);
        if (_newest.Count == NewestMax)
            _newest.Dequeue();
        _newest.Enqueue(commit);
        if (commit.At is not { } at)
            return;
        if (at - _lastAt is { } pause && pause > _longestPause.Length)
            _longestPause = (pause, at);
        (_firstAt, _lastAt) = (_firstAt ?? at, at);
    }

    /// <summary>Transaction IDs wrap around.</summary>
    static uint Higher(uint? one, uint other) => one is { } id && (int)(id - other) > 0 ? id : other;

    static DateTimeOffset? Time(long microseconds)
    {
        var ticks = (Int128)microseconds * TimeSpan.TicksPerMicrosecond + Epoch.Ticks;
        return ticks >= DateTimeOffset.MinValue.Ticks && ticks <= DateTimeOffset.MaxValue.Ticks
            ? new DateTimeOffset((long)ticks, TimeSpan.Zero)
            : null;
    }
}

/// <summary>
/// The point after which the start of every transaction is known. Without it, a committed transaction may have made its
/// changes before the first record that was read.
/// </summary>
/// <param name="Next">The next transaction ID, if a record has contained it.</param>
/// <param name="IsFresh">True if only prepared transactions can be older than that point.</param>
internal readonly record struct TransactionBaseline(uint? Next, bool IsFresh)
{
    const byte ShutdownCheckpoint = 0x00;
    const byte OnlineCheckpoint = 0x10;
    const byte EndOfRecovery = 0x90;
    const byte RunningTransactions = 0x10;
    const uint RunningNextOffset = 12;

    /// <summary>Adds the baseline that a record provides, if any.</summary>
    /// <param name="start">Start of the first record that was read.</param>
    public TransactionBaseline With(in WalRecord record, Lsn start)
    {
        var nextAt = record.Format.NextTransactionOffset;
        TransactionBaseline found = (record.ResourceManager, record.Operation) switch
        {
            (ResourceManager.Xlog, ShutdownCheckpoint) => new(At(record, nextAt), IsFresh: true),
            (ResourceManager.Xlog, OnlineCheckpoint) when Redo(record) >= start => new(At(record, nextAt), false),
            (ResourceManager.Xlog, EndOfRecovery) => new(null, IsFresh: true),
            (ResourceManager.Standby, RunningTransactions) => new(At(record, RunningNextOffset), IsFresh: false),
            _ => default,
        };
        return new(Next ?? found.Next, IsFresh || found.IsFresh);
    }

    /// <summary>Checks that all changes of a transaction were read. Transaction IDs wrap around.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Covers(in TransactionEnd end) =>
        (Next is { } next && (int)(end.TransactionId - next) >= 0) || (IsFresh && !end.WasPrepared);

    /// <summary>Returns the position at which a checkpoint began; null for other records.</summary>
    public static Lsn? FindCheckpoint(in WalRecord record) =>
        record is { ResourceManager: ResourceManager.Xlog, Operation: ShutdownCheckpoint or OnlineCheckpoint }
            ? Redo(record)
            : null;

    /// <summary>Checks for the checkpoint that ends a shutdown or a crash recovery.</summary>
    public static bool IsShutdownCheckpoint(in WalRecord record) =>
        record is { ResourceManager: ResourceManager.Xlog, Operation: ShutdownCheckpoint };

    /// <summary>Returns the time of a promotion, in microseconds since 2000; null for other records.</summary>
    public static long? FindPromotion(in WalRecord record) =>
        record is { ResourceManager: ResourceManager.Xlog, Operation: EndOfRecovery }
        && BinaryPrimitives.TryReadInt64LittleEndian(WalRecordContent.Of(record).Main, out var at)
            ? at
            : null;

    /// <summary>A checkpoint contains the next transaction ID as of its start, not of the time it is written.</summary>
    static Lsn? Redo(in WalRecord record) =>
        BinaryPrimitives.TryReadUInt64LittleEndian(WalRecordContent.Of(record).Main, out var redo)
            ? new Lsn(redo)
            : null;

    static uint? At(in WalRecord record, uint offset)
    {
        var cursor = new ByteCursor(WalRecordContent.Of(record).Main);
        return cursor.Skip(offset) && cursor.TryRead(out uint next) ? next : null;
    }
}

/// <summary>
/// Decides whether a record contains client data. Everything that is not known to be background activity counts,
/// because reporting a data loss as harmless is worse than one commit too many. Records of transaction ends and
/// baselines are handled elsewhere.
/// </summary>
internal static class ClientChanges
{
    const byte HeapOperations = 0x70;
    const byte Lock = 0x60;
    const byte InPlace = 0x70;
    const byte Confirm = 0x50;
    const byte MultiInsert = 0x50;
    const byte Update = 0x20;
    const byte UpdateOnPage = 0x40;

    public static bool IsUpdate(in WalRecord record) => (record.Operation & HeapOperations) is Update or UpdateOnPage;

    public static bool IsRowLock(in WalRecord record) =>
        record.ResourceManager is ResourceManager.Heap && (record.Operation & HeapOperations) is Lock;

    public static bool Contains(in WalRecord record) =>
        record.ResourceManager switch
        {
            ResourceManager.Heap => (record.Operation & HeapOperations) is not (Lock or InPlace or Confirm)
                && !IsPlannerStatistics(record)
                && !IsDatabaseOption(record),
            // The other operations of this resource manager prune, freeze and lock.
            ResourceManager.Heap2 => (record.Operation & HeapOperations) is MultiInsert && !IsPlannerStatistics(record),
            ResourceManager.Storage
            or ResourceManager.Clog
            or ResourceManager.MultiXact
            or ResourceManager.RelationMap
            or ResourceManager.CommitTimestamp
            or ResourceManager.ReplicationOrigin => false,
            // Index entries belong to rows that have records of their own.
            ResourceManager.BTree
            or ResourceManager.Hash
            or ResourceManager.Gin
            or ResourceManager.Gist
            or ResourceManager.SpGist
            or ResourceManager.Brin => false,
            _ => true,
        };

    /// <summary>
    /// Recognises changes of database options and default settings, with which Primacy's own fence closes and marks a
    /// database. They change no data of clients.
    /// </summary>
    static bool IsDatabaseOption(in WalRecord record) =>
        WalRecordContent.Of(record).Relation switch
        {
            CatalogFiles.Databases => IsUpdate(record),
            CatalogFiles.DefaultSettings => true,
            _ => false,
        };

    /// <summary>
    /// Recognises changes by ANALYZE. After VACUUM FULL these catalogs have other file numbers, and the changes count
    /// as client data. See https://www.postgresql.org/docs/current/catalog-pg-statistic.html.
    /// </summary>
    static bool IsPlannerStatistics(in WalRecord record) =>
        CatalogFiles.IsStatistics(WalRecordContent.Of(record).Relation);
}
