using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Reads the rows of <see cref="ProbeQuery.Clients"/>, and measures how long commits wait for synchronous standbys.
/// PostgreSQL does not show that: a statement may have run for long before its commit.
/// </summary>
internal sealed class ClientCounter(TimeProvider time)
{
    /// <summary>The commits that waited at the last count, and when each was first seen waiting.</summary>
    Dictionary<string, long> _waiting = [];

    public ClientUsage Read(ResultRow row)
    {
        var now = time.GetTimestamp();
        _waiting = ReadSessions(row, 2)
            .ToDictionary(session => session, session => _waiting.GetValueOrDefault(session, now));
        var longest = _waiting.Count == 0 ? TimeSpan.Zero : time.GetElapsedTime(_waiting.Values.Min(), now);
        return new(
            row.GetInt32(0),
            new ConnectionUsage(row.GetInt32(1), _waiting.Count, longest.TotalSeconds)
            {
                ClientAddresses = ReadAddresses(row),
            },
            new ProbeSessions(row.GetString(3), [.. ReadSessions(row, 4)]),
            ReadManagers(row),
            ReadReplayWait(row.Text(7))
        );
    }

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
            | Loaded("repmgr", HaManagers.Repmgr)
            | Loaded("pgautofailover", HaManagers.PgAutoFailover);

        HaManagers Loaded(string library, HaManagers manager) =>
            libraries.Contains(library, StringComparison.Ordinal) ? manager : HaManagers.None;
    }

    static string? ReadAddresses(ResultRow row) =>
        row.Text(8)?.Split(' ') is { } addresses
            ? string.Join(", ", addresses.Select((address, index) => index < 3 ? address : "…"))
            : null;

    static string[] ReadSessions(ResultRow row, int column) => row.Text(column)?.Split(' ') ?? [];
}

/// <summary>The use of a server by clients and HA managers, and Primacy's own sessions.</summary>
internal sealed record ClientUsage(
    int Clients,
    ConnectionUsage Connections,
    ProbeSessions Sessions,
    HaManagers Managers,
    ReplayWait ReplayWait
);
