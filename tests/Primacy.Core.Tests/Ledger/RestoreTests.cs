using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Muting;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A primary that returns with older data, or is replaced by another database system.</summary>
public sealed class RestoreTests
{
    const string Reverted = "a primary tl=1 lsn=0/5100 started=1h";

    readonly PolledLedger _cluster = new();

    public RestoreTests()
    {
        _cluster.Poll("a primary tl=1 lsn=0/5400", "b standby of=a", "c standby lsn=0/5000");
        _cluster.Poll("a refused", "b standby lsn=0/5400");
    }

    Loss Only => Assert.Single(_cluster.Ledger.Losses);

    [Theory]
    [InlineData(Reverted)]
    [InlineData("a primary tl=1 lsn=0/5100")]
    [InlineData("a primary tl=1 lsn=0/5900 recovered=0/5100 started=1h")]
    public void Revert_NamesTheStandbyBeyondTheFork(string returned)
    {
        _cluster.Poll(returned);

        Assert.True(Only.IsCertain);
        Assert.Contains("Do not clone or rewind b ", LossDescription.VerdictOf(Only).Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Revert_RecordingOfTheRevertedServer_IsNotItsCopy()
    {
        _cluster.Poll(Reverted);
        var wal = new SavedCopy(CopyKind.Wal, new("a"), "wal", default) { Timeline = new(1), CurrentAt = _cluster.Now };

        Assert.False(wal.IsOf(Only));
        Assert.True((wal with { CurrentAt = Only.Branch.SeenAt }).IsOf(Only));
    }

    [Fact]
    public void Revert_ToTheSameSnapshotAgain_IsAnotherLoss()
    {
        _cluster.Poll(Reverted);
        _cluster.Poll("a primary tl=1 lsn=0/5300 started=1h");
        _cluster.Poll("a refused");
        _cluster.Poll("a primary tl=1 lsn=0/5100 started=2h");

        Assert.Equal([0x300UL, 0x200UL], _cluster.Ledger.Losses.Select(one => one.Bytes));
        Assert.Equal([1, 0], _cluster.Ledger.Losses.Select(one => one.Copies.Holders.Count));
    }

    [Fact]
    public void Revert_StandbyIsPromotedInstead_OnlyTheCommitsSinceTheRevertAreMissing()
    {
        _cluster.Poll(Reverted);
        _cluster.Poll("a primary tl=1 lsn=0/5300 started=1h");
        _cluster.Poll("a refused");
        _cluster.Poll("b primary tl=2 lsn=0/5500 recovered=0/5400 streamed", "lineage b tl=2 from=1@0/5400");

        var open = Assert.Single(_cluster.Ledger.Losses, one => one is { Outcome: null, IsCertain: true });
        Assert.Equal((new Lsn(0x5100), 0x200UL), (open.Fork, open.Bytes));
    }

    [Theory]
    [InlineData(Reverted, "lineage a", true)]
    [InlineData("a primary tl=2 lsn=0/5200 recovered=0/5100 started=1h", "lineage a tl=2 from=1@0/5100", true)]
    [InlineData("b primary tl=2 lsn=0/5200 recovered=0/5100 started=1h", "lineage b tl=2 from=1@0/5100", true)]
    [InlineData("c primary tl=3 lsn=0/7100 started=1h", "lineage c tl=3 from=1@0/5000,2@0/7000@reached", true)]
    [InlineData("c primary tl=2 lsn=0/5200 recovered=0/5000 started=1h", "lineage c tl=2 from=1@0/5000", false)]
    public void Maintenance_MutesWhatARestoreDisplaces_ButNotAFailover(string primary, string history, bool isMuted)
    {
        var window = new RecurringMaintenance("orders", [], default, TimeSpan.FromDays(1), "").Newest(_cluster.Now)!;

        _cluster.Poll(primary, history);

        Assert.Equal(isMuted, window.Covers(Assert.Single(_cluster.Ledger.Incidents, one => one.Loss!.IsCertain)));
    }

    [Theory]
    [InlineData("a", "primacy rescue")]
    [InlineData("removed", "primacy dismiss")]
    public void Advice_NamesOnlyMembers_AndAWayToEndTheAlert(string holder, string command)
    {
        var status = LossDescription.StatusOf("orders", "key", LossOf(holder).WithView(_cluster.View));

        Assert.StartsWith(command, status.Command, StringComparison.Ordinal);
        Assert.Contains("primacy dismiss key", $"{status.Detail} {status.Command}", StringComparison.Ordinal);
        Assert.DoesNotContain("removed", status.Next, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a", false)]
    [InlineData("removed", true)]
    public void Cutover_ToAnotherSystem_LeavesNoLossOnceTheFormerPrimaryIsRemoved(string former, bool isOver)
    {
        var before = _cluster.Poll("a refused").State.LastKnown;
        var step = _cluster.Poll("b primary tl=1 lsn=0/5400");
        var blue = new LiveBranch(new(former), new(1), new(1)) { Reached = new(0x5400) };

        var (_, abandoned) = new BranchTracker { Branches = [blue] }.After(before, step, new("b"));
        var earlier = new LossLedger("orders", [], _cluster.Now).Add(
            blue.AbandonFor(step.View, step.View.Primaries[0])
        );

        Assert.Equal(isOver, abandoned is []);
        Assert.Equal(isOver, earlier.Observe(step.View, BranchTracker.None).Losses[0].Outcome is not null);
    }

    [Theory]
    [InlineData("green", 1)]
    [InlineData("blue", 0)]
    public void Cutover_ToASingleServer_AdoptsItsSystemIfItIsAnotherMember(string name, int primaries)
    {
        var blue = ShortScenario.At("blue", "blue primary tl=1 lsn=0/5400", "blue refused");
        var member = ShortScenario.At(name, $"{name} primary tl=1 lsn=0/5000 system=7").View.Members[0];
        var seen = new ClusterObservations([member.Newest!], SupplementaryEvidence.None);
        var policy = ScenarioSettings.Parse($"cluster instances={name}").Policy;

        var step = ClusterStateMachine.Confirm("orders", [member.Instance], blue.State, seen, blue.View.At, policy);

        Assert.Equal(primaries, step.View.Primaries.Count);
    }

    [Theory]
    [InlineData("0/5300", -60, true)]
    [InlineData("0/5050", -60, false)]
    [InlineData("0/5300", 60, false)]
    public void Merge_WithoutItsResult_IsLostOnlyIfALaterRevertWentBehindIt(string position, int seconds, bool isLost)
    {
        _cluster.Poll(Reverted);
        var merge = MergeTo("0/5400") with
        {
            Lineage = Lineage.Parse("1"),
            CommittedBefore = Lsn.Parse(position),
            SeenAt = _cluster.Now.AddSeconds(seconds),
        };
        var merged = LossOf("c").WithMerges([merge]);

        var loss = merged.WithoutLostMerges(new("a"), merge.Lineage, _cluster.Ledger.ListReverts(merged), ["shop"]);

        Assert.Equal(isLost ? 7 : 0, loss.Missing);
    }

    [Theory]
    [InlineData("0/5400", "primacy dismiss")]
    [InlineData("0/5300", "primacy rescue")]
    public void StoppedStandby_IsToBeRescued_OnlyIfItHasMoreThanWasMerged(string merged, string command)
    {
        var loss = (LossOf("b") with { Instance = new("a"), Kept = new("a") }).WithView(_cluster.View);

        loss = loss.WithMerges([MergeTo(merged)]).WithView(_cluster.Poll("b refused").View);

        Assert.StartsWith(command, LossDescription.StatusOf("orders", "key", loss).Command, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0/5400", false)]
    [InlineData("0/5300", true)]
    public void Revert_WithUnsavedWal_StaysCritical_AndNamesOnlyAStandbyThatHasMore(string merged, bool isNamed)
    {
        _cluster.Poll(Reverted);
        var loss = Only with { Branch = Only.Branch with { Reached = new(0x9000) } };

        var verdict = LossDescription.VerdictOf(loss.WithMerges([MergeTo(merged)]));

        Assert.False(verdict.IsUnconfirmed);
        Assert.Contains("may have had commits", verdict.Summary, StringComparison.Ordinal);
        Assert.Equal(isNamed, verdict.Summary.Contains("still there", StringComparison.Ordinal));
    }

    [Fact]
    public void Revert_WithCommitsAfterMissingWal_AdvisesNeitherAnotherMergeNorACountOfZero()
    {
        _cluster.Poll(Reverted);
        var loss = Only with
        {
            Readings = [TestReadings.Export(7, to: new(0x5200)), LossReading.OfCommit(new(0x5400))],
            Copies = new()
            {
                Recording = new(null, "wal", null) { IsPartial = true, HasNoScript = true },
            },
        };

        var status = LossDescription.StatusOf("orders", "key", loss.WithMerges([MergeTo("0/5200")]));

        Assert.Contains("are not counted", LossDescription.AmountOf(loss), StringComparison.Ordinal);
        Assert.Equal("primacy divergence orders --export DIR", status.Command);
        Assert.EndsWith("--comment TEXT'.", status.Detail, StringComparison.Ordinal);
    }

    static LossMerge MergeTo(string end) => new("shop", default, Carried: 7, Held: 0, Exported: 7, end);

    static Loss LossOf(string holder) =>
        new(new(holder), new("b"), new(1), new(0x5000))
        {
            Branch = new() { Reached = new(0x5400) },
            Copies = new() { Holders = [new(holder)] },
        };
}
