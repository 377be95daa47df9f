using Primacy.Topology;
using Xunit;

namespace Primacy.Repair;

/// <summary>The exact text of plans, because operators approve it.</summary>
public sealed class PlannerTests
{
    static readonly ActionAvailability.Possible Records = new("Saves the WAL of a.", "a still has its WAL.");
    static readonly AvailableFence Sql = new(
        "sql",
        FenceEffect.BlocksWrites,
        new ActionAvailability.Possible("Blocks a.", "")
    );
    static readonly AvailableFence Pod = new(
        "pod",
        FenceEffect.EndsServer,
        new ActionAvailability.Possible("Deletes a.", "Its UID is 1.")
    );

    const string Unchanged = "a is the primary on timeline 3 that was started at 2026-01-01 11:00:00.000000 UTC.";
    const string Support = "b accepts writes, and no member or HA manager favours another primary.";

    [Fact]
    public void Plan_steps_are_ordered_by_risk()
    {
        var plan = Plan(new SplitCluster().Case(), Records, Sql, Pod);
        Assert.Equal(
            [
                $"keep-branch |  | {Unchanged} a still has its WAL. | Saves the WAL of a. | The WAL that a has written "
                    + "since the fork at 0/5000 is stored durably, and saving continues.",
                $"fence | sql | {Unchanged} {Support} | Blocks a. | Writes on a fail, and it assigns no new transaction IDs.",
                "count-rows |  | a is fenced. | Counts the rows that each side has changed, and exports them to "
                    + "the state directory. | The journal has the counts, or a note that they are missing.",
                $"fence | pod | {Unchanged} {Support} Its UID is 1. | Deletes a. | a has stopped. Its role after a restart "
                    + "depends on what starts it.",
                "complete-branch |  | a is fenced. | Waits until all WAL of a is saved. | The saved copy is complete.",
                "verify |  | The saved copy is complete. | Waits until b is the only primary, clients can commit there, and a streams from it. | b is "
                    + "the only primary, and a streams from it.",
            ],
            plan.Steps.Select(s => $"{s.Slug} | {s.Method} | {s.Precondition} | {s.Action} | {s.Effect}")
        );
        Assert.Equal(
            [Records, Sql.Availability, null, Pod.Availability, null, null],
            plan.Steps.Select(step => (ActionAvailability?)step.Availability)
        );
        Assert.Equal(
            [
                PlanStepKind.KeepBranch,
                PlanStepKind.Fence,
                PlanStepKind.CountRows,
                PlanStepKind.Fence,
                PlanStepKind.CompleteBranch,
                PlanStepKind.Verify,
            ],
            plan.Steps.Select(step => step.Kind)
        );
    }

    [Theory]
    [InlineData(true, "a", false)]
    [InlineData(true, "b", true)]
    [InlineData(false, "a", true)]
    public void Loser_is_not_stopped_while_repmgr_would_promote_its_standby(bool hasRepmgr, string upstream, bool stops)
    {
        var standby = ProtectedSplits.Change(
            SplitCluster.Standby("c", upstream, upstream == "a" ? 3u : 4u),
            state => state with { Managers = hasRepmgr ? HaManagers.Repmgr : HaManagers.None }
        );

        var plan = Plan(new SplitCluster().With(standby).Case(keep: "b"), Records, Sql, Pod);

        Assert.Equal(stops ? ["sql", "pod"] : ["sql"], plan.Steps.Select(step => step.Method).OfType<string>());
        Assert.Equal(!stops, plan.ManualRejoin?.Contains("Stop or rejoin c first", StringComparison.Ordinal));
    }

    [Fact]
    public void Rows_are_reported_before_a_server_is_stopped_without_blocking_writes() =>
        Assert.Equal(
            new PlanStep(
                PlanStepKind.CountRows,
                null,
                "The WAL of a is being saved.",
                "Takes the latest count of changed rows, without delaying the fence. With 'exportRows', names their "
                    + "export.",
                "The journal has the counts, or a note that they are missing."
            ),
            Plan(new SplitCluster().Case(), Records, Pod).Steps[1]
        );

