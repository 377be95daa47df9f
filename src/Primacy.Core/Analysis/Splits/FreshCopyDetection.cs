using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Detects from the files in pg_wal that a data directory was rebuilt. This is the only proof on timeline 1, which has
/// no history file. After pg_basebackup, all files are newer than the last observation of the previous server, and the
/// WAL starts after everything it contained. A directory that was reused keeps older segments, or recycles them with
/// their old timestamps. A copy that preserves timestamps, or starts earlier, is not recognised and stays suspected.
/// </summary>
internal static class FreshCopyDetection
{
    /// <summary>
    /// Time after a start in which pg_wal still shows the initial files. Segments are removed by the first
    /// restartpoint, which happens later by default. See
    /// https://www.postgresql.org/docs/current/runtime-config-wal.html#GUC-CHECKPOINT-TIMEOUT.
    /// </summary>
    static readonly TimeSpan InitialFilesKept = TimeSpan.FromMinutes(5);

    /// <summary>File timestamps have a resolution of one second.</summary>
    static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    /// <summary>Updates the record with the time at which its server was last reachable.</summary>
    public static DivergedMember TrackPostmasters(ClusterView view, DivergedMember diverged)
    {
        if (view[diverged.Instance] is not { } member)
            return diverged;
        var known = diverged.Postmasters;
        if (member.State is { } state)
        {
            var seenAt = ClockAt(view, member, member.Newest!.At);
            if (known?.StartedAt == state.StartedAt)
                known = known with { SeenAt = seenAt ?? known.SeenAt };
            else
                known = new(state.StartedAt, seenAt, known?.SeenAt);
        }
        else if (member.LastKnown is { StartedAt: { } started } last)
            known ??= new(started, ClockAt(view, member, last.SeenAt), null);
        return diverged with { Postmasters = known };
    }

    /// <summary>Converts a time of Primacy's clock to the server's clock.</summary>
    static DateTimeOffset? ClockAt(ClusterView view, Member member, DateTimeOffset at) =>
        view.HistoryOf(member) is { WalFiles: { } files } history ? at + (files.ReadAt - history.At) : null;

    /// <summary>
    /// Checks whether the data directory is proven to be another one than at the time of the divergence.
    /// </summary>
    public static bool IsRebuilt(ClusterView view, Member member, DivergedMember diverged) =>
        view.HistoryOf(member) is { WalFiles: { } files } history
        && diverged.Postmasters is { PreviousSeenAt: { } seen } postmasters
        && postmasters.StartedAt == history.StartedAt
        && files.ReadAt - history.StartedAt < InitialFilesKept
        && files.OldestFileAt + Second > seen
        && files.FirstLsn > diverged.ReachedLsn;
}
