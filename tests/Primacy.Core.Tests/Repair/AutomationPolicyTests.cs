using Primacy.Topology;
using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The conditions of automatic repairs, each violated alone.</summary>
public sealed class AutomationPolicyTests
{
    static readonly ActionAvailability Yes = new ActionAvailability.Possible("Does it.", "");
    static readonly AvailableFence Sql = new("sql", FenceEffect.BlocksWrites, Yes);
    static readonly AvailableFence Stop = new("command", FenceEffect.EndsServer, Yes);
    static readonly AvailableFence Pod = new("pod", FenceEffect.RestartsServer, Yes);
    static readonly AvailableActions All = new(Yes, [Sql, Stop, Pod]) { Rejoins = [new("command", null, Yes)] };
    static readonly SplitCluster Idle = new();

    /// <summary>A fence by SQL alone has not closed a, so that automation needs a plan.</summary>
    static readonly RepairContext Armed = ProtectedSplits.Protect with
    {
        Incident = Incident,
        Memory = new() { BeyondSql = [RepairCaseFinder.Target(Idle.View, Idle.Members[0])!] },
    };

    static readonly SplitCluster Used = Idle.With(Primary("a", 3, 0x5040)) with
    {
        Comparisons = [Forked("a", "b", 0x5000, 2, 0x40)],
    };
    static readonly ManagerReport Quorum = Report("Patroni", "etcd", ("b", ServerRole.Primary, "leader")) with
    {
        HasQuorum = true,
        CanHaveQuorum = true,
    };

    [Fact]
    public void Decide_NothingLost_GoesAsFarAsActionsAllow()
    {
        Assert.Equal("fence sql, fence command, rejoin command", Outcome(Idle));
        Assert.Equal(0, Decide(Idle).Plan!.LossLimit);
        Assert.Equal("fence sql", Outcome(Idle, actions: All with { Rejoins = [] }));
        Assert.Equal("fence sql, rejoin command", Outcome(Idle, actions: All with { Fences = [Sql, Pod] }));
        Assert.Equal(
            "fence sql, fence pod, rejoin pod",
            Outcome(Idle, actions: All with { Rejoins = [new("pod", "pod", Yes)] })
        );
        Assert.Equal(
            "Primacy has no way to stop a.",
            Outcome(Idle, actions: All with { Fences = [Pod], Rejoins = [] })
        );
    }

    [Fact]
    public void Decide_LoserIsCutOff_DoesNotDelayItsFence()
    {
        var cutOff = All with { Rejoins = [new("pod", "pod", Yes) { WaitReason = "It is cut off." }] };

        Assert.Equal("fence sql, fence pod, rejoin pod", Outcome(Idle, actions: cutOff));
    }

    [Fact]
    public void Decide_ClientsWroteOnLoser_NeedsQuorumAndLimit()
    {
        var elected = Used with { Claims = [Quorum] };
        var fenced = elected.With(ProtectedSplits.Fenced(elected.View[new("a")]!));
        var generous = Armed with { Options = new() { MaxLostTransactions = 2 } };
        var withoutCopy = All with { Rejoins = [new("patroni", "sql", Yes) { IsLosslessOnly = true }] };

        Assert.Equal(
            "No HA manager with a quorum decides, and a may hold client transactions.",
            Outcome(Used, generous)
        );
        Assert.Equal("fence sql", Outcome(elected));
        // The rows can only be saved while the server runs, so its rejoin waits until it is fenced.
        Assert.Equal("fence sql", Outcome(elected, generous));
        Assert.True(Decide(fenced, generous).Plan is { Rejoins: true, LossLimit: 2 });
        Assert.Equal("Client transactions on a: 2, but 'maxLostTransactions' is 0.", Outcome(fenced));
        Assert.Null(Decide(fenced, generous, withoutCopy).Plan);
        Assert.Equal(0, Decide(Idle, generous, withoutCopy).Plan!.LossLimit);
        Assert.Equal(
            "The transactions of a are not counted.",
            Outcome(elected with { Comparisons = [Used.Comparisons[0] with { At = Noon.AddSeconds(-16) }] }, generous)
        );
    }

    [Fact]
    public void Decide_WeakEvidence_Declines()
    {
        Assert.Equal("c follows a, which is not b, the primary to keep.", Outcome(Idle.With(Standby("c", "a", 3))));
        Assert.Equal(
            "There may be more than two primaries.",
            Outcome(Idle.With(Silent("d") with { LastKnown = Primary("d", 2, 1).LastKnown }) with { Claims = [Quorum] })
        );
        Assert.Equal("Patroni (etcd) is paused.", Outcome(Idle with { Claims = [Quorum with { IsPaused = true }] }));
        Assert.Equal(
            "Patroni (etcd) does not respond, and may support the other primary.",
            Outcome(Idle with { Claims = [Quorum with { Error = "is down" }] })
        );
    }

