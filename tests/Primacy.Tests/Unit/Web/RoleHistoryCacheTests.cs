using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Web.Live;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests how much history is read for role timelines.</summary>
public sealed class RoleHistoryCacheTests
{
    readonly FakeTimeProvider _time = new(Snapshots.Start);
    readonly List<ClusterRoles> _journal = [];
    readonly List<int> _read = [];

    DateTimeOffset DayAgo => _time.GetUtcNow().AddHours(-24);

    [Fact]
    public void Get_SecondRequest_ReadsOnlyNewObservations()
    {
        var past = new RoleHistoryCache(Read, _time);
        Look(ObservedRole.Primary, count: 100);
        Assert.Equal(100, past.Get("orders", DayAgo)!.Observations.Count);
        Look(ObservedRole.Unreachable, count: 3);
        var looks = past.Get("orders", DayAgo)!.Observations;
        Assert.Equal(_journal, looks);

        Assert.Equal(100, past.Get("orders", _journal[3].At)!.Observations.Count);
        Assert.Equal([100, 4, 1], _read);
    }

    [Fact]
    public void Get_NewestObservationUpdated_ReturnsUpdate()
    {
        var past = new RoleHistoryCache(Read, _time);
        Look(ObservedRole.Primary, count: 2);
        _ = past.Get("orders", DayAgo);
        _journal[^1] = _journal[^1] with { Members = [new(new("a"), ObservedRole.Down, null)] };

        Assert.Equal(_journal, past.Get("orders", DayAgo)!.Observations);
    }

    [Fact]
    public void Get_TooManyObservations_AreCutAndReadAgainLater()
    {
        var past = new RoleHistoryCache(Read, _time);
        Look(ObservedRole.Primary, count: RecordedRoles.ObservationsMax - 1);
        Assert.False(past.Get("orders", DayAgo)!.IsTruncated);
        Look(ObservedRole.Primary, count: 5);
        var cut = past.Get("orders", DayAgo)!;
        Assert.True(cut.IsTruncated);
        Assert.Equal(RecordedRoles.ObservationsMax, cut.Observations.Count);

        _time.Advance(TimeSpan.FromMinutes(11));
        _ = past.Get("orders", DayAgo);
        Assert.True(_read[^1] >= RecordedRoles.ObservationsMax);
    }

    [Fact]
    public async Task Get_OtherReadInProgress_ReturnsNullAfterTimeout()
    {
        using var begun = new ManualResetEventSlim();
        using var end = new ManualResetEventSlim();
        var past = new RoleHistoryCache(
            (_, _) =>
            {
                begun.Set();
                end.Wait(TestContext.Current.CancellationToken);
                return new RecordedRoles([], IsTruncated: false);
            },
            _time
        );
        var first = Task.Run(() => past.Get("orders", DayAgo), TestContext.Current.CancellationToken);
        begun.Wait(TestContext.Current.CancellationToken);

        Assert.Null(past.Get("stock", DayAgo));
        end.Set();
        Assert.NotNull(await first);
    }

    RecordedRoles Read(string cluster, DateTimeOffset from)
    {
        ClusterRoles[] looks = [.. _journal.Where(look => look.At >= from).TakeLast(RecordedRoles.ObservationsMax)];
        _read.Add(looks.Length);
        return new RecordedRoles(looks, looks.Length >= RecordedRoles.ObservationsMax);
    }

    void Look(ObservedRole seen, int count)
    {
        for (var i = 0; i < count; i++)
        {
            _time.Advance(TimeSpan.FromMilliseconds(100));
            _journal.Add(new ClusterRoles(_time.GetUtcNow(), [new(new("a"), seen, null)]));
        }
    }
}
