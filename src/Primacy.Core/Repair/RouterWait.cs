using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Follows whether clients stay with the recommended primary. A standby that was just promoted has had no chance of
/// client work, so its lack proves nothing until a router has had its time to fail over.
/// </summary>
/// <param name="Keep">The recommended primary; null if there is none.</param>
/// <param name="Baseline">Its client transactions when that time had passed; null until then.</param>
/// <param name="HasStayed">True if clients have committed there since.</param>
internal readonly record struct RouterWait(InstanceId? Keep, long? Baseline, bool HasStayed)
{
    public static bool IsOver(ClusterView view, Verdict split, RepairOptions options) =>
        view.At - split.Split!.Since >= options.RouterTime;

    public RouterWait Next(ClusterView view, Verdict split, RepairOptions options)
    {
        var keep = split.Recommendation switch
        {
            PrimaryRecommendation.Keep decided => decided.Instance,
            PrimaryRecommendation.Undecidable open => open.TentativeChoice ?? Keep,
            _ => null,
        };
        if (keep != Keep || !IsOver(view, split, options))
            return new(keep, null, false);
        var commits = split.Split!.Sides.FirstOrDefault(side => side.Instance == keep)?.ClientCommits;
        return new(keep, Baseline ?? commits, HasStayed || commits > Baseline);
    }
}
