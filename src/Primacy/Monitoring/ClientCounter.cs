using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Reads the rows of <see cref="ProbeQuery.Clients"/>, and measures how long commits wait for synchronous standbys.
/// PostgreSQL does not show that: a statement may have run for long before its commit.
/// </summary>
internal sealed class ClientCounter(TimeProvider time)
{
    const int EndedWaitsMax = 1024;

    /// <summary>A client that cancels its waits sooner still gets its work done.</summary>
    static readonly TimeSpan LongWait = TimeSpan.FromSeconds(1);

    EquatableArray<uint> _endedWaits;
    long _countedAt;

    /// <summary>The commits that waited at the last count, and when each was first seen waiting.</summary>
    Dictionary<string, long> _waiting = [];

    public ClientUsage Read(ResultRow row)
    {
        var now = time.GetTimestamp();
        var sessions = ReadWords(row, 2);
        NoteEndedWaits(sessions);
        _countedAt = now;
        _waiting = sessions.ToDictionary(session => session, session => _waiting.GetValueOrDefault(session, now));
        var longest = _waiting.Count == 0 ? TimeSpan.Zero : time.GetElapsedTime(_waiting.Values.Min(), now);
        return new(
            row.GetInt32(0),
            new ConnectionUsage(row.GetInt32(1), _waiting.Count, longest.TotalSeconds)
            {
                ClientAddresses = ReadAddresses(row),
                ActiveHosts = [.. ReadWords(row, 13)],
                WaitingTransactions = [.. _waiting.Keys.Select(ReadTransaction)],
                EndedWaits = _endedWaits,
                GuardRefusals = GuardStatement.Parse(row.Text(10)),
                Guard = GuardSessionName.Parse(row.Text(12)),
            },
            new ProbeSessions(row.GetString(3), [.. ReadWords(row, 4)]),
            ReadManagers(row),
            ReadReplayWait(row.Text(7)),
            // The age is negative after the server's clock was set back.
            !row.IsNull(11) && row.GetDouble(11) is >= 0 and < int.MaxValue and var age
                ? TimeSpan.FromSeconds(age)
                : null
        );
    }

    void NoteEndedWaits(string[] stillWaiting)
    {
        if (_waiting.Count == 0)
            return;
        var ended = _waiting
            .Keys.Except(stillWaiting)
            .Where(session => time.GetElapsedTime(_waiting[session], _countedAt) >= LongWait);
        _endedWaits = [.. _endedWaits.Concat(ended.Select(ReadTransaction).Except([0u])).TakeLast(EndedWaitsMax)];
    }

    static uint ReadTransaction(string session) =>
        uint.TryParse(session.Split('@')[0], CultureInfo.InvariantCulture, out var id) ? id : 0;

    static ReplayWait ReadReplayWait(string? wait) =>
        wait?.Split(' ') switch
        {
            [_, "RecoveryApplyDelay"] => ReplayWait.Delay,
            ["Lock" or "BufferPin", _]
            or [_, "BufferCleanup" or "RecoveryConflictSnapshot" or "RecoveryConflictTablespace"] =>
                ReplayWait.Conflict,
            _ => ReplayWait.None,
        };

    static HaManagers ReadManagers(ResultRow row)
    {
        var libraries = row.Text(6) ?? "";
        return (row.GetBoolean(5) ? HaManagers.Patroni : HaManagers.None)
            | (libraries.Contains("repmgr", StringComparison.Ordinal) ? HaManagers.Repmgr : HaManagers.None)
            | (row.GetBoolean(9) ? HaManagers.PgAutoFailover : HaManagers.None);
    }

    static string? ReadAddresses(ResultRow row) =>
        row.Text(8)?.Split(' ') is { } addresses
            ? string.Join(", ", addresses.Select((address, index) => index < 3 ? address : "…"))
            : null;

    static string[] ReadWords(ResultRow row, int column) => row.Text(column)?.Split(' ') ?? [];
}

/// <summary>The use of a server by clients and HA managers, and Primacy's own sessions.</summary>
internal sealed record ClientUsage(
    int Clients,
    ConnectionUsage Connections,
    ProbeSessions Sessions,
    HaManagers Managers,
    ReplayWait ReplayWait,
    TimeSpan? NewestSessionAge
);
