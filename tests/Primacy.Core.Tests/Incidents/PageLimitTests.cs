using Primacy.Analysis;
using Primacy.Ledger;
using Primacy.Losses;
using Xunit;

namespace Primacy.Incidents;

/// <summary>The critical notifications of whole events, with their repairs and losses.</summary>
public sealed class PageLimitTests
{
    const string Old = "a primary tl=3 lsn=0/5200 clients=3";
    const string Rejoined = "a standby of=b started=9m";
    const string ThreePages = "NoPrimary, LostCommits, MultiplePrimaries";

    static readonly string[] Promotion =
    [
        "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed clients=3",
        "c standby of=b",
        "lineage b tl=4 from=3@0/5000",
    ];

    readonly PolledLedger _cluster = new();
    readonly List<Incident> _sent = [];
    readonly List<IncidentEvent> _events = [];
    Incident? _split;

    public PageLimitTests() => Pass(5, "a primary tl=3 lsn=0/5000 clients=3", "b standby of=a", "c standby of=a");

    /// <summary>The critical notifications, by incident.</summary>
    string Pages =>
        string.Join(
            ", ",
            from incident in _sent.GroupBy(one => one.Key)
            from notice in Notice.Classify([.. incident])
            where notice is { IsUpdate: false, Incident.Verdict.Severity: Severity.Critical }
            select notice.Incident.Code
        );

    [Fact]
    public void FrozenPrimary_ResumesAndIsRepaired_PagesThreeTimes()
    {
        LosePrimary("a timed-out");
        Pass(20, Promotion);
        Repair();

        Assert.Equal(ThreePages, Pages);
        Assert.True(_sent.Count > 5, "the progress is still sent");
    }

    [Fact]
    public void StalledLeader_IsStoppedByPatroniAfterItResumes_PagesThreeTimes()
    {
        LosePrimary("a timed-out");
        Pass(30, [.. Promotion, "claim Patroni quorum b=primary c=standby"]);
        Pass(2, Old);
        Pass(10, "a refused");
        CountLoss();
        Pass(90, Rejoined);

        Assert.Equal(ThreePages, Pages);
    }

    [Fact]
    public void CrashedPrimary_ReturnsAfterItsLossWasNotified_PagesThreeTimes()
    {
        LosePrimary("a refused");
        Pass(20, Promotion);
        CountLoss();
        Repair();

        Assert.Equal(ThreePages, Pages);
    }

    [Fact]
    public void CrashedPrimary_IsFencedAndItsRejoinNeedsAnApproval_PagesThreeTimes()
    {
        LosePrimary("a refused");
        Pass(20, Promotion);
        CountLoss();
        Pass(1, Old);
        Pass(15, $"{Old} fenced");

        Report(RepairPhase.Declined);

        Assert.Equal(ThreePages, Pages);
        Assert.True(Notice.Classify([.. _sent.Where(one => one.Key == _split!.Key)])[^1].IsUrgent);
    }

    [Fact]
    public void Partition_ShowsBothSides_PagesTwice()
    {
        Pass(5, Old, "b standby lsn=0/5000", "c standby lsn=0/5000");
        Pass(1, Promotion);
        Repair();

        Assert.Equal("MultiplePrimaries, LostCommits", Pages);
    }

    [Fact]
    public void SilentOldPrimary_OutlastsTheFailover_KeepsItsPageOpen_AndPagesThreeTimesInAll()
    {
        LosePrimary("a timed-out");
        Pass(300, Promotion);
        Assert.Equal("NoPrimary, LostCommits", Pages);
        Assert.DoesNotContain(_events, one => one.Kind is IncidentEventKind.Resolved);

        CountLoss();
        Pass(2, Old);
        Report(RepairPhase.Declined);

        Assert.Equal(ThreePages, Pages);
        Assert.True(Notice.Classify(_sent.Where(one => one.Key == _split!.Key))[^1].IsUrgent);
    }

