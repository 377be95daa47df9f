using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>
/// A count includes bookkeeping if it could not read the catalog, as when a fence has ended its session. It gives way
/// to an export of the same WAL without the work of a client, unless anything else shows such work.
/// </summary>
internal static class RefutedCount
{
    /// <param name="reachesEnd">True if another count has reached the end, which a refuted one does not change.</param>
    public static Loss Remove(Loss loss, bool reachesEnd)
    {
        // The fork of a revert may yet move to before the start of that export.
        if (loss is not { Branch.Revert: null, Count.WithoutClientsTo: { } end })
            return loss;
        if (!IsOnlyANumber(loss) || !IsCountedBefore(loss, end))
            return loss;
        return loss with
        {
            Count = loss.Count with
            {
                Commits = 0,
                Bookkeeping = 0,
                Estimate = null,
                To = Lsn.Max(loss.Count.To ?? end, end),
                ReachesEnd = loss.Count.ReachesEnd || reachesEnd,
            },
        };
    }

    static bool IsOnlyANumber(Loss loss) =>
        loss is { IsCounted: true, Count: { Tables: [], Databases: [] }, Merges: [] }
        && loss.Copies is { Exports: [], Failure: null };

    /// <summary>Only an estimate states its last commit. Another count may have read all of the known WAL.</summary>
    static bool IsCountedBefore(Loss loss, Lsn end) =>
        !(loss.Count.Estimate?.LastCommit > end) && (loss.Count.Estimate is { Confirmed: 0 } || !loss.GoesBeyond(end));
}
