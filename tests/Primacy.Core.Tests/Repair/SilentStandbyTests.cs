using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The detachment of the silent standby c, for which pgpool waits. b is the primary.</summary>
public sealed class SilentStandbyTests
{
    static readonly ManagerReport Hanging = Pgpool with { CanBeMoved = true, Error = "hangs", Members = [] };

    static readonly AddressReport TimedOut = new(Pgpool.Source, AddressOrigin.Pgpool)
    {
        At = Noon,
        Error = "does not respond in time",
        HasWorked = true,
        HasTimedOut = true,
    };

    static readonly SplitCluster Waiting = new()
    {
        Members = [Established(Primary("b", 4, 0x5100)), Lost(Standby("c", "b"))],
        Comparisons = [],
        Claims = [Hanging],
        Addresses = [TimedOut],
    };

    [Fact]
    public void Standby_IsSilentWhilePgpoolHangs_IsDetachedOnce() => Assert.Equal([0], FindDetachments(Waiting));

    [Fact]
    public void Detachment_Fails_IsRepeatedAtGrowingIntervals() =>
        Assert.Equal([0, 6, 17, 38], FindDetachments(Waiting, status: EffectStatus.Failed));

    [Fact]
    public void Detachment_IsWrittenDownWithItsStart()
    {
        var step = Step(RepairState.Initial, Waiting, 0);

        Assert.True(RepairStateMachine.HasWork(Waiting.View, Protect.Options));
        Assert.Equal([Pgpool.Source], Assert.Single(step.Effects).Pgpools);
        Assert.Equal(RepairMessages.RouterAction, Assert.Single(step.Entries).Action);
    }

    [Fact]
    public void Standby_AfterADetachment_IsDetachedForAnotherPgpool_OrInAnotherSilence()
    {
        var begun = Step(RepairState.Initial, Waiting, 0);
        var ended = Step(begun.State, Waiting, 1, results: [new(begun.Effects[0], EffectStatus.Done)]).State;
        var both = Waiting with
        {
            Claims = [Hanging, Hanging with { Source = "other:9999" }],
            Addresses = [TimedOut, TimedOut with { Address = "other:9999" }],
        };

        Assert.Single(Step(ended, both, 10).Effects);
        Assert.Single(Step(ended, Waiting.With(Lost(Standby("c", "b"), seenAt: 5)), 10).Effects);
    }

    [Fact]
    public void Standby_WhileAutomationMayNotAct_StaysAttached() =>
        Assert.All(
            (RepairContext[])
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
            context => Assert.Empty(FindDetachments(Waiting, context))
        );

    [Fact]
    public void Member_IsNotKnownToBeASilentStandbyThatPgpoolWaitsFor_StaysAttached()
    {
        var standby = Standby("c", "b");
        ReportedMember primary = new("b", null, null, ServerRole.Primary, "up");
        var effect = Assert.Single(Step(RepairState.Initial, Waiting, 0).Effects);
        Assert.Null(RepairGate.Recheck(effect, Protect, Waiting.View));

        Assert.All(
            [
                Waiting.With(standby),
                Waiting.With(Silent("c")),
                Waiting.With(Lost(Primary("c", 3, 0x5000))),
                Waiting.With(Lost(standby, ProbeFailure.Refused)),
                Waiting.With(Lost(standby, ProbeFailure.Authentication)),
                // The login has begun while the standby still responded.
                Waiting.With(Lost(standby, seenAt: 100)),
                Waiting.With(Lost(Primary("b", 4, 0x5100))),
                Waiting.With(Primary("a", 3, 0x5000)),
                Waiting.With(Lost(Primary("a", 4, 0x5000))),
                Waiting with
                {
                    AreDiscovered = true,
                },
                Waiting with
                {
                    Addresses = [TimedOut with { HasTimedOut = false }],
                },
                Waiting with
                {
                    Addresses = [TimedOut with { HasWorked = false }],
                },
                Waiting with
                {
                    Addresses = [TimedOut with { Address = "haproxy:5000" }],
                },
                Waiting with
                {
                    Claims = [Hanging with { CanBeMoved = false }],
                },
                Reporting(primary with { Name = "c" }),
                Reporting(primary, new("c", null, null, null, "down")),
            ],
            cluster =>
            {
                Assert.Empty(FindDetachments(cluster));
                Assert.NotNull(RepairGate.Recheck(effect, Protect, cluster.View));
            }
        );

        static SplitCluster Reporting(params ReportedMember[] backends) =>
            Waiting with
            {
                Claims = [Hanging with { Error = null, Members = [.. backends] }],
            };
    }

    static Member Lost(Member member, ProbeFailure failure = ProbeFailure.TimedOut, int seenAt = -5) =>
        Silent(member.Id.Name, failure) with
        {
            LastKnown = member.LastKnown! with { SeenAt = Noon.AddSeconds(seenAt) },
        };

    /// <summary>Returns the seconds at which a detachment begins. Each one ends a second later.</summary>
    static List<int> FindDetachments(
        SplitCluster cluster,
        RepairContext? context = null,
        EffectStatus status = EffectStatus.Done
    )
    {
        var (step, found) = (new RepairStep(RepairState.Initial, [], []), new List<int>());
        for (var second = 0; second < 60; second++)
        {
            step = Step(
                step.State,
                cluster,
                second,
                context,
                [.. step.Effects.Select(one => new EffectResult(one, status))]
            );
            if (step.Effects.Any(one => one.Action is RepairAction.DetachStandby))
                found.Add(second);
        }
        return found;
    }

    static RepairStep Step(
        RepairState state,
        SplitCluster cluster,
        int second,
        RepairContext? context = null,
        EquatableArray<EffectResult> results = default
    ) => DetachedStandbyTests.Step(state, cluster, second, context, results);
}
