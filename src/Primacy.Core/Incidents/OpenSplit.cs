using Primacy.Analysis;
using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Reads the history of a split from its open incident and its fences.</summary>
internal static class OpenSplit
{
    public static SplitHistory HistoryOf(EquatableArray<Incident> open, ClusterView view)
    {
        if (view.Primaries.Count < 2)
            return SplitHistory.None;
        var incident = open.FirstOrDefault(one => one.Code is VerdictCode.MultiplePrimaries);
        return new()
        {
            Since = incident?.Since,
            Earlier = incident is { Verdict: { Recommendation: { } earlier, Primaries: var primaries } }
                ? new(earlier, primaries, incident.LastSeen)
                : null,
            ApprovedFences = [.. view.Primaries.Where(one => one.State!.IsFenceChosen).Select(one => one.Id)],
        };
    }
}
