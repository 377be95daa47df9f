using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The limits on what is saved during splits.</summary>
public sealed class SplitStoreTests : IDisposable
{
    readonly TemporaryDirectory _state = new();
    readonly FakeTimeProvider _time = new(TimeProvider.System.GetUtcNow());
    readonly List<Loss> _losses = [];
    readonly SplitStore _store;

    public SplitStoreTests()
    {
        _store = new SplitStore(_state.Path, new SplitOptions { BytesMax = 10_000, ExportsRows = true }, _time)
        {
            FindLosses = () => _losses,
        };
    }

    /// <summary>A new one each time, as after a restart.</summary>
    ServerExports Exports =>
        new(
            _state.Path,
            _store,
            _ => _store.Options.PolicyOf(null),
            new(),
            new ServerLookup(() => []),
            new(_time, default),
            _time,
            NullLogger<ServerExports>.Instance
        );

    IEnumerable<string> SavedRows =>
        Directory.GetFiles(_store.Root, "*.jsonl", SearchOption.AllDirectories).Order().Select(File.ReadAllText);

    public void Dispose() => _state.Dispose();

    [Fact]
    public async Task Export_NewerRows_ReplaceOlderOnesUnlessTheyHaveGaps()
    {
        await ExportAsync(1, "first");
        await ExportAsync(2, "second");
        await ExportAsync(2, "unchanged");
        await ExportAsync(3, "after a fence", "Database shop could not be read.");

        Assert.Equal(["second", "after a fence"], SavedRows);
        Assert.Contains(
            _store.GetDirectory("orders"),
            Exports.Describe("orders", "incident"),
            StringComparison.Ordinal
        );
        Assert.Equal("No rows of this split were exported.", Exports.Describe("orders", "another incident"));
    }

    [Fact]
    public async Task Export_SameGapInOtherWords_ReplacesTheFormerOne_AndACompleteOneReplacesAll()
    {
        await ExportAsync(1, "complete");
        await ExportAsync(2, "timed out", "Database shop did not respond.");
        await ExportAsync(3, "closed", "Database shop is closed.");
        Assert.Equal(["complete", "closed"], SavedRows);

        await ExportAsync(3, "reopened");

        Assert.Equal(["reopened"], SavedRows);
    }

    [Fact]
    public async Task Export_OfAnotherIncidentWithTheSameFork_IsNeitherUsedNorDeleted()
    {
        await ExportAsync(5, "former cluster", incident: "earlier");
        await ExportAsync(2, "first");
        await ExportAsync(6, "second");

        Assert.Equal(["former cluster", "second"], SavedRows);
    }

    [Fact]
    public async Task Export_OverTheLimit_KeepsOnlyTheFormerRows()
    {
        await ExportAsync(1, "first");
        await ExportAsync(2, new string('x', 10_000));

        Assert.Equal(["first"], SavedRows);
    }

    [Theory]
    [InlineData(6, true)]
    [InlineData(8, false)]
    public async Task DeleteExpired_DeletesOnlyOldSpareWal(int days, bool isSpareKept)
    {
        await ExportAsync(1, "rows");
        var (loser, winner) = (Record("loser", isSpare: false), Record("winner", isSpare: true));
        _time.Advance(TimeSpan.FromDays(days));

        _store.DeleteExpired();

        Assert.Equal(["rows"], SavedRows);
        Assert.Equal((true, isSpareKept), (Directory.Exists(loser), Directory.Exists(winner)));
    }

    [Fact]
    public void EnsureSpace_StoreIsFull_DeletesSpareWalAndThenOldData()
    {
        var loser = Record("loser", isSpare: false);
        _time.Advance(TimeSpan.FromDays(2));
        var decoded = Record("decoded", isSpare: true);
        File.WriteAllText(Path.Combine(Directory.CreateDirectory($"{decoded}/rows").FullName, "t.jsonl"), "rows");

        _store.EnsureSpace("orders", 5_000);
        Assert.Empty(Directory.GetFiles(decoded));
        Assert.Throws<BranchStorageException>(() => _store.EnsureSpace("orders", 9_000, SpacePriority.Split));
        Assert.Empty(_store.Displaced);

        _time.Advance(TimeSpan.FromDays(6));
        Assert.Throws<BranchStorageException>(() => _store.EnsureSpace("orders", 9_000));
        _store.EnsureSpace("orders", 9_000, SpacePriority.Split);
        Assert.Equal([(loser, EntryState.Unmerged)], _store.Displaced);
        Assert.Equal(["rows"], SavedRows);
    }

