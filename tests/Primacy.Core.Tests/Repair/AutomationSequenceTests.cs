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
        _endings[Export] = EffectStatus.Failed;

        Assert.Equal([Confirm, Export, MoveSequences, Export, Export], Poll(Closed, 100));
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

    /// <summary>Returns the effects that begin, except for holding a fence. Each ends before the next poll.</summary>
    List<RepairAction> Poll(SplitCluster cluster, int seconds, bool isDelivered = true)
    {
        List<RepairAction> begun = [];
        for (var second = 0; second < seconds; second++)
        {
            _now += TimeSpan.FromSeconds(1);
            var polled = cluster.PolledAt(_now);
            var inputs = new RepairInputs(polled.View, polled.Assessment, polled.Incidents, _context, _ => Actions)
            {
                Results =
                [
                    .. _state.Pending.Select(one => new EffectResult(
                        one,
                        _endings.GetValueOrDefault(one.Action, EffectStatus.Done)
                    )),
                ],
                IsAnnouncementDelivered = isDelivered,
            };
            (_state, var entries, var effects) = RepairStateMachine.Step(_state, inputs, _now);
            _log.AddRange(entries);
            begun.AddRange(effects.Select(one => one.Action).Where(action => action is not Hold));
        }
        return begun;
    }
}
