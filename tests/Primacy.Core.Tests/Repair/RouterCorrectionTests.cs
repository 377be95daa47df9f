using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>Decisions about pgpool's primary. b is the primary to keep.</summary>
public sealed class RouterCorrectionTests
{
    static readonly RepairContext InPods = Protect with { Managers = Protect.Managers with { InPods = true } };

    [Theory]
    [InlineData("a b", true, true)]
    [InlineData("a", true, true)]
    [InlineData("b a", true, true)]
    [InlineData("b c", true, true)]
    [InlineData("b", true, false)]
    [InlineData("a b", false, true)]
    [InlineData("a", false, false)]
    [InlineData("b a", false, false)]
    public void Pgpool_UsesTheFencedSide_IsCorrectedIfThatCanWork(string attached, bool hasPcp, bool isCorrected)
    {
        var cluster = Returned.With(Fenced(Returned.Members[0]), Standby("c", "a", 3));

        Assert.Equal(isCorrected, Corrects(cluster with { Claims = [Attaching(attached, hasPcp)] }, InPods));
    }

    [Theory]
    [InlineData("b c", 10, true)]
    [InlineData("b c", 1, false)]
    [InlineData("b", 10, false)]
    public void Pgpool_ReadsFromAStandbyThatIsCutOff_IsCorrected(string attached, int silentSeconds, bool isCorrected)
    {
        var standby = Standby("c", "b");
        var awaited = new AwaitedWal(new(0x5000), Noon.AddSeconds(-silentSeconds));
        var cluster = Returned.With(
            Fenced(Returned.Members[0]),
            standby with
            {
                LastKnown = standby.LastKnown! with { Awaits = awaited },
            }
        );

        Assert.Equal(
            isCorrected,
            Corrects(cluster with { Claims = [Attaching(attached, hasPcp: true)], AreDiscovered = true }, InPods)
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Pgpool_HasMissedAFailover_IsCorrectedOnlyWhileAutomationMayAct(bool inPods)
    {
        var context = inPods ? InPods : Protect;
        var missed = Both.With(Standby("a", "b")) with { Claims = [Attaching("a b", hasPcp: true)] };

        Assert.True(RepairStateMachine.HasWork(missed.View, context.Options));
        Assert.True(Corrects(missed, context));
        Assert.False(Corrects(missed with { Claims = [missed.Claims[0] with { At = Noon.AddSeconds(-11) }] }, context));
        Assert.False(Corrects(missed, context with { Mode = RepairMode.Propose }));
        Assert.False(Corrects(missed, context with { IsInMaintenance = true }));
        Assert.False(Corrects(missed, context with { VetoedBy = "anna" }));
        Assert.False(Corrects(missed, context with { Options = context.Options with { IsShadow = true } }));
        Assert.Equal(inPods, Corrects(missed, context with { Running = new(new("a"), true, false) }));
        Assert.True(Corrects(missed with { Claims = [.. missed.Claims, Quorum] }, context));
        Assert.False(
            Corrects(missed with { Claims = [.. missed.Claims, Quorum with { Members = Pgpool.Members }] }, context)
        );
        Assert.False(Corrects(missed with { Claims = [Attaching("a b", hasPcp: false)] }, context));
        Assert.False(
            Corrects(
                missed.With(Silent("c", ProbeFailure.TimedOut)) with
                {
                    Claims = [Attaching("c b", hasPcp: true)],
                },
                context
            )
        );
        Assert.False(
            Corrects(
                missed.With(Silent("a", ProbeFailure.TimedOut) with { LastKnown = Both.Members[0].LastKnown }),
                context
            )
        );
        Assert.False(Corrects(missed with { Claims = [Attaching("b a", hasPcp: true)] }, context));
    }

    [Fact]
    public void MoveAfterAFailover_AnotherPrimaryAppears_IsStopped()
    {
        var primary = RepairCaseFinder.Target(Both.View, Both.Members[1])!;
        RepairEffect move = new(RepairAction.MoveRouter, RepairAuthority.Automation, primary, primary);

        Assert.Null(RepairGate.Recheck(move, Protect, Both.With(Standby("a", "b")).View));
        Assert.NotNull(RepairGate.Recheck(move, Protect, Both.View));
    }

    [Fact]
    public void Pgpool_AcceptsNoClients_IsCorrectedOnlySoonAfterAPromotion()
    {
        var silent = Pgpool with
        {
            CanBeMoved = true,
            AcceptsNoClients = true,
            Error = "does not respond",
            Members = [],
        };
        var promoted = Both.With(Standby("a", "b")) with { Claims = [silent] };

        Assert.True(Corrects(promoted, InPods));
        Assert.False(Corrects(promoted with { Claims = [silent with { At = Noon.AddHours(-1) }] }, InPods));
        Assert.False(Corrects(promoted.With(Established(promoted.Members.Single(one => one.Id.Name == "b"))), InPods));
    }

    [Fact]
    public void PgpoolOnAHost_AnotherOneMayReachTheSilentFormerPrimary_IsLeftAlone()
    {
        var silent = Pgpool with { Error = "does not respond", Members = [] };
        var stuck = silent with { CanBeMoved = true, AcceptsNoClients = true };
        var former = Silent("a", ProbeFailure.TimedOut) with
        {
            LastKnown = Both.Members[0].LastKnown! with { SeenAt = Noon.AddMinutes(-5) },
        };
        var cluster = Both with { Members = [former, Both.Members[1]], Comparisons = [], Claims = [stuck] };

        Assert.True(Corrects(cluster, Protect));
        Assert.False(Corrects(cluster with { Claims = [stuck, silent with { Source = "other:9999" }] }, Protect));
    }

    [Fact]
    public void Pgpool_InAnUndecidedSplit_IsLeftAlone() =>
        Assert.False(Corrects(Both with { Claims = [Attaching("a b", hasPcp: true)] }, InPods));

    [Theory]
    [InlineData("a b", false)]
    [InlineData("a", true)]
    public void UnusedPrimary_WaitsForTheVeto_UnlessPgpoolReadsThere(string attached, bool awaitsVeto)
    {
        var context = Protect with { Memory = new() { HasRouterStayed = true } };

        var decision = Decide(Unused with { Claims = [Attaching(attached, hasPcp: true)] }, context);

        var countdown = Enumerable
            .Range(0, 5)
            .Aggregate(
                new AutomationCountdown(),
                (last, second) => last.Next(decision, Noon.AddSeconds(second), false)
            );
        Assert.Equal("b", decision.Effect?.Server.Instance.Name);
        Assert.Equal(awaitsVeto, countdown.FindDue(context.Options.VetoTime) is null);
    }

    /// <summary>Returns the report of a pgpool that writes to the first of its backends.</summary>
    static ManagerReport Attaching(string backends, bool hasPcp) =>
        Pgpool with
        {
            CanBeMoved = hasPcp,
            Members =
            [
                .. backends
                    .Split(' ')
                    .Select(
                        (name, index) =>
                            new ReportedMember(
                                name,
                                null,
                                null,
                                index == 0 ? ServerRole.Primary : ServerRole.Standby,
                                "up"
                            )
                    ),
            ],
        };

    /// <summary>Takes two steps, because a fence that was only found is verified first.</summary>
    static bool Corrects(SplitCluster cluster, RepairContext context)
    {
        var inputs = new RepairInputs(cluster.View, cluster.Assessment, cluster.Incidents, context, _ => Actions);
        var first = RepairStateMachine.Step(RepairState.Initial, inputs, Noon);
        inputs = inputs with { Results = [.. first.Effects.Select(one => new EffectResult(one, EffectStatus.Done))] };
        var second = RepairStateMachine.Step(first.State, inputs, Noon.AddSeconds(1));
        return first.Effects.Concat(second.Effects).Any(one => one.Action is RepairAction.MoveRouter);
    }
}
