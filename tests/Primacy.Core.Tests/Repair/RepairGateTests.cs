using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.RepairAction;
using static Primacy.Repair.RepairAuthority;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The check directly before a change, when the circumstances may differ from those of the decision.</summary>
public sealed class RepairGateTests
{
    static SplitCluster Closed => Returned.With(Fenced(Returned.Members[0]));

    [Theory]
    [InlineData(ObjectionCodes.Shadow)]
    [InlineData(ObjectionCodes.Vetoed)]
    [InlineData(ObjectionCodes.Maintenance)]
    [InlineData(ObjectionCodes.NotConfigured)]
    [InlineData(ObjectionCodes.NotAllowed)]
    public void InstructionOfAnOperator_StopsAutomation_ButNoApprovedFence(string code)
    {
        var context = code switch
        {
            ObjectionCodes.Shadow => Protect with { Options = new() { IsShadow = true } },
            ObjectionCodes.Vetoed => Protect with { VetoedBy = "operator" },
            ObjectionCodes.Maintenance => Protect with { IsInMaintenance = true },
            ObjectionCodes.NotConfigured => Protect with { Mode = RepairMode.Propose },
            _ => Protect with { Approved = new("operator", new("b")) },
        };

        Assert.Equal(code, Recheck(Effect(UrgentFence, Automation), context, Returned));
        Assert.Null(Recheck(Effect(UrgentFence, Approval), context, Returned));
    }

    [Fact]
    public void OutdatedView_OnlyLetsAPersonLiftAFence()
    {
        var blind = Protect with { IsViewOutdated = true };

        Assert.Equal(ObjectionCodes.Checking, Recheck(Effect(Fence, Approval), blind, Returned));
        Assert.Null(Recheck(Effect(Lift, Approval) with { IsRequested = true }, blind, Closed));
    }

    [Fact]
    public void Fence_IsNotSetOnceTheOtherPrimaryIsSilent() =>
        Assert.Equal("last-primary", Recheck(Effect(Fence, Approval), Protect, Returned.With(Silent("b"))));

    [Fact]
    public void Fence_IsNotLiftedOnceItsReasonHasEnded() =>
        Assert.Equal(ObjectionCodes.Checking, Recheck(Effect(Lift, Automation), Protect, Closed));

    [Fact]
    public void Fence_IsKeptUpWithoutAutomaticRepair() =>
        Assert.Null(Recheck(Effect(Hold, Automation), Protect with { Mode = RepairMode.Propose }, Closed));

    [Fact]
    public void WithdrawnOrder_StopsItsFence()
    {
        var fence = Effect(UrgentFence, RepairAuthority.StandingOrder);

        Assert.Null(Recheck(fence, Protect with { Order = new(new("a"), new("b"), new(4), "operator") }, Returned));
        Assert.Equal(ObjectionCodes.NotAllowed, Recheck(fence, Protect, Returned));
    }

    [Fact]
    public void CommitsOverTheLimitSinceThePlan_DoNotStopItsFence()
    {
        var plan = RepairEffect.Of(PlannerTests.Plan(new SplitCluster().Case()), stops: false);

        Assert.Null(Recheck(plan, Protect with { Options = new() { MaxLostTransactions = 1 } }, Both));
    }

    [Fact]
    public void ManagerThatHasNotReportedYet_IsAwaited() =>
        Assert.Equal(
            ObjectionCodes.Checking,
            Outcome(Returned, Protect with { Managers = new(true, HaManagers.Patroni, 1) })
        );

    static RepairEffect Effect(RepairAction action, RepairAuthority authority) =>
        new(action, authority, Returned.Case().Loser, Returned.Case().Keep);

    static string? Recheck(RepairEffect effect, RepairContext context, SplitCluster cluster) =>
        RepairGate.Recheck(effect, context, cluster.View)?.Code;
}
