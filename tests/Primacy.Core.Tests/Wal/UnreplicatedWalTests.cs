using Primacy.Repair;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

/// <summary>The decision to record a primary, with five checks a second.</summary>
public sealed class UnreplicatedWalTests
{
    PollingSequence _cluster = new("a,b");
    DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    UnreplicatedWal? _wal;

    [Fact]
    public void Decide_OneStandbyIsOneCheckBehind_RecordsNothing()
    {
        for (var at = 1001; at < 1050; at++)
            Assert.Null(Check(at, Standby(at - 1)));
        Assert.True(_wal?.IsReplicated);
    }

    [Theory]
    [InlineData("c refused")]
    [InlineData("c standby tl=3 lsn=0/1000 of=a")]
    public void Decide_OneOfTwoStandbysLacksWal_RecordsFromItsPosition(string other)
    {
        _cluster = new("a,b,c");
        Check(1000, Standby(1000), "c standby tl=3 lsn=0/1000 of=a");
        Assert.Null(Check(1001, Standby(1001), other));
        Assert.Null(Check(1002, Standby(1002), other));
        Assert.Equal(new(new(0x1000)) { SharedBytes = 3 }, Check(1003, Standby(1003), other));
    }

    [Theory]
    [InlineData(8, 0, 1)]
    [InlineData(1, 9, 6)]
    [InlineData(1, 3, 2)]
    [InlineData(1, 0, null)]
    public void FullShare_GivesUpOnlyWalThatAnotherMemberHas(uint from, uint shared, int? expected)
    {
        var window = new RecordingWindow(new(new(from)) { SharedBytes = shared }, segmentBytes: 1, bytesMax: 10);
        StoredSegment[] segments = [.. Enumerable.Range(1, 10).Select(at => new StoredSegment(new((ulong)at), 1))];

        Assert.Equal(expected, (int?)window.FindDispensable(segments)?.Value);
    }

    [Theory]
    [InlineData(0, false, 10)]
    [InlineData(9, false, 6)]
    [InlineData(0, true, null)]
    public void Recording_GivesWay_WithItsLastSegment_UnlessAMemberHasOne(uint shared, bool isReplicated, int? expected)
    {
        var need = new RecordingNeed(new(1)) { SharedBytes = shared, IsReplicated = isReplicated };
        StoredSegment[] segments = [.. Enumerable.Range(1, 10).Select(at => new StoredSegment(new((ulong)at), 1))];

        Assert.Equal(expected, (int?)new RecordingWindow(need, 1, bytesMax: 10).FindYielding(segments)?.Value);
    }

    [Fact]
    public void Decide_SingleServer_RecordsNothing()
    {
        _cluster = new("a");
        for (var at = 1001; at < 1010; at++)
            Assert.Null(Check(at));
    }

    [Fact]
    public void Decide_StandbyIsGoneAndNothingIsWritten_RecordsNothing()
    {
        Check(1000, Standby(1000));
        for (var i = 0; i < 10; i++)
            Assert.Null(Check(1000, "b refused"));
    }

    [Fact]
    public void Decide_StandbyIsCutOffAndNothingIsWritten_RecordsUntilItStreams()
    {
        const string CutOff = "b standby tl=3 lsn=0/1000";
        Check(1000, Standby(1000));
        Assert.Null(Check(1000, CutOff));
        Assert.Equal(new RecordingNeed(new Lsn(0x1000)), Check(1000, CutOff));
        Assert.NotNull(Check(1000, Standby(1000)));
        Assert.Null(Enumerable.Range(0, 15).Select(_ => Check(1000, Standby(1000))).ToList()[^1]);
    }

    [Theory]
    [InlineData("b refused")]
    [InlineData("b standby tl=3 lsn=0/1000 of=a")]
    [InlineData("b standby tl=4 lsn=0/9000 of=a")]
    [InlineData("b primary tl=4 lsn=0/9000")]
    public void Decide_NoStandbyReceives_RecordsFromWhatOneHas(string other)
    {
        Check(1000, Standby(1000));
        Assert.Null(Check(1001, other));
        Assert.Null(Check(1002, other));
        Assert.Equal(new RecordingNeed(new Lsn(0x1000)), Check(1003, other));
    }

    [Fact]
    public void Decide_StandbyLags_RecordsWithoutAPauseUntilItHasCaughtUp()
    {
        var needs = Enumerable.Range(1020, 70).Select(at => Check(at, Standby(at - 20))).ToArray();
        Assert.All(needs[2..], need => Assert.NotNull(need));
        Assert.Equal(new Lsn(0x1069), needs[^1]?.From);

        needs = [.. Enumerable.Range(0, 15).Select(_ => Check(1090, Standby(1090)))];
        Assert.All(needs[..^1], need => Assert.NotNull(need));
        Assert.Null(needs[^1]);
    }

    [Fact]
    public void Step_StandbyIsBehindAtTheFirstCheck_IsNotReplicated()
    {
        Check(1001, Standby(1000));
        Assert.False(_wal?.IsReplicated);
    }

    static string Standby(int at) => $"b standby tl=3 lsn=0/{at} of=a";

    RecordingNeed? Check(int at, params string[] others)
    {
        var seen = _cluster.Look([$"a primary tl=3 lsn=0/{at}", .. others]).View;
        _now += TimeSpan.FromMilliseconds(200);
        var view = new ClusterView(seen.Cluster, _now, seen.System, seen.Members, seen.Evidence, seen.DivergedMembers);
        _wal = UnreplicatedWal.Step(_wal, view, view.Members[0].State!);
        return RecordingNeed.Decide(null, view, new("a"), null, _wal);
    }
}
