using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Reads the history of an instance's timeline, as far as the role's privileges allow.</summary>
internal sealed class TimelineHistoryReader(InstanceId instance, ConnectionSettings settings, TimeProvider time)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns null if the server cannot be read.</summary>
    public async Task<TimelineHistory?> ReadAsync(CancellationToken cancellation)
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        try
        {
            return await ReadWithReplicationAsync(deadline.Token);
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested && ReplicationErrors.IsExpected(e))
        {
            return ReplicationErrors.FindMissingReplicationPrivilege(e, settings) is { } missing
                ? await ReadWithoutReplicationAsync(missing, deadline.Token)
                : null;
        }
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
