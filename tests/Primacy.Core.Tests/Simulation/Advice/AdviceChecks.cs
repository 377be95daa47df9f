using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Simulation.Checks;
using Primacy.Simulation.Model;

namespace Primacy.Simulation.Advice;

/// <summary>Compares the server that an alert favours with the place of the clients' commits.</summary>
static partial class AdviceChecks
{
    public static void Check(ClusterStep step, SimulatedCluster cluster)
    {
        if (
            !cluster.IsSynchronous
            && step.Assessment.Split?.Recommendation
                is PrimaryRecommendation.Keep { Basis: RecommendationBasis.Majority } keep
        )
            CheckMajority(cluster.Servers.Single(one => one.Name == keep.Instance.Name), cluster);
        if (
            step.Assessment.Of(VerdictCode.NoPrimary) is Detection.Present { Verdict.Summary: var summary }
            && LastPrimary().Match(summary) is { Success: true } match
        )
            CheckLastPrimary(cluster.Servers.Single(one => one.Name == match.Groups["name"].Value), cluster);
    }

    static void CheckMajority(SimulatedServer kept, SimulatedCluster cluster)
    {
        foreach (var other in cluster.Primaries.Where(one => one.Fence is SimulatedFence.None))
        {
            var (lost, own) = (other.CountCommitsNotIn(kept), kept.CountCommitsNotIn(other));
            Invariant.Require(
                lost < 120 || lost < 12 * own,
                $"A majority keeps {kept.Name} with {own} commits against {other.Name} with {lost}"
            );
        }
    }

    /// <summary>Checks that no server has taken over from it, and has served clients since it stopped.</summary>
    static void CheckLastPrimary(SimulatedServer named, SimulatedCluster cluster)
    {
        if (named is not { Mode: ServerMode.Down, PrimaryPeriods: [.., var (_, stoppedAt)] })
            return;
        var successor = cluster.Servers.FirstOrDefault(one =>
            one.Branch.Parent == named.Branch && one.Branch.BornAt > stoppedAt && one.CountCommitsNotIn(named) > 0
        );
        Invariant.Require(
            successor is null,
            $"{named.Name} is called the last primary, but lacks the later commits on {successor?.Name}"
        );
    }

    [GeneratedRegex(@"(?<name>\w+), the last primary")]
    private static partial Regex LastPrimary();
}
