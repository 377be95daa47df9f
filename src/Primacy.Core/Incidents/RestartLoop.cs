using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Keeps a split open while one of its primaries is being restarted. It may return as a primary again and again, which
/// is one incident.
/// </summary>
internal static class RestartLoop
{
    public static Assessment Apply(
        Assessment assessment,
        EquatableArray<Incident> open,
        ClusterView view,
        TimeSpan restartTime
    )
    {
        if (open.Count == 0 || assessment.Of(VerdictCode.MultiplePrimaries) is not Detection.Absent)
            return assessment;
        var restarting = open.Where(one => one.IsFiringSplit)
            .SelectMany(split => split.Verdict.Primaries)
            .Select(name => view[name])
            .FirstOrDefault(one =>
                one is { State: null }
                && view.WasPrimary(one)
                && (view.At - one.LastKnown!.SeenAt).Duration() < restartTime
            );
        if (restarting is null)
            return assessment;
        var unknown = new Detection.Undetermined($"{restarting.Id} may start as a primary again");
        return assessment.With(VerdictCode.MultiplePrimaries, unknown);
    }
}
