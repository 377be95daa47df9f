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
        return await ConfirmsAsync(keep, isRecycled, cancellation)
            && await ConfirmsAsync(loser, "current_setting('restore_command') = ''", cancellation);
    }

    async Task<bool> ConfirmsAsync(RepairTarget server, string condition, CancellationToken cancellation)
    {
        if (lookup.FindConnection(server) is not { } settings)
            return false;
        try
        {
            await using var session = await PostgresConnection.OpenAsync(settings, Timeout, cancellation);
            return await session.QueryRowAsync($"SELECT ({condition})::text") is ["true"];
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return false;
        }
    }
}
