using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>How a fence shows in a view, and when it ends.</summary>
public sealed class FenceStateTests
{
    [Fact]
    public void Fence_IsLiftedOnlyByQuorumFollowersOrANewRole()
    {
        var alone = Returned.With(
            Fenced(Returned.Members[0]),
            Silent("b") with
            {
                LastKnown = Returned.Members[1].LastKnown,
            }
        );
        var elected = Quorum with { Members = [Quorum.Members[0] with { Name = "a" }] };

        Assert.Null(Reason(alone));
        Assert.Null(Reason(alone with { Claims = [elected with { At = Noon.AddSeconds(-20) }] }));
        Assert.Null(Reason(alone.With(Standby("c", "a", 3))));
        Assert.EndsWith("with a quorum.", Reason(alone with { Claims = [elected] }), StringComparison.Ordinal);
        Assert.Equal("Every other member follows a.", Reason(alone.With(Standby("b", "a", 3))));
        Assert.NotNull(Reason(Both.With(Fenced(Standby("a", "b")))));
        Assert.Null(
            Reason(
                Both.With(
                    Change(Both.Members[0], state => state with { ClosedDatabases = "shop" }),
                    Standby("b", "a", 3)
                )
            )
        );

        static string? Reason(SplitCluster cluster) => FenceRelease.FindReason(cluster.View, new("a"), Protect);
    }

    [Fact]
    public void Lift_FailsOnAStandby_IsNotifiedAtTheSecondAttempt()
    {
        var cluster = Both.With(Fenced(Standby("a", "b")));
        var inputs = new RepairInputs(cluster.View, cluster.Assessment, [], Protect, _ => null);
        var state = RepairState.Initial;

        Assert.Null(Assert.Single(Fail(Noon.AddSeconds(-20))).Next);
        Assert.Equal("Lift it by hand.", Assert.Single(Fail(Noon.AddSeconds(-10))).Next);
        Assert.Empty(Fail(Noon));

        EquatableArray<RepairLogEntry> Fail(DateTimeOffset at)
        {
            var begun = RepairStateMachine.Step(state, inputs, at);
            var result = new EffectResult(Assert.Single(begun.Effects), EffectStatus.Failed, "It has stopped.");
            (state, var entries, _) = RepairStateMachine.Step(begun.State, inputs with { Results = [result] }, at);
            return entries;
        }
    }

    [Fact]
    public void OnlyPrimary_WithClosedDatabases_IsCriticalAndNotRouted()
    {
        var open = Both.With(Standby("b", "a", 3)) with { Comparisons = [] };
        var closed = open.With(Change(open.Members[0], state => state with { ClosedDatabases = "shop" }));
        var succession = PrimarySuccession.From(new(new(new(7501), [open.Members[0].LastKnown!]), []));

        Assert.Equal("a", ClientRouting.Of(open.View, [], succession).Primary?.Id.Name);
        Assert.Null(ClientRouting.Of(closed.View, [], succession).Primary);
        Assert.Equal(VerdictCode.WritesBlocked, closed.Assessment.Headline.Code);
        Assert.EndsWith("primacy plan orders --reopen", closed.Assessment.Headline.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, null)]
    [InlineData(true, "")]
    [InlineData(false, "ANY 1 (\"it's\", größer)")]
    public void FenceSettings_AreReadFromTheirOwnValue(bool? readOnly, string? names)
    {
        var former = new FenceSettings(readOnly, names);

        Assert.Equal(former, FenceSettings.Parse(former.SetStatements.First().Split('\'')[1]));
        Assert.Null(FenceSettings.Parse("primacy_fences"));
    }

    [Fact]
    public void ChosenFence_IsNotLiftedForAQuorum_WhileTheKeptPrimaryIsOpen()
    {
        var automatic = Both.With(Fenced(Both.Members[1])) with { Claims = [Quorum] };
        var chosen = automatic.With(Change(automatic.Members[1], state => state with { IsFenceChosen = true }));

        Assert.NotNull(FenceRelease.FindReason(automatic.View, new("b"), Protect));
        Assert.Null(FenceRelease.FindReason(chosen.View, new("b"), Protect));
        Assert.NotNull(FenceRelease.FindReason(chosen.With(Fenced(Both.Members[0])).View, new("b"), Protect));
    }
}
