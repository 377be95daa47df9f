using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Topology;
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

    [Fact]
    public void Next_SeveralSteps_EndsALineAfterEachCommand()
    {
        var next = CommandText.Join(["Get the rows: primacy recover orders", "db3 is a primary, too."]);

        var message = MessageOf(new RepairProgress("db1 is fenced.", next));

        Assert.Equal("Get the rows: primacy recover orders\n  db3 is a primary, too.", FactOf(message, "Next"));
    }

    [Theory]
    [InlineData("primacy recover orders --skip ")]
    [InlineData("GRANT SELECT ON t")]
    public void Command_AroundTheLimit_IsCompleteOrLeftOut(string start)
    {
        foreach (var length in (int[])[994, 995, 3000])
        {
            var command = start.PadRight(length, '1');

            var message = MessageOf(new RepairProgress($"Run: {command}", $"Run: {command}"));

            var expected = $"Run: {command}".Length < 1000 ? command : "the cluster's page has the command)";
            foreach (var text in (string[])[message.Problem, FactOf(message, "Next")])
                Assert.EndsWith(expected, text, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Group_WithAFenceByHand_HasAllOfItsSql()
    {
        var next = $"Send all clients to db2. {SuspendedRepair.DescribeFence("db1")}";
        var incident = MessageOf(new RepairProgress("The disk is full.", next, RepairPhase.Suspended)).Incident;
        var delivery = TestDeliveries.Of(TestIncidents.FiredEvent(incident));

        var group = IncidentMessage.Of(
            new DeliveryGroup([], [delivery, delivery]),
            new("on-call", null, TimeProvider.System)
        );

        Assert.Equal($"orders first: {next}", FactOf(group, "Next"));
    }

    [Fact]
    public void Refusal_OfARepair_AsksForAnAction_AndIsPartOfTheState()
    {
        var message = MessageOf(new RepairProgress("The case is unclear.", "Review it.", RepairPhase.Declined));

        Assert.Equal("REPAIR", message.Status);
        Assert.StartsWith("[ACTION NEEDED] ", message.Title, StringComparison.Ordinal);
        Assert.Equal(message.Problem, Primacy.Web.Api.StateReport.From(IncidentStatus.Of(message.Incident)).Detail);
    }

    [Fact]
    public void Group_WithARefusalAfterAFence_AsksForAnAction()
    {
        var deliveries =
            from phase in (RepairPhase[])[RepairPhase.Fenced, RepairPhase.Declined]
            let incident = MessageOf(new RepairProgress("It happened.", "Review it.", phase)).Incident
            select TestDeliveries.Of(TestIncidents.FiredEvent(incident));

        var group = IncidentMessage.Of(
            new DeliveryGroup([], [.. deliveries]),
            new("on-call", null, TimeProvider.System)
        );

        Assert.Equal(("REPAIR", "1 REPAIR, 1 ACTION NEEDED"), (group.Status, group.Heading));
    }

    [Theory]
    [InlineData("MoveRouter", "Automation")]
    [InlineData("Lift", "Automation")]
    [InlineData("UrgentFence", "StandingOrder")]
    public void Effect_ThatAPersonHasToComplete_AsksForAnAction(string action, string authority)
    {
        var view = action is "MoveRouter" ? WithRouterOnFencedPrimary(Proofs.Split().View) : Proofs.Split().View;
        var server = RepairCaseFinder.TargetOnAnyTimeline(view, view.Primaries[0]);
        var effect = new RepairEffect(Enum.Parse<RepairAction>(action), Enum.Parse<RepairAuthority>(authority), server);

        var entry = RepairMessages.Outcome(new(effect, EffectStatus.Failed, "It was refused."), null, view, null)!;

        Assert.Equal("ACTION NEEDED", MessageOf(new RepairProgress(entry.Text, entry.Next!, entry.Phase)).Heading);
    }

    static ClusterView WithRouterOnFencedPrimary(ClusterView view)
    {
        var primary = view.Primaries[0];
        var state = primary.State! with { IsReadOnly = true, SynchronousStandbyNames = FenceSettings.Mark };
        var fenced = primary with { Newest = primary.Newest! with { Outcome = new ProbeOutcome.Answered(state) } };
        var pgpool = new ManagerReport
        {
            Manager = "pgpool",
            Source = "pool:9999",
            At = view.At,
            IsRouter = true,
            Members = [new(primary.Id.Name, null, null, ServerRole.Primary, "up")],
        };
        return new(
            view.Cluster,
            view.At,
            view.System,
            [.. view.Members.Select(one => one == primary ? fenced : one)],
            view.Evidence with
            {
                ManagerReports = [pgpool],
            }
        );
    }

    static IncidentMessage MessageOf(RepairProgress repair)
    {
        var incident = TestIncidents.Firing("orders") with
        {
            Verdict = Proofs.Split().Assessment.Headline,
            Repair = repair,
        };
        return IncidentMessage.Of(TestDeliveries.Of(TestIncidents.FiredEvent(incident)), page: null);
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
