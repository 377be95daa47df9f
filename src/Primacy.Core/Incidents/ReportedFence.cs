using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// A fence that a repair has set and verified. It counts in the incident until the server answers a probe, which one
/// that shuts down never does.
/// </summary>
internal sealed record ReportedFence(InstanceId Instance, DateTimeOffset At)
{
    public static EquatableArray<Incident> Apply(
        EquatableArray<Incident> open,
        EquatableArray<ReportedFence> fences,
        ClusterView view
    )
    {
        // If the other primary has failed meanwhile, no new verdict shows this fence, and its repair reports none.
        if (view is { Primaries: [{ State.IsFenced: true } only], PossiblyWritablePrimaries: [] })
            fences = [.. fences, new(only.Id, view.At)];
        return open.Count == 0 || fences.Count == 0 ? open : [.. open.Select(one => Apply(one, fences, view))];
    }

    public static Incident Apply(Incident incident, EquatableArray<ReportedFence> fences, ClusterView view)
    {
        foreach (var (instance, at) in fences)
        {
            if (
                incident.Verdict.Split is not { Sides: var sides }
                || at < incident.Since
                || (view[instance]?.LastKnown?.SeenAt).MayBeAbove(at)
                || !sides.Any(side => side.Instance == instance && !side.IsFenced)
            )
                continue;
            var marked = sides.Select(side =>
                side.Instance == instance ? side with { IsFenced = true, IsCountBehind = true } : side
            );
            incident = incident with { Verdict = MultiplePrimaries.WithSides(incident.Verdict, [.. marked]) };
        }
        return incident;
    }
}
