using Primacy.Incidents;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.RepairAction;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The phases of a loser, step by step.</summary>
public sealed class RepairStateMachineTests
{
    static readonly SplitCluster Closed = Returned.With(Fenced(Returned.Members[0]));

    readonly List<RepairLogEntry> _entries = [];
    RepairState _state = RepairState.Initial;
    DateTimeOffset _now = Noon;

    LoserPhase Phase => _state.Servers.Single(one => one.Server.Instance.Name == "a").Phase;

    [Fact]
    public void OwnFence_IsSetOnce_ThenHeldWhileItsRowsAreSaved()
    {
        Assert.Equal([UrgentFence], Step(Returned));
        Assert.Equal(new InstanceId("a"), _state.FindUnverified());

        Assert.Equal([Hold, RepairAction.Export, MoveSequences], Step(Closed));
        Assert.Equal(LoserPhase.Fenced, Phase);
        Assert.Null(_state.FindUnverified());

        Assert.Empty(Step(Closed));
        Assert.Equal(LoserPhase.Saved, Phase);
        Assert.Equal([Hold], Step(Closed));
    }

    [Fact]
    public void FoundFence_IsNotReportedUntilItIsVerified()
    {
        Assert.Equal([Confirm, RepairAction.Export, MoveSequences], Step(Closed));
        Assert.Equal(new InstanceId("a"), _state.FindUnverified());

        Assert.Equal([Hold], Step(Closed));
        Assert.Null(_state.FindUnverified());
    }

    [Fact]
    public void FoundFence_EndsNoSessionWhilePgpoolMayUseTheServer()
    {
        var routed = Protect with { Managers = new(true, HaManagers.None, 1) };

        Assert.Equal([RepairAction.Export, MoveSequences], Step(Closed, routed));
        Assert.Equal([MoveRouter], Step(Closed with { Claims = [Pgpool with { CanBeMoved = true }] }, routed));
        Assert.Equal([Confirm], Step(Closed with { Claims = [Pgpool with { CanBeMoved = true }] }, routed));
    }

    [Fact]
    public void FoundFence_AfterAVeto_OnlyHasItsRowsSaved()
    {
        Assert.Equal([RepairAction.Export], Step(Closed, Protect with { VetoedBy = "operator" }));
        Assert.Null(_state.FindUnverified());
    }

    [Fact]
    public void FenceOfAPlan_IsNotVerifiedAgain()
    {
        Assert.Equal([Hold], Step(Closed, Protect with { Running = new(new("a"), false, false) }));
        Assert.Equal(LoserPhase.InPlan, Phase);

        Assert.DoesNotContain(Confirm, Step(Closed));
    }

    [Fact]
    public void OverriddenFence_IsTightened_AndNotReportedMeanwhile()
    {
        Step(Returned);
        Step(Closed);

        Assert.Equal([Tighten], Step(Closed, ending: (Hold, EffectStatus.Overridden)));
        Assert.Equal(LoserPhase.Leaking, Phase);
        Assert.Equal(new InstanceId("a"), _state.FindUnverified());

        Assert.Equal([Hold], Step(Closed));
        Assert.Equal(LoserPhase.Saved, Phase);
    }

    [Fact]
    public void FailedExport_KeepsTheLoserFromBeingSaved()
    {
        Step(Closed);
        Step(Closed, ending: (RepairAction.Export, EffectStatus.Failed));

        Assert.Equal(LoserPhase.Fenced, Phase);
    }

    [Fact]
    public void Postmaster_ThatLosesASecondSplit_HasItsRowsSavedAgain()
    {
        var later = Protect with { Incident = "a later split" };
        Step(Returned);
        Step(Closed);
        Step(Closed.With(Silent("b")), ending: (Hold, EffectStatus.Overridden));
        _now += TimeSpan.FromMinutes(1);

        Assert.Equal([UrgentFence], Step(Returned, later));
        Assert.Equal([Hold, RepairAction.Export, MoveSequences], Step(Closed, later));
        Assert.Equal(LoserPhase.Fenced, Phase);
    }

    [Fact]
    public void Export_AgainstAFormerPostmasterOfTheKeptPrimary_IsRepeated()
    {
        var kept = Closed.Members[1];
        Step(Closed);

        Assert.Contains(RepairAction.Export, Step(Closed.With(Change(kept, state => state with { StartedAt = Noon }))));
        Assert.Equal(LoserPhase.Fenced, Phase);
    }

    /// <summary>A prepared transaction counts as a commit, so its end does not raise the count.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Export_BeforeAPreparedTransactionHasEnded_IsRepeatedOnce(bool isCommitted)
    {
        var comparison = Closed.Comparisons[0];
        var counts = isCommitted
            ? comparison.OneWrote! with
            {
                LastCommitAt = Noon,
            }
            : comparison.OneWrote! with
            {
                ClientCommits = 1,
            };
        var ended = Closed with { Comparisons = [comparison with { OneWrote = counts }] };
        Step(Closed);

        Assert.Contains(RepairAction.Export, Step(ended));
        Assert.DoesNotContain(RepairAction.Export, Step(ended));
    }

    [Fact]
    public void Export_BeforeTheFenceWasLifted_IsRepeated()
    {
        Step(Closed);
        Step(Returned);

        Assert.Contains(RepairAction.Export, Step(Closed));
    }

    [Fact]
    public void LoserThatStopsAnswering_IsNoLongerBeingFenced()
    {
        Step(Returned);
        Step(Returned.With(Silent("a")), ending: (UrgentFence, EffectStatus.Failed));

        Assert.Null(_state.FindUnverified());
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void UrgentFence_Fails_IsNotifiedOnlyIfTheServerStillRuns(bool isStopped, int notifications)
    {
        var failure = (UrgentFence, EffectStatus.Failed);
        Step(Returned);
        Step(Returned, ending: failure);

        for (var poll = 0; poll < 60; poll++)
            Step(
                (isStopped ? Returned.With(Silent("a", ProbeFailure.Refused)) : Returned).PolledAt(_now),
                ending: failure
            );

        Assert.Contains(_entries, one => one.Phase is RepairPhase.Failed);
        Assert.Equal(notifications, _entries.Count(one => one is { Phase: RepairPhase.Failed, Next: not null }));
    }

    [Fact]
    public void FenceOnAStandby_IsLifted() => Assert.Equal([Lift], Step(Both.With(Fenced(Standby("a", "b")))));

    /// <summary>Ends all effects, successfully but for one, and returns those of the next step.</summary>
    RepairAction[] Step(
        SplitCluster cluster,
        RepairContext? context = null,
        (RepairAction Action, EffectStatus Status) ending = default
    )
    {
        context = (context ?? Protect) with { Incident = context?.Incident ?? Returned.Case().Incident };
        var inputs = new RepairInputs(cluster.View, cluster.Assessment, cluster.Incidents, context, _ => Actions)
        {
            Results =
            [
                .. _state.Pending.Select(one => new EffectResult(
                    one,
                    one.Action == ending.Action ? ending.Status : EffectStatus.Done,
                    one.Action == ending.Action ? "The reason." : ""
                )),
            ],
        };
        _now += TimeSpan.FromMilliseconds(100);
        var step = RepairStateMachine.Step(_state, inputs, _now);
        _state = step.State;
        _entries.AddRange(step.Entries);
        return [.. step.Effects.Select(one => one.Action)];
    }
}
