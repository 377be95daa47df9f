using Primacy.Losses;
using Xunit;

namespace Primacy.Saving;

/// <summary>The shares of a fleet. Sizes are in MiB.</summary>
public sealed class SharePolicyTests
{
    const long Mebibyte = 1 << 20;
    const long Segment = 16 * Mebibyte;

    readonly List<StoredEntry> _entries = [];
    HashSet<string> _clusters = ["a", "b", "c"];
    long _budget = 256 * Mebibyte;
    long _disk = long.MaxValue / 4;

    long Used => _entries.Sum(one => one.Bytes);

    SharePolicy Policy => new(new([], default), new("/state", _budget, Used, _disk - Used), [.. _entries], _clusters);

    /// <summary>Clusters lag, catch up, lose commits and are repaired in any order.</summary>
    [Fact]
    public void Share_InAnyHistory_IsGranted_AndIsNeverTakenAway()
    {
        for (var seed = 0; seed < 150; seed++)
        {
            var random = new Random(seed);
            _entries.Clear();
            _clusters = [.. Enumerable.Range(0, random.Next(1, 12)).Select(number => $"c{number}")];
            _budget = random.Next(64, 1024) * Mebibyte;
            var hasLosses = seed % 2 == 0;
            // Only copies that cannot give way may fill the disk.
            _disk = hasLosses ? long.MaxValue / 4 : random.Next(128, 2048) * Mebibyte;
            for (var step = 0; step < 200; step++)
            {
                var cluster = $"c{random.Next(random.Next(_clusters.Count) + 1)}";
                if (random.Next(8) > 0)
                    CheckRequest(cluster, random.Next(1, 17) * Mebibyte, $"seed {seed}, step {step}");
                else
                    Change(cluster, random.Next(hasLosses ? 5 : 3));
                Assert.True(hasLosses || Used <= _budget * 3 / 4, $"seed {seed}: the budget is exceeded");
            }
        }
    }

    [Fact]
    public void Precaution_BeyondItsShare_GivesWayToALoss_ButNotToAnotherOneBeyondItsShare()
    {
        Assert.Equal((8, 4), (Fill("a", 8), Fill("b", 8)));
        Assert.Equal(64 * Mebibyte, Policy.Share);

        Assert.Null(Request("b", 100 * Mebibyte, SpacePriority.Split));

        Assert.Equal((80 * Mebibyte, 64 * Mebibyte), (LackedBy("a"), LackedBy("b")));
    }

    [Fact]
    public void Precaution_AfterItsLag_GivesWayToAnyOther()
    {
        Fill("a", 3);
        Change("a", 0);

        Assert.Equal(12, Fill("b", 20));
    }

    [Fact]
    public void Refusal_NamesWhatTakesTheSpace_AndAdvisesOnlyWhatFreesIt()
    {
        Fill("a", 3);
        Change("a", 3);
        Fill("b", 20);

        Assert.Equal(
            "Saved copies are limited to 256 MiB, and b needs more than its share of 64 MiB. "
                + "144 MiB are WAL that a member of b lacks: restore its replication. "
                + "48 MiB are unmerged copies: if you do not need them, run 'primacy prune a --force'. "
                + "For more space, raise 'maxMiB' under 'splits'.",
            Request("b", Segment, SpacePriority.Precaution)
        );
        Assert.Null(Policy.FindShortage("c", Segment));
    }

    [Fact]
    public void Shortage_OwnCopiesFillTheBudget_IsReportedOnlyForThatCluster()
    {
        Fill("a", 20);
        Change("a", 3);

        Assert.Contains("primacy prune a --force", Policy.FindShortage("a", Segment), StringComparison.Ordinal);
        Assert.Null(Policy.FindShortage("b", Segment));
    }