    [Fact]
    public void EnsureSpace_RowsOfARepair_CountAndGoOnlyWhenAllAreMerged()
    {
        var rows = Directory.CreateDirectory(_state["rows/orders/db1-T"]).FullName;
        File.WriteAllBytes($"{rows}/t.jsonl", new byte[6_000]);
        new ExportSummary(default, [new("db1", "0/10", 5, [])], []).Write(rows);
        _time.Advance(TimeSpan.FromDays(30));

        Assert.Throws<BranchStorageException>(() => _store.EnsureSpace("orders", 5_000, SpacePriority.Split));

        new ExportSummary(default, [new("db1", "0/10", 5, [])], []) { Merged = true }.Write(rows);
        _store.EnsureSpace("orders", 5_000);
        Assert.False(Directory.Exists(rows));
        Assert.Equal([(rows, EntryState.Merged)], _store.Displaced);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void LastCopyOfAnOpenLoss_IsDeletedNeitherForAgeNorForSpace(bool isSpare)
    {
        var wal = Record("db1", isSpare);
        _losses.Add(new(new("db1"), new("db2"), new(1), new(0)));
        _time.Advance(TimeSpan.FromDays(30));

        _store.DeleteExpired();
        Assert.Throws<BranchStorageException>(() => _store.EnsureSpace("orders", 9_000, SpacePriority.Split));

        Assert.True(Directory.Exists(wal));
    }

    [Fact]
    public void DeleteUnfinished_DeletesWhatAKilledExportHasLeft()
    {
        var wal = Record("db1", isSpare: false);
        string[] remains = [$"{wal}/rows.partial", _state["rows/orders/db1-T.partial"], _state["splits/.download-1"]];
        Array.ForEach(remains, path => Directory.CreateDirectory(path));

        _store.DeleteUnfinished();

        Assert.Equal([wal], remains.Append(wal).Where(Directory.Exists));
    }

    [Fact]
    public void EnsureSpace_Precaution_LeavesAQuarterForRows()
    {
        _store.EnsureSpace("orders", 7_500, SpacePriority.Precaution);
        Assert.Throws<BranchStorageException>(() => _store.EnsureSpace("orders", 7_501, SpacePriority.Precaution));
    }

    [Fact]
    public void DefaultBudget_GivesEachOfAHundredClustersItsShare_AndAConfiguredOneStays()
    {
        var space = new StoreSpace("", new SplitOptions().GetBytesMax(100), 0, 1L << 40);
        var shares = new SharePolicy(
            new([], default),
            space,
            [],
            Enumerable.Range(0, 100).Select(one => $"{one}").ToHashSet()
        );

        Assert.Null(shares.FindShortage("0", 16 << 20));
        Assert.Equal(10_000, _store.Options.GetBytesMax(100));
    }

    [Theory]
    [InlineData(-1, true)]
    [InlineData(1, false)]
    public void EnsureSpace_ExportedBranchOfARepair_StaysIfItIsFromBeforeTheStart(int hours, bool isKept)
    {
        var recording = Assert.IsType<BranchManifest>(BranchDirectory.ReadManifest(Record("db1", isSpare: false)));
        var branch = Directory.CreateDirectory(_state["branches/orders/db1-1"]).FullName;
        BranchDirectory.WriteManifest(branch, recording with { BeganAt = _time.GetUtcNow().AddHours(hours) });

        _store.MarkExported(recording with { State = BranchManifest.Complete });
        Assert.Throws<BranchStorageException>(() => _store.EnsureSpace("orders", 10_001));

        Assert.Equal(isKept, Directory.Exists(branch));
    }

    [Fact]
    public void DataOfAnEarlierRelease_IsOutsideOfTheBudget_AlsoAfterARestart()
    {
        var old = Record("old", isSpare: false);
        _store.FindInherited();
        _store.EnsureSpace("orders", 9_000);
        Record("new", isSpare: false);

        var restarted = new SplitStore(_state.Path, _store.Options, _time);
        restarted.FindInherited();

        restarted.EnsureSpace("orders", 5_000);
        Assert.Throws<BranchStorageException>(() => restarted.EnsureSpace("orders", 9_000));
        Assert.True(Directory.Exists(old));
    }

    [Theory]
    [InlineData(false, true, "open spare unmerged")]
    [InlineData(false, false, "open unmerged")]
    [InlineData(true, false, "open")]
    public void Prune_DeletesUnmergedDataOnlyByForce_AndNeverThatOfAnOpenLoss(bool isForced, bool isDry, string left)
    {
        string[] entries =
        [
            Record("open", isSpare: true),
            Record("spare", isSpare: true),
            Record("unmerged", isSpare: false),
        ];
        _losses.Add(new(new("open"), new("db2"), new(1), new(0)) { Branch = new() { Reached = new(1) } });

        Array.ForEach(entries, entry => _store.Prune(entry, isForced, isDry));

        Assert.Equal(left, string.Join(' ', entries.Where(Directory.Exists).Select(Path.GetFileName)));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, true)]
    public void Prune_MergedExport_StaysIfATransactionWasSkipped(int skipped, bool isKept)
    {
        var rows = Directory.CreateDirectory(_state["rows/orders/db1-T"]).FullName;
        new ExportSummary(default, [new("db1", "0/10", 5, [])], []) { Merged = true }.Write(rows);
        var loss = new Loss(new("db1"), new("db2"), new(1), new(0x10));
        _losses.Add(loss.WithMerges([new("shop", default, 5 - skipped, 0, 5, Skipped: skipped)]));

        _store.Prune(rows, isForced: false, isDryRun: false);

        Assert.Equal(isKept, Directory.Exists(rows));
    }

