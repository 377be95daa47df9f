using Primacy.Topology;
using Xunit;

namespace Primacy.Repair;

/// <summary>A server is not stopped while a member or HA manager supports it.</summary>
public sealed class DissentingMembersTests
{
    [Fact]
    public void Standby_of_the_losing_primary_prevents_a_plan() =>
        Assert.Equal(
            [
                "partners-disagree: d follows a, which is not b, the primary to keep. | Make d follow b through its HA "
                    + "manager, or stop it, and request a new plan. To overrule it: --keep b.",
            ],
            new SplitCluster().With(SplitCluster.Standby("d", "a", 3), SplitCluster.Standby("e", "b")).Refusals()
        );

    [Fact]
    public void Standby_without_an_upstream_does_not_prevent_a_plan() =>
        Assert.Contains(
            "d supports none: it follows none of them.",
            new SplitCluster().With(SplitCluster.Standby("d", "unknown"), SplitCluster.Standby("e", "b")).Case().Votes
        );

    [Fact]
    public void Operator_can_overrule_a_standby_and_is_warned()
    {
        var split = RepairCaseFinderTests
            .Undecidable()
            .With(SplitCluster.Standby("c", "b"), SplitCluster.Standby("d", "a", 3));
        Assert.Equal(
            [
                "c follows b, which is not a, the primary to keep. Make c follow a through its HA manager, or stop it, and "
                    + "request a new plan.",
            ],
            split.Case("a").Warnings
        );
        Assert.StartsWith("WARNING: c follows b", PlannerTests.Plan(split.Case("a")).Loss[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a", nameof(ServerRole.Primary), "reports a as a primary (it)")]
    [InlineData("elsewhere", nameof(ServerRole.Primary), "reports elsewhere as a primary (it)")]
    [InlineData("b", nameof(ServerRole.Standby), "reports b as a standby (it)")]
    public void Manager_that_contradicts_prevents_a_plan(string name, string role, string how) =>
        Assert.Equal(
            [
                $"partners-disagree: Kubernetes (labels) {how}, but b is the primary to keep. | Make b the primary in "
                    + "Kubernetes, and request a new plan. To overrule it: --keep b.",
            ],
            (
                new SplitCluster() with
                {
                    Claims = [SplitCluster.Report("Kubernetes", "labels", (name, Enum.Parse<ServerRole>(role), "it"))],
                }
            ).Refusals()
        );

    [Theory]
    [InlineData("b", nameof(ServerRole.Primary))]
    [InlineData("a", nameof(ServerRole.Standby))]
    [InlineData("a", null)]
    [InlineData("b", null)]
    public void Manager_that_agrees_or_has_no_information_does_not_prevent_a_plan(string name, string? role) =>
        Assert.IsType<RepairCaseResult.Open>(
            (
                new SplitCluster() with
                {
                    Claims =
                    [
                        SplitCluster.Report(
                            "Kubernetes",
                            "labels",
                            (name, (role is null ? (ServerRole?)null : Enum.Parse<ServerRole>(role)), "it")
                        ),
                    ],
                }
            ).Find()
        );

    [Fact]
    public void Outdated_reports_and_the_losing_primarys_own_table_are_ignored()
    {
        var report = SplitCluster.Report("repmgr", "b", ("a", ServerRole.Primary, "primary, active"));
        Assert.Single((new SplitCluster() with { Claims = [report] }).Refusals());
        Assert.IsType<RepairCaseResult.Open>(
            (new SplitCluster() with { Claims = [report with { Source = "a" }] }).Find()
        );
        Assert.IsType<RepairCaseResult.Open>(
            (new SplitCluster() with { Claims = [report with { At = SplitCluster.Noon.AddMinutes(-1) }] }).Find()
        );
    }

    [Theory]
    [InlineData(4, false, false, false)]
    [InlineData(3, false, false, true)]
    [InlineData(4, true, false, true)]
    [InlineData(4, false, true, true)]
    public void Old_table_of_a_standby_prevents_a_plan_unless_the_kept_primary_overwrites_it(
        uint timeline,
        bool isPaused,
        bool isDelayed,
        bool isPrevented
    )
    {
        var standby = ProtectedSplits.Change(
            SplitCluster.Standby("c", "b", timeline),
            state =>
                state with
                {
                    IsReplayPaused = isPaused,
                    Setup = new() { IsDelayed = isDelayed },
                }
        );
        var report = SplitCluster.Report("repmgr", "c", ("a", ServerRole.Primary, "primary, active"));

        var found = new SplitCluster { Claims = [report] }
            .With(standby)
            .Find();

        Assert.Equal(
            isPrevented,
            found is RepairCaseResult.Refused { Refusals: [{ Code: RefusalCode.MembersDisagree }] }
        );
        Assert.Equal(!isPrevented, found is RepairCaseResult.Open);
    }

    [Fact]
    public void All_dissenting_managers_are_listed()
    {
        var reports = new[]
        {
            SplitCluster.Report(
                "Patroni",
                "x",
                ("a", ServerRole.Primary, "leader"),
                ("b", ServerRole.Standby, "replica")
            ),
            SplitCluster.Report("pgpool", "y", ("b", ServerRole.Primary, "up")),
        };
        Assert.Equal(2, (new SplitCluster() with { Claims = [.. reports] }).Refusals().Length);
    }
}
