using CsCheck;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Properties;

/// <summary>Properties of the analysis for arbitrary evidence.</summary>
public sealed class EvidenceProperties
{
    const int Iterations = 2_000;

    [Fact]
    public void Any_evidence_leads_to_a_headline_and_an_explanation() =>
        Each(step =>
        {
            var headline = step.Assessment.Headline;
            Assert.Equal(new Detection.Present(headline), step.Assessment.Of(headline.Code));
            Assert.NotEmpty(Explanation.Of(step.View, step.Assessment).Observations);
        });

    /// <summary>A recommendation stays when its voters become unreachable.</summary>
    [Fact]
    public void Recommendation_that_loses_client_transactions_was_made_by_a_quorum_or_a_majority() =>
        Generators.HistoriesWithEvidence.ForAll(
            history =>
            {
                InstanceId? supported = null;
                foreach (var (verdict, keep) in history.Run().SelectMany(Recommendations))
                {
                    if (IsSupported(verdict, keep.Instance))
                        supported = keep.Instance;
                    if (keep.LosesNothing || keep.Instance != supported)
                        AssertNoCountedLoss(verdict, keep.Instance);
                }
            },
            iter: Iterations
        );

    [Fact]
    public void Healthy_excludes_critical_findings() =>
        Each(step =>
        {
            if (step.Assessment.Of(VerdictCode.Healthy) is not Detection.Present)
                return;
            Assert.DoesNotContain(
                step.Assessment.Findings,
                f => f.Detection is Detection.Present && f.Code.Severity is Severity.Critical
            );
        });

    [Fact]
    public void Consequences_of_a_split_do_not_fire_while_the_split_does() =>
        Each(step =>
        {
            if (
                !step.State.Incidents.Any(i =>
                    i is { Code: VerdictCode.MultiplePrimaries, Phase: IncidentPhase.Firing }
                )
            )
                return;
            Assert.DoesNotContain(
                step.Events,
                e =>
                    e.Kind is IncidentEventKind.Fired
                    && e.Incident.Code is VerdictCode.StandbyOnLosingBranch or VerdictCode.ManagerDisagrees
            );
        });

    [Fact]
    public void Same_evidence_always_gives_the_same_serializable_state() =>
        Generators.HistoriesWithEvidence.ForAll(
            history =>
            {
                var (first, second) = (history.Run(), history.Run());
                Assert.Equal(first.SelectMany(s => s.Events), second.SelectMany(s => s.Events));
                Assert.Equal(first.Select(s => s.Assessment), second.Select(s => s.Assessment));
                Assert.Equal(first[^1].State, second[^1].State);
                Assert.Equal(first[^1].State, JournalRoundTrip.Of(second[^1].State));
            },
            iter: Iterations / 10
        );

    static IEnumerable<(Verdict, PrimaryRecommendation.Keep)> Recommendations(ClusterStep step) =>
        step.Assessment.Of(VerdictCode.MultiplePrimaries)
            is Detection.Present { Verdict: { Recommendation: PrimaryRecommendation.Keep keep } verdict }
            ? [(verdict, keep)]
            : [];

    static void AssertNoCountedLoss(Verdict verdict, InstanceId kept) =>
        Assert.DoesNotContain(
            verdict.Divergences,
            d =>
                (d.Newer == kept && d.OlderWrote is { ClientCommits: > 0 })
                || (d.Older == kept && d.NewerWrote is { ClientCommits: > 0 })
        );

    static bool IsSupported(Verdict verdict, InstanceId kept)
    {
        var votes = verdict.Split!.Votes;
        var members = votes.Where(v => v.Weight is VoteWeight.Member).ToArray();
        return votes.Any(v => v.Weight is VoteWeight.Quorum && v.For == kept)
            || members.Count(v => v.For == kept) * 2 > members.Length;
    }

    static void Each(Action<ClusterStep> holds) =>
        Generators.HistoriesWithEvidence.ForAll(
            history =>
            {
                foreach (var step in history.Run())
                    holds(step);
            },
            iter: Iterations
        );
}
