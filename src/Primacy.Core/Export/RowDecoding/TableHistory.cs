using Primacy.Export.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>The files and the columns that a table has had on a branch, since the fork.</summary>
/// <param name="Relation">The table with its last name, and with its first file.</param>
/// <param name="Files">Oldest first.</param>
/// <param name="Columns">As rows store them, including dropped ones.</param>
internal sealed record TableHistory(
    CatalogRelation Relation,
    IReadOnlyList<TableFile> Files,
    IReadOnlyList<ColumnHistory> Columns
)
{
    /// <summary>The number of the transaction that dropped it; null if it still exists.</summary>
    public int? DroppedBy { get; init; }

    /// <summary>The table with its first name; null if it has kept that.</summary>
    public CatalogRelation? RenamedFrom { get; init; }

    /// <summary>For a new table, the OID of the one that had its name at the fork; null if none had.</summary>
    public uint? Namesake { get; init; }

    /// <summary>The number of columns that the branch certainly had. The kept primary may have added others.</summary>
    public int CertainColumns { get; init; }

    /// <summary>Completes "the table, which ..." if its rows cannot be decoded; null if they can.</summary>
    public string? Obstacle { get; init; }

    public string Name => $"{Relation.Schema}.{Relation.Name}";

    public bool IsNew => Files[0].Transaction != CatalogVersion.AtFork;

    /// <summary>True if rows were in a file that is gone, so that no query shows them.</summary>
    public bool HasLeftFile => Files.Count > 1 || DroppedBy is not null;

    /// <summary>False if the definitions of the fork still describe all rows, as after SET STATISTICS.</summary>
    public bool IsRedefined =>
        IsNew || HasLeftFile || Columns.Any(one => one.IsAdded || one.IsRenamed || one.ChangedBy is not null);

    /// <summary>The transactions after which values would be wrong for the former types.</summary>
    public IEnumerable<int> TypeChanges => Columns.SelectMany(ListTypeChanges).Distinct();

    /// <summary>The transactions that have dropped columns.</summary>
    public IEnumerable<int> ColumnDrops => Columns.Select(column => column.DroppedBy).OfType<int>().Distinct();

    /// <summary>The transactions that have rewritten it with other values.</summary>
    public IEnumerable<int> Conversions => Files.Where(Converts).Select(file => file.Transaction);

    /// <summary>The columns that have values to export, which includes those of the fork that were dropped.</summary>
    public IEnumerable<ColumnHistory> Exported => Columns.Where(column => column.IsExported);

    /// <summary>False also if a part of the key did not exist all the time.</summary>
    public bool HasKey =>
        Columns.Any(one => one.IsKey) && !Columns.Any(one => one.IsKey && (one.IsAdded || one.IsDropped));

    /// <summary>Returns the last name of a column, unless it was dropped and another one has that name.</summary>
    public string NameOf(ColumnHistory column) =>
        column.IsDropped && Exported.Count(other => other.Name == column.Name) > 1
            ? $"dropped column {column.Stored + 1}"
            : column.Name;

    /// <summary>Returns the <see cref="TypeChanges"/> of one column.</summary>
    public IEnumerable<int> ListTypeChanges(ColumnHistory column)
    {
        var conversions = Files.Where(file => Converts(file, column)).Select(file => file.Transaction);
        return column.ChangedBy is { } first && first != column.DroppedBy ? conversions.Union([first]) : conversions;
    }

    /// <summary>Returns how a file stores a column. ALTER TABLE changes the catalog before it leaves a file.</summary>
    public ColumnVersion FindVersion(ColumnHistory column, TableFile file)
    {
        var leftBy = Files.FirstOrDefault(next => next.From > file.From)?.Transaction ?? int.MaxValue;
        return column.Versions.LastOrDefault(one => !one.IsDropped && (one.Transaction < leftBy || one.At <= file.From))
            ?? column.Versions[0] with
            {
                Missing = column.Missing,
            };
    }

    /// <summary>Checks whether the rewrite that has filled a file may have computed the values of a column.</summary>
    public bool Converts(TableFile file, ColumnHistory column)
    {
        if (file.Origin is not FileOrigin.Converted || column.IsDropped)
            return false;
        var previous = Files.Last(one => one.From < file.From);
        return column
            .Versions.Index()
            .Where(one => one.Item.Transaction == file.Transaction)
            .Where(one => one.Item.At > previous.From && one.Item.At <= file.From)
            .Any(one => one.Index == 0 || one.Item.MayConvert(column.Versions[one.Index - 1]));
    }

    public bool Converts(TableFile file) => Columns.Any(column => Converts(file, column));
}

/// <summary>One of the files that a table has had.</summary>
/// <param name="Transaction">The number of the transaction that gave it to the table.</param>
/// <param name="From">The end of the record that did so.</param>
/// <param name="Generation">The number of truncations so far.</param>
internal sealed record TableFile(RelationFile File, FileOrigin Origin, int Transaction, Lsn From, int Generation);

/// <summary>The way in which a table has got a file.</summary>
internal enum FileOrigin
{
    Unknown,

    /// <summary>It had the file at the fork, or was created with it.</summary>
    First,
    Truncated,

    /// <summary>Whole pages with the same rows were written, as by VACUUM FULL.</summary>
    Copied,

    /// <summary>ALTER TABLE has inserted each row, possibly with other values.</summary>
    Converted,
}

/// <summary>The versions of a column, oldest first.</summary>
/// <param name="Stored">Its index in stored rows.</param>
internal sealed record ColumnHistory(int Stored, IReadOnlyList<ColumnVersion> Versions, bool IsKey)
{
    public string Name => (Versions.LastOrDefault(one => !one.IsDropped) ?? Versions[0]).Name;

    public bool IsAdded => Versions[0].Transaction != CatalogVersion.AtFork;

    public bool IsDropped => Versions[^1].IsDropped;

    /// <summary>The transaction that has dropped it since the fork.</summary>
    public int? DroppedBy => Versions[0].IsDropped ? null : Versions.FirstOrDefault(one => one.IsDropped)?.Transaction;

    public bool IsRenamed => Name != Versions[0].Name;

    public bool IsExported => IsAdded ? !IsDropped : !Versions[0].IsDropped;

    /// <summary>The value that existing rows got when it was added. A rewrite removes that from the catalog.</summary>
    public string? Missing => Versions.FirstOrDefault(one => one.Missing is not null)?.Missing;

    /// <summary>The first transaction that has dropped it, or changed its type or whether it is generated.</summary>
    public int? ChangedBy =>
        Versions
            .FirstOrDefault(one =>
                one.DeclaredType != Versions[0].DeclaredType || one.IsGenerated != Versions[0].IsGenerated
            )
            ?.Transaction;
}

/// <summary>A column as one row of pg_attribute describes it.</summary>
/// <param name="Missing">Its value in rows that do not store it.</param>
internal sealed record ColumnVersion(string Name, StoredType Type, string? Missing, bool IsDropped, bool IsGenerated)
{
    /// <summary>The OID is 0 for a dropped column.</summary>
    public (uint Oid, uint Modifier) DeclaredType { get; init; }

    /// <summary>False if its name or its missing value cannot be decoded.</summary>
    public bool IsKnown { get; init; } = true;

    public int Transaction { get; init; } = CatalogVersion.AtFork;

    public Lsn At { get; init; }

    /// <summary>TYPE ... USING can keep the type, so any change counts that has no other visible purpose.</summary>
    public bool MayConvert(ColumnVersion former) =>
        DeclaredType != former.DeclaredType || (Name == former.Name && Missing == former.Missing);
}
