using Primacy.Evidence;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.CatchUp;

/// <summary>WAL with the system identifier and the history of a standby. The standby checks its content.</summary>
internal interface IWalSource
{
    CatchUpSource Description { get; }

    /// <summary>Copies the WAL from a position up to its end or its first hole.</summary>
    Task CopyAsync(Lsn from, Stream target, CancellationToken cancellation);
}

/// <summary>The recordings of one postmaster.</summary>
/// <param name="written">Completes when the streams into the files have ended, or the wait has timed out.</param>
internal sealed class RecordingSource(BranchManifest manifest, string[] directories, Task written) : IWalSource
{
    public CatchUpSource Description => new($"the saved WAL of {manifest.Instance}", null);

    public static IEnumerable<RecordingSource> Find(
        SplitStore store,
        string cluster,
        WalHolder standby,
        Task written
    ) =>
        from entry in store.FindEntries(cluster)
        let manifest = BranchDirectory.ReadManifest(entry.Path)
        where
            manifest?.Cluster == cluster
            && manifest.SystemIdentifier == $"{standby.System}"
            && BranchDirectory.ReadLineage(entry.Path, new(manifest.Timeline)) == standby.Lineage
        orderby manifest.BeganAt descending
        group (Manifest: manifest, entry.Path) by (
            manifest.Instance,
            manifest.ServerStartedAt,
            manifest.AfterRevert
        ) into parts
        select new RecordingSource(parts.First().Manifest, [.. parts.Select(one => one.Path)], written);

    public async Task CopyAsync(Lsn from, Stream target, CancellationToken cancellation)
    {
        await written.WaitAsync(cancellation);
        var size = manifest.SegmentBytes;
        var server = new WalServerInfo
        {
            StartedAt = manifest.ServerStartedAt,
            SegmentBytes = size,
            System = manifest.SystemIdentifier,
            Timeline = new(manifest.Timeline),
        };
        var segments = RecordedSegments.Find(directories, new(manifest.Instance), server, withPartial: true);
        for (var at = from.SegmentStart(size); segments.TryGetValue(at, out var path); at = new(at.Value + size))
        {
            await using var file = SegmentFile.Open(path);
            file.Position = (long)from.BytesSince(at);
            await file.CopyToAsync(target, cancellation);
        }
    }
}

/// <summary>The WAL that a running member had when it was asked.</summary>
internal sealed record MemberSource(InstanceOptions Member, WalServerInfo Server) : IWalSource
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    public CatchUpSource Description => new(Member.Instance.Id.Name, $"{Server.FlushedLsn}");

    public async Task CopyAsync(Lsn from, Stream target, CancellationToken cancellation)
    {
        await using var connection = await PostgresConnection.OpenForReplicationAsync(
            Member.Connection,
            Timeout,
            cancellation
        );
        if (await WalServerInfo.IdentifyAsync(connection) with { FlushedLsn = Server.FlushedLsn } != Server)
            throw new InvalidDataException("it was restarted, or has changed its timeline");
        var stream = new WalStream(connection);
        await stream.StartAsync(new(Server.Timeline!.Value, from, Server.FlushedLsn));
        for (var at = from; at < Server.FlushedLsn; )
        {
            switch (await stream.ReadNextAsync())
            {
                case WalStreamMessage.Data:
                    await target.WriteAsync(stream.Data, cancellation);
                    at = new(at.Value + (ulong)stream.Data.Length);
                    break;
                case WalStreamMessage.ReplyRequest:
                    await stream.ReportWrittenAsync(at);
                    break;
                case WalStreamMessage.TimelineEnd or WalStreamMessage.Shutdown:
                    return;
            }
        }
    }
}