    [Fact]
    public void Decide_AdverseCircumstances_Declines()
    {
        var earlier = new AutomaticRun("other", Noon.AddHours(-1), HasFailed: false);
        (RepairContext Context, string Start)[] cases =
        [
            (Armed with { Mode = RepairMode.Propose }, "Automatic repair is not configured"),
            (Armed with { VetoedBy = "anna" }, "anna vetoed"),
            (Armed with { IsFollower = true }, "This replica is not the leader"),
            (Armed with { IsInMaintenance = true }, "A maintenance window"),
            (Armed with { IsMuted = true }, "The incident is acknowledged"),
            (Armed with { OtherCluster = "stock" }, "stock is split"),
            (Armed with { LastRun = earlier with { HasFailed = true } }, "A step of the last"),
            (Armed with { LastRun = earlier with { Incident = Incident } }, "An automatic repair was already"),
            (
                Armed with
                {
                    LastRun = earlier with
                    {
                        StartedAt = Noon.AddMinutes(-57),
                        EarlierRepairs = [Noon.AddMinutes(-59), Noon.AddMinutes(-58)],
                    },
                },
                "After its last repair, automation is blocked until 12:03:00"
            ),
        ];

        Assert.All(cases, one => Assert.StartsWith(one.Start, Outcome(Idle, one.Context), StringComparison.Ordinal));
        Assert.NotNull(Decide(Idle, Armed with { LastRun = earlier }).Plan);
    }

    /// <summary>
    /// Each letter is a poll: p has a plan, d has it after the delivery of the announcement, n has none. The result has
    /// A for an announcement and S for a plan that is due after a veto time of 3 s.
    /// </summary>
    [Theory]
    [InlineData("ppppdddd", 1, "...A...S")]
    [InlineData("pppppppppp", 1, "...A......")]
    [InlineData("pppnpppp", 1, ".......A")]
    [InlineData("ppppdddndddd", 1, "...A.......S")]
    [InlineData("ppppdnnnnppppdddd", 1, "...A....A...A...S")]
    [InlineData("pppddd", 3600, "..A..S")]
    [InlineData("pppppp", -5, "......")]
    public void Countdown_NeedsSteadyDecisionAndVetoTime(string polls, int secondsApart, string expected)
    {
        var (countdown, events) = (new AutomationCountdown(), "");
        foreach (var (index, poll) in polls.Index())
        {
            countdown = countdown.Next(
                Decide(poll == 'n' ? Used : Idle),
                Noon.AddSeconds(index * secondsApart),
                poll == 'd'
            );
            events +=
                countdown.FindDue(TimeSpan.FromSeconds(3)) is not null ? 'S'
                : countdown.NeedsAnnouncement ? 'A'
                : '.';
            if (countdown.NeedsAnnouncement)
                countdown = countdown.AfterAnnouncement();
        }
        Assert.Equal(expected, events);
    }

    [Fact]
    public void Plan_FenceLeaks_OnlyStopsTheServer()
    {
        var found = Used.Case();

        var result = Planner.Plan(
            found with
            {
                LoserSide = found.LoserSide with { IsFenced = true, IsLeaking = true },
            },
            All
        );

        var step = Assert.Single(((PlanResult.Ready)result).Plan.Steps, one => one.Method is not null);
        Assert.Equal(("fence", "command"), (step.Slug, step.Method));
    }

    [Fact]
    public void BeforeRejoin_ServersOrQuorumChanged_Objects()
    {
        var plan = Decide(Idle).Plan!;
        var reversed = Quorum with { Members = [Quorum.Members[0] with { Name = "a" }] };

        Assert.Null(PlanValidator.BeforeRejoin(plan, Idle.With(Silent("a")).View));
        Assert.Equal(
            "b does not respond as the primary on timeline 4.",
            PlanValidator.BeforeRejoin(plan, Idle.With(Primary("b", 5, 0x5100)).View)
        );
        Assert.Equal(
            "Patroni (etcd) names a as the primary, with a quorum.",
            PlanValidator.BeforeRejoin(plan, (Idle with { Claims = [reversed] }).View)
        );
        Assert.Equal(2, PlanValidator.CountLoss(plan.Case, Used.View, new(0x5040))?.Commits);
        Assert.Null(PlanValidator.CountLoss(plan.Case, Used.View, new(0x5041)));
    }

    static AutomationDecision Decide(
        SplitCluster cluster,
        RepairContext? context = null,
        AvailableActions? actions = null
    ) =>
        new AutomationPolicy(
            context ?? Armed,
            cluster.View,
            cluster.Assessment,
            cluster.Incidents,
            _ => actions ?? All
        ).Decide();

    static string Outcome(SplitCluster cluster, RepairContext? context = null, AvailableActions? actions = null) =>
        Decide(cluster, context, actions) switch
        {
            { Plan: { } plan } => string.Join(
                ", ",
                plan.Steps.Where(step => step.Method is not null).Select(step => $"{step.Slug} {step.Method}")
            ),
            var declined => string.Join(" ", declined.Objections.Select(one => one.Reason)),
        };
}
