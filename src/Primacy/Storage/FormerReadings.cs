using Primacy.Losses;

namespace Primacy.Storage;

/// <summary>The readings of a loss that version 0.9 or an earlier one has stored with only its count.</summary>
internal static class FormerReadings
{
    public static IEnumerable<StoredLossReading> Of(StoredLoss loss)
    {
        var isOfSplit = loss is { Split: not null } and ({ Commits: 0 } or { Estimate: not null });
        if (loss.Commits is not null)
            yield return new(isOfSplit ? ReadingSource.Split : ReadingSource.Export, loss.Commits)
            {
                Bound =
                    loss.Estimate is not null ? CountBound.Upper
                    : loss is { Commits: > 0, Databases.Count: > 0 } ? CountBound.Exact
                    : CountBound.Lower,
                To = loss.To,
                LastCommit = loss.Estimate?.LastCommit,
                ReachesEnd = loss.ReachesEnd,
                Bookkeeping = loss.Bookkeeping,
                Period = loss.Period,
                Tables = loss.Tables,
                Databases = loss.Databases,
            };
        // Those versions have kept three more facts beside the count.
        if (loss.Estimate is { Confirmed: > 0 and var confirmed })
            yield return new(ReadingSource.Export, confirmed);
        if (loss.LastCommit is { } commit)
            yield return new(ReadingSource.Wal, LastCommit: commit);
        if (loss is { WithoutClientsTo: { } end, Revert: null })
            yield return new(ReadingSource.Export, 0, CountBound.Exact, To: end);
    }
}
