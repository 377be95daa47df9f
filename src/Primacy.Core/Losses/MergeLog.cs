namespace Primacy.Losses;

/// <summary>The merges and undos that one database has noted for a fork and a timeline, oldest first.</summary>
internal sealed record MergeLog(string Database, EquatableArray<MergeLogLine> Lines)
{
    /// <summary>The last result of the fullest export; null if nothing was merged.</summary>
    public LossMerge? Fullest => Lines.Select(line => line.Result).OrderBy(one => one.Exported).LastOrDefault();
}

/// <summary>The note of a merge or an undo.</summary>
/// <param name="Result">An undo repeats that of the fullest export, with new counts.</param>
/// <param name="Undone">The transactions that an undo has taken back; 0 for a merge, and up to version 0.5.</param>
/// <param name="UndoneEnd">The end of the export whose merge it has taken back; null if unknown.</param>
internal sealed record MergeLogLine(LossMerge Result, long Undone = 0, string? UndoneEnd = null);