    [Fact]
    public void Repair_FailsAfterTheEventHasHadItsPages_PagesAgain()
    {
        LosePrimary("a timed-out");
        Pass(20, Promotion);
        Pass(2, Old);

        Report(RepairPhase.Failed);

        Assert.Equal($"{ThreePages}, MultiplePrimaries", Pages);
    }

    [Fact]
    public void SilentOldPrimary_IsHeldBack_KeepsTheOutageOpenWithoutExtendingIt()
    {
        LosePrimary("a timed-out");
        var promotion = _cluster.Now;
        Pass(80, Promotion);
        Pass(10, Rejoined);

        var events = _events
            .Where(one => one.Incident.Code is VerdictCode.NoPrimary or VerdictCode.IsolatedPrimarySuspected)
            .ToArray();
        Assert.Equal(
            [
                "NoPrimary Fired",
                "NoPrimary Changed",
                "IsolatedPrimarySuspected Fired",
                "NoPrimary Resolved",
                "IsolatedPrimarySuspected Resolved",
            ],
            events.Select(one => $"{one.Incident.Code} {one.Kind}")
        );
        Assert.InRange(events[3].Incident.LastSeen, promotion.AddSeconds(-1), promotion);
        Assert.InRange(events[1].At, promotion, promotion.AddSeconds(1));
        Assert.StartsWith("b is the primary now", events[1].Incident.Verdict.Summary, StringComparison.Ordinal);
        Assert.True(Notice.Classify([events[0].Incident, events[1].Incident])[1] is { IsUpdate: true, IsUrgent: true });
    }

    [Fact]
    public void Outage_BeginsWhileAnEarlierOneIsKeptOpen_PagesByItself()
    {
        LosePrimary("a timed-out");
        Pass(20, Promotion);

        Pass(15, "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed read-only");

        Assert.Equal(2, _sent.Where(one => one.Code is VerdictCode.NoPrimary).DistinctBy(one => one.Key).Count());
    }

    [Fact]
    public void Outage_IsKeptOpen_AndTheNewPrimaryFallsSilent_IsNotResolved()
    {
        LosePrimary("a timed-out");
        Pass(20, Promotion);

        Pass(15, "b timed-out", "c timed-out");

        Assert.DoesNotContain(
            _events,
            one => one is { Incident.Code: VerdictCode.NoPrimary, Kind: IncidentEventKind.Resolved }
        );
    }

