namespace Primacy.Saving;

/// <summary>
/// Divides the space for saved copies among the clusters. Each one is guaranteed an equal share. It may use more while
/// there is room, but precautionary WAL beyond its share gives way to the others.
/// </summary>
/// <remarks>
/// The only copy of a commit cannot give way, and a repair is never refused. So a cluster gets its share even if such
/// copies have filled the budget, as long as the disk allows that.
/// </remarks>
/// <param name="sharers">The clusters whose WAL is recorded as a precaution.</param>
internal sealed class SharePolicy(
    BudgetPolicy budget,
    StoreSpace space,
    IReadOnlyList<StoredEntry> entries,
    IReadOnlySet<string> sharers
)
{
    /// <summary>A loss may cross the end of a segment, and WAL may be incompressible.</summary>
    const int SegmentsMin = 2;

    /// <summary>The number of causes that a message names.</summary>
    const int CausesMax = 3;

    readonly ILookup<string, StoredEntry> _byCluster = entries.ToLookup(one => one.Cluster);

    /// <summary>The bytes of files that belong to no cluster.</summary>
    readonly long _foreign = Math.Max(0, space.UsedBytes - entries.Sum(one => one.Bytes));

    /// <summary>The shares leave a quarter for rows. One recording never takes more than half.</summary>
    public long Share => sharers.Count > 1 ? DividedBytes / 4 * 3 / sharers.Count : DividedBytes / 2;

    long DividedBytes => Math.Max(0, space.UsableBytes - _foreign);

    /// <summary>Returns the next step towards a new file. After a deletion, the caller asks again.</summary>
    public SpaceDecision Decide(string cluster, long bytes, SpacePriority priority)
    {
        if (space.Fits(bytes, priority))
            return new SpaceDecision.Grant();
        if (entries.Where(one => one is { IsReplicated: true, YieldingBytes: > 0 }).MaxBy(SizeOf) is { } idle)
            return new SpaceDecision.GiveWay(idle);
        if (budget.FindDispensable(entries, SpacePriority.Rows) is var (dispensable, state))
            return new SpaceDecision.Delete(dispensable, state);
        // The newest WAL goes first, because a merge ends at the first hole.
        var lender = FindLenders(cluster, bytes, priority).MaxBy(one => one.Sum(PrecautionOf));
        if (lender?.Where(one => one.YieldingBytes > 0).MaxBy(one => one.At ?? DateTimeOffset.MaxValue) is { } newest)
            return new SpaceDecision.GiveWay(newest);
        if (budget.FindDispensable(entries, priority) is var (old, oldState))
            return new SpaceDecision.Delete(old, oldState);
        return IsGuaranteed(cluster, _byCluster[cluster].Sum(SizeOf), bytes, space)
            ? new SpaceDecision.Grant()
            : new SpaceDecision.Refuse(DescribeShortage(cluster, bytes, space));
    }

    /// <summary>Returns why a cluster could not save a loss now; null if it could.</summary>
    public string? FindShortage(string cluster, long segmentBytes)
    {
        var needed = SegmentsMin * segmentBytes;
        if (!sharers.Contains(cluster))
            return FindShortage(cluster, needed, SpacePriority.Rows);
        return Share < needed
            ? DescribeSmallShare(cluster, needed)
            : FindShortage(cluster, needed, SpacePriority.Precaution);
    }

    /// <summary>
    /// Returns why a file would be refused after all deletions; null if it would not. The cluster's own precautionary
    /// WAL does not count, because its share is there for that.
    /// </summary>
    public string? FindShortage(string cluster, long bytes, SpacePriority priority)
    {
        if (space.Fits(bytes, priority))
            return null;
        var own = _byCluster[cluster].Sum(one => one.IsPrecaution ? 0 : one.Bytes - MeasureFreeable(one));
        var freeable =
            entries.Sum(one => one.IsPrecaution && one.Cluster == cluster ? one.Bytes : MeasureFreeable(one))
            + FindBorrowers()
                .Where(one => one.Key != cluster)
                .Sum(one => Math.Min(one.Sum(PrecautionOf) - Share, one.Sum(LackedOf)));
        var after = space with { UsedBytes = space.UsedBytes - freeable, FreeBytes = space.FreeBytes + freeable };
        return after.Fits(bytes, priority) || IsGuaranteed(cluster, own, bytes, after)
            ? null
            : DescribeShortage(cluster, bytes, after);

        static long LackedOf(StoredEntry entry) => entry.IsReplicated ? 0 : entry.YieldingBytes;
    }

    static long SizeOf(StoredEntry entry) => entry.Bytes;

    static long PrecautionOf(StoredEntry entry) => entry.IsPrecaution ? entry.Bytes : 0;

    static long Mebibytes(long bytes) => bytes >> 20;

    long MeasureFreeable(StoredEntry entry) =>
        entry.IsReplicated ? entry.YieldingBytes
        : budget.FindDispensable([entry], SpacePriority.Rows) is var (_, state)
            ? entry.Bytes - (state is EntryState.Spare ? entry.DecodedBytes : 0)
        : 0;

    bool IsGuaranteed(string cluster, long own, long bytes, StoreSpace room) =>
        sharers.Contains(cluster) && own + bytes <= Share && room.FitsDisk(bytes);

    IEnumerable<IGrouping<string, StoredEntry>> FindBorrowers() =>
        _byCluster.Where(one => one.Sum(PrecautionOf) > Share && one.Any(entry => entry.YieldingBytes > 0));

    /// <summary>A loss or a split takes what others have borrowed; a precaution does that only for its share.</summary>
    IEnumerable<IGrouping<string, StoredEntry>> FindLenders(string cluster, long bytes, SpacePriority priority) =>
        priority is not SpacePriority.Precaution || _byCluster[cluster].Sum(PrecautionOf) + bytes <= Share
            ? FindBorrowers()
            : [];

    string DescribeSmallShare(string cluster, long needed)
    {
        var total = Math.Max(2 * needed, needed * sharers.Count * 4 / 3) + _foreign;
        var wanted = Mebibytes(total) + 1;
        var remedy =
            space.BytesMax >= total ? $"Free space on the disk of {space.Directory}, or enlarge it."
            : space.DiskBytes >= total ? $"Set 'maxMiB' under 'splits' to at least {wanted}."
            : $"Set 'maxMiB' under 'splits' to at least {wanted}, and enlarge the disk of {space.Directory}.";
        var others = sharers.Count > 1 ? $", which {sharers.Count} clusters divide among them," : "";
        return $"The share of {cluster} in the space for saved copies{others} is {Mebibytes(Share)} MiB, "
            + $"but a loss needs at least {Mebibytes(needed)} MiB. {remedy}";
    }

    /// <summary>A plain 'primacy prune' never helps here: all that it deletes is deleted for space anyway.</summary>
    string DescribeShortage(string cluster, long bytes, StoreSpace room)
    {
        var causes = entries
            .Where(one => MeasureFreeable(one) == 0)
            .GroupBy(DescribeUse, SizeOf, (use, sizes) => (Use: use, Bytes: sizes.Sum()))
            .Append((Use: $"other files in {space.Directory}: move them", Bytes: _foreign))
            .Where(one => one.Use is not null && Mebibytes(one.Bytes) > 0)
            .OrderByDescending(one => one.Bytes)
            .Take(CausesMax)
            .Select(one => $" {Mebibytes(one.Bytes)} MiB are {one.Use}.");
        var share = sharers.Contains(cluster)
            ? $", and {cluster} needs more than its share of {Mebibytes(Share)} MiB"
            : "";
        return room.FitsDisk(bytes)
            ? $"Saved copies are limited to {Mebibytes(space.BytesMax)} MiB{share}.{string.Concat(causes)} "
                + "For more space, raise 'maxMiB' under 'splits'."
            : $"The rest of the disk of {space.Directory} is reserved for the journal and for repairs."
                + $"{string.Concat(causes)} For more space, delete other files on that disk, or enlarge it.";
    }

    /// <summary>Returns what an entry is, and how its space is freed; null if nothing but time does that.</summary>
    string? DescribeUse(StoredEntry entry) =>
        entry switch
        {
            { IsReplicated: true } => null,
            { IsPrecaution: true } => $"WAL that a member of {entry.Cluster} lacks: restore its replication",
            _ => budget.StateOf(entry) switch
            {
                EntryState.OpenLoss => $"copies of an open loss of {entry.Cluster}: recover or dismiss it",
                EntryState.Unmerged or EntryState.Spare =>
                    $"unmerged copies: if you do not need them, run 'primacy prune {entry.Cluster} --force'",
                _ => null,
            },
        };
}

