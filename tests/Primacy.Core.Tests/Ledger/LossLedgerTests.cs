using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Muting;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The incident of an abandoned branch, from the polls that find it to its end.</summary>
public sealed class LossLedgerTests
{
    const string Old = "a primary tl=3 lsn=0/5000";
    const string Ahead = "a primary tl=3 lsn=0/5200";
    const string Promoted = "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed";
    const string History = "lineage b tl=4 from=3@0/5000";

    static readonly LostTable Orders = new("shop", "public.orders", 7, 0, 0);

    readonly PolledLedger _cluster = new();

    public LossLedgerTests() => Poll(Old, "b standby of=a", "c standby of=a");

    EquatableArray<Incident> Incidents => _cluster.Ledger.Incidents;

    string[] Notified =>
        [.. _cluster.Notified.Select(one => $"{one.Kind}: {IncidentStatus.Of(one.Incident).Headline}")];

    Loss Newest => Assert.IsType<Loss>(Incidents[^1].Loss);

    [Theory]
    [InlineData(Ahead, 3, "Fired: Commits of a may be missing on b: some WAL was neither replicated nor read.")]
    [InlineData(Old, 30, "Fired: The last commits of a may be missing on b: the loss is unknown.")]
    public void Failover_WithoutProof_FiresOnceAfterItsDelay(string last, int seconds, string expected)
    {
        FailOver(last);
        Wait(seconds - 1);
        Assert.Empty(Notified);

        Wait(1);
        Assert.StartsWith("primacy rescue", IncidentStatus.Of(Incidents[0]).Command, StringComparison.Ordinal);
        Poll("a standby of=b started=1s");

        Assert.Equal([expected], Notified);
        Assert.Equal($"primacy dismiss {Incidents[0].Key} --comment TEXT", IncidentStatus.Of(Incidents[0]).Command);
    }

    [Theory]
    [InlineData(false, "Fault. Commits of a may be missing on b: some WAL was neither replicated nor read.")]
    [InlineData(true, "Commits of a may be missing on b: some WAL was neither replicated nor read. Fault.")]
    public void Status_CriticalVerdict_StillShowsTheLoss(bool needsRejoin, string expected)
    {
        FailOver(Ahead);
        var code = needsRejoin ? VerdictCode.StandbyOnLosingBranch : VerdictCode.NoPrimary;

        var status = IncidentStatus.Of(
            "orders",
            Incidents[0].Verdict with
            {
                Code = code,
                Summary = "Fault.",
            },
            Incidents
        );

        Assert.Equal((expected, needsRejoin), (status.Headline, status.Action is NextAction.Recover));
    }

    [Theory]
    [InlineData("sync-names=b", "c refused", true)]
    [InlineData("sync-names=b local", "c standby of=b", false)]
    [InlineData("sync-names=c", "c refused", false)]
    [InlineData("sync-names=ANY+1+(b,c)", "c standby of=b", true)]
    [InlineData("sync-names=ANY+1+(b,c)", "c standby lsn=0/5200", false)]
    [InlineData("sync-names=ANY+2+(b,c)", "c refused", true)]
    [InlineData("sync-names=b,elsewhere", "c standby of=b", false)]
    [InlineData("sync-names=*", "c refused", false)]
    public void Failover_SynchronousWithUnreadWal_IsOnlyAWarningIfNoOtherStandbyCanHaveConfirmed(
        string setting,
        string other,
        bool isWarning
    )
    {
        Poll($"{Old} {setting}");
        FailOver($"{Ahead} {setting}", other);
        Wait(60);

        var alert = Assert.Single(_cluster.Notified).Incident.Verdict;
        Assert.Equal(isWarning ? Severity.Warning : Severity.Critical, alert.Severity);
        Assert.Equal(isWarning, alert.Summary.Contains("lowered synchronous_commit", StringComparison.Ordinal));
    }

    [Fact]
    public void Failover_StandbyBecameSynchronousWhileBehind_IsALoss()
    {
        FailOver($"{Ahead} sync-names=b");

        Assert.Null(Newest.Outcome);
    }

