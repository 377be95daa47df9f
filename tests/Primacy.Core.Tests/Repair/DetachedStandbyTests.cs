using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The attachment of the standby c, which pgpool has detached. b is the primary.</summary>
public sealed class DetachedStandbyTests
{
    internal static readonly ManagerReport Detaching = Pgpool with
    {
        CanBeMoved = true,
        Members =
        [
            new("b", null, null, ServerRole.Primary, "up"),
            new("c", null, null, null, "down") { AttachCommand = "pcp_attach_node -n 1" },
        ],
    };

    static readonly SplitCluster Detached = new()
    {
        Members = [Established(Primary("b", 4, 0x5100)), Standby("c", "b")],
        Comparisons = [],
        Claims = [Detaching],
    };

    [Fact]
    public void Standby_IsDetachedAgainAndAgain_IsAttachedOnceIn15Minutes() =>
        Assert.Equal([20, 921], FindAttachments(Detached, Protect, seconds: 1000));

    [Fact]
    public void Attachment_Fails_IsRepeatedAtGrowingIntervals() =>
        Assert.Equal([20, 26, 37, 58, 99], FindAttachments(Detached, Protect, 100, EffectStatus.Failed));

    [Fact]
    public void Attachment_IsRepeated_IsWrittenDownEachTime()
    {
        var effect = Assert.Single(Step(Step(RepairState.Initial, Detached, 0).State, Detached, 20).Effects);

        Assert.NotNull(RepairMessages.Intent(effect, new(effect, EffectStatus.Failed)));
    }

    [Fact]
    public void Standby_WhileAutomationMayNotAct_StaysDetached() =>
        Assert.All(
            [
                Protect with
                {
                    Mode = RepairMode.Propose,
                },
                Protect with
                {
                    IsInMaintenance = true,
                },
                Protect with
                {
                    IsFollower = true,
                },
                Protect with
                {
                    Options = Protect.Options with { IsShadow = true },
                },
                Protect with
                {
                    Incident = Incident,
                },
                Protect with
                {
                    Running = new(new("c"), true, true),
                },
            ],
            context => Assert.Empty(FindAttachments(Detached, context))
        );

    [Fact]
    public void Standby_IsNotKnownToServeCurrentRows_StaysDetached()
    {
        var standby = Detached.Members[1];

        Assert.All(
            [
                Detached.With(Change(standby, state => state with { Upstream = null, HasArchive = true })),
                Detached.With(Change(standby, state => state with { IsReplayPaused = true })),
                Detached.With(Change(standby, state => state with { Setup = new() { IsDelayed = true } })),
                Detached.With(Standby("c", "elsewhere")),
                Detached.With(Standby("c", "b", timeline: 3)),
                Detached.With(Silent("c")),
                Detached.With(Primary("a", 3, 0x5000)),
                Detached with
                {
                    Claims = [Detaching with { CanBeMoved = false }],
                },
                Detached with
                {
                    Claims = [Detaching with { Members = [Detaching.Members[1]] }],
                },
            ],
            cluster => Assert.Empty(FindAttachments(cluster, Protect))
        );
    }

    [Fact]
    public void Pod_IsAttachedOnlyIfItIsReady()
    {
        var inPods = Protect with { Managers = Protect.Managers with { InPods = true } };

        Assert.Empty(FindAttachments(Detached, inPods));
        Assert.Equal([20], FindAttachments(Detached, inPods with { Pods = new([], [new(new("c"), Noon)]) }));
    }

    [Fact]
    public void Attachment_StandbyIsPromotedMeanwhile_IsStopped()
    {
        var effect = Assert.Single(Step(Step(RepairState.Initial, Detached, 0).State, Detached, 20).Effects);

        Assert.Null(RepairGate.Recheck(effect, Protect, Detached.View));
        Assert.NotNull(RepairGate.Recheck(effect, Protect, Detached.With(Primary("c", 5, 0x5200)).View));
        Assert.NotNull(RepairGate.Recheck(effect, Protect, Detached.With(Standby("c", "elsewhere")).View));
    }

    [Fact]
    public void Standby_IsAttachedByOthers_GetsTheWholeDelayNextTime()
    {
        var attached = Detached with { Claims = [Detaching with { Members = [Detaching.Members[0]] }] };
        var state = Step(RepairState.Initial, Detached, 0).State;
        Assert.True(state.FollowsDetachedStandby(attached.View, RepairMode.Protect));

        state = Step(state, attached, 10).State;

        Assert.False(state.FollowsDetachedStandby(attached.View, RepairMode.Protect));
        Assert.True(state.FollowsDetachedStandby(Detached.View, RepairMode.Protect));
        Assert.Empty(Step(state, Detached, 30).Effects);
    }

    [Fact]
    public void Standby_MissesAProbe_IsAttachedAfterTheNextOne()
    {
        var state = Step(RepairState.Initial, Detached, 0).State;

        var missed = Step(state, Detached.With(Silent("c")), 20);

        Assert.Empty(missed.Effects);
        Assert.Single(Step(missed.State, Detached, 21).Effects);
    }

    /// <summary>Returns the seconds at which an attachment begins. Each one ends a second later.</summary>
    static List<int> FindAttachments(
        SplitCluster cluster,
        RepairContext context,
        int seconds = 30,
        EffectStatus status = EffectStatus.Done
    )
    {
        var (step, found) = (new RepairStep(RepairState.Initial, [], []), new List<int>());
        for (var second = 0; second < seconds; second++)
        {
            step = Step(
                step.State,
                cluster,
                second,
                context,
                [.. step.Effects.Select(one => new EffectResult(one, status))]
            );
            if (step.Effects.Any(one => one.Action is RepairAction.AttachStandby))
                found.Add(second);
        }
        return found;
    }

    internal static RepairStep Step(
        RepairState state,
        SplitCluster cluster,
        int second,
        RepairContext? context = null,
        EquatableArray<EffectResult> results = default
    )
    {
        var poll = cluster.PolledAt(Noon.AddSeconds(second));
        RepairInputs inputs = new(poll.View, poll.Assessment, [], context ?? Protect, _ => Actions)
        {
            Results = results,
        };
        return RepairStateMachine.Step(state, inputs, poll.View.At);
    }
}
