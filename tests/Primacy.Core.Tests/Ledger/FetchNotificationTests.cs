using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The notifications of a crash whose WAL is fetched from the former primary after its rejoin.</summary>
public sealed class FetchNotificationTests
{
    const string Warning = "Fired Warning: The last commits of a may be missing on b: the loss is unknown.";
    const string Counted = "Critical: 6 transactions of a are missing on b.";

    readonly PolledLedger _cluster = new();

    public FetchNotificationTests()
    {
        _cluster.Poll("a primary tl=3 lsn=0/5000", "b standby lsn=0/5000", "c standby lsn=0/5000");
        _cluster.Poll(
            "a refused",
            "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed",
            "c standby of=b",
            "lineage b tl=4 from=3@0/5000"
        );
    }

    Incident Newest => _cluster.Ledger.Incidents[^1];

    string[] Notified =>
        [
            .. _cluster.Notified.Select(one =>
                $"{one.Kind} {one.Incident.Verdict.Severity}: {IncidentStatus.Of(one.Incident).Headline}"
            ),
        ];

    [Fact]
    public void Fetch_ThatRunsWhenTheWarningIsDue_IsOneAlertWithTheCount()
    {
        Wait(28);
        Fetch();
        Wait(10);
        Assert.True(LossWaits.IsAlertHeld(Newest, _cluster.Now));

        Decode(6);

        Assert.Equal([$"Fired {Counted}"], Notified);
    }

    [Fact]
    public void Fetch_AfterTheWarning_IsNotifiedOnceItsRowsAreReady()
    {
        Wait(30);
        Fetch();
        Wait(10);
        Decode(6);
        Wait(60);

        Assert.Equal([Warning, $"Changed {Counted}"], Notified);
    }

    [Fact]
    public void Fetch_OfBookkeepingAlone_ResolvesTheWarningAsAWarning()
    {
        Wait(30);
        Fetch();
        Decode(0);

        Assert.Equal([Warning, "Resolved Warning: Nothing was lost: a has no commit after the fork."], Notified);
    }

