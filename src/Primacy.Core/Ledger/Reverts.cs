using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Tells apart the branches of a timeline whose primary was reverted, as to a snapshot. They share their member and
/// their history, and may share their fork.
/// </summary>
internal static class Reverts
{
    /// <summary>Adds to the account of a branch the revert with which it has begun, if any.</summary>
    public static Loss AfterReverts(this LossLedger ledger, Loss account)
    {
        var earlier = ledger
            .Losses.Where(one => one.Timeline == account.Timeline && one.IsOfSystem(account.Branch.System))
            .Where(one => one.Branch.Revert?.At <= account.Branch.SeenAt)
            .MaxBy(one => one.Branch.Revert?.At);
        if (earlier?.Branch.Revert is not { } revert)
            return account;
        var branch = account.Branch with { Since = revert.At };
        if (branch.Revert is not null)
        {
            // A standby that is still on an earlier branch is beyond this fork, too, but with other WAL.
            var holders = account.Copies.Holders.Except(ledger.ListHolders());
            account = account with { Copies = account.Copies with { Holders = [.. holders] } };
        }
        // The history of a promoted holder leaves the timeline at its own end, but its WAL differs from the revert on.
        return branch.Revert is null && earlier.IsTakenOverBy(account.Kept, account.Fork)
            ? account with
            {
                Fork = earlier.Fork,
                Branch = branch with { Lineage = null, WasSynchronous = false, Revert = new(ledger.Now, null) },
            }
            : account with
            {
                Branch = branch,
            };
    }

    /// <summary>Returns the reverts of the database system of a loss that no promotion has taken back.</summary>
    public static IEnumerable<Loss> ListReverts(this LossLedger ledger, Loss loss) =>
        ledger.Losses.Where(one =>
            one is { Branch.Revert: not null, Outcome: not { Kind: LossEnding.Restored } }
            && one.IsOfSystem(loss.Branch.System)
        );

    /// <summary>Checks for a revert whose holders may yet be promoted, even if its entry is closed.</summary>
    public static bool HasHolders(Loss loss) => loss is { Branch.Revert: not null, Copies.Holders.Count: > 0 };

    /// <summary>Returns the standbys that are still on a branch from before a revert.</summary>
    public static EquatableArray<InstanceId> ListHolders(this LossLedger ledger) =>
        [
            .. from incident in ledger.Incidents
            let loss = incident.Loss
            where loss is { Outcome: not { Kind: LossEnding.Restored } } && HasHolders(loss)
            where ledger.Find(loss)?.Key == incident.Key
            from holder in loss.Copies.Holders
            select holder,
        ];

    /// <summary>Checks whether a standby that had a reverted branch was promoted on it.</summary>
    /// <param name="promotedAt">The position at which its history leaves that timeline.</param>
    public static bool IsTakenOverBy(this Loss loss, InstanceId primary, Lsn? promotedAt) =>
        loss.Branch.Revert is not null && loss.Copies.Holders.Contains(primary) && promotedAt > loss.Fork;
}
