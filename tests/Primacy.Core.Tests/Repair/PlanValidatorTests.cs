using Primacy.Topology;
using Xunit;

namespace Primacy.Repair;

/// <summary>Checks before each step of a repair and after the last one.</summary>
public sealed class PlanValidatorTests
{
    static RepairPlan Approved => PlannerTests.Plan(new SplitCluster().Case());

    [Fact]
    public void Plan_stays_valid_while_the_losing_primary_keeps_writing()
    {
        Assert.Empty(Before(Approved, new SplitCluster()));
        Assert.Empty(
            Before(
                Approved,
                new SplitCluster().With(SplitCluster.Primary("a", 3, 0x6000)) with
                {
                    Comparisons = [SplitCluster.Forked("a", "b", 0x5000, 5, 0x1000)],
                }
            )
        );
    }

    [Fact]
    public void Restarted_server_invalidates_the_plan()
    {
        Assert.Equal(
            ["The primary to stop has changed: a, timeline 3, started at 2026-01-01 11:00:01 UTC."],
            Before(Approved, Restarted("a", 3, 0x5000))
        );
        Assert.Equal(
            ["The primary to keep has changed: b, timeline 4, started at 2026-01-01 11:00:01 UTC."],
            Before(Approved, Restarted("b", 4, 0x5100))
        );
        Assert.Equal(["The incident has changed."], Before(Approved, new SplitCluster() with { Key = "other" }));
    }

    [Fact]
    public void Refusal_invalidates_the_plan() =>
        Assert.Equal(
            ["d follows a, which is not b, the primary to keep."],
            Before(Approved, new SplitCluster().With(SplitCluster.Standby("d", "a", 3), SplitCluster.Standby("e", "b")))
        );

    [Fact]
    public void Decision_of_the_operator_stays_valid()
    {
        var open = RepairCaseFinderTests.Undecidable();
        Assert.Empty(Before(PlannerTests.Plan(open.Case("a")), open));
    }

    [Fact]
    public void Repair_succeeded_when_the_losing_primary_streams_from_the_kept_one() =>
        Assert.Empty(Missing(Rejoined(SplitCluster.Standby("a", "b"))));

    [Fact]
    public void Missing_results_are_listed()
    {
        Assert.Equal(["a is still a primary.", "a does not stream."], Missing(new SplitCluster()));
        Assert.Equal(["a does not stream from b."], Missing(Rejoined(SplitCluster.Standby("a", "c2"))));
        Assert.Equal(["a does not stream."], Missing(Rejoined(Idle())));
        var silent = SplitCluster.Silent("a") with { LastKnown = SplitCluster.Primary("a", 3, 0x5000).LastKnown };
        Assert.Equal(["a may still be a primary.", "a does not stream."], Missing(Rejoined(silent)));
        Assert.Equal(
            ["b does not respond as a primary."],
            Missing(Rejoined(SplitCluster.Standby("a", "b"), SplitCluster.Silent("b")))
        );
        Assert.Equal(
            ["b does not respond as a primary.", "a does not stream from b."],
            Missing(Rejoined(SplitCluster.Standby("a", "b"), SplitCluster.Standby("b", "x")))
        );
    }

    [Fact]
    public void Primaries_with_their_own_plan_are_ignored()
    {
        var more = Rejoined(SplitCluster.Standby("a", "b"), SplitCluster.Primary("d", 3, 0x5000));
        Assert.Equal(["d is still a primary."], Missing(more));
        var plan = PlannerTests.Plan(
            new SplitCluster().Case() with
            {
                Others = [RepairCaseFinderTests.Target("d", 3)],
            }
        );
        Assert.Empty(PlanValidator.Missing(plan, more.View, more.Assessment));
    }

    [Fact]
    public void Standby_that_still_has_its_old_branch_is_not_repaired()
    {
        var diverged = new SplitCluster().With(SplitCluster.Standby("a", "b"));
        Assert.StartsWith("a is on the losing branch", Assert.Single(Missing(diverged)), StringComparison.Ordinal);
    }

    [Fact]
    public void Rejoin_needs_a_writable_primary_and_a_loser_that_has_not_come_back()
    {
        var quorum = ProtectedSplits.Quorum with { Members = [new("a", null, null, ServerRole.Primary, "leader")] };

        Assert.Null(BeforeRejoin(new()));
        Assert.Equal(
            "b does not respond as the primary on timeline 4.",
            BeforeRejoin(Rejoined(SplitCluster.Silent("b")))
        );
        Assert.Equal(
            "Patroni (etcd) names a as the primary, with a quorum.",
            BeforeRejoin(new() { Claims = [quorum] })
        );
        Assert.Equal(
            "a was started again at 2026-01-01 11:00:01 UTC, is a primary and accepts writes.",
            BeforeRejoin(Restarted("a", 3, 0x5000))
        );

        static string? BeforeRejoin(SplitCluster now) => PlanValidator.BeforeRejoin(Approved, now.View);
    }

    [Fact]
    public void Silence_of_the_kept_primary_is_no_reversal()
    {
        Assert.Null(PlanValidator.FindReversal(Approved, Rejoined(SplitCluster.Silent("b")).View));
        Assert.Equal(
            "a is now the only primary, in place of b.",
            PlanValidator.FindReversal(Approved, Rejoined(SplitCluster.Standby("b", "a", 3)).View)
        );
    }

    [Fact]
    public void Repair_has_not_succeeded_while_no_client_can_commit()
    {
        var whole = Rejoined(SplitCluster.Standby("a", "b"));
        var readOnly = ProtectedSplits.Change(whole.Members[1], state => state with { IsReadOnly = true });

        Assert.Equal(["b refuses writes."], Missing(whole.With(readOnly)));
        Assert.Equal(
            ["pgpool (pool:9999) does not send writes to b."],
            Missing(whole with { Claims = [ProtectedSplits.Pgpool] })
        );
    }

    static EquatableArray<string> Before(RepairPlan plan, SplitCluster now) =>
        PlanValidator.BeforeFence(plan, now.View, now.Assessment, now.Incidents);

    /// <summary>A restarted server has not been compared with others yet.</summary>
    static SplitCluster Rejoined(params Member[] members) => new SplitCluster().With(members) with { Comparisons = [] };

    static EquatableArray<string> Missing(SplitCluster now) =>
        PlanValidator.Missing(Approved, now.View, now.Assessment);

    static SplitCluster Restarted(string name, uint timeline, ulong lsn)
    {
        var member = SplitCluster.Primary(name, timeline, lsn);
        var later = SplitCluster.Noon.AddHours(-1).AddSeconds(1);
        var comparison = SplitCluster.Forked("a", "b", 0x5000, 0);
        return new SplitCluster().With(
            member with
            {
                Newest = member.Newest! with
                {
                    Outcome = new ProbeOutcome.Answered(member.State! with { StartedAt = later }),
                },
                LastKnown = member.LastKnown! with { StartedAt = later },
            }
        ) with
        {
            Comparisons =
            [
                name == "a" ? comparison with { OneStartedAt = later } : comparison with { OtherStartedAt = later },
            ],
        };
    }

    static Member Idle()
    {
        var member = SplitCluster.Standby("a", "b");
        return member with
        {
            Newest = member.Newest! with
            {
                Outcome = new ProbeOutcome.Answered(member.State! with { Upstream = null }),
            },
        };
    }
}
