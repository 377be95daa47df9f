using Primacy.Topology;
using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>Plans under a manager that has its lock in Kubernetes.</summary>
public sealed class ManagerLockTests
{
    static readonly AvailableActions Actions = LosingPodsTests.Actions(new ActionAvailability.Possible("Does it.", ""));

    [Fact]
    public void StaleLabel_PreventsAPlanUntilTheLockIsConfirmed() =>
        Assert.StartsWith(
            "partners-disagree",
            Assert.Single(Split(hasQuorum: false).Refusals()),
            StringComparison.Ordinal
        );

    [Fact]
    public void Plan_WithAFenceBySql_LeavesThePodToTheManager() => Assert.Equal(["sql"], Methods(Actions));

    [Fact]
    public void Plan_WithoutAFenceBySql_ReplacesThePod() =>
        Assert.Equal(["pod", "pod"], Methods(Actions with { Fences = [Actions.Fences[1]] }));

    static IEnumerable<string> Methods(AvailableActions actions) =>
        Assert
            .IsType<PlanResult.Ready>(Planner.Plan(Split(hasQuorum: true).Case(), actions))
            .Plan.Steps.Select(step => step.Method)
            .OfType<string>();

    static SplitCluster Split(bool hasQuorum) =>
        new()
        {
            Claims =
            [
                Report(
                    "Kubernetes",
                    "labels",
                    ("a", ServerRole.Primary, "master"),
                    ("b", ServerRole.Primary, "master")
                ),
                Report("Patroni", "key", ("b", ServerRole.Primary, "holder")) with
                {
                    IsLock = true,
                    CanHaveQuorum = true,
                    HasQuorum = hasQuorum,
                },
            ],
        };
}
