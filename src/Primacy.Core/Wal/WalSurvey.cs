using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>Finds the end, the last commit and the holes of stored WAL.</summary>
internal sealed class WalSurvey(Lsn start)
{
    readonly HashSet<uint> _open = [];
    readonly PreparedTransactions _prepared = new();
    uint? _next;
    Lsn _lastCommit = start;

    /// <summary>The next transaction ID before the last hole, if none was open there, until it is compared.</summary>
    uint? _nextAtHole;

    /// <summary>The unreadable parts between valid records.</summary>
    public List<WalHole> Holes { get; } = [];

    /// <summary>The unreadable part since the last valid record; null if there is none.</summary>
    public WalHole? Tail { get; private set; }

    /// <summary>The end of the last valid record.</summary>
    public Lsn End { get; private set; } = start;

    /// <summary>
    /// The position after which all was read and has no commit, up to the <see cref="Tail"/>. A transaction that stays
    /// prepared counts as one.
    /// </summary>
    public Lsn LastCommit => Lsn.Max(_lastCommit, _prepared.Last ?? default);

    /// <summary>Notes that reading has failed at or before a position, and continues at a later page.</summary>
    public void Skip(Lsn failed, Lsn page) => Tail = new(Tail?.From ?? Lsn.Min(End, failed), page);

    public void Add(in WalRecord record)
    {
        if (Tail is { } hole)
        {
            Holes.Add(hole);
            // The rest of a commit may be on the first page after the hole.
            (Tail, _lastCommit, _nextAtHole) = (null, record.Lsn, _open.Count == 0 ? _next : null);
        }
        End = record.End;
        if (_nextAtHole is { } expected && default(TransactionBaseline).With(record, Holes[^1].To).Next is { } found)
            (Holes[^1], _nextAtHole) = (Holes[^1] with { IsIdle = found == expected }, null);
        if (record.TransactionId is not 0 and var id && _open.Add(id) && (int)(id - (_next ?? id)) >= 0)
            _next = id + 1;
        if (record.ResourceManager is not ResourceManager.Transaction)
            return;
        _prepared.Add(record);
        if (!TransactionEnd.TryRead(record, out var end))
            return;
        _lastCommit = end.IsCommit ? record.End : _lastCommit;
        _open.Remove(end.TransactionId);
        for (var i = 0; i < end.SubtransactionCount; i++)
            _open.Remove(end.Subtransaction(i));
    }
}

/// <summary>WAL that is damaged or was not recorded, from the end of a record to the start of a page.</summary>
/// <param name="IsIdle">
/// True if no recorded transaction was open at its start, and none began in it. Otherwise, later rows may refer to rows
/// in the hole, whose keys the new primary has given to others.
/// </param>
internal sealed record WalHole(Lsn From, Lsn To, bool IsIdle = false);