    [Fact]
    public void Shutdown_AtTheFork_ProvesNothingIfThePrimaryAnsweredAfterIt()
    {
        FailOver(Old);

        Assert.Null((Newest with { Branch = Newest.Branch with { IsShutdownAtFork = true } }).FindOutcome());
        Assert.NotNull(
            (
                Newest with
                {
                    Branch = Newest.Branch with { Reached = new(0x4F88), IsShutdownAtFork = true },
                }
            ).FindOutcome()
        );
    }

    [Theory]
    [InlineData("c standby of=b", true)]
    [InlineData("c refused", false)]
    public void Rescue_WithoutCommits_ClosesTheLossUnlessItMayBeOfAStandby(string other, bool isClosed)
    {
        FailOver(Ahead, other);

        Rescue(0);

        Assert.Equal(isClosed, Newest.Outcome is not null);
    }

    [Fact]
    public void Rescue_BeforeTheFailoverIsSeen_IsTheSameIncident()
    {
        Poll("a refused", "b standby", "c standby");
        Rescue(7);
        Poll(Promoted, History);
        Wait(3);

        Assert.Single(Incidents);
        Assert.Equal(["Fired: 7 transactions of a are missing on b."], Notified);
    }

    [Fact]
    public void ClosedLoss_ReturnsOnlyWithMoreCommits()
    {
        FailOver(Ahead);
        Rescue(7);
        Dismiss();

        Rescue(7);
        Assert.Single(Incidents);
        Rescue(8);
        Assert.Equal((2, null), (Incidents.Count, Newest.Outcome));
    }

