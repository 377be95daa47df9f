using Primacy.Export.RowComparison;

namespace Primacy.Export.RowDecoding;

/// <summary>The definitions that a running server supplies where WAL has not changed the catalog.</summary>
/// <param name="Database">Its relations, as far as they have their files of the fork.</param>
internal sealed record ServerCatalog(CatalogDatabase Database)
{
    /// <summary>True if the server has written the branch itself.</summary>
    public required bool IsOwn { get; init; }

    public required Dictionary<uint, ServerTable> Tables { get; init; }

    public required Dictionary<uint, string> Schemas { get; init; }

    /// <summary>The <see cref="StoredType.Output"/> by the OID of a type that the branch has, too.</summary>
    public required Dictionary<uint, string> TypeOutputs { get; init; }

    /// <summary>The same by the OID of the function.</summary>
    public required Dictionary<uint, string> FunctionOutputs { get; init; }

    /// <summary>The roles whose privileges Primacy's role has, with 0 for PUBLIC; null if it may read all.</summary>
    public required HashSet<uint>? Roles { get; init; }
}

/// <summary>A table of a running server.</summary>
/// <param name="File">The number of its present file.</param>
/// <param name="CertainColumns">The number of columns that it certainly had at the fork.</param>
internal sealed record ServerTable(uint File, bool IsReadable, int CertainColumns, List<ServerColumn> Columns);

/// <summary>A column of such a table.</summary>
/// <param name="IsUnchanged">True unless another side than the decoded one has changed it since the fork.</param>
internal sealed record ServerColumn(ColumnVersion Version, bool IsKey, bool IsUnchanged);
