using Primacy.Incidents;
using Primacy.Losses;

namespace Primacy.Ledger;

/// <summary>
/// Decides when a loss and its changes are notified. A notification waits for a running fetch and its decoding, so that
/// the reader gets their result instead of their progress.
/// </summary>
internal static class LossWaits
{
    /// <summary>Checks whether a pending loss fires.</summary>
    public static bool IsDue(Incident pending, Loss loss, DateTimeOffset now) =>
        // The alert of a split ends when its entry opens, and counted commits must not be without one.
        loss is { Branch.Split: not null, IsCounted: true, IsCountMerged: false, Export: not null }
        || (HasLasted(pending, loss, now) && !IsBeingRead(loss, now, Delays.LossReading));

    /// <summary>Checks for a known loss whose alert only waits for a reading.</summary>
    public static bool IsAlertHeld(Incident incident, DateTimeOffset now) =>
        incident is { Phase: IncidentPhase.Pending, Loss: { IsCertain: true, IsInUse: false } loss }
        && (loss.Copies.ReadingSince is not null || AwaitsCount(loss, now))
        && HasLasted(incident, loss, now);

    public static bool IsUpdateHeld(Incident firing, Loss next, DateTimeOffset now) =>
        IsBeingRead(next, now, Escalates(firing, next) ? Delays.LossReading : Delays.LossUpdate);

    static bool HasLasted(Incident pending, Loss loss, DateTimeOffset now) =>
        (now - pending.Since).Duration() >= (loss.IsCertain ? Delays.CertainLoss : Delays.PossibleLoss);

    static bool IsBeingRead(Loss loss, DateTimeOffset now, TimeSpan limit) =>
        (now - loss.Copies.ReadingSince)?.Duration() < limit || AwaitsCount(loss, now);

    /// <summary>A position proves no commit: a shutdown alone can skip the rest of a segment.</summary>
    static bool AwaitsCount(Loss loss, DateTimeOffset now) =>
        loss.State is LossState.UnreadWal && (now - loss.Copies.CountableSince)?.Duration() < Delays.LossCounting;

    static bool Escalates(Incident firing, Loss next) => firing.Verdict.IsUnconfirmed && next.IsCertain;
}
