using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Rejoiners;

/// <summary>
/// Checks that a rewound server could start. pg_rewind succeeds even if the primary has recycled the WAL since the
/// fork, and leaves a server that never becomes consistent.
/// </summary>
internal sealed class RewindCheck(ServerLookup lookup)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns true only if the servers confirm that neither the primary nor an archive has the WAL.</summary>
    public async Task<bool> IsWalMissingAsync(
        RepairTarget loser,
        RepairTarget keep,
        Lsn fork,
        CancellationToken cancellation
    )
    {
        // Before version 17, the first position of a segment is named after the previous segment.
        var isRecycled = $"""
            NOT EXISTS (SELECT FROM pg_ls_waldir() WHERE length(name) = 24
                        AND right(name, 16) = right(pg_walfile_name('{new Lsn(fork.Value + 1)}'), 16))
            """;
        return await AskAsync(keep, isRecycled, cancellation) is true
            && await AskAsync(loser, "current_setting('restore_command') = ''", cancellation) is true;
    }

    /// <summary>
    /// Returns why a rewind would come too early; null if it would not. Before version 16, pg_rewind takes the timeline
    /// of the last checkpoint for the current one, and finds nothing to do. A forced checkpoint would be a second one,
    /// which may recycle the WAL since the fork.
    /// </summary>
    public async Task<string?> FindWaitReasonAsync(RepairTarget keep, CancellationToken cancellation)
    {
        var lacksCheckpoint = $"""
            current_setting('server_version_num')::int < 160000
            AND (SELECT timeline_id FROM pg_control_checkpoint()) < {keep.Timeline}
            """;
        return await AskAsync(keep, lacksCheckpoint, cancellation) switch
        {
            false => null,
            true => $"The rejoin waits until {keep.Instance} has completed its first checkpoint as the primary, "
                + "which pg_rewind needs. That may take minutes.",
            null => $"The rejoin waits until {keep.Instance} accepts a new session of Primacy.",
        };
    }

    /// <summary>Returns null without an answer. A check that the role may not make counts as false.</summary>
    async Task<bool?> AskAsync(RepairTarget server, string condition, CancellationToken cancellation)
    {
        if (lookup.FindConnection(server) is not { } settings)
            return null;
        try
        {
            await using var session = await PostgresConnection.OpenAsync(settings, Timeout, cancellation);
            return await session.QueryRowAsync($"SELECT ({condition})::text") is ["true"];
        }
        catch (ServerErrorException fault) when (fault.SqlState == SqlStates.InsufficientPrivilege)
        {
            return false;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return null;
        }
    }
}
