using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>Returns the WAL that is saved of a running server.</summary>
internal delegate SavedWal FindSavedWal(InstanceId instance, WalServerInfo server);

/// <summary>
/// The saved WAL of one server. With PostgreSQL's default settings, a primary that starts after a crash removes all but
/// its last segment, so the start of its branch is only in the WAL that was saved before the crash.
/// </summary>
/// <remarks>
/// The server may also have been rewound, cloned or reverted between two postmasters. So the WAL of an earlier one only
/// counts if a <see cref="WalSeam"/> shows that the later WAL continues it.
/// </remarks>
/// <param name="Own">The segments of its present postmaster, by the position of their start.</param>
/// <param name="SegmentBytes">The size of each.</param>
internal sealed record SavedWal(Dictionary<Lsn, string> Own, ulong SegmentBytes)
{
    /// <summary>The segments of earlier postmasters on its timeline, also partial ones, newest first.</summary>
    public IReadOnlyList<Dictionary<Lsn, string>> Earlier { get; init; } = [];

    /// <summary>Makes an identified server read its saved WAL, and returns the segments that belong to it.</summary>
    public async Task<Dictionary<Lsn, string>> AttachAsync(ComparedServer server, CancellationToken cancellation)
    {
        var segments = new Dictionary<Lsn, string>(Own);
        server.Recording = new(segments, SegmentBytes);
        foreach (var seam in ListSeams())
        {
            try
            {
                while (seam.NeedsLaterWal() && await server.ReadIntoAsync(seam.Later, cancellation)) { }
                seam.AddIfContinued(segments);
            }
            catch (ServerErrorException fault) when (ReplicationErrors.IsWalRemoved(fault))
            {
                // The WAL in between is gone, so nothing shows that the two parts belong together.
            }
            await server.StopStreamAsync();
        }
        return segments;
    }

    /// <summary>Returns the segments that belong to a server of which only saved WAL is left.</summary>
    public Dictionary<Lsn, string> Join()
    {
        var segments = new Dictionary<Lsn, string>(Own);
        var later = new RecordedWal(segments, SegmentBytes);
        foreach (var seam in ListSeams())
        {
            while (seam.NeedsLaterWal() && later.TryReadInto(seam.Later, WalSeam.NoEnd)) { }
            seam.AddIfContinued(segments);
        }
        return segments;
    }

    /// <summary>A postmaster without a complete segment adds nothing: its successor has that segment, too.</summary>
    IEnumerable<WalSeam> ListSeams() =>
        from segments in Earlier
        where !segments.Values.All(SegmentFile.IsPartial)
        select new WalSeam(segments, SegmentBytes);
}
