using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.RepairAction;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The decisions of automation over many polls, one a second.</summary>
public sealed class AutomationSequenceTests
{
    readonly Dictionary<RepairAction, EffectStatus> _endings = [];
    readonly List<RepairLogEntry> _log = [];
    RepairContext _context = Protect with
    {
        Incident = Incident,
        Options = new() { MaxLostTransactions = 2 },
    };
    RepairState _state = RepairState.Initial;
    DateTimeOffset _now = Noon;
    GapProgress? _gap = new();
    bool _hasIncidents = true;
    EquatableArray<Incidents.Incident> _losses;

    static SplitCluster Outage =>
        Both.With(Silent("a", ProbeFailure.Refused) with { LastKnown = Both.Members[0].LastKnown })
            .With(Standby("b", "a"));

    static SplitCluster Closed => Returned.With(Fenced(Returned.Members[0]));

    [Fact]
    public void Rejoin_StartsOnce_WhenAReceiverHasHadItsAnnouncementForTheVetoTime()
    {
        Assert.DoesNotContain(Rejoin, Poll(Closed, 100, isDelivered: false));
        Assert.DoesNotContain(Rejoin, Poll(Closed, 30));

        Assert.Equal([Rejoin], Poll(Closed, 1));
        Assert.Empty(Poll(Closed, 100));
        Assert.Single(_log, entry => entry.Action == "repair.announce");
    }

    [Fact]
    public void Rejoin_ThatCouldNotStart_IsTriedAgain()
    {
        _endings[Rejoin] = EffectStatus.Withheld;
        Assert.Contains(Rejoin, Poll(Closed, 60));

        Assert.Equal([Rejoin], Poll(Closed, 1));
    }

    [Fact]
    public void Rejoin_ThatFails_IsRepeatedAfterGrowingPauses_AndThenLeftToAPerson()
    {
        Assert.Contains(Rejoin, Poll(Closed, 60));

        foreach (var pause in (int[])[10, 30, 90, 270, 810])
        {
            _context = _context with { LastRun = new(Incident, _now, HasFailed: true) { GaveUpAt = _now } };
            Assert.Empty(Poll(Closed, pause - 1));
            Assert.Equal(AutomationState.Waiting, AutomationStatus.Of(_state, _context, Closed.View, null).State);
            Assert.Equal([Rejoin], Poll(Closed, 1));
        }
        _context = _context with { LastRun = new(Incident, _now, HasFailed: true) { GaveUpAt = _now } };

        Assert.Empty(Poll(Closed, 3000));
        Assert.Equal(AutomationState.Disarmed, AutomationStatus.Of(_state, _context, Closed.View, null).State);
        Assert.Single(_log, entry => entry.Action == "repair.announce");
        Assert.Single(_log, entry => entry.Action == "repair.decline");
    }

    [Fact]
    public void Rejoin_AfterAFailedExport_IsDeclined()
    {
        _endings[RepairAction.Export] = EffectStatus.Failed;

        Assert.Equal(
            [Confirm, RepairAction.Export, MoveSequences, RepairAction.Export, RepairAction.Export],
            Poll(Closed, 100)
        );
        Assert.Single(_log, entry => entry.Action == "repair.decline");
    }

    [Fact]
    public void Rejoin_BesideARunningPlan_DoesNotStart()
    {
        _context = _context with { Running = new(new("a"), IsAutomatic: true, IsVerifying: true) };

        Assert.DoesNotContain(Rejoin, Poll(Closed, 100));
    }

    [Fact]
    public void Loser_ThatAcceptsWritesAfterItsPlan_IsFencedAgain()
    {
        Assert.Contains(Rejoin, Poll(Closed, 60));

        Assert.Equal([UrgentFence], Poll(Returned, 1));
    }

