using Primacy.Topology;
using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>Plans for members that are pods, and take their role from their partners.</summary>
public sealed class LosingPodsTests
{
    static readonly ActionAvailability Yes = new ActionAvailability.Possible("Does it.", "");
    static readonly ActionAvailability No = new ActionAvailability.Impossible("It may not delete.", "Allow it.");

    /// <summary>b is to be kept, but c follows a, and its copy of repmgr's table and pgpool name a.</summary>
    static readonly SplitCluster Sided = new SplitCluster
    {
        InPods = true,
        Claims =
        [
            Report("repmgr", "c", ("a", ServerRole.Primary, "active")),
            Report("pgpool", "pool:5432", ("a", ServerRole.Primary, "up")) with
            {
                IsRouter = true,
            },
        ],
    }.With(Standby("c", "a", 3));

    [Fact]
    public void Follower_IsReplacedWithTheLoser_AndHasToStreamAtTheEnd()
    {
        var plan = Plan(Sided, Actions(Yes));

        Assert.Equal(["c"], Names(plan));
        Assert.Empty(plan.Case.Warnings);
        Assert.Contains(plan.Loss, line => line.StartsWith("c does not stream from b", StringComparison.Ordinal));
        Assert.Empty(PlanValidator.BeforeFence(plan, Sided.View, Sided.Assessment, Sided.Incidents));
        var half = Sided.With(Standby("a", "b"), Silent("c"));
        Assert.Contains("c does not stream.", PlanValidator.Missing(plan, half.View, half.Assessment));
    }

    [Theory]
    [InlineData("b", 4, false)]
    [InlineData("b", 3, true)]
    [InlineData("gone", 4, true)]
    [InlineData("gone", 2, false)]
    public void Standby_IsReplacedIfItIsStuckOnTheTimelineOfASide(string upstream, uint timeline, bool isReplaced) =>
        Assert.Equal(isReplaced, Sided.With(Standby("c", upstream, timeline)).Case("b").Pods!.Contains(new("c")));

    [Theory]
    [InlineData(true, 5, 3, true)]
    [InlineData(true, 5, 2, false)]
    [InlineData(true, 600, 3, false)]
    [InlineData(false, 5, 3, false)]
    public void Standby_ThatDoesNotAnswer_IsReplacedOnlyWhileItRestarts(
        bool isDown,
        int seconds,
        uint timeline,
        bool isReplaced
    )
    {
        var lastKnown = Standby("c", "a", timeline).LastKnown! with { SeenAt = Noon.AddSeconds(-seconds) };
        var silent = Silent("c", isDown ? ProbeFailure.Refused : ProbeFailure.TimedOut) with { LastKnown = lastKnown };

        Assert.Equal(isReplaced, Sided.With(silent).Case("b").Pods!.Contains(new("c")));
    }

    [Fact]
    public void Standby_ThatWasDownAlready_HasToStreamOnlyIfItAnswersAgain()
    {
        var down = Silent("c", ProbeFailure.Refused) with
        {
            LastKnown = Standby("c", "a", 3).LastKnown! with { SeenAt = Noon.AddSeconds(-5) },
        };
        var split = Sided.With(down);
        var plan = PlanValidator.WithCurrentPods(Plan(Sided, Actions(Yes)), split.View, split.Assessment);
        var (without, stuck) = (split.With(Standby("a", "b")), split.With(Standby("a", "b"), Standby("c", "gone")));

        Assert.Equal(["c"], Names(plan));
        Assert.DoesNotContain(PlanValidator.Missing(plan, without.View, without.Assessment), IsAboutIt);
        Assert.Contains(PlanValidator.Missing(plan, stuck.View, stuck.Assessment), IsAboutIt);

        static bool IsAboutIt(string line) => line.StartsWith("c does not stream", StringComparison.Ordinal);
    }

    [Fact]
    public void Standby_ThatStreamedFromTheKeptPrimaryUntilItStopped_IsNotReplaced()
    {
        var lastKnown = Standby("c", "b").LastKnown! with { IsStreaming = true, FollowedPrimary = new("b") };

        var cluster = Sided.With(Silent("c", ProbeFailure.Refused) with { LastKnown = lastKnown });

        Assert.Empty(cluster.Case("b").Pods!.Members);
    }

    [Fact]
    public void Standby_ConnectedToTheKeptPrimaryWithoutReceiving_IsReplaced()
    {
        var standby = Standby("c", "b", 4);
        var awaited = new AwaitedWal(new(0x5000), Noon.AddSeconds(-20));

        var cluster = Sided.With(standby with { LastKnown = standby.LastKnown! with { Awaits = awaited } });

        Assert.True(cluster.Case("b").Pods!.Contains(new("c")));
    }

    [Fact]
    public void Standby_ThatChangesSidesAfterTheApproval_KeepsTheHashAndIsReplaced()
    {
        var alone = Plan(Sided.With(Standby("c", "b")) with { Claims = [] }, Actions(Yes));

        Assert.Empty(Names(alone));
        Assert.Equal(Plan(Sided, Actions(Yes)).Basis, alone.Basis);
        Assert.Equal(["c"], Names(PlanValidator.WithCurrentPods(alone, Sided.View, Sided.Assessment)));
    }

    [Fact]
    public void Standby_ThatJoinsTheKeptPrimaryDuringThePlan_DoesNotStopItWithItsOldTable()
    {
        var plan = Plan(Sided, Actions(Yes));

        var joined = Sided.With(Standby("c", "b"));

        Assert.Empty(PlanValidator.BeforeFence(plan, joined.View, joined.Assessment, joined.Incidents));
        Assert.Empty(Names(PlanValidator.WithCurrentPods(plan, joined.View, joined.Assessment)));
    }

