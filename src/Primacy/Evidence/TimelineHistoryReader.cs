using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Reads the history of an instance's timeline, as far as the role's privileges allow.</summary>
internal sealed class TimelineHistoryReader(InstanceId instance, ConnectionSettings settings, TimeProvider time)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>The privilege that the last replication login lacked; null if there was none.</summary>
    MissingPrivilege? _missing;

    /// <summary>Returns null if the server cannot be read.</summary>
    public async Task<TimelineHistory?> ReadAsync(CancellationToken cancellation)
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        try
        {
            if (_missing is { } known && await LacksReplicationAsync(deadline.Token))
                return await ReadWithoutReplicationAsync(known, deadline.Token);
            _missing = null;
            return await ReadWithReplicationAsync(deadline.Token);
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested && ReplicationErrors.IsExpected(e))
        {
            _missing = ReplicationErrors.FindMissingReplicationPrivilege(e, settings);
            return _missing is { } missing ? await ReadWithoutReplicationAsync(missing, deadline.Token) : null;
        }
    }

    /// <summary>The server logs each refused login, and a read-only role would be refused every minute.</summary>
    async Task<bool> LacksReplicationAsync(CancellationToken cancellation)
    {
        const string Sql = "SELECT rolreplication OR rolsuper FROM pg_catalog.pg_roles WHERE rolname = session_user";
        await using var connection = await PostgresConnection.OpenAsync(settings, Timeout, cancellation);
        return await connection.QueryRowAsync(Sql) is ["f"];
    }

    async Task<TimelineHistory> ReadWithReplicationAsync(CancellationToken cancellation)
    {
        await using var connection = await PostgresConnection.OpenForReplicationAsync(settings, Timeout, cancellation);
        var info = await WalServerInfo.IdentifyAsync(connection);
        var switches = await WalServerInfo.ReadSwitchesAsync(connection, info.Timeline!.Value);
        return await AddFilesAsync(connection, CreateHistory(info) with { Switches = switches }, info.SegmentBytes);
    }

    /// <summary>Reads the current timeline only, with the functions that the probe uses too.</summary>
    async Task<TimelineHistory?> ReadWithoutReplicationAsync(MissingPrivilege missing, CancellationToken cancellation)
    {
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(settings, Timeout, cancellation);
            var info = await WalServerInfo.ReadAsync(connection);
            info = info with { Timeline = await WalServerInfo.ReadTimelineAsync(connection) };
            var history = CreateHistory(info) with { MissingPrivileges = [missing] };
            return await AddFilesAsync(connection, history, info.SegmentBytes);
        }
        catch (Exception e) when (ReplicationErrors.IsExpected(e))
        {
            return null;
        }
    }

    async Task<TimelineHistory> AddFilesAsync(PostgresConnection server, TimelineHistory history, ulong segmentBytes)
    {
        try
        {
            history = history with { WalFiles = await WalServerInfo.ReadWalFilesAsync(server, segmentBytes) };
            if (history.Timeline is not { } timeline)
                return history;
            return history with { HistoryWrittenAt = await WalServerInfo.ReadHistoryFileTimeAsync(server, timeline) };
        }
        catch (ServerErrorException e) when (ReplicationErrors.FindMissingFileListPrivilege(e, settings) is { } missing)
        {
            return history with { MissingPrivileges = [.. history.MissingPrivileges, missing] };
        }
    }

    TimelineHistory CreateHistory(WalServerInfo info) =>
        new()
        {
            Instance = instance,
            At = time.GetUtcNow(),
            StartedAt = info.StartedAt,
            Timeline = info.Timeline,
        };
}