    [Fact]
    public void Shadow_RecordsOneAction_WhichIsTakenWhenItEnds()
    {
        _context = _context with { Options = new() { IsShadow = true } };

        Assert.Empty(Poll(Returned, 100, isDelivered: false));
        Assert.Equal("repair.shadow", Assert.Single(_log).Action);

        _context = _context with { Options = new() };
        Assert.Equal([UrgentFence], Poll(Returned, 1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void NewLeader_FencesUnlessAFenceWasLifted_AndNeverRejoins(bool wasLifted)
    {
        _context = _context with { IsFollower = true };
        Assert.Empty(Poll(wasLifted ? Closed : Returned, 5));
        _context = _context with { IsFollower = false };

        Assert.Equal(wasLifted ? [] : [UrgentFence], Poll(Returned, 1));
        Assert.DoesNotContain(Rejoin, Poll(Closed, 100));
    }

    [Fact]
    public void Order_FencesAReturningPrimary_WithoutAutomation()
    {
        _context = _context with { Mode = RepairMode.Propose, Order = new(new("a"), new("b"), new(4), "operator") };

        Assert.Empty(Poll(Both.With(Silent("a")), 5));
        Assert.Equal([UrgentFence], Poll(Both, 1));
    }

    [Fact]
    public void Order_EndsWhenItsServerReturnsAsAStandby()
    {
        _context = _context with { Order = new(new("a"), new("b"), new(4), "operator") };

        Assert.Empty(Poll(Both.With(Standby("a", "b")), 1));
        Assert.Equal(_context.Order, Assert.Single(_log).EndedOrder);
    }

    [Theory]
    [InlineData(1000, 0, true)]
    [InlineData(1000, 60, false)]
    [InlineData(0, 0, false)]
    public void Gap_IsLeftOnceSoonAfterAPromotion(int gap, int secondsLater, bool isLeft)
    {
        _context = Protect with { Options = new() { SequenceGap = gap } };
        _now += TimeSpan.FromSeconds(secondsLater);
        var promoted = Both.With(Silent("a", ProbeFailure.Refused));

        Assert.Equal(isLeft, RepairStateMachine.HasWork(promoted.PolledAt(_now).View, _context.Options));
        Assert.Equal(isLeft ? [LeaveGap] : [], Poll(promoted, 20));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(-600, true)]
    public void Gap_AfterARestartOfTheService_IsLeftOnlyForAnotherPromotion(int secondsOfStoredOne, bool isLeftAgain)
    {
        _context = Protect with { Options = new() { SequenceGap = 1000 } };
        var promoted = Both.With(Silent("a", ProbeFailure.Refused));
        Assert.Equal([LeaveGap], Poll(promoted, 2));
        var stored = _log[^1].CompletedGap!;

        _state = RepairState.Initial;
        _context = _context with
        {
            Gaps = new(stored with { SeenAt = stored.SeenAt.AddSeconds(secondsOfStoredOne) }, []),
        };

        Assert.Equal(isLeftAgain ? [LeaveGap] : [], Poll(promoted, 20));
    }

    [Theory]
    [InlineData(0x5000, 120, true)]
    [InlineData(0x5000, 600, false)]
    [InlineData(0x4000, 120, false)]
    public void Gap_ThatARestartHasInterrupted_IsContinuedForTenMinutes(ulong plannedAt, int seconds, bool isContinued)
    {
        var primary = Both.Members[1];
        GapOrigin planned = new(primary.Id, primary.State!.StartedAt, new(plannedAt));
        _context = Protect with
        {
            Options = new() { SequenceGap = 1000 },
            Gaps = new(null, [planned]),
        };
        _now += TimeSpan.FromSeconds(seconds);

        Assert.Equal(isContinued ? [LeaveGap] : [], Poll(Both.With(Silent("a", ProbeFailure.Refused)), 20));
    }

    [Fact]
    public void Promotion_WhileNoPrimaryResponds_IsAwaitedAfterAnEntry_AndItsGapIsContinued()
    {
        _context = Protect with { Options = new() { SequenceGap = 1000 } };
        Assert.True(RepairStateMachine.HasWork(Outage.PolledAt(_now).View, _context.Options));

        Assert.Equal([AwaitPromotion], Poll(Outage, 1));
        Assert.Equal("repair.sequences", Assert.Single(_log).Action);
        // The polls may show the promotion later than the waiting session does.
        Assert.Empty(Poll(Outage, 5));
        Assert.Equal(("repair.sequences", "Its outcome."), (_log[^1].Action, _log[^1].Text));

        Assert.Equal([LeaveGap], Poll(Outage.With(Both.Members[1]), 1));
        Assert.Same(_gap, Assert.Single(_state.Pending).Gap);
    }

    [Fact]
    public void Promotion_IsNotAwaited_WithoutPermissionOrAGap_OrBesideAPrimary()
    {
        var allowed = Protect with { Options = new() { SequenceGap = 1000 } };
        RepairContext[] others = [Protect, allowed with { IsInMaintenance = true }, allowed with { IsFollower = true }];
        foreach (var context in others)
        {
            _context = context;
            Assert.Empty(Poll(Outage, 3));
        }

        _context = allowed;
        Assert.DoesNotContain(AwaitPromotion, Poll(Outage.With(Primary("a", 3, 0x5100)), 3));
    }

    [Fact]
    public void Gap_ThatFailsBriefly_IsContinuedUntilItIsLeft_WithoutANotification()
    {
        var promoted = PromoteWithFailingGap();
        Assert.Equal([LeaveGap, LeaveGap], Poll(promoted, 4));
        Assert.Same(_gap, Assert.Single(_state.Pending).Gap);

        Poll(promoted, 1);
        _endings.Clear();

        Assert.Equal([LeaveGap], Poll(promoted, 700));
        Assert.DoesNotContain(_log, entry => entry.Next is not null);
    }

    [Fact]
    public void Gap_ThatKeepsFailing_IsNotifiedOnce_AndTriedForTenMinutes()
    {
        var promoted = PromoteWithFailingGap();

        Poll(promoted, 40);
        Assert.Single(_log, entry => entry.Next is not null);
        Poll(promoted, 500);
        Assert.True(_state.RetriesGap(promoted.PolledAt(_now).View, _context.Options));
        Assert.NotEmpty(Poll(promoted, 60));

        Assert.Empty(Poll(promoted, 100));
        Assert.False(_state.RetriesGap(promoted.PolledAt(_now).View, _context.Options));
        Assert.Single(_log, entry => entry.Next is not null);
    }

    [Fact]
    public void Gap_ThatStaysMissing_IsNotifiedWithALateLoss_ButNotWithAnOldOne()
    {
        var promoted = PromoteWithFailingGap();
        _hasIncidents = false;
        _losses = [LossAt(_now.AddDays(-3))];
        Poll(promoted, 700);
        Assert.DoesNotContain(_log, entry => entry.Next is not null);

        _losses = [.. _losses, LossAt(_now)];
        Assert.True(_state.HasGapToNotify(promoted.PolledAt(_now).View, [], _losses));
        Poll(promoted, 10);

        Assert.Equal(_losses[1].Key, Assert.Single(_log, entry => entry.Next is not null).Alert);
    }

    [Fact]
    public void Gap_WhoseProgressIsUnknown_IsNotifiedInsteadOfRepeated()
    {
        _gap = null;

        Assert.Equal([LeaveGap], Poll(PromoteWithFailingGap(), 100));
        Assert.Single(_log, entry => entry.Next is not null);
    }

    [Theory]
    [InlineData(1, 40, 1, 1000)]
    [InlineData(1, 140, 1, 900)]
    [InlineData(1, 1040, 1, 0)]
    [InlineData(1, 5000, 1, 0)]
    [InlineData(1, long.MinValue, 1, 1000)]
    [InlineData(1, 1140, -5, 20)]
    [InlineData(2, 5000, 1, 1000)]
    public void Gap_ThatWasPlannedBefore_GetsOnlyItsMissingNumbers(long oid, long last, long increment, long missing)
    {
        var progress = new GapProgress([], new GapProgress().Ends.Add(("shop", 1), 1040));

        Assert.Equal(missing, progress.CountMissing(("shop", oid), last, increment, whole: 1000));
    }

    SplitCluster PromoteWithFailingGap()
    {
        _context = Protect with { Options = new() { SequenceGap = 1000 } };
        _endings[LeaveGap] = EffectStatus.Failed;
        _losses = [LossAt(_now)];
        return Both.With(Silent("a", ProbeFailure.Refused));
    }

    static Incidents.Incident LossAt(DateTimeOffset at) =>
        Both.Incidents[0] with
        {
            Key = $"loss/{at:O}",
            FiredAt = at,
            Loss = new(new("a"), new("b"), new(3), new(0x5000)),
        };

    /// <summary>Returns the effects that begin, except for holding a fence. Each ends before the next poll.</summary>
    List<RepairAction> Poll(SplitCluster cluster, int seconds, bool isDelivered = true)
    {
        List<RepairAction> begun = [];
        for (var second = 0; second < seconds; second++)
        {
            _now += TimeSpan.FromSeconds(1);
            var polled = cluster.PolledAt(_now);
            var incidents = _hasIncidents ? polled.Incidents : [];
            var inputs = new RepairInputs(polled.View, polled.Assessment, incidents, _context, _ => Actions)
            {
                Results =
                [
                    .. _state.Pending.Select(one => new EffectResult(
                        one,
                        _endings.GetValueOrDefault(one.Action, EffectStatus.Done),
                        one.Action is LeaveGap or AwaitPromotion ? "Its outcome." : ""
                    )
                    {
                        Gap = one.Action is LeaveGap or AwaitPromotion ? _gap : null,
                    }),
                ],
                Losses = _losses,
                IsAnnouncementDelivered = isDelivered,
            };
            (_state, var entries, var effects) = RepairStateMachine.Step(_state, inputs, _now);
            _log.AddRange(entries);
            begun.AddRange(effects.Select(one => one.Action).Where(action => action is not Hold));
        }
        return begun;
    }
}