/// <summary>The limits of the store, and its use at one moment.</summary>
/// <param name="Directory">The state directory, for messages.</param>
/// <param name="BytesMax">The budget.</param>
/// <param name="FreeBytes">The space on the disk that the journal does not need.</param>
internal sealed record StoreSpace(string Directory, long BytesMax, long UsedBytes, long FreeBytes)
{
    /// <summary>The disk space that recordings leave for their exports in any case.</summary>
    public const long DecodingBytesMin = 32 << 20;

    /// <summary>As much as is used has to stay free, for decoding and for the branch of a repair.</summary>
    public long DiskBytes => UsedBytes + FreeBytes - Math.Max((UsedBytes + FreeBytes) / 2, DecodingBytesMin);

    public long UsableBytes => Math.Min(BytesMax, DiskBytes);

    public bool FitsDisk(long bytes) => UsedBytes + bytes <= DiskBytes;

    public bool Fits(long bytes, SpacePriority priority) =>
        BudgetPolicy.Fits(UsedBytes + bytes, BytesMax, priority) && FitsDisk(bytes);
}

/// <summary>The answers to a request for space.</summary>
internal abstract record SpaceDecision
{
    SpaceDecision() { }

    public sealed record Grant : SpaceDecision;

    /// <summary>Deletes as much of an entry as this state allows.</summary>
    public sealed record Delete(StoredEntry Entry, EntryState As) : SpaceDecision;

    /// <summary>Deletes one segment of a precautionary recording.</summary>
    public sealed record GiveWay(StoredEntry Entry) : SpaceDecision;

    /// <param name="Reason">The cause and what helps, in sentences.</param>
    public sealed record Refuse(string Reason) : SpaceDecision;
}
