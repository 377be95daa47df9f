using CsCheck;
using Primacy.Analysis;
using Primacy.Topology;
using Xunit;

namespace Primacy.Properties;

/// <summary>Properties of the analysis for arbitrary observations.</summary>
public sealed class AnalysisProperties
{
    const int Iterations = 3_000;

    [Fact]
    public void Headline_is_always_a_present_finding() =>
        Each(step =>
        {
            var headline = step.Assessment.Headline;
            Assert.Equal(new Detection.Present(headline), step.Assessment.Of(headline.Code));
            Assert.False(string.IsNullOrWhiteSpace(headline.Summary));
            Assert.Equal(VerdictCodes.All.Count, step.Assessment.Findings.Count);
        });

    [Fact]
    public void Healthy_requires_one_writable_primary_and_no_missing_member() =>
        Each(step =>
        {
            if (step.Assessment.Of(VerdictCode.Healthy) is not Detection.Present)
                return;
            var answered = step.View.Members.Where(m => m.State is not null).ToArray();
            var primary = Assert.Single(answered, m => m.State!.Role is ServerRole.Primary);
            Assert.False(primary.State!.IsReadOnly);
            Assert.All(answered, m => Assert.Equal(primary.State.System, m.State!.System));
            Assert.All(
                step.View.Members.Where(m => m.State is null),
                m =>
                    Assert.True(
                        (step.View.IsUnreachable(m) || m.Newest!.Failure is ProbeFailure.HotStandbyOff)
                            && step.View.Replication.SenderTo(m) is { State: not null }
                    )
            );
            Assert.All(
                step.Assessment.Findings.Where(f => f.Detection is Detection.Present),
                f => Assert.True(f.Code.Severity <= Severity.Info, $"{f.Code} in a healthy cluster")
            );
        });

    [Fact]
    public void Multiple_primaries_are_present_exactly_when_two_primaries_of_one_system_answer() =>
        Each(step =>
        {
            var groups = GroupBySystem(step.View);
            var isPresent = step.Assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Present;
            Assert.Equal(groups.Any(group => group.Length > 1), isPresent);
        });

    [Fact]
    public void Multiple_primaries_never_include_different_systems() =>
        Each(step =>
        {
            if (step.Assessment.Of(VerdictCode.MultiplePrimaries) is not Detection.Present { Verdict: var verdict })
                return;
            var systems = verdict.Subjects.Select(id => step.View[id]!.State!.System).Distinct();
            Assert.Single(systems);
        });

    [Fact]
    public void Recommendation_requires_a_majority_or_no_data_loss() =>
        Each(step =>
        {
            if (step.Assessment.Of(VerdictCode.MultiplePrimaries) is not Detection.Present { Verdict: var verdict })
                return;
            if (verdict.Recommendation is not PrimaryRecommendation.Keep keep)
                return;
            var votes = 1 + step.View.FollowersOf(step.View[keep.Instance]!).Count();
            var isMajority = votes * 2 > step.View.Members.Count;
            var losesNothing = verdict.Divergences.All(d =>
                d.State is DivergenceState.Overlap && d.OlderBytes == 0 && d.IsExact && d.Newer == keep.Instance
            );
            Assert.True(isMajority || losesNothing, $"{keep} with {votes} of {step.View.Members.Count}");
        });

    [Fact]
    public void Two_primaries_never_both_have_a_majority() =>
        Each(step =>
            Assert.True(
                step.View.Primaries.Count(p => (1 + step.View.FollowersOf(p).Count()) * 2 > step.View.Members.Count)
                    <= 1
            )
        );

    [Fact]
    public void Unreachable_member_never_causes_multiple_primaries() =>
        (
            from history in Generators.Histories
            from failure in Gen.Enum<ProbeFailure>()
            select (history, failure)
        ).ForAll(
            pair =>
            {
                var (history, failure) = pair;
                var before = history.Step(ClusterState.Initial, history.Polls[0], Generators.Noon);
                if (before.Assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Present)
                    return;
                foreach (var member in history.Declared)
                {
                    var after = history.Step(before.State, history.WithFailure(0, member.Id, failure), Generators.Noon);
                    Assert.False(after.Assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Present);
                }
            },
            iter: Iterations / 4
        );

    [Fact]
    public void Findings_do_not_depend_on_the_order_of_members() =>
        (from history in Generators.Histories from seed in Gen.Int select (history, seed)).ForAll(
            pair =>
            {
                var (history, seed) = pair;
                Instance[] shuffled = [.. history.Declared];
                new Random(seed).Shuffle(shuffled);
                var straight = history.Run();
                var mixed = (history with { Declared = shuffled.ToEquatableArray() }).Run();
                Assert.Equal(straight.Select(Codes), mixed.Select(Codes));
            },
            iter: Iterations / 4
        );

    static string Codes(ClusterStep step) =>
        string.Join(", ", step.Assessment.Findings.Select(f => $"{f.Code} {f.Detection.GetType().Name}"));

    static IEnumerable<Member[]> GroupBySystem(ClusterView view) =>
        view.Primaries.GroupBy(m => m.State!.System).Select(group => group.ToArray());

    static void Each(Action<ClusterStep> holds) =>
        Generators.Histories.ForAll(
            history =>
            {
                foreach (var step in history.Run())
                    holds(step);
            },
            iter: Iterations
        );
}
