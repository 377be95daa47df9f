using Primacy.Analysis;
using Primacy.Notifications.Messages;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Tests that the parts of a message agree while the evidence about a split is incomplete.</summary>
public sealed class IncidentMessageTests
{
    [Fact]
    public void Situation_IncidentStoredByEarlierVersion_IsSummaryWithoutAdvice()
    {
        var verdict = Proofs.Split().Assessment.Headline;
        var stored = verdict.ToStored() with { Situation = null };

        Assert.NotNull(verdict.Situation);
        Assert.Equal(verdict.Situation, stored.ToVerdict().Situation);
    }

    [Fact]
    public void Message_before_the_comparison_asks_to_wait_and_names_neither_a_primary_nor_a_loss()
    {
        var message = MessageOf(
            new PrimaryRecommendation.Undecidable("their WAL is being compared") { Basis = RecommendationBasis.Pending }
        );

        Assert.Equal("[FIRING] orders: Two primaries. Comparing their data.", message.Title);
        Assert.Equal(["Since", "Next", "Keep"], message.Facts.Where(fact => !fact.IsDetail).Select(fact => fact.Name));
        Assert.StartsWith("Wait a few seconds", FactOf(message, "Next"), StringComparison.Ordinal);
        Assert.Equal("not known yet: their WAL is being compared", FactOf(message, "Keep"));
    }

    [Fact]
    public void Loss_agrees_with_the_recommendation_while_the_newest_WAL_is_not_counted()
    {
        var message = MessageOf(
            new PrimaryRecommendation.Keep(new("db2"), "no client has committed anything on the other side")
            {
                Basis = RecommendationBasis.NothingLost,
            }
        );

        Assert.Equal("nothing on db1", FactOf(message, "Would be lost"));
    }

    static string FactOf(IncidentMessage message, string name) => message.Facts.Single(fact => fact.Name == name).Text;

    static IncidentMessage MessageOf(PrimaryRecommendation recommendation)
    {
        var incident = TestIncidents.Firing("orders") with
        {
            Verdict = Proofs.Split().Assessment.Headline with { Recommendation = recommendation },
        };
        return IncidentMessage.Of(TestDeliveries.Of(TestIncidents.FiredEvent(incident)), page: null);
    }
}
