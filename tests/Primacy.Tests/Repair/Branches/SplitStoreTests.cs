using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Repair;
using Primacy.Repair.Branches;
using Primacy.RowComparison;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair.Branches;

/// <summary>The limits on what is saved during splits.</summary>
public sealed class SplitStoreTests : IDisposable
{
    readonly TemporaryDirectory _state = new();
    readonly FakeTimeProvider _time = new();
    readonly SplitStore _store;
    readonly SplitRowExport _export;

    public SplitStoreTests()
    {
        _store = new SplitStore(_state.Path, new SplitOptions { BytesMax = 100, ExportsRows = true });
        _export = new SplitRowExport(
            _store,
            new RepairPolicy(new ServerLookup(() => [])),
            _time,
            NullLogger<SplitRowExport>.Instance
        );
    }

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
            _export.Describe("orders", "incident"),
            StringComparison.Ordinal
        );
        Assert.Equal("No rows were exported since Primacy started.", _export.Describe("orders", "another incident"));
    }

    [Fact]
    public async Task Export_OverTheLimit_KeepsOnlyTheFormerRows()
    {
        await ExportAsync(1, "first");
        await ExportAsync(2, new string('x', 100));

        Assert.Equal(["first"], SavedRows);
    }

    [Theory]
    [InlineData(6, "stock", 1)]
    [InlineData(8, "orders", 1)]
    [InlineData(8, "stock", 0)]
    public async Task DeleteExpired_KeepsRecentDataAndThatOfSplitClusters(int days, string split, int kept)
    {
        await ExportAsync(1, "rows");

        _store.DeleteExpired(TimeProvider.System.GetUtcNow().AddDays(days), [split]);

        Assert.Equal(kept, SavedRows.Count());
    }

    Task ExportAsync(int commits, string rows, params string[] gaps)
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
            Gaps = [.. gaps],
        };
        return _export.UpdateAsync(
            "orders",
            "incident",
            result,
            (directory, _) =>
            {
                using var file = directory.CreateFile("t", "jsonl");
                file.Write(rows);
                return Task.FromResult(result);
            },
            TestContext.Current.CancellationToken
        );
    }
}
