using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Reads the history of an instance's timeline, as far as the role's privileges allow.</summary>
internal sealed class TimelineHistoryReader(TimeProvider time, TimeSpan timeout)
{
    public async Task<TimelineHistoryResult> ReadAsync(
        InstanceId instance,
        ConnectionSettings settings,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            return new(await ReadWithReplicationAsync(instance, settings, deadline.Token), null);
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested && ReplicationErrors.IsExpected(e))
        {
            if (ReplicationErrors.FindMissingReplicationPrivilege(e, settings) is not { } missing)
                return new(null, ConnectionErrors.Describe(e));
            return await ReadWithoutReplicationAsync(instance, settings, missing, deadline.Token);
        }
    }

    async Task<TimelineHistory> ReadWithReplicationAsync(
        InstanceId instance,
        ConnectionSettings settings,
        CancellationToken cancellation
    )
    {
        await using var connection = await PostgresConnection.OpenForReplicationAsync(settings, timeout, cancellation);
        var info = await WalServerInfo.IdentifyAsync(connection);
        var timeline = info.Timeline!.Value;
        var switches = await WalServerInfo.ReadSwitchesAsync(connection, timeline);
        return await AddFilesAsync(
            connection,
            CreateHistory(instance, info) with
            {
                Switches = switches,
            },
            info.SegmentBytes,
            settings
        );
    }

    /// <summary>Reads the current timeline only, with the functions that the probe uses too.</summary>
    async Task<TimelineHistoryResult> ReadWithoutReplicationAsync(
        InstanceId instance,
        ConnectionSettings settings,
        MissingPrivilege missing,
        CancellationToken cancellation
    )
    {
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(settings, timeout, cancellation);
            var info = await WalServerInfo.ReadAsync(connection);
            info = info with { Timeline = await WalServerInfo.ReadTimelineAsync(connection) };
            var history = CreateHistory(instance, info) with { MissingPrivileges = [missing] };
            return new(await AddFilesAsync(connection, history, info.SegmentBytes, settings), null);
        }
        catch (Exception e) when (ReplicationErrors.IsExpected(e))
        {
            return new(null, ConnectionErrors.Describe(e));
        }
    }

    static async Task<TimelineHistory> AddFilesAsync(
        PostgresConnection connection,
        TimelineHistory history,
        ulong segmentBytes,
        ConnectionSettings settings
    )
    {
        try
        {
            history = history with { WalFiles = await WalServerInfo.ReadWalFilesAsync(connection, segmentBytes) };
            return history.Timeline is { } timeline
                ? history with
                {
                    HistoryWrittenAt = await WalServerInfo.ReadHistoryFileTimeAsync(connection, timeline),
                }
                : history;
        }
        catch (ServerErrorException e) when (ReplicationErrors.FindMissingFileListPrivilege(e, settings) is { } missing)
        {
            return history with { MissingPrivileges = [.. history.MissingPrivileges, missing] };
        }
    }

    TimelineHistory CreateHistory(InstanceId instance, WalServerInfo info) =>
        new()
        {
            Instance = instance,
            At = time.GetUtcNow(),
            StartedAt = info.StartedAt,
            Timeline = info.Timeline,
        };
}

/// <summary>The history of an instance's timeline, or why it could not be read.</summary>
internal sealed record TimelineHistoryResult(TimelineHistory? History, string? Error);
