namespace Primacy.Tests.Merge;

/// <summary>A small application with an invariant, and its transactions around a failover.</summary>
/// <remarks>
/// A model wrote the applications in order to break the merge. It had the merge's rule, and no knowledge of its code.
/// The statements are those that the frameworks send, with <c>now()</c> for the application's clock.
/// </remarks>
/// <param name="Fork">The schema and the rows before the fork. Afterwards, all sequences stand at 100.</param>
/// <param name="Lost">The lost transactions, separated by "|". The primary has touched nothing of the last one.</param>
/// <param name="Kept">The transactions of the new primary, separated by "|".</param>
/// <param name="Violations">A query for the rows that break the invariant.</param>
/// <param name="Control">A query that returns a row only if the last lost transaction is present.</param>
internal sealed record SampleApplication(string Fork, string Lost, string Kept, string Violations, string Control)
{
    /// <summary>Whether the new primary's sequences advance to 10,000 before its first transaction.</summary>
    public bool HasGap { get; init; } = true;

    public BlindSpot BlindSpot { get; init; }

    /// <summary>The answer that the last lost transaction needs, because a name wrongly points to a table.</summary>
    public string? Answer { get; init; }

    /// <summary>
    /// WAL has sequences up to 32 numbers ahead, but <c>setval</c> logs the exact value. So without a gap, both servers
    /// draw the same keys.
    /// </summary>
    public (string Fork, string Lost, string Kept) History =>
        ($"{Fork} | {SetSequences(100)}", Lost, HasGap ? $"{SetSequences(10_000)} | {Kept}" : Kept);

    static string SetSequences(int value) => $"SELECT setval(oid, {value}) FROM pg_class WHERE relkind = 'S'";
}

/// <summary>The reason why the merge's rule cannot protect an invariant.</summary>
internal enum BlindSpot
{
    /// <summary>The rule protects the invariant.</summary>
    None,

    /// <summary>The invariant depends on rows that a transaction has only read.</summary>
    OnlyRead,

    /// <summary>The lost work was repeated on the new primary with other content.</summary>
    RepeatedWithOtherContent,
}
