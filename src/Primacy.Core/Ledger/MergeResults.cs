using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Gives a loss the results of its merges. The primary knows a branch by its fork and timeline, which repeat if a
/// snapshot is started twice. The results of such twins differ in the end or the size of their exports. In doubt, a
/// merge counts for neither of them, and an undo for both.
/// </summary>
internal static class MergeResults
{
    /// <param name="copies">The saved copies, which matter only if the loss has a twin.</param>
    public static Loss Apply(LossLedger ledger, Loss loss, MergeReading reading, IReadOnlyList<SavedCopy> copies)
    {
        var own = Describe(loss, copies);
        var twins = ListTwins(ledger, loss).Select(twin => Describe(twin, copies)).ToList();
        var reverts = ledger.ListReverts(loss).ToList();
        var results = reading
            .Logs.Select(log => twins is [] ? log.Fullest : FindOwn(log, own, twins))
            .OfType<LossMerge>()
            .Select(merge => merge with { Lineage = reading.Lineage, SeenAt = reading.At })
            .ToList();
        var merged = results.ConvertAll(merge => merge.Database);
        string[] unmerged = reading.IsUndisputed ? [.. reading.Logs.Select(log => log.Database).Except(merged)] : [];
        // A merge that has survived a revert gets a new date. Otherwise it would count as lost once an operator
        // drops the schema of the merges, and the next merge would double its rows.
        var survivors = loss.Merges.Where(one => merged.Contains(one.Database) && one.MayBeLostOn(null, reverts));
        return (loss with { Merges = [.. loss.Merges.Except(survivors)] })
            .WithoutLostMerges(reading.Primary, reading.Lineage, reverts, unmerged)
            .WithMerges([.. results]);
    }

    /// <summary>Returns the other branches with the same fork and timeline.</summary>
    public static IEnumerable<Loss> ListTwins(LossLedger ledger, Loss loss) =>
        ledger.Losses.Where(other =>
            (other.Fork, other.Timeline) == (loss.Fork, loss.Timeline)
            && other.IsOfSystem(loss.Branch.System)
            && other.Branch.Revert != loss.Branch.Revert
        );

    static LossMerge? FindOwn(MergeLog log, KnownExports own, List<KnownExports> twins)
    {
        LossMerge? found = null;
        foreach (var (result, undone, undoneEnd) in log.Lines)
        {
            if (undone == 0 && IsOwn(result) && (found is null || result.Exported >= found.Exported))
                found = WithOwnSkips(result);
            else if (undone > 0 && found is not null && !IsOnlyOfTwin(undoneEnd))
                found = found with
                {
                    At = result.At,
                    Carried = Math.Max(0, found.Carried - undone),
                    Held = found.Held + undone,
                };
        }
        return found;

        bool IsOwn(LossMerge merge) => twins.TrueForAll(twin => own.Match(merge) > twin.Match(merge));

        bool IsOnlyOfTwin(string? end) => !own.HasEnd(end) && twins.Exists(twin => twin.HasEnd(end));
    }

    /// <summary>The skipped transactions of twins are counted together, but an export has only its own.</summary>
    static LossMerge WithOwnSkips(LossMerge merge) =>
        merge with
        {
            Skipped = Math.Clamp(merge.Exported - merge.Carried - merge.Held, 0, merge.Skipped),
        };

    /// <summary>WAL without a commit may extend the count beyond the end of every export.</summary>
    static KnownExports Describe(Loss loss, IReadOnlyList<SavedCopy> copies)
    {
        var ends = copies
            .Where(copy => copy.Kind is CopyKind.Export && copy.IsOf(loss))
            .Select(copy => copy.To?.ToString())
            .Concat(loss.Merges.Select(merge => merge.End))
            .Append(loss.Count.To?.ToString());
        return new([.. ends.OfType<string>()], loss.Count.Commits);
    }

    sealed record KnownExports(HashSet<string> Ends, long? Commits)
    {
        public bool HasEnd(string? end) => end is not null && Ends.Contains(end);

        public Likeness Match(LossMerge merge) =>
            !HasEnd(merge.End) ? Likeness.None
            : merge.Exported == Commits ? Likeness.EndAndCount
            : Likeness.End;
    }

    enum Likeness
    {
        None,
        End,
        EndAndCount,
    }
}

/// <summary>The merges that a primary has noted for the fork of a loss.</summary>
/// <param name="Lineage">Its history; null if unknown.</param>
/// <param name="At">The start of the reading, by Primacy's clock.</param>
/// <param name="IsUndisputed">False if another primary may stay, and have the results that this one lacks.</param>
/// <param name="Logs">One for each database that could be read.</param>
internal sealed record MergeReading(
    InstanceId Primary,
    Lineage? Lineage,
    DateTimeOffset At,
    bool IsUndisputed,
    IReadOnlyList<MergeLog> Logs
);
