using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Failovers;

/// <summary>The incident of an abandoned branch, from the polls that find it to its end.</summary>
public sealed class LossTests
{
    const string Old = "a primary tl=3 lsn=0/5000";
    const string Ahead = "a primary tl=3 lsn=0/5200";
    const string Promoted = "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed";

    static readonly LostTable Orders = new("shop", "public.orders", 7, 0, 0);

    readonly PollingSequence _cluster = new("a,b,c");
    readonly List<string> _notified = [];
    PrimarySuccession _succession = PrimarySuccession.None;
    EquatableArray<Incident> _losses;

    public LossTests() => Poll(Old, "b standby of=a", "c standby of=a");

    Loss Newest => Assert.IsType<Loss>(_losses[^1].Loss);

    [Theory]
    [InlineData(Ahead, 3, "Fired: At least 512 bytes of the WAL of a is missing on b.")]
    [InlineData(Old, 30, "Fired: The last commits of a may be missing on b: the loss is unknown.")]
    public void Failover_WithoutProof_FiresOnceAfterItsDelay(string last, int seconds, string expected)
    {
        FailOver(last);
        Wait(seconds - 1);
        Assert.Empty(_notified);

        Wait(1);
        Assert.StartsWith("primacy rescue", IncidentStatus.Of(_losses[0]).Command, StringComparison.Ordinal);
        Poll("a standby of=b started=1s");

        Assert.Equal([expected], _notified);
        Assert.StartsWith("primacy dismiss", IncidentStatus.Of(_losses[0]).Command, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, "Fault. At least 512 bytes of the WAL of a is missing on b.")]
    [InlineData(true, "At least 512 bytes of the WAL of a is missing on b. Fault.")]
    public void Status_CriticalVerdict_StillShowsTheLoss(bool needsRejoin, string expected)
    {
        FailOver(Ahead);
        var code = needsRejoin ? VerdictCode.StandbyOnLosingBranch : VerdictCode.NoPrimary;

        var status = IncidentStatus.Of("orders", _losses[0].Verdict with { Code = code, Summary = "Fault." }, _losses);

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
    public void Failover_Synchronous_IsSilentIfNoOtherStandbyCanHaveConfirmed(
        string setting,
        string other,
        bool isSilent
    )
    {
        Poll($"{Old} {setting}");
        FailOver($"{Ahead} {setting}", other);
        Wait(30);

        Assert.Equal(isSilent, _notified is []);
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

        Assert.Null(Newest.WithShutdownAtFork().Outcome);
        Assert.NotNull((Newest with { Reached = new(0x4F88) }).WithShutdownAtFork().Outcome);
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
        Poll(Promoted);
        Wait(3);

        Assert.Single(_losses);
        Assert.Equal(["Fired: 7 transactions of a are missing on b."], _notified);
    }

    [Fact]
    public void ClosedLoss_ReturnsOnlyWithMoreCommits()
    {
        FailOver(Ahead);
        Rescue(7);
        Dismiss();

        Rescue(7);
        Assert.Single(_losses);
        Rescue(8);
        Assert.Equal((2, null), (_losses.Count, Newest.Outcome));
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
            Newest.WithMerges([new(database, _cluster.Now, carried, held, exported)]).Outcome is not null
        );
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void Split_AfterAFailover_LeavesOneQuietLossOfTheStoppedSide(string stopped)
    {
        FailOver(Old, "c refused");
        Poll($"{Ahead} started=1s");

        for (var i = 0; i < 20; i++)
            Assert.IsType<Detection.Absent>(Poll($"{stopped} refused").Assessment.Of(VerdictCode.OutdatedPrimary));

        Assert.Equal(stopped, Assert.Single(_losses, one => one.Phase is IncidentPhase.Firing).Loss?.Instance.Name);
        Assert.Empty(_notified);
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

        Poll("b standby of=a started=2s");

        Assert.Equal("b", Assert.Single(_losses, one => one.ResolvedAt is null).Loss?.Instance.Name);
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
        Poll($"{Promoted} started=2s");
        Wait(30);

        Assert.StartsWith("Fired: ", Assert.Single(_notified), StringComparison.Ordinal);
        Assert.Equal(("a", "b", new Lsn(0x5200)), (Newest.Instance.Name, Newest.Kept.Name, Newest.Reached));
    }

    [Theory]
    [InlineData(0x5200, false)]
    [InlineData(0x5300, true)]
    public void Branch_IsAbandonedAgain_IsANewLossOnlyIfItHasGrown(ulong reached, bool hasGrown)
    {
        FailOver(Ahead);
        var (first, again) = (Newest.WithCount(7, isExact: true), Newest with { Reached = new(reached) });
        Dismiss();

        Assert.Equal(hasGrown, LossTracker.Add(_losses, "orders", again, _cluster.Now) is not null);
        Assert.Equal(hasGrown, !first.With(again).IsExact);
    }

    [Theory]
    [InlineData("public.heartbeat", true)]
    [InlineData("other.public.*", true)]
    [InlineData("shop.public.*", false)]
    public void Split_CommitsAfterTheLastCount_AreNotifiedFromTheRecording(string bookkeeping, bool isNotified)
    {
        var side = new Loss(new("b"), new("a"), new TimelineId(4), new Lsn(0x5000))
        {
            Split = "split",
            IsQuiet = true,
            Commits = 0,
            Outcome = "No commit was counted.",
        };
        Apply(LossTracker.Add(_losses, "orders", side, _cluster.Now));
        Assert.True(LossTracker.AwaitsRecording(_losses, _losses[0], _cluster.Now));

        var exported = side.WithExport(new(null, "rows", 7, []), [Orders]);
        if (
            LossTracker.Reopen(exported, [Assert.IsType<Wal.TablePattern>(Wal.TablePattern.Parse(bookkeeping))]) is
            { } reopened
        )
            Apply(LossTracker.Add(_losses, "orders", reopened, _cluster.Now));
        Wait(3);

        Assert.Equal(isNotified ? ["Fired: At least 7 transactions of b are missing on a."] : [], _notified);
        Assert.NotEqual(isNotified, LossTracker.AwaitsRecording(_losses, _losses[0], _cluster.Now));
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData(0, true)]
    [InlineData(2, false)]
    public void Split_ResolvedWithoutAnAmount_ItsFirstCountIsNotified(int? counted, bool isNotified)
    {
        var side = new Loss(new("b"), new("a"), new TimelineId(4), new Lsn(0x5000))
        {
            Split = "split",
            IsQuiet = true,
            Commits = counted,
        };
        Apply(LossTracker.Add(_losses, "orders", side, _cluster.Now));

        foreach (var commits in (int[])[7, 8])
        {
            var exported = Newest.WithExport(new(null, "rows", commits, []), [Orders]);
            Apply(LossTracker.Update(_losses[0], exported, _cluster.Now, mayFire: false));
        }

        Assert.Equal(isNotified ? ["Fired: At least 7 transactions of b are missing on a."] : [], _notified);
    }

    /// <summary>A loss is stored before the poll that has found it is published.</summary>
    [Theory]
    [InlineData(Old)]
    [InlineData(Ahead)]
    public void View_FromBeforeTheFailover_NeitherClosesTheLossNorForgetsItsCopy(string earlier)
    {
        var before = Poll(earlier).View;
        _cluster.Now += TimeSpan.FromMilliseconds(200);
        FailOver(Ahead);

        Assert.Equal(Newest, Newest.WithView(before, new("a"), _losses[0].Since));
    }

    void FailOver(string last, string other = "c standby of=b")
    {
        Poll(last, "b standby lsn=0/5000", "c standby lsn=0/5000");
        Poll("a refused", Promoted, other);
    }

    void Dismiss() =>
        Apply(LossTracker.Update(_losses[^1], Newest with { Outcome = "Dismissed." }, _cluster.Now, mayFire: false));

    void Restart()
    {
        _succession = PrimarySuccession.From(_cluster.State);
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
            Commits = commits,
            IsExact = true,
            Tables = [Orders],
            Databases = [Orders.Database],
        };
        if (AbandonedBranches.OfRescue(rescue, _losses, Poll().View) is { } loss)
            Apply(LossTracker.Add(_losses, "orders", loss, _cluster.Now));
    }

    ClusterStep Poll(params string[] lines)
    {
        var step = _cluster.Look(lines);
        _succession = _succession.After(step).Next;
        var found = step
            .Events.SelectMany(one => AbandonedBranches.OfSplit(one.Incident))
            .Concat(_succession.Abandoned);
        foreach (var loss in found)
            Apply(LossTracker.Add(_losses, "orders", loss, step.View.At));
        foreach (var incident in step.State.Incidents.Any(one => one.IsFiringSplit) ? [] : _losses)
        {
            var loss = Assert
                .IsType<Loss>(incident.Loss)
                .WithView(step.View, _succession.Primary?.Instance, incident.Since);
            Apply(LossTracker.Update(incident, loss, step.View.At, mayFire: true));
        }
        return step;
    }

    void Apply(LossChange? change)
    {
        if (change is null)
            return;
        _losses = [.. _losses.Where(one => one.Key != change.Incident.Key), change.Incident];
        if (change.Event is { IsNotified: true })
            _notified.Add($"{change.Kind}: {IncidentStatus.Of(change.Incident).Headline}");
    }
}
