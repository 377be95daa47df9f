namespace Primacy.Losses;

/// <summary>Decides what a dismissal has to confirm, and whether it can be taken back.</summary>
internal static class DismissalPolicy
{
    /// <summary>
    /// Returns the number of missing transactions that a dismissal has to state, because its author may have seen the
    /// loss before they were found. Null if no commit is known, and the alert has not become worse.
    /// </summary>
    public static long? FindCountToConfirm(this Loss loss)
    {
        var missing = loss.IsCountMerged ? 0 : loss.Missing;
        return !loss.IsMerged && (missing > 0 || loss.HasUncountedCommit || loss.IsEscalated) ? missing : null;
    }

    /// <summary>Checks whether a dismissal would accept more than the first notification has shown.</summary>
    public static bool ExceedsFirstNotification(this Loss loss) => loss.HasGrown || loss.IsEscalated;

    /// <summary>Checks for a dismissed loss whose commits are still saved, or on a member.</summary>
    public static bool MayUndoDismissal(this Loss loss) =>
        loss is { Outcome.Kind: LossEnding.Accepted, IsMerged: false }
        && loss.FindOutcome() is null
        && loss.FindSource() is not LossSource.None;
}