    [Theory]
    [InlineData(nameof(ProbeFailure.Refused), false)]
    [InlineData(nameof(ProbeFailure.StartingUp), false)]
    [InlineData(nameof(ProbeFailure.TimedOut), true)]
    public void Standby_ThatStopsAnsweringDuringThePlan_StopsItOnlyIfItMayStillRun(string failure, bool isStopped)
    {
        var plan = Plan(Sided, Actions(Yes));

        var away = Sided.With(Silent("c", Enum.Parse<ProbeFailure>(failure)));

        Assert.Equal(isStopped, PlanValidator.BeforeFence(plan, away.View, away.Assessment, away.Incidents).Count > 0);
    }

    [Theory]
    [InlineData(0, 0, "a", "c")]
    [InlineData(0, 1, "c", "a")]
    [InlineData(1, 1, "a", null)]
    public void ThirdPrimary_IsReplacedOnlyWithoutClientWork(int onA, int onC, string loser, string? replaced)
    {
        var three = (Sided with { Claims = [] }).With(Primary("a", 3, 0x5040), Primary("c", 3, 0x5040)) with
        {
            Comparisons = [Forked("a", "b", 0x5000, onA, 0x40), Forked("c", "b", 0x5000, onC, 0x40)],
        };

        var plan = Plan(three, Actions(Yes), "b");

        Assert.Equal((loser, replaced), (plan.Case.Loser.Instance.Name, Names(plan).SingleOrDefault()));
        Assert.Equal(
            replaced is null,
            plan.RemainingWork.Any(line => line.Contains("another plan", StringComparison.Ordinal))
        );
        var none = plan with { Case = plan.Case with { Pods = new([], []) } };
        Assert.Empty(Names(PlanValidator.WithCurrentPods(none, three.View, three.Assessment)));
    }

    [Fact]
    public void Dissent_WithoutPermissionToDelete_IsRefusedOrOverruled()
    {
        var refused = Assert.IsType<PlanResult.Refused>(Planner.Plan(Sided.Case(), Actions(No)));
        var overruled = Plan(Sided, Actions(No), "b");

        Assert.Equal(3, refused.Refusals.Count);
        Assert.All(
            refused.Refusals,
            one => Assert.Equal(("partners-disagree", "It may not delete. Allow it."), (one.Slug, one.Remedy))
        );
        Assert.Equal((null, 3), (overruled.Case.Pods, overruled.Case.Warnings.Count));
        Assert.Contains(
            MemberRepairReadiness.Judge(Actions(No), RepairMode.Protect),
            one => one is { Name: "rejoin", Detail: "It may not delete. Allow it." }
        );
    }

    [Fact]
    public void Deletion_ThatHasFailed_IsLeftOutAndExplained()
    {
        var plan = Plan(Sided, Actions(Yes).WithoutRestart(new("It has returned.", "Do it by hand.")), "b");

        Assert.DoesNotContain(plan.Steps, step => step.Method is "pod");
        Assert.Contains("It has returned. Do it by hand.", plan.RemainingWork);
    }

    [Theory]
    [InlineData("nothing", true)]
    [InlineData("not restarted", false)]
    [InlineData("fence", false)]
    [InlineData("keep", false)]
    [InlineData("timeline", false)]
    [InlineData("incident", false)]
    [InlineData("warning", false)]
    public void Approval_LoserReturnsBehindItsFence_CoversTheNextPlanUnlessMoreHasChanged(string change, bool isCovered)
    {
        var approved = Plan(Sided, Actions(Yes));
        var before = approved.Case;
        var returned = before with
        {
            Loser = before.Loser with { StartedAt = Noon.AddMinutes(1) },
            LoserSide = before.LoserSide with { IsFenced = true },
        };

        var next = change switch
        {
            "not restarted" => returned with { Loser = before.Loser },
            "fence" => returned with { LoserSide = before.LoserSide },
            "keep" => returned with { Keep = before.Keep with { StartedAt = Noon.AddMinutes(1) } },
            "timeline" => returned with { Loser = returned.Loser with { Timeline = new(9) } },
            "incident" => returned with { Incident = "another" },
            "warning" => returned with { Warnings = ["d follows a."] },
            _ => returned,
        };

        Assert.Equal(isCovered, PlanRetry.IsCoveredBy(approved, approved with { Case = next }));
    }

    [Theory]
    [InlineData(true, false, true, true)]
    [InlineData(true, true, false, true)]
    [InlineData(true, true, true, false)]
    [InlineData(false, false, false, false)]
    public void Deletion_NeedsTheNetwork_UnlessAReadyLoserEndangersTheKeptPod(
        bool inPods,
        bool hasProbes,
        bool isReady,
        bool needs
    )
    {
        var options = hasProbes ? RepairOptions.Default.WithSplitTolerance(TimeSpan.FromSeconds(50)) : new();

        Assert.Equal(needs, PartitionWait.NeedsNetwork(new() { InPods = inPods }, options, isReady));
    }

    /// <summary>The actions in pods, with the availability of their deletion.</summary>
    internal static AvailableActions Actions(ActionAvailability deletion) =>
        new(Yes, [new("sql", FenceEffect.BlocksWrites, Yes), new("pod", FenceEffect.RestartsServer, deletion)])
        {
            Rejoins = [new("pod", "pod", Yes) { ReplacesPods = true }],
        };

    static RepairPlan Plan(SplitCluster cluster, AvailableActions actions, string? keep = null) =>
        Assert.IsType<PlanResult.Ready>(Planner.Plan(cluster.Case(keep), actions)).Plan;

    static IEnumerable<string> Names(RepairPlan plan) => plan.Case.Pods!.Members.Select(one => one.Instance.Name);
}
