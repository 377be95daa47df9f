namespace Primacy.Export.RowComparison;

/// <summary>The codes of a change of a definition. A merge decides by them, and never by the change's words.</summary>
/// <param name="ObjectType">Its type in <c>StoredCatalog</c>, such as "table"; null if it is unknown.</param>
/// <param name="Table">
/// For a table or a column, the table's schema and name without quotes. A renamed table has its former name.
/// </param>
internal sealed record DdlKind(DdlAction Action, string? ObjectType = null, string? Table = null)
{
    public const string TableType = "table";
    public const string ColumnType = "column";

    /// <summary>True if TimescaleDB manages the object. Repeating its change by hand can destroy rows.</summary>
    public bool IsManaged { get; init; }
}

/// <summary>What was done to an object. An export has the name in lower case, as in truncated_or_rewrote.</summary>
internal enum DdlAction
{
    Created,
    Altered,
    Renamed,
    Dropped,
    Truncated,
    Rewrote,
    TruncatedOrRewrote,
    Refreshed,

    /// <summary>An index was dropped, and another one got its name.</summary>
    Replaced,

    /// <summary>A large object was written.</summary>
    Wrote,

    /// <summary>A message was sent to logical consumers.</summary>
    Sent,
}
