using Microsoft.Extensions.Time.Testing;
using Primacy.Losses;
using Primacy.Saving;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The databases that the service asks for merges, on a server with postgres and 14 further ones.</summary>
public sealed class MergeReaderTests : IAsyncLifetime
{
    static readonly Loss Unknown = new(new("db1"), new("db2"), new(1), new(0x5000));
    static readonly Loss InOne = Unknown with { Readings = [TestReadings.Export(5) with { Databases = ["d7"] }] };

    readonly FakeTimeProvider _time = new() { AutoAdvanceAmount = TimeSpan.FromTicks(1) };
    WalEvidenceLab _servers = null!;

    MergeReader Reader => field ??= new(_time);

    public async ValueTask InitializeAsync()
    {
        _servers = await WalEvidenceLab.StartAsync(instances: 1);
        await _servers.RunAsync(1, [.. Enumerable.Range(1, 14).Select(number => $"CREATE DATABASE d{number}")]);
    }

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [Fact]
    public async Task Reading_AsksWhatTheLossTouches_AndTheOthersInTurnOnlyIfTransactionsAreUnaccounted()
    {
        Assert.Equal(["d7"], await ReadAsync(InOne));
        Reader.Expect("0/5000", "d9");
        Assert.Equal(["d9", "d7"], await ReadAsync(InOne));
        Assert.Equal(["d7"], await ReadAsync(InOne.WithMerges([new("d7", default, 3, 2, 5)])));

        var fuller = InOne.WithMerges([new("d7", default, 5, 0, 8)]);
        var (first, second) = (await ReadAsync(fuller), await ReadAsync(fuller));
        Assert.Equal((11, 11), (first.Length, second.Length));
        Assert.Superset(
            Enumerable.Range(1, 14).Select(number => $"d{number}").ToHashSet(),
            first.Union(second).ToHashSet()
        );

        _time.AutoAdvanceAmount = TimeSpan.FromSeconds(2);
        var (slow, next) = (await ReadAsync(Unknown), await ReadAsync(Unknown));
        Assert.InRange(slow.Length, 1, 5);
        Assert.Equal(2 * slow.Length, slow.Union(next).Count());
    }

    async Task<string[]> ReadAsync(Loss loss)
    {
        var (primary, stop) = (WalEvidenceLab.Settings(_servers.Lab, 1), TestContext.Current.CancellationToken);
        return
        [
            .. (await Reader.ReadAsync("orders", loss, primary, isRequested: false, stop)).Select(log => log.Database),
        ];
    }
}
