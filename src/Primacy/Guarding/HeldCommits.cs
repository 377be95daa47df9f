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

    EquatableArray<uint> _marked;
    ServerReading? _first;
    (string Snapshot, Lsn Flushed) _checked;
    BypassScan? _scan;

    /// <summary>Writes a <see cref="WaitMessage"/> for the commits that have begun or stopped to wait.</summary>
    public async Task MarkAsync(EquatableArray<uint> waiting)
    {
        await WriteAsync(new(IsWaiting: true, [.. waiting.Except(_marked)]));
        await WriteAsync(new(IsWaiting: false, [.. _marked.Except(waiting)]));
        _marked = waiting;
    }

    /// <summary>Checks whether a client's commit has ended. The WAL is only read if some transaction has.</summary>
    public async Task<bool> IsBypassedAsync(ServerReading reading, CancellationToken cancellation)
    {
        if (reading.Reading.At - start < EffectDelay)
            return false;
        _first ??= reading;
        var (first, present) = (Parse(_first.Snapshot), Parse(reading.Snapshot));
        if (present.Next == first.Next)
            return false;
        if ((reading.Snapshot, reading.Flushed) != _checked && await ReadWalAsync(first, _first.Flushed, cancellation))
            _checked = (reading.Snapshot, reading.Flushed);
        return _scan?.HasEndedCommit(present) is true;
    }

    static TransactionSnapshot Parse(string text) =>
        TransactionSnapshot.Parse(text) ?? throw MessageFraming.UnexpectedRow();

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

    async Task WriteAsync(WaitMessage message)
    {
        try
        {
            if (message.Transactions.Count > 0)
                await server.Session.QueryAsync(message.ToSql());
        }
        // A site that has revoked the function is guarded nevertheless.
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege) { }
    }
}
