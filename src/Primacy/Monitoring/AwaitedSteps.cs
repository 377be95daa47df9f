using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;

namespace Primacy.Monitoring;

/// <summary>Finds the step under way that will change the state of a cluster, or the copies of its losses.</summary>
internal static class AwaitedSteps
{
    /// <param name="losses">The open and closed losses of the cluster.</param>
    public static AwaitedStep? Find(ClusterSnapshot snapshot, EquatableArray<Incident> losses)
    {
        if (snapshot is { IsStarting: true, Assessment.Headline.Code: VerdictCode.Blind })
            return AwaitedStep.Start;
        if (snapshot.View.Primaries.Count != 1)
            return null;
        var open = losses.Select(one => one.Loss).OfType<Loss>().Where(one => one.Outcome is null).ToList();
        if (open.Exists(one => one.Copies.ReadingSince is not null))
            return AwaitedStep.Fetch;
        var lacksLossOfSplit = snapshot.FindSplit() is not null && open.TrueForAll(one => one.IsMerged);
        if (lacksLossOfSplit || snapshot.Branches.WaitingSince is not null)
            return AwaitedStep.Ledger;
        return open.Exists(one => AwaitsRejoin(one, snapshot)) ? AwaitedStep.Rejoin : null;
    }

    static bool AwaitsRejoin(Loss loss, ClusterSnapshot snapshot) =>
        loss is { Copies.AwaitsHook: true, Merges: [] }
        && loss.FindSource() is LossSource.None or LossSource.StoppedMember
        && snapshot.View[loss.Instance] is { } former
        && !(FetchPolicy.HasRejoined(former) && FetchPolicy.MayAsk(loss, former));
}