    [Theory]
    [InlineData(0, "Fired")]
    [InlineData(30, "Changed")]
    public void Decoding_ThatTakesLong_DelaysTheCriticalAlertBy20Seconds(int before, string kind)
    {
        Wait(before);
        _cluster.Notified.Clear();
        Fetch();
        Wait(19);
        Assert.Empty(Notified);

        Wait(1);
        Wait(120);
        Decode(6);

        Assert.Equal(
            [$"{kind} Critical: At least 512 bytes of the WAL of a is missing on b.", $"Changed {Counted}"],
            Notified
        );
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(30, 0)]
    [InlineData(0, 6)]
    [InlineData(30, 6)]
    public void Position_OfAMemberThatAnswers_IsCriticalOnlyWithACommit(int before, int commits)
    {
        Wait(before);
        ReturnAsStandby();
        _cluster.Poll("a refused");
        Wait(35);
        Assert.DoesNotContain(Notified, one => one.Contains("Critical", StringComparison.Ordinal));

        Decode(commits);

        Assert.Equal(commits > 0, Notified.Any(one => one.Contains("Critical", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(0, "Fired")]
    [InlineData(30, "Changed")]
    public void Position_ThatIsNotCountedInTime_IsCritical(int before, string kind)
    {
        Wait(before);
        ReturnAsStandby();

        Wait(45);

        Assert.StartsWith($"{kind} Critical: Commits of a may be missing", Notified[^1], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(76)]
    [InlineData(80)]
    public void LongerCopy_AfterAPartialMerge_IsNotifiedOnce(int countedBefore)
    {
        MergeInPart(countedBefore);

        Fetch();
        Decode(104);
        Decode(110);
        Wait(600);

        Assert.Equal(["Changed Critical: 45 transactions of a are missing on b."], Notified);
    }

    [Fact]
    public void HigherCount_AfterAPartialMerge_IsNotNotifiedAgainWithItsExport()
    {
        MergeInPart(76);

        Update(loss => loss.Counted(100, isExact: false));
        Update(loss => loss.Counted(104, isExact: false));
        Decode(104);

        Assert.Equal(["Changed Critical: At least 41 transactions of a are missing on b."], Notified);
    }

    [Fact]
    public void LongerCopy_BeforeAnyMerge_IsNotNotified()
    {
        Decode(76);
        Wait(5);

        Decode(104);

        Assert.Single(Notified);
    }

    [Fact]
    public void LongerCopy_AfterAPartialMerge_CountsInTheNextStep()
    {
        MergeInPart(76);

        Decode(104);

        var status = IncidentStatus.Of(Newest);
        Assert.Equal("Get back 28 further transactions, and 17 held or undone transactions", status.Next);
        Assert.Contains("76 of the 104 transactions that Primacy or the hook", status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Decoding_ThatFails_NotifiesTheSavedWal()
    {
        Wait(30);
        Fetch();

        Update(loss => loss with { Copies = loss.Copies with { Recording = new(null, "wal", "The disk is full.") } });
        _cluster.Apply(_cluster.Ledger.WithReading(false));

        Assert.Equal(2, Notified.Length);
        Assert.Contains("The disk is full.", _cluster.Notified[1].Incident.Verdict.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "Warning")]
    [InlineData(false, "Critical")]
    public void Leftover_ThatEndsWithItsSegment_StaysCriticalAfterItsMergeOnlyIfItIsCutOff(bool isSwitch, string open)
    {
        var found = new FoundWal(new("a"), IsLeftover: true, new(0x100_0000), BranchEnding.EndOfFile)
        {
            LastCommit = new(0x5200),
            EndsWithSwitch = isSwitch,
        };
        _cluster.Apply(FetchPolicy.AddContinuation(_cluster.Ledger, Newest.Loss!, found));
        Fetch();
        Assert.Equal(!isSwitch, Newest.Verdict.Summary.Contains("MiB", StringComparison.Ordinal));
        Wait(30);

        Update(loss => loss.WithMerges([new("shop", default, 6, 0, 6, $"{found.End}")]));

        Assert.Equal(
            open,
            $"{Assert.Single(_cluster.Ledger.Incidents, one => one.ResolvedAt is null).Verdict.Severity}"
        );
    }

    [Fact]
    public void Position_AtTheEndOfASegment_IsNotAnAmount() =>
        Assert.Equal(
            "A part of the WAL of a is missing on b.",
            LossDescription.AmountOf(
                Newest.Loss! with
                {
                    Branch = Newest.Loss!.Branch with { Reached = new Lsn(0x100_0000) },
                    Readings = [LossReading.OfCommit(new(0x5200))],
                }
            )
        );

    [Theory]
    [InlineData(null, true, false)]
    [InlineData(6, true, false)]
    [InlineData(0, false, true)]
    public void Outage_Ends_RulesOutALossOnlyAfterItsCount(int? commits, bool isOpen, bool isLossless)
    {
        if (commits is { } counted)
            Decode(counted);
        var outage = Newest with
        {
            Verdict = new() { Code = Analysis.VerdictCode.NoPrimary, Summary = "" },
            Phase = IncidentPhase.Resolved,
            Kept = new("b"),
            Loss = null,
        };

        Assert.Equal((isOpen, isLossless), End(outage));
        Assert.Equal((false, false), End(outage with { Since = outage.Since.AddHours(1) }));

        (bool, bool) End(Incident incident)
        {
            var ended = _cluster.Ledger.WithOutageLoss(new(IncidentEventKind.Resolved, default, incident)).Incident;
            return (ended.HasOpenLoss, ended.IsLossless);
        }
    }

    [Fact]
    public void AdviceOfAMerge_AfterTheRestWasRead_IsNoLongerShown()
    {
        Change(loss => loss.Counted(2, isExact: false, to: new(0x5200)));
        Wait(5);
        Change(loss => loss.WithMerges([new("shop", default, Carried: 2, Held: 0, Exported: 2)]));
        var merged = _cluster.Ledger.Incidents[0];
        Assert.Contains("rescue its rows", Shown(), StringComparison.Ordinal);

        Change(loss => loss.Counted(2, isExact: true));

        Assert.Equal("The merge has brought back 2 transactions of a.", Shown());

        void Change(Func<Loss, Loss> change) => _cluster.Apply(_cluster.Ledger.Update(Newest.Key, change));

        string? Shown() => _cluster.Ledger.FindCurrentEnd(merged)?.Verdict.Summary;
    }

    [Fact]
    public void Loss_AfterASwitchover_IsMissingOnThePrimary()
    {
        Decode(6);

        _cluster.Poll(
            "b refused",
            "c primary tl=5 lsn=0/5300 recovered=0/5200 streamed",
            "lineage c tl=5 from=3@0/5000,4@0/5200"
        );
        Wait(5);

        var status = IncidentStatus.Of(_cluster.Ledger.Incidents[0]);
        Assert.Equal("6 transactions of a are missing on the primary.", status.Headline);
    }

    [Theory]
    [InlineData("a timed-out", "Find out whether", "primacy recover orders")]
    [InlineData("a primary tl=3 lsn=0/5200", "", null)]
    [InlineData("a primary tl=1 lsn=0/4000000 system=9", "", null)]
    public void Loss_DuringAMoreUrgentVerdict_KeepsItsStepUnlessThereAreTwoPrimaries(
        string member,
        string next,
        string? command
    )
    {
        Decode(6);
        Wait(5);
        var verdict = _cluster.Poll(member).Assessment.Headline;

        var status = IncidentStatus.Of("orders", verdict, [Newest]);

        Assert.StartsWith(next, status.Next, StringComparison.Ordinal);
        Assert.Equal(command, status.DeferredLoss?.Command);
        Assert.Equal(command is null ? null : IncidentStatus.Of(Newest).Detail, status.DeferredLoss?.Detail);
    }

    [Fact]
    public void Loss_BesideAnOutdatedPrimary_HasNoStep()
    {
        Decode(6);
        Wait(5);
        var verdict = _cluster.Poll("a timed-out").Assessment.Headline with { Code = VerdictCode.OutdatedPrimary };

        Assert.Null(IncidentStatus.Of("orders", verdict, [Newest]).DeferredLoss);
    }

    [Fact]
    public void Loss_OfThePresentPrimary_IsNamedByItsTimeline() =>
        Assert.Equal(
            "At least 6 transactions of timeline 2 are missing on a.",
            LossDescription.AmountOf(
                new(new("a"), new("a"), new(2), new(0x5000)) { Readings = [TestReadings.Export(6)] }
            )
        );

    void MergeInPart(int counted)
    {
        Update(loss =>
            loss.Counted(counted, isExact: false, to: new(0x5100)) with
            {
                Copies = loss.Copies with { Exports = [new(null, "rows", 76, [])] },
            }
        );
        Wait(5);
        _cluster.Notified.Clear();
        Update(loss => loss.WithMerges([new("shop", default, Carried: 59, Held: 17, Exported: 76)]));
    }

    void ReturnAsStandby()
    {
        _cluster.Poll("a standby tl=3 lsn=0/20000A0 started=1s", "lineage a tl=3");
        Wait(2);
        Assert.Equal(LossState.UnreadWal, Newest.Loss!.State);
    }

    void Fetch()
    {
        _cluster.Apply(_cluster.Ledger.WithReading(true));
        Update(loss => loss with { Copies = loss.Copies with { Recording = new(null, "wal", null) } });
        Update(loss => loss.WithCommitAt(new(0x5200)));
    }

    void Decode(int commits)
    {
        Update(loss =>
            loss.Counted(commits, isExact: true, to: new(0x5200)) with
            {
                Copies = loss.Copies with { Exports = [new(null, "rows", commits, [])] },
            }
        );
        _cluster.Apply(_cluster.Ledger.WithReading(false));
        Wait(0);
    }

    void Update(Func<Loss, Loss> change) => _cluster.Apply(_cluster.Ledger.Update(Newest.Key, change));

    void Wait(int seconds)
    {
        _cluster.Now += TimeSpan.FromSeconds(seconds);
        _cluster.Poll();
    }
}
