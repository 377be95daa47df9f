using System.Collections.Concurrent;
using Primacy.Evidence;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.CatchUp;

/// <summary>
/// Follows how far a primary has archived the segments that a member lacks. After a catch-up, the new primary has to
/// archive the rest, and many commands fail for a file that the archive has already.
/// </summary>
internal sealed class ArchiveWatch(WatchedClusters clusters, SnapshotFeed feed, TimeProvider time)
{
    const ulong SegmentBytesMin = 1 << 20;

    const string OldestWaitingSql = """
        SELECT min(left(name, 24)) FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}[.]ready$'
        """;

    readonly ConcurrentDictionary<string, Progress> _progress = [];

    /// <summary>Returns the end of the archived WAL of a standby's timeline; zero if it is unknown.</summary>
    public Lsn Find(string cluster, WalHolder standby) =>
        _progress.GetValueOrDefault(cluster) is { } known && standby.IsOn(known.System, known.Timeline, null)
            ? known.End
            : default;

    public Task UpdateAsync(CancellationToken stop) =>
        Task.WhenAll(clusters().Where(one => one.RepairOptions.AllowsCatchUp).Select(one => UpdateAsync(one, stop)));

    async Task UpdateAsync(ClusterOptions cluster, CancellationToken stop)
    {
        var view = feed.Newest.GetValueOrDefault(cluster.Name)?.View;
        if (
            view?.Primaries is not [{ State: { Setup.Archiver: not null } state } primary]
            || cluster.Instances.FirstOrDefault(one => one.Instance.Id == primary.Id) is not { } instance
        )
            return;
        var known = _progress.GetValueOrDefault(cluster.Name);
        var completed = state.Lsn.SegmentStart(known?.SegmentBytes ?? SegmentBytesMin);
        var isCurrent = known?.System == state.System && known.Timeline == state.Timeline && known.End >= completed;
        if (isCurrent || !view.Members.Any(one => (one.State?.WalEnd ?? one.LastKnown?.Lsn) < completed))
            return;
        using var deadline = new Deadline(cluster.Timeout, time, stop);
        try
        {
            await using var server = await PostgresConnection.OpenAsync(
                instance.Connection,
                cluster.Timeout,
                deadline.Token
            );
            var size = (await WalServerInfo.ReadAsync(server)).SegmentBytes;
            // A segment is marked as ready before the flushed position leaves it.
            var flushed = Lsn.Parse((await server.QueryRowAsync("SELECT pg_current_wal_flush_lsn()::text"))[0]);
            var waiting = WalSegmentWriter.ParseFileName((await server.QueryRowAsync(OldestWaitingSql))[0] ?? "", size);
            _progress[cluster.Name] = new(state.System, state.Timeline, size, waiting ?? flushed.SegmentStart(size));
        }
        catch (Exception fault) when (deadline.Token.IsCancellationRequested || ReplicationErrors.IsExpected(fault))
        {
            // The new primary then archives more, which leaves no gap.
        }
    }

    /// <summary>The end of the archived WAL of a timeline.</summary>
    sealed record Progress(SystemIdentifier System, TimelineId? Timeline, ulong SegmentBytes, Lsn End);
}
