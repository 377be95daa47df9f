using Primacy.Incidents;
using Primacy.Topology;
using Xunit;

namespace Primacy.Repair;

/// <summary>Splits that can be repaired, and all reasons against a repair.</summary>
public sealed class RepairCaseFinderTests
{
    [Fact]
    public void Returned_primary_beside_a_majority_can_be_repaired()
    {
        var found = new SplitCluster().Case();

        Assert.Equal(SplitCluster.Incident, found.Incident);
        Assert.Equal(Target("b", 4), found.Keep);
        Assert.Equal(Target("a", 3), found.Loser);
        Assert.Empty(found.Others);
        Assert.Equal(new Lsn(0x5000), found.Fork);
        Assert.Equal(
            "Keep b: the other side has written nothing past the fork, so nothing would be lost.",
            found.Decision
        );
        Assert.False(found.IsOperatorDecision);
        Assert.Equal(new InstanceId("a"), found.LoserSide.Instance);
        Assert.Equal(
            [
                "a supports a: it is a primary itself.",
                "b supports b: it is a primary itself.",
                "c supports b: it follows b.",
            ],
            found.Votes
        );
    }

    [Fact]
    public void Cluster_without_a_split_has_nothing_to_repair()
    {
        var well = new SplitCluster() with
        {
            Members = [SplitCluster.Primary("b", 4, 0x5100), SplitCluster.Standby("c", "b")],
        };
        var headline = well.Assessment.Headline.Summary;
        Assert.Equal(
            [
                $"nothing-to-mend: orders has no split to repair: {headline} | Nothing has to be done. Plans only repair "
                    + "multiple-primaries.",
            ],
            well.Refusals()
        );
    }

    [Theory]
    [InlineData(nameof(IncidentPhase.Pending))]
    [InlineData(nameof(IncidentPhase.Resolved))]
    public void Unconfirmed_split_is_not_repaired(string phase) =>
        Assert.Equal(
            ["nothing-to-mend: The split of orders is not confirmed yet. | Try again in a moment."],
            (new SplitCluster() with { Phase = Enum.Parse<IncidentPhase>(phase) }).Refusals()
        );

    [Fact]
    public void Unreachable_primary_cannot_be_stopped()
    {
        var gone = SplitCluster.Silent("a") with { LastKnown = SplitCluster.Primary("a", 3, 0x5000).LastKnown };
        Assert.Equal(
            [
                "unreachable: It is unknown whether orders has two primaries: a may still accept writes. Primacy cannot "
                    + "fence an unreachable server. | Stop it by other means, or have it closed as soon as it responds: "
                    + "primacy plan orders --close NAME --reason TEXT",
            ],
            new SplitCluster().With(gone).Refusals()
        );
    }

    [Fact]
    public void Undecidable_split_requires_the_operator()
    {
        var open = Undecidable();
        Assert.Equal(
            [
                "undecidable: No primary can be recommended: no majority of the 2 declared members (a has 1, b "
                    + "has 1), and clients have committed on both sides. | Check the data that would be lost on each side "
                    + "and choose: primacy plan orders --keep NAME.",
            ],
            open.Refusals()
        );
        var found = open.Case("a");
        Assert.Equal((Target("a", 3), Target("b", 4), true), (found.Keep, found.Loser, found.IsOperatorDecision));
        Assert.Equal(
            "The operator keeps a; the evidence does not decide: no majority of the 2 declared members (a has 1, b has 1), "
                + "and clients have committed on both sides.",
            found.Decision
        );
    }

