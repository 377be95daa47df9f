using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;

namespace Primacy.Ledger;

/// <summary>Adds what the ledger has to incidents that have ended.</summary>
internal static class EndedIncidents
{
    /// <summary>
    /// Adds the losses of an outage to its resolution. Without an entry nothing is claimed, because a branch may not
    /// have been compared yet.
    /// </summary>
    public static IncidentEvent WithOutageLoss(this LossLedger ledger, IncidentEvent change)
    {
        if (change.Incident is not { Phase: IncidentPhase.Resolved, Code: VerdictCode.NoPrimary } outage)
            return change;
        var own = ledger.Entries.Where(one => one.Incident.Since >= outage.Since).Select(one => one.Loss).ToList();
        var isLossless =
            own.Exists(loss => loss.Kept == outage.Kept)
            && own.TrueForAll(loss => loss.Outcome?.Kind is LossEnding.NothingLost && loss.FindProof() is not null);
        return change with
        {
            Incident = outage with { HasOpenLoss = own.Exists(loss => loss.Outcome is null), IsLossless = isLossless },
        };
    }

    /// <summary>
    /// Returns the ended incident of a loss as it holds now; null if its advice is outdated, and an open incident
    /// continues it.
    /// </summary>
    public static Incident? FindCurrentEnd(this LossLedger ledger, Incident ended)
    {
        if (ended.Loss is not { } then || ledger.Find(then) is not { Loss: { } now } newest)
            return ended;
        if (now.Outcome is not null)
            return newest;
        return (now.State, now.UnmergedHolders) == (then.State, then.UnmergedHolders) ? ended : null;
    }
}