    [Theory]
    [InlineData(
        2048,
        100_000,
        "is 15 MiB, but a loss needs at least 32 MiB. Set 'maxMiB' under 'splits' to at least 4267."
    )]
    [InlineData(
        6400,
        4096,
        "is 15 MiB, but a loss needs at least 32 MiB. Free space on the disk of /state, or enlarge it."
    )]
    [InlineData(4267, 100_000, null)]
    public void Shortage_OfAHundredClusters_NamesTheLimitToRaise(long budget, long disk, string? end)
    {
        _clusters = [.. Enumerable.Range(0, 100).Select(number => $"c{number}")];
        (_budget, _disk) = (budget * Mebibyte, disk * Mebibyte);

        Assert.Equal(end, Policy.FindShortage("c0", Segment)?.Split("them, ")[1]);
    }

    void CheckRequest(string cluster, long bytes, string history)
    {
        var (share, own) = (Policy.Share, _entries.Where(one => one.Cluster == cluster).Sum(one => one.Bytes));
        var isPromised =
            !_entries.Exists(one => one.Cluster == cluster && one.IsPrecaution)
            && Policy.FindShortage(cluster, Segment) is null;
        var before = _clusters.ToDictionary(one => one, LackedBy);
        var kept = _entries.FindAll(one => !one.IsPrecaution);

        var refusal = Record(cluster, bytes);

        Assert.True(refusal is null || (own + bytes > share && !isPromised), $"{history}: {refusal}");
        Assert.Equal(kept, _entries.FindAll(one => !one.IsPrecaution));
        foreach (var (other, lacked) in before)
            Assert.True(LackedBy(other) >= Math.Min(lacked, share - Segment), $"{history}: {other} has lost its share");
    }

    /// <summary>Ends a lag, begins the next, deletes the recording, makes it a loss, or adds a repair.</summary>
    void Change(string cluster, int kind)
    {
        foreach (
            var (index, entry) in _entries
                .Index()
                .Where(one => one.Item.Cluster == cluster && one.Item.IsPrecaution)
                .ToList()
        )
            _entries[index] = kind switch
            {
                0 or 1 => entry with { IsReplicated = kind == 0 },
                2 => entry with { Bytes = 0, YieldingBytes = 0 },
                3 => Kept(cluster, entry.Bytes),
                _ => entry,
            };
        if (kind == 4)
            _entries.Add(Kept(cluster, _budget / 2));
    }

    static StoredEntry Kept(string cluster, long bytes) =>
        new("kept", Array.Empty<SavedCopy>(), RecordingState.Surveyed) { Cluster = cluster, Bytes = bytes };

    long LackedBy(string cluster) =>
        _entries
            .Where(one => one is { IsPrecaution: true, IsReplicated: false } && one.Cluster == cluster)
            .Sum(one => one.Bytes);

    /// <summary>Returns the number of segments that were granted.</summary>
    int Fill(string cluster, int segments) =>
        Enumerable.Range(0, segments).Count(_ => Record(cluster, Segment) is null);

    string? Record(string cluster, long bytes)
    {
        if (Request(cluster, bytes, SpacePriority.Precaution) is { } refusal)
            return refusal;
        if (!_entries.Exists(one => one.Path == cluster))
            _entries.Add(new(cluster, [], RecordingState.Streaming) { Cluster = cluster, IsPrecaution = true });
        Resize(cluster, bytes);
        return null;
    }

    string? Request(string cluster, long bytes, SpacePriority priority)
    {
        SpaceDecision decision;
        while ((decision = Policy.Decide(cluster, bytes, priority)) is SpaceDecision.GiveWay(var entry))
            Resize(entry.Path, -Math.Min(Segment, entry.Bytes));
        Assert.IsNotType<SpaceDecision.Delete>(decision);
        return (decision as SpaceDecision.Refuse)?.Reason;
    }

    void Resize(string path, long bytes)
    {
        var index = _entries.FindIndex(one => one.Path == path);
        var size = _entries[index].Bytes + bytes;
        _entries[index] = _entries[index] with { Bytes = size, YieldingBytes = size };
    }
}
