namespace Primacy.Export.RowComparison;

/// <summary>The rows that an export lacks because each of them is too large.</summary>
/// <param name="Limit">The size in bytes that they exceed.</param>
/// <param name="AreOnlyGap">True if the export lacks nothing else.</param>
internal sealed record OversizedRows(long Count, long Limit, bool AreOnlyGap)
{
    /// <summary>The limit of a row with any amount of memory. The JSON writer takes no more than 166 MB.</summary>
    public const int LimitMax = 150 << 20;

    /// <summary>True if a machine with more memory has a higher limit.</summary>
    public bool MayFitElsewhere => Limit < LimitMax;

    /// <summary>Returns null if no gap is about such rows.</summary>
    public static OversizedRows? Find(EquatableArray<Gap> gaps)
    {
        var large = gaps.Where(gap => gap.Limit is not null).ToList();
        return large.Min(gap => gap.Limit) is { } limit
            ? new(large.Sum(gap => gap.Amount), limit, AreOnlyGap: large.Count == gaps.Count)
            : null;
    }
}
