using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The primary a is cut off with commits that b lacks, and b is promoted.</summary>
public sealed class UsedBranchTests
{
    readonly PolledLedger _cluster = new();

    public UsedBranchTests()
    {
        _cluster.Poll(
            "a primary tl=3 lsn=0/9000",
            "b standby of=a started=1m",
            "c standby of=a started=2m",
            "address vip a"
        );
        _cluster.Poll("a timed-out");
    }

    Incident Entry => Assert.Single(_cluster.Ledger.Incidents);

    [Fact]
    public void Loss_OfThePrimaryThatTheApplicationUses_IsNotPaged_UntilTheAddressLeavesIt()
    {
        Promote();
        Pass(120);

        Assert.Empty(_cluster.Notified);
        Assert.Equal("primacy status orders", IncidentStatus.Of(Entry).Command);

        Pass(3, "address vip b");

        Assert.Equal(IncidentEventKind.Fired, Assert.Single(_cluster.Notified).Kind);
        Assert.Equal(NextAction.Recover, IncidentStatus.Of(Entry).Action);
    }

    [Fact]
    public void Address_LeadsToBothInTurn_AlwaysCountsAsUsingTheOldPrimary()
    {
        Promote();
        Pass(6, "address vip b,a,b,b,b,b");

        for (var second = 0; second < 60; second++)
        {
            Pass(1);
            Assert.Equal(_cluster.View[new("a")]!.KnownStart, AddressStatus.OfAll(_cluster.View)[0].WritableStart);
            Assert.Equal("End the split first", IncidentStatus.Of(Entry).Next);
        }
    }

    [Theory]
    [InlineData(10, 0)]
    [InlineData(20, 1)]
    public void Loss_BehindAnAddressThatFails_IsPagedOnlyIfThatLasts(int seconds, int pages)
    {
        Promote();
        Pass(60);

        Pass(seconds, "address vip timed-out");

        Assert.Equal(pages, _cluster.Notified.Count);
    }

    [Fact]
    public void Loss_WhoseServerGetsTheClientsBack_NoLongerAdvisesAMerge()
    {
        Pass(3, "address vip b");
        Promote();
        Pass(60);
        Assert.Equal(IncidentPhase.Firing, Entry.Phase);

        Pass(3, "address vip a");

        Assert.Equal("End the split first", IncidentStatus.Of(Entry).Next);
        Assert.StartsWith("a still has its commits", Entry.Verdict.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 10)]
    public void SecondPrimary_WithOnlyAMerge_HasLostNothingIfTheRowsCameFromItsRival(bool isOfRival, int missing)
    {
        var loss = new Loss(new("b"), new("a"), new(4), new(0x5000)) { Branch = new() { Split = "split" } };
        var counted = loss.Compared(0, lastCommit: null, isExact: true, to: null);
        var reading = new SavedCopy(CopyKind.Count, loss.Instance, "", new Lsn(0x5000))
        {
            Commits = 10,
            Tables = [new("shop", "public.sold", 8, 0, 0), new("shop", "primacy_merge.transactions", 8, 0, 0)],
        };
        var export = reading with { Kind = CopyKind.Export, HasOnlyMergesOfRival = isOfRival };
        var rescue = loss with { Branch = new(), Readings = [TestReadings.Export(10)] };

        var rescued = _cluster.Ledger.Add(counted).AddRescue(rescue, _cluster.View, isOfRival);

        Assert.Equal(missing, counted.WithReadingsOf([reading]).WithReadingsOf([export]).Missing);
        Assert.Equal(missing, Assert.Single(rescued.Losses).Missing);
    }

    void Promote() =>
        _cluster.Poll(
            "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed started=1m",
            "c standby of=b started=2m",
            "lineage b tl=4 from=3@0/5000"
        );

    void Pass(int seconds, params string[] changes)
    {
        for (var end = _cluster.Now.AddSeconds(seconds); _cluster.Now < end; changes = [])
            _cluster.Poll(changes);
    }
}
