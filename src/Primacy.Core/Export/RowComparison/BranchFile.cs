using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>The file of a relation, and its changes on one branch.</summary>
internal sealed class BranchFile(RelationFile id)
{
    public RelationFile Id => id;

    public RowChanges Rows { get; } = new();

    /// <summary>The committed changes that <see cref="Rows"/> still lacks while WAL is being added.</summary>
    public List<(RowPosition From, RowPosition To)>? Batch { get; set; }

    /// <summary>True if the file was created after the fork.</summary>
    public bool IsCreated { get; set; }

    /// <summary>True if its creation was read, which may precede the fork and be committed after it.</summary>
    public bool HasKnownStart { get; set; }

    public FileContent Content { get; set; }

    /// <summary>The end of the record of pg_class that has shown its <see cref="Content"/>.</summary>
    public Lsn EnteredAt { get; set; }

    /// <summary>True if the transaction that created the file has also truncated it.</summary>
    public bool WasEmptiedInPlace { get; set; }

    /// <summary>
    /// True if whole pages were copied into the file after its creation, without records of single rows.
    /// </summary>
    public bool HasCopiedPages { get; set; }

    /// <summary>
    /// The commit that created the file; null if it is older than the fork or its transaction is unknown.
    /// </summary>
    public Lsn? CreatedAt { get; set; }

    /// <summary>The commit that removed the file; null while it exists.</summary>
    public Lsn? RemovedAt { get; set; }

    /// <summary>The number of that transaction in the log, if it is there.</summary>
    public int? RemovedBy { get; set; }

    /// <summary>The values that a sequence has logged since the fork; null if there are none.</summary>
    public (long First, long Low, long High, long Count)? Logged { get; set; }

    /// <summary>True if a committed transaction has logged such a value, or one that had no ID yet.</summary>
    public bool HasCommittedDraw { get; set; }

    /// <summary>Number of rows that the transaction wrote that created the file.</summary>
    public int InitialRows { get; set; }

    /// <summary>True if rows were lost track of, because their file was replaced by a copy.</summary>
    public bool WasCopiedElsewhere { get; set; }
}

/// <summary>The origin of the rows in a file that was created after the fork.</summary>
internal enum FileContent
{
    /// <summary>A new table, or not known.</summary>
    Unknown,

    /// <summary>
    /// The file belongs to a new catalog entry: a new table, or the copy that VACUUM FULL and ALTER TABLE make.
    /// </summary>
    NewRelation,

    /// <summary>An existing table got the file without its rows, as by TRUNCATE.</summary>
    Emptied,
}
