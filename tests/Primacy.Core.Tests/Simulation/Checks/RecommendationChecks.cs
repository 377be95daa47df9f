using Primacy.Analysis;
using Primacy.Simulation.Monitoring;
using Primacy.Topology;

namespace Primacy.Simulation.Checks;

/// <summary>
/// A primary is only recommended if a quorum or a majority supports it, if no client transaction would be lost with
/// the others, or as a successor with client work. The recommendation stays until there is other evidence.
/// </summary>
sealed class RecommendationChecks
{
    /// <summary>The last recommendation that was justified when it was made.</summary>
    (InstanceId Kept, EquatableArray<InstanceId> Primaries)? _justified;

    public void Check(Verdict verdict, WatcherInput seen)
    {
        if (verdict.Recommendation is not PrimaryRecommendation.Keep { Instance: var kept, Reason: var reason } keep)
            return;
        var others = verdict.Subjects.Where(id => id != kept).ToArray();
        var lost = others.Sum(other => seen.Samples[other.Name].ClientCommitsNotIn(seen.Samples[kept.Name]));
        var isSuccessor =
            keep.Basis is RecommendationBasis.Returned
            && others.All(other => IsSuccessor(seen.Samples[kept.Name], seen.Samples[other.Name]));
        if (
            lost == 0
            || isSuccessor
            || IsElected(kept, verdict, seen)
            || Votes(kept.Name, seen) * 2 > seen.Samples.Count
        )
        {
            _justified = (kept, verdict.Subjects);
            return;
        }
        Invariant.Require(
            _justified == (kept, verdict.Subjects)
                && (
                    keep.Basis is not RecommendationBasis.NothingLost
                    || !others.Any(other => IsCounted(verdict, kept, other))
                ),
            $"would keep {kept} and lose {lost} client transactions on the others: {reason}"
        );
    }

    static bool IsSuccessor(ProbeSample kept, ProbeSample former) =>
        kept.Branch.Timeline > former.Branch.Timeline && kept.ClientCommitsNotIn(former) > 0;

    static bool IsCounted(Verdict verdict, InstanceId kept, InstanceId other) =>
        verdict.Divergences.Any(pair =>
            (pair.Newer == kept && pair.Older == other && pair.OlderWrote is { ClientCommits: > 0 })
            || (pair.Older == kept && pair.Newer == other && pair.NewerWrote is { ClientCommits: > 0 })
        );

    /// <summary>
    /// Checks whether a report with a quorum names only this primary. Reports from before the last promotion do not
    /// count, unless a clock change hides the order.
    /// </summary>
    public static bool IsElected(InstanceId kept, Verdict verdict, WatcherInput seen)
    {
        var since = verdict.Subjects.Max(id => seen.Samples[id.Name].Branch.BornAt ?? 0);
        return seen.Evidence.ManagerReports.Any(report =>
            report is { HasQuorum: true, IsPaused: false, Error: null }
            && (seen.ReportedAt[report.Source] >= since || seen.ReportedAt[report.Source] <= seen.ClockSetAt)
            && report.Members.Where(m => m.Role is ServerRole.Primary).Select(m => m.Name).ToArray() is [var only]
            && only == kept.Name
        );
    }

    /// <summary>Counts the votes from the simulated state, independently of the core.</summary>
    static int Votes(string primary, WatcherInput seen)
    {
        var behind = new HashSet<string> { primary };
        for (var before = 0; before < behind.Count; )
        {
            before = behind.Count;
            foreach (var (name, sample) in seen.Samples)
            {
                if (sample.Line.Kind != Primacy.Scenarios.MemberLine.Primary && IsBehind(behind, sample, seen))
                    behind.Add(name);
            }
        }
        return behind.Count;
    }

    /// <summary>An unreachable member follows the server that receives its replies.</summary>
    static bool IsBehind(HashSet<string> primaries, ProbeSample sample, WatcherInput seen) =>
        sample.Line.IsAnswer
            ? sample.Line.Of is { } of && primaries.Contains(of)
            : primaries.Any(upstream => seen.Samples[upstream].HasRecentReplyOf(sample.Line.Name));
}