    [Fact]
    public void Basis_contains_everything_that_is_approved()
    {
        var plan = Plan(new SplitCluster().Case(), Records, Pod);
        Assert.Equal(
            [
                "incident orders/multiple-primaries/0",
                "keep b at b:5432, system 7501, timeline 4, started at 2026-01-01 11:00:00.000000 UTC",
                "stop a at a:5432, system 7501, timeline 3, started at 2026-01-01 11:00:00.000000 UTC",
                "fork 0/5000",
                "decided by the evidence",
                "data loss: no client transactions",
                .. plan.Steps.Select(
                    (s, i) => $"step {i + 1} {s.Slug} {s.Method}: {s.Precondition} {s.Action} {s.Effect}"
                ),
            ],
            plan.Basis
        );
    }

    [Fact]
    public void Basis_does_not_contain_the_amount_of_data()
    {
        var (few, many) = (Written(1, 0x100), Written(2, 0x200));
        Assert.Equal(Plan(few, Records, Pod).Basis, Plan(many, Records, Pod).Basis);
        Assert.Contains("data loss: client transactions", Plan(few, Records, Pod).Basis);
        var unknown = few with { LoserSide = few.LoserSide with { ClientCommits = null } };
        Assert.Contains("data loss: not counted", Plan(unknown, Records, Pod).Basis);
    }

    [Fact]
    public void Data_loss_chosen_by_the_operator_is_highlighted()
    {
        var chosen = Plan(RepairCaseFinderTests.Undecidable().Case("b"), Records, Pod);
        Assert.Equal(
            [
                "YOU DECIDE WHICH DATA IS LOST: the evidence does not prove that a can be discarded.",
                "a has 256 bytes of WAL past the fork, 2 client transactions, 2 clients connected. None of this is on b.",
                "It is saved before any server is stopped, but not restored automatically.",
            ],
            chosen.Loss
        );
        Assert.Contains("decided by the operator", chosen.Basis);
        Assert.Equal(
            [
                "This plan stops a without exporting its rows, so they have to be decoded from its WAL, which may not give all of them. "
                    + "To have them exported, allow the fence by SQL first: primacy plan orders --readiness",
                "Check the role of a after its restart. Primacy only verifies that it streams from b.",
            ],
            chosen.RemainingWork
        );
    }

    [Theory]
    [InlineData(20, "3")]
    [InlineData(17, "any later ones")]
    public void Data_loss_leaves_out_what_was_merged(int commits, string missing) =>
        Assert.EndsWith(
            $"connected. A merge has applied or skipped 17 transactions. Still missing on b: {missing}.",
            Plan(Written(commits, 0x100) with { MergedCommits = 17 }, Records, Pod).Loss[0],
            StringComparison.Ordinal
        );

    [Fact]
    public void Data_loss_according_to_the_evidence_is_not_highlighted() =>
        Assert.Equal(
            "a has 256 bytes of WAL past the fork, 1 client transaction, 2 clients connected. None of this is on b.",
            Plan(Written(1, 0x100), Records, Pod).Loss[0]
        );

    [Fact]
    public void Plan_without_data_loss_requires_no_manual_recovery()
    {
        var plan = Plan(new SplitCluster().Case(), Records, Sql);
        Assert.Equal(["No client transaction is lost with a."], plan.Loss);
        Assert.Equal(
            [
                "On the host of a, as the owner of its data directory DIR: primacy rejoin -D DIR --no-copy --primary "
                    + "'host=b port=5432 user=postgres'. It stops a, keeps its changes, and makes it a standby of b.",
            ],
            plan.RemainingWork
        );
    }

