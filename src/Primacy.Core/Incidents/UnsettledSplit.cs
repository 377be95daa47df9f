using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Keeps a split open while one of its primaries is down, but expected back. A container may return as a primary again
/// and again, which is one incident. And a fenced primary does not take over because the kept one is down.
/// </summary>
internal static class UnsettledSplit
{
    public static Assessment Apply(
        Assessment assessment,
        EquatableArray<Incident> open,
        ClusterView view,
        TimeSpan restartTime
    )
    {
        if (open.Count == 0 || open.FirstOrDefault(one => one.IsFiringSplit)?.Verdict is not { } split)
            return assessment;
        if (assessment.Split is { } rest && FindSilentSide(split, rest, view) is { } silent)
            return assessment.With(
                VerdictCode.MultiplePrimaries,
                new Detection.Undetermined($"{silent} may still accept writes")
            );
        if (assessment.Of(VerdictCode.MultiplePrimaries) is not Detection.Absent)
            return assessment;
        var awaitsKept =
            (view.Primaries.Count > 0 || split.Split?.Sides.Any(side => side.IsFenced) is true)
            && view.Primaries.All(one => one.State is { IsFenced: true });
        var expected = view.Members.FirstOrDefault(one =>
            one is { State: null, LastKnown: { } known }
            && split.Primaries.Contains(one.Id)
            && view.WasPrimary(one)
            && (awaitsKept || (view.At - known.SeenAt).Duration() < restartTime)
        );
        if (expected is null)
            return assessment;
        var unknown = new Detection.Undetermined($"{expected.Id} may start as a primary again");
        return assessment.With(VerdictCode.MultiplePrimaries, unknown);
    }

    /// <summary>
    /// Returns a side that has stopped responding, if only fenced losers make the rest a split. They must not reopen
    /// the choice between it and another open primary, nor report that none is left.
    /// </summary>
    static InstanceId? FindSilentSide(Verdict split, Verdict rest, ClusterView view) =>
        rest.Split!.Sides.Count(side => !side.IsFenced) <= 1 && rest.Primaries.All(split.Primaries.Contains)
            ? split
                .Split?.Sides.FirstOrDefault(side =>
                    !side.IsFenced && view.PossiblyWritablePrimaries.Any(one => one.Id == side.Instance)
                )
                ?.Instance
            : null;
}
