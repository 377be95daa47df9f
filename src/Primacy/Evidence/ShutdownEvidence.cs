using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>Finds out whether a timeline was left directly after a shutdown checkpoint, as in a switchover.</summary>
internal static class ShutdownEvidence
{
    /// <summary>A checkpoint record and the header of a page, which leaves no room for a transaction.</summary>
    const ulong CheckpointBytesMax = 176;

    /// <summary>The shortest checkpoint record after the shortest header.</summary>
    const ulong CheckpointBytesMin = 144;

    const byte ShutdownCheckpoint = 0x00;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Reads the record before the fork from the new primary; null if that is not possible.</summary>
    public static async Task<bool?> ReadWalAsync(
        InstanceId successor,
        ConnectionSettings settings,
        Lsn fork,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        await using var server = new ComparedServer(successor, settings, Timeout, time);
        await server.IdentifyAsync(deadline.Token);
        if (server.Error is not null)
            return null;
        try
        {
            // With archiving, the checkpoint is the first record of a segment, and the previous one may be gone.
            var start = fork.BytesSince(
                new(fork.Value % WalReader.PageBytes >= CheckpointBytesMin ? 1 : CheckpointBytesMax)
            );
            var reader = new WalReader(new(start - start % WalReader.PageBytes));
            while (reader.Error is null && await server.ReadIntoAsync(reader, deadline.Token))
            {
                if (FindShutdown(reader, fork) is { } isShutdown)
                    return isShutdown;
            }
            return null;
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            return null;
        }
    }

    /// <summary>
    /// Asks the former primary for its last checkpoint, which needs no REPLICATION. Only a shutdown checkpoint is its
    /// own redo point.
    /// </summary>
    public static async Task<bool> ReadControlFileAsync(
        ConnectionSettings settings,
        Lsn fork,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        try
        {
            await using var server = await PostgresConnection.OpenAsync(settings, Timeout, deadline.Token);
            var row = await server.QueryRowAsync(
                "SELECT checkpoint_lsn, redo_lsn FROM pg_catalog.pg_control_checkpoint()"
            );
            return row[0] == row[1] && fork.BytesSince(Lsn.Parse(row[0])) is > 0 and <= CheckpointBytesMax;
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            return false;
        }
    }

    static bool? FindShutdown(WalReader reader, Lsn fork)
    {
        while (reader.Read() is WalReadResult.Record)
        {
            var record = reader.Current;
            if (record.End >= fork)
                return record.End == fork
                    && record is { ResourceManager: ResourceManager.Xlog, Operation: ShutdownCheckpoint };
        }
        return null;
    }
}