    [Fact]
    public void SilentOldPrimary_FollowsTheOutageOfAnother_IsNotHeldBack()
    {
        LosePrimary("a refused");
        Pass(2, Promotion);

        Pass(10, "b timed-out", "c primary tl=5 lsn=0/5300 recovered=0/5100 streamed");

        Assert.Contains("IsolatedPrimarySuspected", Pages, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Failed")]
    [InlineData("Declined")]
    [InlineData("ByHand")]
    [InlineData("Suspended")]
    public void Repair_NeedsAPerson_PagesAgain(string phase)
    {
        Pass(5, [Old, .. Promotion]);

        Report(Enum.Parse<RepairPhase>(phase));

        Assert.Equal("MultiplePrimaries, MultiplePrimaries", Pages);
    }

    [Fact]
    public void Fence_IsLifted_PagesOnceMore()
    {
        Pass(5, [Old, .. Promotion]);
        Pass(5, $"{Old} fenced");
        Report(RepairPhase.Fenced);

        Report(RepairPhase.Lifted);
        Assert.Equal("MultiplePrimaries, MultiplePrimaries", Pages);

        Pass(5, Old);
        _sent.Add(_split!);
        Assert.Equal("MultiplePrimaries, MultiplePrimaries", Pages);
    }

    [Theory]
    [InlineData("Open Overlap, Open Diverged", 2)]
    [InlineData("NothingLost Overlap, Pending Unknown, Open Diverged", 2)]
    [InlineData("NothingLost Overlap, Open Unknown, Open Diverged", 2)]
    [InlineData("Pending Unknown, Open Diverged", 1)]
    [InlineData("Open Unknown, Open Diverged, Open Diverged", 1)]
    public void Split_PutsDataNewlyAtRisk_PagesOnceMore(string states, int pages)
    {
        Pass(5, [Old, .. Promotion]);
        var verdict = _split!.Verdict;
        _sent.Clear();

        foreach (var state in states.Split(", ").Select(one => one.Split(' ')))
        {
            var advice = new PrimaryRecommendation.Undecidable("", new("b"), Enum.Parse<RecommendationBasis>(state[0]));
            var pair = verdict.Divergences[0] with { State = Enum.Parse<DivergenceState>(state[1]) };
            _sent.Add(_split with { Verdict = verdict with { Recommendation = advice, Divergences = [pair] } });
        }

        Assert.Equal(Enumerable.Repeat("MultiplePrimaries", pages), Pages.Split(", "));
    }

    [Fact]
    public void Split_GetsAThirdPrimary_PagesAgain()
    {
        Pass(5, [Old, .. Promotion]);

        Pass(5, "c primary tl=5 lsn=0/5300 recovered=0/5100 streamed");

        Assert.Equal("MultiplePrimaries, MultiplePrimaries", Pages);
    }

    [Fact]
    public void Member_LeavesAnAlertAndReturns_PagesOnlyTheFirstTime()
    {
        LosePrimary("a timed-out");
        Pass(70, Promotion);
        var alert = _sent.Last(one => one.Code is VerdictCode.IsolatedPrimarySuspected);
        var wider = alert with { Verdict = alert.Verdict with { Subjects = [new("a"), new("c")] } };

        Assert.Equal(
            [NoticeReason.Alert, NoticeReason.Worse, NoticeReason.Progress, NoticeReason.Progress],
            Notice.Classify([alert, wider, alert, wider]).Select(one => one.Reason)
        );
    }

    [Fact]
    public void BrokenReplication_MembersComeAndGo_IsSentAgainOnlyForMoreOfThem()
    {
        Pass(120, "b refused");
        for (var round = 0; round < 3; round++)
        {
            Pass(40, "c standby");
            Pass(40, "b standby of=a");
            Pass(40, "b standby");
            Pass(40, "c standby of=a");
        }

        Assert.Equal(
            [1, 2],
            _sent.Where(one => one.Code is VerdictCode.ReplicationBroken).Select(one => one.Verdict.Subjects.Count)
        );
    }

    void LosePrimary(string failure)
    {
        Pass(1, Old);
        Pass(15, failure, "b standby lsn=0/5000", "c standby lsn=0/5000");
    }

    void Repair()
    {
        Pass(1, Old);
        Report(RepairPhase.Fenced);
        Pass(15, $"{Old} fenced");
        Report(RepairPhase.Announced);
        Pass(15, "a refused");
        CountLoss();
        Pass(90, Rejoined);
    }

    void Report(RepairPhase phase) => _sent.Add(_split! with { Repair = new("Summary.", "Next.", phase, "a") });

    /// <summary>Counts the lost commits, and then saves them.</summary>
    void CountLoss()
    {
        Update(loss => loss with { Readings = [TestReadings.Export(30, reachesEnd: true)] });
        Update(loss => loss with { Copies = loss.Copies with { Exports = [new(null, "export", 30, [])] } });

        void Update(Func<Loss, Loss> change)
        {
            _cluster.Apply(_cluster.Ledger.Update(_cluster.Ledger.Incidents[^1].Key, change));
            Pass(5);
        }
    }

    void Pass(int seconds, params string[] lines)
    {
        for (var poll = 0; poll < 2 * seconds; poll++)
        {
            var step = _cluster.Poll(poll == 0 ? lines : []);
            _split = step.State.Incidents.FirstOrDefault(one => one.IsFiringSplit) ?? _split;
            _events.AddRange(step.Events.Where(one => one.IsNotified));
            _sent.AddRange(
                step.Events.Concat(_cluster.Notified)
                    .Where(one => one.IsNotified && one.Incident.Phase is IncidentPhase.Firing)
                    .Select(one => one.Incident)
            );
            _cluster.Notified.Clear();
        }
    }
}