    [Fact]
    public void Refusal_mentions_the_tentative_choice()
    {
        var behind = new SplitCluster
        {
            Members = [SplitCluster.Primary("a", 3, 0x5200), SplitCluster.Primary("b", 4, 0x5100)],
            Comparisons = [SplitCluster.Forked("a", "b", 0x5000, 0, 0x100)],
        };
        Assert.Contains(
            "is not counted yet. The transactions counted so far favour b. | Check",
            Assert.Single(behind.Refusals()),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Operator_can_choose_any_primary_but_no_other_member()
    {
        Assert.Equal(
            ["not-a-primary: c is not one of the primaries, which are a and b. | Choose one of them."],
            new SplitCluster().Refusals("c")
        );
        const string Rule = "Keep b: the other side has written nothing past the fork, so nothing would be lost.";
        var overruled = new SplitCluster().Case("a");
        Assert.Equal(
            (Target("a", 3), $"The operator keeps a against the recommendation. {Rule}", true),
            (overruled.Keep, overruled.Decision, overruled.IsOperatorDecision)
        );
        var agreed = new SplitCluster().Case("b");
        Assert.Equal(($"{Rule} The operator agrees.", true), (agreed.Decision, agreed.IsOperatorDecision));
    }

    [Fact]
    public void Split_without_data_loss_requires_no_majority()
    {
        var alone = new SplitCluster() with
        {
            Members = [SplitCluster.Primary("a", 3, 0x5000), SplitCluster.Primary("b", 4, 0x5100)],
        };
        Assert.Equal((Target("b", 4), false), (alone.Case().Keep, alone.Case().IsOperatorDecision));
    }

    [Theory]
    [InlineData(5, true)]
    [InlineData(-5, true)]
    [InlineData(6, false)]
    [InlineData(-6, false)]
    public void Both_primaries_require_a_recent_answer(int seconds, bool isSeen)
    {
        string[] last =
        [
            "last-primary: b has not responded for a few seconds: a may be the last primary. | Make b reachable, and "
                + "request a new plan.",
        ];
        string[] unreachable =
        [
            "unreachable: a has not responded for a few seconds: Primacy cannot fence an unreachable server. | Stop it by "
                + "other means, such as cutting its power, and request a new plan.",
        ];
        var (keeps, loses) = (
            new SplitCluster().With(Aged("b", 4, seconds)),
            new SplitCluster().With(Aged("a", 3, seconds))
        );
        Assert.Equal(isSeen ? [] : last, keeps.Find() is RepairCaseResult.Open ? [] : keeps.Refusals());
        Assert.Equal(isSeen ? [] : unreachable, loses.Find() is RepairCaseResult.Open ? [] : loses.Refusals());
    }

    [Fact]
    public void Primary_to_keep_must_accept_writes()
    {
        var writer = SplitCluster.Primary("b", 4, 0x5100);
        var reader = writer with
        {
            Newest = writer.Newest! with
            {
                Outcome = new ProbeOutcome.Answered(writer.State! with { IsReadOnly = true }),
            },
        };
        Assert.Equal(
            [
                "last-primary: b is read-only by default: without a, no server would accept writes. | Set "
                    + "default_transaction_read_only to off on b, and request a new plan.",
            ],
            new SplitCluster().With(reader).Refusals()
        );
    }

    [Fact]
    public void Unknown_fork_prevents_recording_the_branch()
    {
        const string Unknown =
            "fork-unknown: The exact fork point of b and a is unknown, so the data of a cannot be saved";
        Assert.Equal(
            [
                $"{Unknown}. | Grant REPLICATION to Primacy's role, so that it can read WAL: ALTER ROLE looker REPLICATION;",
            ],
            (new SplitCluster() with { Comparisons = [Unread(null)] }).Refusals()
        );
        Assert.Equal(
            [$"{Unknown}: the WAL is gone. | Copy the data directory of a, and stop it by other means."],
            (new SplitCluster() with { Comparisons = [Unread("the WAL is gone")] }).Refusals()
        );
        var bound = SplitCluster.Forked("a", "b", 0x5000, 0) with
        {
            Relation = WalRelation.Apart,
            OneWrote = null,
            OtherWrote = null,
        };
        Assert.StartsWith(
            Unknown,
            Assert.Single((new SplitCluster() with { Comparisons = [bound] }).Refusals()),
            StringComparison.Ordinal
        );
        foreach (var name in (string[])["a", "b"])
            Assert.StartsWith(
                Unknown,
                Assert.Single(new SplitCluster().With(WithoutTimeline(name)).Refusals()),
                StringComparison.Ordinal
            );
    }

    static WalComparison Unread(string? reason) =>
        SplitCluster.Forked("a", "b", 0x5000, 0) with
        {
            Relation = WalRelation.Unknown,
            Fork = null,
            OneWrote = null,
            OtherWrote = null,
            UnknownReason = reason,
            MissingPrivileges = reason is null ? [new("WAL", "ALTER ROLE looker REPLICATION;")] : [],
        };

    [Fact]
    public void All_refusals_are_returned()
    {
        var bad = new SplitCluster() with { Comparisons = [Unread("the WAL is gone")] };
        Assert.Equal(
            ["last-primary", "fork-unknown"],
            bad.With(Aged("b", 4, 60)).Refusals().Select(refusal => refusal.Split(':')[0])
        );
    }

    [Fact]
    public void First_of_several_losing_primaries_is_stopped()
    {
        var three = new SplitCluster
        {
            Members =
            [
                SplitCluster.Primary("a", 3, 0x5000),
                SplitCluster.Primary("b", 4, 0x5100),
                SplitCluster.Standby("c", "b"),
                SplitCluster.Primary("d", 3, 0x5000),
                SplitCluster.Standby("e", "b"),
            ],
            Comparisons =
            [
                SplitCluster.Forked("a", "b", 0x5000, 0),
                SplitCluster.Forked("d", "b", 0x5000, 0),
                SplitCluster.Forked("a", "d", 0x5000, 0),
            ],
        };
        var found = three.Case();
        Assert.Equal((Target("b", 4), Target("a", 3)), (found.Keep, found.Loser));
        Assert.Equal([Target("d", 3)], found.Others);
    }

    /// <summary>Clients have committed transactions on both primaries.</summary>
    internal static SplitCluster Undecidable() =>
        new()
        {
            Members = [SplitCluster.Primary("a", 3, 0x5100), SplitCluster.Primary("b", 4, 0x5100)],
            Comparisons = [SplitCluster.Forked("a", "b", 0x5000, 2, 0x100)],
        };

    internal static RepairTarget Target(string name, uint timeline) =>
        new("orders", new(name), name, 5432, new(7501), new(timeline), SplitCluster.Noon.AddHours(-1));

    static Member Aged(string name, uint timeline, int seconds)
    {
        var member = SplitCluster.Primary(name, timeline, timeline == 4 ? 0x5100UL : 0x5000UL);
        return member with { Newest = member.Newest! with { At = SplitCluster.Noon.AddSeconds(-seconds) } };
    }

    static Member WithoutTimeline(string name)
    {
        var member = SplitCluster.Primary(name, 3, 0x5000);
        return member with
        {
            Newest = member.Newest! with
            {
                Outcome = new ProbeOutcome.Answered(member.State! with { Timeline = null }),
            },
        };
    }
}