    [Fact]
    public void Prune_DirectoryOfAClusterIsALink_DeletesNothingBehindIt()
    {
        var foreign = Directory.CreateDirectory(_state["elsewhere/backups"]).FullName;
        Directory.CreateDirectory(_store.Root);
        Directory.CreateSymbolicLink(_store.GetDirectory("orders"), _state["elsewhere"]);

        _store.Prune(Assert.Single(_store.Entries), isForced: true, isDryRun: false);

        Assert.True(Directory.Exists(foreign));
    }

    [Fact]
    public void IsOlderThan_CountsFromTheLastWrite()
    {
        var entry = Record("spare", isSpare: true);

        _time.Advance(TimeSpan.FromDays(29));
        Assert.False(_store.IsOlderThan(entry, TimeSpan.FromDays(30)));
        _time.Advance(TimeSpan.FromDays(1));
        Assert.True(_store.IsOlderThan(entry, TimeSpan.FromDays(30)));
    }

    string Record(string instance, bool isSpare)
    {
        var directory = Directory.CreateDirectory(Path.Combine(_store.GetDirectory("orders"), instance)).FullName;
        File.WriteAllBytes(Path.Combine(directory, "000000010000000000000001"), new byte[4_000]);
        BranchDirectory.WriteManifest(
            directory,
            new BranchManifest
            {
                Cluster = "orders",
                Instance = instance,
                SystemIdentifier = "1",
                ServerStartedAt = default,
                Timeline = 1,
                Fork = "0/0",
                From = "0/0",
                HeldUpTo = "0/0",
                SegmentBytes = 4_000,
                BeganAt = default,
                WrittenAt = _time.GetUtcNow(),
                State = "incomplete",
                Why = "",
                Spare = isSpare,
            }
        );
        return directory;
    }

    async Task ExportAsync(int commits, string rows, string? gap = null, string incident = "incident")
    {
        _time.Advance(TimeSpan.FromMinutes(1));
        var result = new DataDivergence
        {
            At = _time.GetUtcNow(),
            Sides = [new DivergedSide(new InstanceId("db1"), default, default, commits)],
            Tables =
            [
                new DivergedTable
                {
                    Database = "shop",
                    Schema = "public",
                    Name = "t",
                    Conflicts = 0,
                    ClashingKeys = 0,
                    Sides = [],
                },
            ],
            Gaps = gap is null ? [] : [new(GapKind.UnreadDatabase, "db1/shop", gap)],
        };
        await using var exports = Exports;
        await exports.SaveSidesAsync(
            "orders",
            incident,
            result,
            new FixedSource(result, rows),
            TestContext.Current.CancellationToken
        );
    }

    sealed record FixedSource(DataDivergence Result, string Rows) : ExportSource
    {
        public override Task<DataDivergence> ReadAsync(
            ExportDirectory files,
            long spaceBytes,
            CancellationToken cancellation
        )
        {
            using var file = files.CreateFile("t", "jsonl");
            file.Write(Rows);
            return Task.FromResult(Result);
        }
    }
}
