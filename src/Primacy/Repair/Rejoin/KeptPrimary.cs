using System.Globalization;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair.Rejoin;

/// <summary>The primary that the rejoined server follows.</summary>
internal sealed class KeptPrimary(ConnectionSettings settings, TimeProvider time)
{
    // A dry run recognises these errors in the output of 'primacy rejoin', which may be another release on another
    // host. They are an interface, and must not be reworded.
    public const string NotAPrimary = " is not a primary";
    public const string IsLocalServer = "the server in this data directory itself";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>
    /// A promoted server writes its first checkpoint in the background, which takes minutes on a slow disk.
    /// </summary>
    static readonly TimeSpan CheckpointTimeout = TimeSpan.FromMinutes(10);

    public ConnectionSettings Settings => settings;

    public WalServerInfo Info { get; private set; } = null!;

    public EquatableArray<TimelineSwitch> Switches { get; private set; } = [];

    /// <summary>
    /// Checks that it is a primary to which this host can connect, and reads its identity and timelines.
    /// </summary>
    /// <param name="local">The server on this host, which must be another one.</param>
    /// <exception cref="RejoinException">It is not a primary, or the server on this host itself.</exception>
    public async Task IdentifyAsync(LocalServer local, CancellationToken cancellation)
    {
        await using var connection = await OpenAsync(
            () => PostgresConnection.OpenForReplicationAsync(settings, Timeout, cancellation),
            cancellation
        );
        var row = await connection.QueryRowAsync("SELECT pg_is_in_recovery()::text, pg_backend_pid()::text");
        if (row[0] != "false")
            throw new RejoinException($"{settings.Host}:{settings.Port}{NotAPrimary}");
        if (local.IsOwnProcess(row[1]!))
            throw new RejoinException($"--primary is {IsLocalServer}");
        Info = await WalServerInfo.IdentifyAsync(connection);
        Switches = await WalServerInfo.ReadSwitchesAsync(connection, Info.Timeline!.Value);
        // Lines of pg_hba.conf for databases do not admit standbys.
        var standby = await OpenAsync(
            () => PostgresConnection.OpenAsStandbyAsync(settings, Timeout, cancellation),
            cancellation
        );
        await standby.DisposeAsync();
    }

    /// <summary>
    /// Has the primary write the first checkpoint since its promotion. Before it, pg_rewind takes the former timeline
    /// for the current one and finds nothing to do.
    /// </summary>
    public async Task WriteCheckpointAsync(Action<string> report, CancellationToken cancellation)
    {
        if (await HasCheckpointAsync(cancellation))
            return;
        report("Waiting for the primary's first checkpoint since its promotion.");
        try
        {
            await using var connection = await OpenAsync(
                () => PostgresConnection.OpenAsync(settings, CheckpointTimeout, cancellation),
                cancellation
            );
            await connection.QueryAsync("CHECKPOINT");
        }
        catch (ServerErrorException denied) when (denied.SqlState == SqlStates.InsufficientPrivilege)
        {
            report("It may take minutes. To have it at once, run CHECKPOINT on the primary as a superuser.");
        }
        var started = time.GetTimestamp();
        while (!await HasCheckpointAsync(cancellation))
        {
            if (time.GetElapsedTime(started) > CheckpointTimeout)
                throw new RejoinException(
                    "the primary has not written a checkpoint since its promotion: run CHECKPOINT on it"
                );
            await Task.Delay(TimeSpan.FromSeconds(1), time, cancellation);
        }
    }

    async Task<bool> HasCheckpointAsync(CancellationToken cancellation)
    {
        await using var connection = await OpenAsync(cancellation);
        var row = await connection.QueryRowAsync("SELECT timeline_id::text FROM pg_control_checkpoint()");
        return row[0] == Info.Timeline.ToString();
    }