    [Fact]
    public void Lost_rows_are_read_before_the_rejoin()
    {
        var repairCase = Written(1, 0x100);
        var actions = new AvailableActions(Records, [Sql]) { Rejoins = [new("command", null, Records)] };

        Assert.Collection(
            Plan(repairCase, Records, Sql).RemainingWork,
            first => Assert.Contains("primacy recover orders", first, StringComparison.Ordinal),
            second => Assert.Contains("primacy rejoin", second, StringComparison.Ordinal)
        );
        Assert.StartsWith(
            "Get back any rows that only a has",
            Assert.Single(Assert.IsType<PlanResult.Ready>(Planner.Plan(repairCase, actions)).Plan.RemainingWork),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Other_primaries_require_separate_plans()
    {
        var plan = Plan(
            new SplitCluster().Case() with
            {
                Others = [RepairCaseFinderTests.Target("d", 3)],
            },
            Records,
            Pod
        );
        Assert.Equal("d is a primary too: request another plan for it.", plan.RemainingWork[^1]);
        Assert.Equal("a streams from b; the other primaries require separate plans.", plan.Steps[^1].Effect);
        Assert.Contains(
            "also primary: d at d:5432, system 7501, timeline 3, started at 2026-01-01 11:00:00.000000 UTC",
            plan.Basis
        );
    }

    [Fact]
    public void Server_is_stopped_only_once()
    {
        var hook = new AvailableFence(
            "hook",
            FenceEffect.EndsServer,
            new ActionAvailability.Possible("Turns the power off.", "")
        );
        var block = new AvailableFence(
            "late",
            FenceEffect.BlocksWrites,
            new ActionAvailability.Possible("Blocks.", "")
        );
        var plan = Plan(new SplitCluster().Case(), Records, Pod, hook, block);
        Assert.Equal(["pod", "late"], plan.Steps.Where(s => s.Kind is PlanStepKind.Fence).Select(s => s.Method));
    }

    [Fact]
    public void Unavailable_fence_is_omitted()
    {
        var no = Sql with { Availability = new ActionAvailability.Impossible("No right.", "Grant it.") };
        var plan = Plan(new SplitCluster().Case(), Records, no, Pod);
        Assert.Equal(["pod"], plan.Steps.Where(s => s.Kind is PlanStepKind.Fence).Select(s => s.Method));
    }

    [Fact]
    public void Refusal_lists_the_reason_of_every_fence()
    {
        var no = new AvailableFence(
            "sql",
            FenceEffect.BlocksWrites,
            new ActionAvailability.Impossible("No right.", "Grant it.")
        );
        var neither = new AvailableFence(
            "pod",
            FenceEffect.EndsServer,
            new ActionAvailability.Impossible("No pod.", "Find it.")
        );
        var silent = new AvailableFence("hook", FenceEffect.EndsServer, ActionAvailability.NotApplicable);
        Assert.Equal(
            ["no-fence: Primacy has no way to stop a. sql: No right. pod: No pod. sql: No right. | Grant it. Find it."],
            Refused(Records, no, silent, neither, no)
        );
        Assert.Equal(["no-fence: Primacy has no way to stop a. | Stop it by other means."], Refused(Records, silent));
    }

    [Fact]
    public void Slow_check_is_unknown_and_not_a_missing_way()
    {
        var slow = new ActionAvailability.Impossible("Slow.", "Ask again.") { IsUnknown = true };
        string[] expected =
        [
            "not-checked: It is not known yet how a can be stopped. Slow. | Ask again. If this lasts, stop the server by other means.",
        ];

        Assert.Equal(expected, Refused(Records, Pod with { Availability = slow }));
        Assert.Equal(expected, Refused(slow, Pod));
        var ways = MemberRepairReadiness.Judge(new(slow, [Pod with { Availability = slow }]), RepairMode.Propose);
        Assert.Equal(["unknown", "unknown", "advice"], ways.Select(one => one.State));
    }

    [Fact]
    public void Slow_check_of_the_fence_by_sql_does_not_select_a_harsher_one()
    {
        var slow = Sql with { Availability = new ActionAvailability.Impossible("Slow.", "") { IsUnknown = true } };
        var gone = new ActionAvailability.Impossible("Gone.", "") { IsWalRemoved = true };

        Assert.StartsWith("not-checked", Assert.Single(Refused(Records, slow, Pod)), StringComparison.Ordinal);
        Assert.StartsWith("not-checked", Assert.Single(Refused(gone, slow, Pod)), StringComparison.Ordinal);
        Assert.Equal(slow, Assert.Single(AutomationPolicy.OnlyFence(new(Records, [slow, Pod])).Fences));
    }

    [Fact]
    public void Slow_check_of_the_router_is_no_final_refusal()
    {
        var slow = new ActionAvailability.Impossible("Slow.", "Ask again.") { IsUnknown = true };
        var split = new SplitCluster().Case() with { NeedsRouterMove = true };

        var result = Planner.Plan(split, new AvailableActions(Records, [Sql]) { Router = slow });

        var refusal = Assert.Single(Assert.IsType<PlanResult.Refused>(result).Refusals);
        Assert.Equal((RefusalCode.NotChecked, true), (refusal.Code, refusal.IsTransient));
    }

    [Fact]
    public void Branch_that_cannot_be_recorded_prevents_a_plan()
    {
        Assert.Equal(
            ["branch-not-kept: The WAL of a cannot be saved: The WAL is gone. | Raise wal_keep_size."],
            Refused(new ActionAvailability.Impossible("The WAL is gone.", "Raise wal_keep_size."), Pod)
        );
        Assert.Equal(
            [
                "branch-not-kept: Primacy has no way to save the WAL of a. | Back up its data directory before you stop it.",
                "no-fence: Primacy has no way to stop a. | Stop it by other means.",
            ],
            Refused(ActionAvailability.NotApplicable)
        );
    }

    [Fact]
    public void Plan_OnAFullDisk_OnlyBlocksWrites_OrGivesTheFenceByHand()
    {
        var full = new ActionAvailability.Impossible("The disk is full.", "Free space.") { LacksSpace = true };

        var plan = Plan(Written(2, 0x200), full, Sql, Pod);

        Assert.Equal(["fence sql", "count-rows ", "verify "], plan.Steps.Select(step => $"{step.Slug} {step.Method}"));
        Assert.Contains("do not rewind it yet", plan.ManualRejoin, StringComparison.Ordinal);
        Assert.EndsWith(FenceSettings.SetScript, Assert.Single(Refused(full, Pod)), StringComparison.Ordinal);
    }

    [Fact]
    public void Plan_WithoutTheWalAtTheFork_FencesButKeepsTheData()
    {
        var gone = new ActionAvailability.Impossible("The WAL is gone.", "Rejoin it by hand.") { IsWalRemoved = true };
        var stop = new AvailableFence("command", FenceEffect.EndsServer, Records);
        var restart = new AvailableFence("pod", FenceEffect.RestartsServer, Records);

        Assert.Equal(["fence sql", "count-rows ", "verify "], StepsOf(Sql, stop, restart));
        Assert.Equal(["count-rows ", "fence command", "verify "], StepsOf(restart, stop));
        Assert.StartsWith("branch-not-kept: ", Assert.Single(Refused(gone, restart)), StringComparison.Ordinal);

        IEnumerable<string> StepsOf(params AvailableFence[] fences) =>
            Plan(Written(2, 0x200), gone, fences).Steps.Select(step => $"{step.Slug} {step.Method}");
    }

    [Fact]
    public void Refusal_codes_have_unique_slugs() =>
        Assert.Equal(
            "nothing-to-mend unreachable undecidable not-a-primary partners-disagree last-primary "
                + "fork-unknown branch-not-kept no-fence not-checked",
            string.Join(' ', Enum.GetValues<RefusalCode>().Select(code => new Refusal(code, "", "").Slug))
        );

    internal static RepairPlan Plan(RepairCase known, ActionAvailability branch, params AvailableFence[] fences) =>
        ((PlanResult.Ready)Planner.Plan(known, new AvailableActions(branch, [.. fences]))).Plan;

    internal static RepairPlan Plan(RepairCase known) => Plan(known, Records, Pod);

    static string[] Refused(ActionAvailability branch, params AvailableFence[] fences) =>
        SplitCluster.Words(
            (
                (PlanResult.Refused)Planner.Plan(new SplitCluster().Case(), new AvailableActions(branch, [.. fences]))
            ).Refusals
        );

    static RepairCase Written(long commits, ulong bytes) =>
        (
            new SplitCluster().With(SplitCluster.Primary("a", 3, 0x5000 + bytes)) with
            {
                Comparisons = [SplitCluster.Forked("a", "b", 0x5000, commits, bytes)],
            }
        ).Case();
}
