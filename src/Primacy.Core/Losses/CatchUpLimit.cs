using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>A position that the WAL of a standby must not reach, because that could harm other servers.</summary>
internal sealed record CatchUpLimit(Lsn End, string Reason)
{
    /// <summary>
    /// Returns the limit for an archive_command that may fail for a file which the archive has. A complete segment
    /// whose status is unknown would either stop the archiver, or be missing from the archive.
    /// </summary>
    /// <param name="archivedTo">The end of the segments that the former primary is known to have archived.</param>
    public static CatchUpLimit OfArchive(WalHolder standby, ulong segmentBytes, Lsn archivedTo) =>
        new(
            new(Lsn.Max(archivedTo, standby.End.SegmentStart(segmentBytes)).Value + segmentBytes),
            "more WAL could stop the archiver, because archive_command may fail for a file that is already archived"
        );

    /// <summary>Returns the limit up to which the standby keeps the WAL that others need to follow it.</summary>
    /// <param name="followers">The other standbys, each with the end of its WAL.</param>
    public static CatchUpLimit? OfFollowers(
        WalHolder standby,
        WalRetention retention,
        IEnumerable<(InstanceId Id, Lsn End)> followers
    )
    {
        var size = retention.SegmentBytes;
        var limits =
            from follower in followers
            let needed = follower.End.SegmentStart(size)
            let isReserved = retention.ReservedFrom?.SegmentStart(size) <= needed
            // One that is further behind could not follow without a catch-up either.
            where isReserved || standby.End.SegmentStart(size).BytesSince(needed) <= retention.KeptBytes
            where !isReserved || retention.ReservedBytesMax is not null
            let kept = Math.Max(retention.KeptBytes, isReserved ? retention.ReservedBytesMax.GetValueOrDefault() : 0)
            // The other half is for the WAL that the new primary writes until the follower has connected.
            select new CatchUpLimit(
                new(needed.Value + size + (kept / 2)),
                $"with more WAL, {follower.Id} could not follow {standby.Id}, whose "
                    + $"{(isReserved ? "max_slot_wal_keep_size" : "wal_keep_size")} is too small"
            );
        return limits.MinBy(one => one.End);
    }
}

/// <summary>The WAL that a server keeps after a checkpoint.</summary>
/// <param name="KeptBytes">The value of wal_keep_size.</param>
/// <param name="ReservedBytesMax">The value of max_slot_wal_keep_size; null for no limit.</param>
internal sealed record WalRetention(ulong SegmentBytes, ulong KeptBytes, ulong? ReservedBytesMax)
{
    /// <summary>The start of the WAL that Primacy has reserved with a slot; null without one.</summary>
    public Lsn? ReservedFrom { get; init; }
}

/// <summary>Decides how much WAL a standby gets at once, so that it can replay all of it in time.</summary>
internal static class ReplayPace
{
    public const ulong FirstBytes = 2 << 20;

    const ulong BytesMin = 256 << 10;
    const ulong BytesMax = 16 << 20;

    /// <summary>Returns the size of the next part; 0 if there is no time for one. It may replay half as fast.</summary>
    /// <param name="bytes">The size of the last part.</param>
    /// <param name="took">The time of its replay.</param>
    public static ulong Next(ulong bytes, TimeSpan took, TimeSpan left)
    {
        var inTime = bytes * Math.Max(0, left.TotalSeconds) / 2 / Math.Max(took.TotalSeconds, 0.001);
        return inTime < BytesMin ? 0 : (ulong)Math.Min(inTime, Math.Min(4 * bytes, BytesMax));
    }
}
