namespace Primacy.Merge;

/// <summary>The transactions that may be the mistake which a restore was meant to remove.</summary>
/// <param name="missing">All that the restore has left out, in the order of their commits.</param>
internal sealed class RestoreSuspects(IReadOnlyList<LostTransaction> missing)
{
    /// <summary>A transaction stands out if it changes this many times the rows of a usual one.</summary>
    const int Factor = 5;

    /// <summary>Those that stand out: DDL, large and unknown changes in turn, so that no kind hides another.</summary>
    public IReadOnlyList<LostTransaction> Suspects { get; } = FindSuspects(missing);

    /// <summary>
    /// The only suspect, if the restore has stopped directly before it; otherwise null. Neither sign suffices alone:
    /// a target can be early, and a large transaction can be right.
    /// </summary>
    public LostTransaction? Mistake =>
        missing is [_] || (Suspects is [{ LacksRows: false } only] && only == missing[0]) ? missing[0] : null;

    static LostTransaction[] FindSuspects(IReadOnlyList<LostTransaction> missing)
    {
        var median = missing.Select(CountRows).Order().ElementAtOrDefault((missing.Count - 1) / 2);
        return
        [
            .. missing
                .Where(one => one.ChangesDefinitions || one.LacksRows || CountRows(one) >= Factor * Math.Max(median, 1))
                .GroupBy(one => (one.ChangesDefinitions, one.LacksRows))
                .SelectMany(kind => kind.OrderByDescending(CountRows).Index())
                .OrderBy(one => (one.Index, !one.Item.ChangesDefinitions))
                .Select(one => one.Item),
        ];
    }

    static long CountRows(LostTransaction transaction) =>
        transaction.Tables.Sum(table => table.Inserted + table.Updated + table.Deleted);
}
