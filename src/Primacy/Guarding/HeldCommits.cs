using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Guarding;

/// <summary>Follows the commits during one hold. It marks those that wait, and finds those that do not.</summary>
/// <param name="start">The time of the first reading that has shown the hold.</param>
internal sealed class HeldCommits(GuardedServer server, TimeSpan start, TimeProvider time)
{
    static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The setting takes effect when the checkpointer has read it, which may be busy.</summary>
    static readonly TimeSpan EffectDelay = GuardState.Silence;

    /// <summary>The commits in the last mark; null before the first, which replaces that of an earlier guard.</summary>
    EquatableArray<uint>? _waiting;
    bool _hasEndedWait;
    ServerReading? _first;
    Lsn _scannedTo;
    BypassScan? _scan;

    /// <summary>Marks the waiting commits. Returns true if a client's commit has ended during the hold.</summary>
    public async Task<bool> FollowAsync(ServerReading reading, CancellationToken cancellation)
    {
        // A session shows no wait while it handles a signal, so only the snapshot shows the end of one.
        var hasEnded = (_waiting ?? []).ToLookup(reading.Snapshot.Contains);
        await MarkAsync([.. hasEnded[false].Union(reading.Waiting)]);
        // PostgreSQL reports a wait that its client has cancelled as a success.
        _hasEndedWait |= hasEnded[true].Any();
        return _hasEndedWait || await HasCommitWithoutWaitAsync(reading, cancellation);
    }

    /// <summary>Marks that no commit waits any more, because they have been or will be acknowledged.</summary>
    public Task EndAsync() => MarkAsync([]);

    /// <summary>The WAL is only read if some transaction has ended.</summary>
    async Task<bool> HasCommitWithoutWaitAsync(ServerReading reading, CancellationToken cancellation)
    {
        if (reading.Reading.At - start < EffectDelay)
            return false;
        _first ??= reading;
        if (reading.Snapshot.Next == _first.Snapshot.Next)
            return false;
        if (reading.Flushed != _scannedTo && await ReadWalAsync(_first.Snapshot, _first.Flushed, cancellation))
            _scannedTo = reading.Flushed;
        return _scan?.HasEndedCommit(reading.Snapshot) is true;
    }

    /// <summary>Returns false if the WAL cannot be read now.</summary>
    async Task<bool> ReadWalAsync(TransactionSnapshot first, Lsn from, CancellationToken cancellation)
    {
        using var deadline = new Deadline(ReadTimeout, time, cancellation);
        await using var wal = new ComparedServer(
            server.Member.Instance.Id,
            server.Member.Connection,
            ReadTimeout,
            time
        );
        try
        {
            await wal.IdentifyAsync(deadline.Token);
            if (wal.Error is not null)
                return false;
            // repmgr commits without waiting.
            _scan ??= new(
                from,
                first,
                new(await new BookkeepingReader([], time).ReadAsync([wal], deadline.Token), OperatorWrites.None)
            );
            while (await wal.ReadIntoAsync(_scan.Reader, deadline.Token) && _scan.Advance()) { }
            return wal.Error is null;
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            // The next check begins at the end of the WAL, because a checkpoint may have removed the rest.
            (_first, _scan) = (null, null);
            return false;
        }
    }

    async Task MarkAsync(EquatableArray<uint> waiting)
    {
        try
        {
            if (waiting != _waiting)
                await server.Session.QueryAsync(WaitMessage.ToSql(waiting));
        }
        // A site that has revoked the function is guarded nevertheless.
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege) { }
        _waiting = waiting;
    }
}
