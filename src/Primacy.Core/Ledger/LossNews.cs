using Primacy.Incidents;
using Primacy.Losses;

namespace Primacy.Ledger;

/// <summary>
/// Decides when a loss is notified, and which of its changes are. A notification waits for a running fetch and its
/// decoding, so that the reader gets their result instead of their progress.
/// </summary>
internal static class LossNews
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

    /// <summary>Checks whether the next state of a firing loss has something that its receivers lack.</summary>
    public static bool HasNews(Incident firing, Loss next) =>
        next.HasUnsentNews
        || Escalates(firing, next)
        || (firing.Loss is { } known && (HasProgress(known, next) || OutgrowsMerge(known, next)));

    public static bool IsUpdateHeld(Incident firing, Loss next, DateTimeOffset now) =>
        IsBeingRead(next, now, Escalates(firing, next) ? Delays.LossReading : Delays.LossUpdate);

    static bool HasLasted(Incident pending, Loss loss, DateTimeOffset now) =>
        (now - pending.Since).Duration() >= (loss.IsCertain ? Delays.CertainLoss : Delays.PossibleLoss);

    static bool IsBeingRead(Loss loss, DateTimeOffset now, TimeSpan limit) =>
        (now - loss.Copies.ReadingSince)?.Duration() < limit || AwaitsCount(loss, now);

    /// <summary>A position proves no commit: a shutdown alone can skip the rest of a segment.</summary>
    static bool AwaitsCount(Loss loss, DateTimeOffset now) =>
        loss.State is LossState.UnreadWal && (now - loss.Copies.CountableSince)?.Duration() < Delays.LossCounting;

    static bool Escalates(Incident firing, Loss next) => firing.Verdict.IsUnconfirmed && next.IsCritical;

    /// <summary>
    /// After a merge, the operator expects only its held transactions to be missing. So a higher count is news if it is
    /// the first to exceed the merged export, or comes with the first longer one.
    /// </summary>
    static bool OutgrowsMerge(Loss known, Loss next) =>
        known.MergedExportCommits is { } merged
        && next.MissingBeyondMerges > 0
        && next.HasMoreCommitsThan(known)
        && (known.MissingBeyondMerges == 0 || (next.Export?.Commits > merged && !(known.Export?.Commits > merged)));

    /// <summary>
    /// The receivers of a split have had its notifications, so only the command for saved rows, and their first count,
    /// are news to them.
    /// </summary>
    static bool HasProgress(Loss known, Loss next) =>
        (next.HasSavedCopy() && !known.HasSavedCopy())
        || (known.IsReminder && next.IsCutOff)
        || (
            next.Branch.Split is null
                ? next.News != known.News
                : next.Export is not null && next.IsCounted && !known.IsCounted
        );
}
