using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>A split that goes on after its loser was fenced.</summary>
public sealed class FencedLoserTests
{
    static readonly SplitCluster Chosen = Both.With(
        Change(Fenced(Both.Members[0]), state => state with { IsFenceChosen = true })
    );

    [Fact]
    public void OperatorsChoice_IsTheRecommendation_UntilTheFenceIsLifted()
    {
        var decided = Decided(Chosen, Chosen.Incidents);
        EquatableArray<Incident> open = [Chosen.Incidents[1] with { Verdict = decided }];

        Assert.EndsWith("Keep b: an operator has approved the fence of a.", decided.Summary, StringComparison.Ordinal);
        Assert.IsType<PrimaryRecommendation.Undecidable>(Decided(Both, open).Recommendation);
        Assert.IsType<PrimaryRecommendation.Undecidable>(
            Decided(Both.With(Fenced(Both.Members[0])), open).Recommendation
        );
    }

    [Fact]
    public void OperatorsChoice_DoesNotPassToAnotherPrimary_WhenTheChosenOneFails()
    {
        var failed = Chosen.With(
            Silent("c", ProbeFailure.Refused) with
            {
                LastKnown = Primary("c", 5, 0x5200).LastKnown,
            }
        );

        Assert.IsType<PrimaryRecommendation.Undecidable>(Decided(failed, failed.Incidents).Recommendation);
    }

    [Theory]
    [InlineData(10, true)]
    [InlineData(-10, false)]
    public void OperatorsChoice_Holds_IfAnotherPrimaryHadFailedBeforeIt(int secondsAfterFailure, bool holds)
    {
        var (loser, known) = (Chosen.Members[0], Primary("c", 5, 0x5200).LastKnown!);
        var approvedAt = known.SeenAt.AddSeconds(secondsAfterFailure);
        var cluster = Chosen
            .With(Silent("c", ProbeFailure.Refused) with { LastKnown = known })
            .With(loser with { LastKnown = loser.LastKnown! with { FenceChosenAfter = approvedAt } });

        Assert.Equal(holds, Decided(cluster, cluster.Incidents).Recommendation is PrimaryRecommendation.Keep);
    }

    [Fact]
    public void Approval_DoesNotDecide_APrimaryThatReturnsLater()
    {
        var approval = new ApprovedRepair("operator", new("a"), Noon.AddHours(1));
        var returned = Primary("c", 1, 0x5100);
        returned = returned with { LastKnown = returned.LastKnown! with { StartObservedAt = Noon.AddHours(2) } };

        Assert.False(approval.IsBeforeAnotherPrimary(Chosen.View));
        Assert.True(approval.IsBeforeAnotherPrimary(Chosen.With(returned).View));
    }

    [Theory]
    [InlineData(0x5000UL, 40, 0x5080UL, 10, 41, 50)]
    [InlineData(0x5080UL, 40, 0x5000UL, 35, 5, 45)]
    public void Resolution_OfThreePrimaries_CountsEachMissingTransactionOnce(
        ulong forkOfLosers,
        long onA,
        ulong forkOfB,
        long onB,
        long onlyOnB,
        long missing
    )
    {
        var three = new SplitCluster
        {
            Members = [Fenced(Primary("a", 1, 0x5100)), Fenced(Primary("b", 2, 0x5100)), Primary("c", 3, 0x5100)],
            Comparisons =
            [
                Forked("a", "c", 0x5000, onA, 0x100),
                Forked("b", "c", forkOfB, onB, 0x100),
                Forked("b", "a", forkOfLosers, onlyOnB, 0x100),
            ],
        };
        var split = three.Incidents[1] with
        {
            Verdict = three.Assessment.Split!,
            Phase = IncidentPhase.Resolved,
            Kept = new("c"),
        };

        Assert.Equal($"One primary again. {missing} transactions are not on c.", IncidentStatus.Of(split).Headline);
    }

    [Fact]
    public void ReportedFence_ChangesTheSummary_UnlessTheServerHasAnsweredSince()
    {
        var split = Both.Incidents[1] with { Verdict = Both.Assessment.Split!, Since = Noon.AddSeconds(-5) };

        var fenced = ReportedFence.Apply(split, [new(new("a"), Noon.AddSeconds(1))], Both.View).Verdict;

        Assert.StartsWith("a is fenced, and only b accepts writes", fenced.Summary, StringComparison.Ordinal);
        Assert.False(fenced.Split!.Sides[0].IsCountFinal);
        Assert.Same(split, ReportedFence.Apply(split, [new(new("a"), Noon.AddSeconds(-1))], Both.View));
    }

    [Fact]
    public void ReplayedFence_UnderAnOperator_IsReportedAtOnceWithItsCommand()
    {
        var closed = Change(
            Standby("c", "a", 3),
            state => state with { ClosedDatabases = "shop", HasMarkedDatabases = true }
        );
        var cluster = Both.With(closed) with { Claims = [Quorum with { RebuildCommand = "rebuild " }] };
        var found = (Detection.Present)cluster.Assessment.Of(VerdictCode.StandbyOnLosingBranch);
        var idle = cluster.With(Change(closed, state => state with { Upstream = null }));

        Assert.EndsWith("rebuild c: rebuild c", found.Verdict.Summary, StringComparison.Ordinal);
        Assert.False(IsHeldBack(idle));
        Assert.True(IsHeldBack(idle with { Claims = [Quorum] }));

        bool IsHeldBack(SplitCluster one) => new Story(one.View, one.Assessment, Noon, new()).Covers(found.Verdict, []);
    }

    static Verdict Decided(SplitCluster cluster, EquatableArray<Incident> open) => cluster.AssessmentAfter(open).Split!;
}
