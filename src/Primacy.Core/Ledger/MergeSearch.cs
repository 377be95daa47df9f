using Primacy.Losses;

namespace Primacy.Ledger;

/// <summary>Decides which databases are asked for the merges of a loss. Each of them costs a login.</summary>
internal static class MergeSearch
{
    /// <summary>
    /// Returns the databases in which the loss is known to have changes. A closed one has its merges.
    /// </summary>
    public static string[] ListTouched(Loss loss)
    {
        var merged = loss.Merges.Select(merge => merge.Database);
        return loss.Outcome is null
            ? [.. merged.Union(loss.Count.Databases).Union(loss.Count.Tables.Select(table => table.Database))]
            : [.. merged];
    }

    /// <summary>
    /// Checks whether any other database may have a merge. A copy that the service has never seen can have further
    /// databases. But it also has the known ones, whose merges then state more transactions than they account for.
    /// </summary>
    public static bool NeedsOthers(Loss loss) =>
        ListTouched(loss).All(database => loss.Merges.Any(merge => merge.Database == database))
        && (
            loss.Merges is []
            || (loss is { Outcome: null, IsCountMerged: false } && loss.Missing > loss.Merges.Sum(merge => merge.Held))
        );
}
