using CsCheck;
using Primacy.Analysis;
using Primacy.Properties;
using Primacy.Topology;
using Xunit;

namespace Primacy.Explaining;

public sealed class ExplanationTests
{
    [Fact]
    public void Explanation_covers_every_member_and_detector() =>
        Generators.Histories.ForAll(history =>
        {
            var step = history.Step(ClusterState.Initial, history.Polls[0], Generators.Noon);
            var (view, assessment) = (step.View, step.Assessment);
            var explanation = Explanation.Of(view, assessment);

            Assert.Equal(
                view.Members.Select(m => (InstanceId?)m.Id),
                explanation.Observations.Take(view.Members.Count).Select(s => s.Instance)
            );
            Assert.All(
                assessment.Findings,
                finding =>
                    Assert.Contains(
                        explanation.Findings,
                        s => s.Text.Contains(finding.Code.Slug, StringComparison.Ordinal)
                    )
            );
            Assert.All(view.Unreachable, unseen => Assert.Contains(explanation.Missing, s => s.Instance == unseen.Id));
        });
}