    [Theory]
    [InlineData("shop", 7, 0, 7, true)]
    [InlineData("shop", 6, 1, 7, false)]
    [InlineData("shop", 5, 0, 5, false)]
    [InlineData("shop", 7, 0, 9, false)]
    [InlineData("other", 1, 0, 7, false)]
    public void Merge_ClosesTheLossOnlyWithEverythingKnown(
        string database,
        int carried,
        int held,
        int exported,
        bool isClosed
    )
    {
        FailOver(Ahead);
        Rescue(7);

        Assert.Equal(
            isClosed,
            Newest.WithMerges([new(database, _cluster.Now, carried, held, exported)]).FindOutcome() is not null
        );
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void Split_AfterAFailover_NotifiesOneLossOfTheStoppedSide(string stopped)
    {
        FailOver(Old, "c refused");
        Poll($"{Ahead} started=1s", "lineage a");

        for (var i = 0; i < 20; i++)
            Assert.IsType<Detection.Absent>(Poll($"{stopped} refused").Assessment.Of(VerdictCode.OutdatedPrimary));

        Assert.Equal(stopped, Assert.Single(Incidents, one => one.Phase is IncidentPhase.Firing).Loss?.Instance.Name);
        Assert.Single(Notified);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void OutdatedPrimary_SuccessorIsClonedFromIt_SuccessorsBranchIsTheLoss(bool isRestarted)
    {
        FailOver(Ahead, "c refused");
        Assert.Equal(VerdictCode.OutdatedPrimary, Poll($"{Ahead} started=1s", "b refused").Assessment.Headline.Code);
        if (isRestarted)
            Restart();
        Assert.Null(Newest.Outcome);

        Poll("b standby of=a started=2s", "lineage a");

        Assert.Equal("b", Assert.Single(Incidents, one => one.ResolvedAt is null).Loss?.Instance.Name);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void OutdatedPrimary_IsStoppedForItsSuccessor_ItsNewCommitsAreALoss(bool isRestarted)
    {
        FailOver(Old, "c refused");
        Dismiss();
        Assert.Equal(VerdictCode.OutdatedPrimary, Poll($"{Ahead} started=1s", "b refused").Assessment.Headline.Code);
        if (isRestarted)
            Restart();

        Poll("a refused");
        Poll($"{Promoted} started=2s", History);
        Wait(30);

        Assert.StartsWith("Fired: ", Assert.Single(Notified), StringComparison.Ordinal);
        Assert.Equal(("a", "b", new Lsn(0x5200)), (Newest.Instance.Name, Newest.Kept.Name, Newest.Branch.Reached));
    }

    [Theory]
    [InlineData(0x5200, false)]
    [InlineData(0x5300, true)]
    public void Branch_IsAbandonedAgain_IsANewLossOnlyIfItHasGrown(ulong reached, bool hasGrown)
    {
        FailOver(Ahead);
        var (first, again) = (
            Newest.Counted(7, isExact: true),
            Newest with
            {
                Branch = Newest.Branch with { Reached = new(reached) },
            }
        );
        Dismiss();

        Assert.Equal(hasGrown, _cluster.Ledger.Add(again).Incidents.Count == 2);
        Assert.Equal(hasGrown, !first.Join(again).IsExact);
    }

    [Fact]
    public void SynchronousFailover_RecordingHasACommit_OpensAgainAsCritical()
    {
        Poll($"{Old} sync-names=b");
        FailOver($"{Old} sync-names=b");
        Assert.NotNull(Newest.Outcome);

        var wal = new SavedCopy(CopyKind.Wal, new("a"), "wal", default)
        {
            Timeline = new(3),
            To = new(0x5100),
            LastCommit = new(0x5100),
        };
        _cluster.Apply(_cluster.Ledger.WithCopies([wal], _cluster.View, _cluster.Branches));
        Wait(3);

        var alert = Assert.Single(_cluster.Notified).Incident.Verdict;
        Assert.Equal(Severity.Critical, alert.Severity);
        Assert.Contains("may have repeated its work", alert.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a refused", true)]
    [InlineData("a timed-out", false)]
    public void SynchronousFailover_AfterMinutes_IsProvenOnlyIfThePrimaryWasDown(string former, bool isProven)
    {
        Poll($"{Old} sync-names=b");
        Poll(former, "b standby", "c standby");
        for (var i = 0; i < 4; i++)
            Wait(30);

        Poll("a refused", Promoted, History);

        Assert.Equal(isProven, Newest.Branch.WasSynchronous);
    }

    /// <summary>A volume that is restored from a snapshot has the same files and times.</summary>
    [Fact]
    public void FormerPrimary_StreamsWithOldFiles_StaysOneWarning()
    {
        FailOver(Old);
        Wait(120);

        Poll("a standby of=b started=62m", "lineage a tl=4 from=3@0/5000 written=62m wal=0s@0/0");

        Assert.Null(Newest.Outcome);
        Assert.Equal(Severity.Warning, Assert.Single(_cluster.Notified).Incident.Verdict.Severity);
    }

    [Theory]
    [InlineData("a refused", 3, 0x5000, true)]
    [InlineData("a refused", 3, 0x4F00, false)]
    [InlineData("a refused", 4, 0x5000, false)]
    [InlineData("a timed-out", 3, 0x5000, false)]
    public void RecoveryPoint_IsAProofOnlyAtTheForkOfAServerThatWasSeenToStop(
        string former,
        uint timeline,
        ulong point,
        bool isProven
    )
    {
        Poll(former, "b standby", "c standby");
        Wait(10);
        Poll("a refused", Promoted, History);

        var loss = Newest.WithRecoveryPoint(new(timeline), new(point));

        Assert.Equal(isProven, loss.FindOutcome() is not null);
        Assert.Null(loss.WithCommitAt(new(0x5100)).FindOutcome());
        Assert.Null((loss with { Branch = loss.Branch with { LowestSetting = CommitSetting.Off } }).FindOutcome());
    }

    [Fact]
    public void Merge_OfFewerCommitsThanReported_StaysOpenAndSaysWhy()
    {
        FailOver(Ahead);
        Rescue(9);

        var merged = Newest.WithMerges([new("shop", _cluster.Now, 7, 0, 7)]);

        Assert.Null(merged.FindOutcome());
        Assert.Contains("had only 7 of the 9", LossDescription.VerdictOf(merged).Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("The disk is full.")]
    public void Recording_DecodedAfterItsAlert_NotifiesItsCount(string? obstacle)
    {
        FailOver(Ahead);
        var key = Incidents[0].Key;
        _cluster.Apply(
            _cluster.Ledger.Update(
                key,
                loss => loss with { Copies = loss.Copies with { Recording = new(null, "wal", obstacle) } }
            )
        );
        Wait(3);

        var ledger = _cluster.Ledger.Update(
            key,
            loss =>
                loss with
                {
                    Readings = [TestReadings.Export(3)],
                    Copies = loss.Copies with { Exports = [new(null, "x", 3, [])] },
                }
        );

        Assert.Equal(IncidentEventKind.Changed, Assert.Single(ledger.Changes).Kind);
    }

    [Fact]
    public void Branch_BackOnThePrimary_HasNothingToMerge_AlsoByAnOlderKey()
    {
        FailOver(Ahead, "c refused");
        Dismiss();
        Rescue(7);
        var key = Incidents[0].Key;
        Assert.NotNull(_cluster.Ledger.FindMergeable(key));

        Poll($"{Ahead} started=1s", "b refused");
        Poll("b standby of=a started=2s", "lineage a");

        Assert.Null(_cluster.Ledger.FindMergeable(key));
    }

    [Theory]
    [InlineData("tl=3 lsn=0/5100", false)]
    [InlineData("tl=4 lsn=0/5100 recovered=0/5080", false)]
    [InlineData("tl=3 lsn=0/4100", true)]
    [InlineData("tl=4 lsn=0/5100 recovered=0/4100", true)]
    public void Primary_StartsAgain_IsALossOnlyWithLessWal(string state, bool isLoss)
    {
        Poll("a refused", "b standby", "c standby");
        Poll($"a primary {state} started=62m");
        Wait(5);
        Wait(30);

        Assert.Equal(isLoss, Notified is [_]);
    }

    [Fact]
    public void Reports_WithoutAKnownFork_CloseNothing_AndOpenOneAlertAtMost()
    {
        FailOver(Old);
        var empty = new Loss(new("host"), new("b"), new(3), null)
        {
            Readings = [TestReadings.Export(0, reachesEnd: true)],
        };
        var invented = empty with { Timeline = new(77), Readings = [TestReadings.Export(1, reachesEnd: true)] };

        var ledger = _cluster.Ledger.AddRescue(empty, _cluster.View).AddRescue(invented, _cluster.View);

        Assert.Equal([null, null], ledger.Losses.Select(one => one.Outcome));
        Assert.False(ledger.Admits(invented with { Timeline = new(78) }, _cluster.View));
        Assert.True(ledger.Admits(empty with { Fork = new(0x5000) }, _cluster.View));
    }

    [Fact]
    public void Split_UnfencedSideHadNoCommitWhenCounted_IsOneWarning()
    {
        Poll(Ahead, Promoted, "c refused", "lineage a", History, "compare a b forked=0/5000 a=0/0 b=1/1");

        for (var i = 0; i < 80; i++)
            Poll("a refused");

        Assert.Equal(0, Newest.Count.Commits);
        Assert.Equal(Severity.Warning, Assert.Single(_cluster.Notified).Incident.Verdict.Severity);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Recording_IsNotDecodedAgainstAFencedPrimary(bool isFenced)
    {
        var primary = _cluster.View.Primaries[0];
        var state = primary.State! with { ClosedDatabases = isFenced ? "shop" : null };
        var member = new Member(
            primary.Instance,
            new(primary.Id, _cluster.Now, default, new ProbeOutcome.Answered(state)),
            primary.LastKnown
        );
        var view = new ClusterView("orders", _cluster.Now, state.System, [member], SupplementaryEvidence.None);
        var wal = new SavedCopy(CopyKind.Wal, new("b"), "wal", default) { LastCommit = new(0x5100) };

        var facts = new SavingFacts(view, BranchTracker.None, _cluster.Ledger, new(true, true, false, false), default);

        var step = new RecordingPolicy(SavingState.Initial, facts).Decide(
            new(wal with { System = view.System }, RecordingState.Surveyed, default)
        );

        Assert.Equal(isFenced ? null : RecordingStep.Decode, step);
    }

    [Fact]
    public void DismissedWarning_RecordingHasACommit_OpensAgain_AlsoAgainstAReplica()
    {
        FailOver(Old);
        Dismiss();

        var ledger = _cluster.Ledger.Update(Incidents[0].Key, loss => loss.WithCommitAt(new(0x5100)));

        Assert.Null(Assert.Single(ledger.AddShared(Newest.AsSharedBy("r1")).Losses).Outcome);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("split")]
    public void FiringLoss_NotifiesItsFirstSavedCopy_ButNotAMemberThatAnswers(string? split)
    {
        FailOver(Ahead);
        Wait(3);

        var ledger = _cluster
            .Ledger.Update(
                Incidents[0].Key,
                loss =>
                    loss with
                    {
                        Branch = loss.Branch with { Split = split },
                        Copies = loss.Copies with { IsReadable = true },
                    }
            )
            .Update(
                Incidents[0].Key,
                loss => loss with { Copies = loss.Copies with { Recording = new(null, "wal", null) } }
            );

        Assert.Equal([null, IncidentEventKind.Changed], ledger.Changes.Select(one => one.Kind));
    }

    [Fact]
    public void Dismissal_AtAnotherReplica_ClosesTheLoss()
    {
        FailOver(Ahead);
        var other = _cluster.Ledger;
        Dismiss();

        Assert.Equal(Newest.Outcome, other.AddShared(Newest.AsSharedBy("r1")).Losses[0].Outcome);
    }

    /// <summary>A loss is stored before the poll that has found it is published.</summary>
    [Theory]
    [InlineData(Old)]
    [InlineData(Ahead)]
    public void View_FromBeforeTheFailover_NeitherClosesTheLossNorForgetsItsCopy(string earlier)
    {
        var (before, branches) = (Poll(earlier).View, _cluster.Branches);
        _cluster.Now += TimeSpan.FromMilliseconds(200);
        FailOver(Ahead);

        Assert.Empty(_cluster.Ledger.Observe(before, branches).Changes);
    }

    [Theory]
    [InlineData("", "Commits of a may be missing")]
    [InlineData("@before", "b was restored to an earlier point (before). That may have left out later commits.")]
    public void Branch_LeftAtARecoveryTarget_IsNamedARestore_AndMutedByMaintenance(string reason, string expected)
    {
        var window = new RecurringMaintenance("orders", [], default, TimeSpan.FromDays(1), "").Newest(_cluster.Now)!;
        Poll(Ahead, "b standby lsn=0/5000", "c standby lsn=0/5000");

        Poll("a refused", Promoted, "c standby of=b", History + reason);
        Wait(3);

        Assert.StartsWith($"Fired: {expected}", Assert.Single(Notified), StringComparison.Ordinal);
        Assert.Equal(reason is not "", window.Covers(Incidents[0]));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, true)]
    public void Merge_OfAllButOneTransaction_ClosesTheLossIfThatIsSkipped(int skipped, bool isClosed)
    {
        var loss = new Loss(new("a"), new("b"), new TimelineId(3), new Lsn(0x5000)).Counted(7, isExact: true);

        var merged = loss.WithMerges([new("shop", default, Carried: 6, Held: 0, Exported: 7, Skipped: skipped)]);

        Assert.Equal(isClosed, merged.FindOutcome()?.Kind is LossEnding.Merged);
    }

    [Theory]
    [InlineData("a primary tl=3 lsn=0/4F00", true)]
    [InlineData(Old, false)]
    public void Gap_MayBeLeftOut_OnlyIfTheFormerPrimaryWasNotSeenAtTheFork(string last, bool mayBeClean)
    {
        FailOver(last);

        Assert.Equal(mayBeClean, SequenceGaps.FindForkOfSwitchover(_cluster.View, new("b")) is not null);
    }

    void FailOver(string last, string other = "c standby of=b")
    {
        Poll(last, "b standby lsn=0/5000", "c standby lsn=0/5000");
        Poll("a refused", Promoted, other, History);
        _cluster.Apply(
            _cluster.Ledger.Update(
                Incidents[^1].Key,
                loss => loss with { Branch = loss.Branch with { LowestSetting = CommitSetting.Remote } }
            )
        );
    }

    void Dismiss() => _cluster.Apply(_cluster.Ledger.Dismiss(Incidents[^1].Key, "Dismissed."));

    void Restart()
    {
        _cluster.Restart();
        Poll();
    }

    void Wait(int seconds)
    {
        _cluster.Now += TimeSpan.FromSeconds(seconds);
        Poll();
    }

    void Rescue(int commits)
    {
        var rescue = new Loss(new("host"), new("b"), new TimelineId(3), new Lsn(0x5000))
        {
            Readings =
            [
                TestReadings.Export(commits, reachesEnd: true) with
                {
                    Tables = [Orders],
                    Databases = [Orders.Database],
                },
            ],
        };
        _cluster.Apply(_cluster.Ledger.AddRescue(rescue, _cluster.View));
    }

    ClusterStep Poll(params string[] lines) => _cluster.Poll(lines);
}