    /// <summary>Reads WAL; null if the primary does not have it any more.</summary>
    public async Task<byte[]?> ReadWalAsync(Lsn from, int count, CancellationToken cancellation)
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        await using var connection = await OpenAsync(
            () => PostgresConnection.OpenForReplicationAsync(settings, Timeout, deadline.Token),
            deadline.Token
        );
        var end = new Lsn(from.Value + (ulong)count);
        var data = new byte[count];
        try
        {
            var stream = new WalStream(connection);
            await stream.StartAsync(WalRange.First(Info.Timeline!.Value, Switches, Info.SegmentBytes, from, end));
            for (var read = 0; read < count; )
            {
                switch (await stream.ReadNextAsync())
                {
                    case WalStreamMessage.Data:
                        var part = stream.Data[..Math.Min(stream.Data.Length, count - read)];
                        part.CopyTo(data.AsMemory(read));
                        read += part.Length;
                        break;
                    case WalStreamMessage.TimelineEnd or WalStreamMessage.Shutdown:
                        return null;
                }
            }
            return data;
        }
        catch (ServerErrorException missing) when (ReplicationErrors.IsWalRemoved(missing))
        {
            return null;
        }
    }

    /// <summary>Returns whether a replication slot exists.</summary>
    public async Task<bool> HasSlotAsync(string name, CancellationToken cancellation)
    {
        await using var connection = await OpenAsync(cancellation);
        var slots = await connection.QueryAsync("SELECT slot_name::text FROM pg_replication_slots");
        return slots.Rows.Any(row => row[0] == name);
    }

    /// <summary>Returns all tablespaces.</summary>
    public async Task<IReadOnlyList<PrimaryTablespace>> ReadTablespacesAsync(CancellationToken cancellation)
    {
        await using var connection = await OpenAsync(cancellation);
        var tablespaces = await connection.QueryAsync(
            """
            SELECT oid::text, pg_tablespace_location(oid),
                   CASE WHEN has_tablespace_privilege(oid, 'CREATE') OR pg_has_role('pg_read_all_stats', 'USAGE')
                        THEN pg_tablespace_size(oid)::text END
              FROM pg_tablespace
            """
        );
        return
        [
            .. tablespaces.Rows.Select(row => new PrimaryTablespace(
                row[0]!,
                row[1] ?? "",
                row[2] is { } bytes ? long.Parse(bytes, CultureInfo.InvariantCulture) : null
            )),
        ];
    }

    /// <summary>
    /// Returns whether a standby that connected after a time has replayed everything that the primary had written when
    /// it was asked first.
    /// </summary>
    public async Task<bool> IsFollowedByAsync(
        string applicationName,
        DateTimeOffset since,
        Lsn position,
        CancellationToken cancellation
    )
    {
        await using var connection = await OpenAsync(cancellation);
        var standbys = await connection.QueryAsync(
            """
            SELECT application_name, state, replay_lsn::text, (EXTRACT(EPOCH FROM backend_start) * 1000)::int8::text
              FROM pg_stat_replication
            """
        );
        return standbys.Rows.Any(row =>
            row[0] == applicationName
            && row[1] == "streaming"
            && Lsn.TryParse(row[2], out var replayed)
            && replayed >= position
            && long.Parse(row[3]!, CultureInfo.InvariantCulture) >= since.ToUnixTimeMilliseconds()
        );
    }

    /// <summary>Returns the clock and the WAL position of the primary.</summary>
    public async Task<(DateTimeOffset At, Lsn Position)> ReadPositionAsync(CancellationToken cancellation)
    {
        await using var connection = await OpenAsync(cancellation);
        var row = await connection.QueryRowAsync(
            "SELECT (EXTRACT(EPOCH FROM clock_timestamp()) * 1000)::int8::text, pg_current_wal_flush_lsn()::text"
        );
        return (
            DateTimeOffset.FromUnixTimeMilliseconds(long.Parse(row[0]!, CultureInfo.InvariantCulture)),
            Lsn.Parse(row[1])
        );
    }

    Task<PostgresConnection> OpenAsync(CancellationToken cancellation) =>
        OpenAsync(() => PostgresConnection.OpenAsync(settings, Timeout, cancellation), cancellation);

    async Task<PostgresConnection> OpenAsync(Func<Task<PostgresConnection>> open, CancellationToken cancellation)
    {
        try
        {
            return await open();
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            throw new RejoinException(
                $"cannot connect to the primary {settings.Host}:{settings.Port}: {ConnectionErrors.Describe(fault)}",
                fault
            );
        }
    }
}

/// <summary>A tablespace of the primary.</summary>
/// <param name="Oid">Its OID, the name of its link in pg_tblspc.</param>
/// <param name="Path">Its directory; empty if that is within the data directory.</param>
/// <param name="Bytes">Its size; null if the user may not read it.</param>
internal sealed record PrimaryTablespace(string Oid, string Path, long? Bytes);
