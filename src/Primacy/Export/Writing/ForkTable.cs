using Primacy.Export.Reading;
using Primacy.Export.RowComparison;

namespace Primacy.Export.Writing;

/// <summary>
/// Finds what the changed rows of a table were at the fork. A row that another side provably has not changed is read
/// there, which works for every type and needs no page image. All others come from WAL.
/// </summary>
internal sealed class ForkTable(ExportedTable own, RowSource rows, ForkValues values)
{
    /// <summary>The table on the other side, if it still has the file and the columns of the fork.</summary>
    CatalogRelation? _twin;

    /// <summary>For each column, its index in the other side's rows; -1 if this side has added it.</summary>
    int[] _indexes = [];

    public ExportedTable Own => own;

    public RowSource Rows => rows;

    /// <summary>The table on the other side; null if there is none.</summary>
    public RowSource? Counterpart { get; private set; }

    /// <summary>The positions at the fork of the rows that come from WAL.</summary>
    public HashSet<RowPosition> Decoded { get; private set; } = [];

    /// <summary>The other side's changes of the table, once <see cref="UseWalOf"/> was called.</summary>
    ExportedTable? Other { get; set; }

    /// <summary>Determines which rows come from WAL.</summary>
    /// <param name="table">The table on the other side; null if there is none.</param>
    /// <param name="isCompared">True if all changes of both sides are known.</param>
    public async Task PrepareAsync(ExportedSide? other, CatalogRelation? table, bool isCompared)
    {
        if (other is { } && table is { })
            await DatabaseSession.TryReadTableAsync(
                other.Session,
                own.Side.Session,
                () => CompareAsync(other, table, isCompared)
            );
        if (_twin is null)
            Decoded = [.. own.Changes.Rows?.ChangedRows ?? []];
    }

    /// <summary>Returns the rows with unknown values, for which the other side's WAL may help.</summary>
    public IEnumerable<RowPosition> FindIncomplete()
    {
        var anyRow = new string?[rows.Columns.Count];
        return Decoded.Where(origin => _twin is { } && Find(origin, anyRow, null)?.IsComplete(rows) is not true);
    }

    /// <summary>Adds a side whose changes are all known, and returns the rows to read from its WAL.</summary>
    public IEnumerable<(ExportedTable, RowPosition)> UseWalOf(ExportedSide other)
    {
        if (_twin is null)
            return [];
        var table = Other = new(other, TableChanges.Of(_twin, TableChangeKind.Kept, FindChanges(other)), Counterpart);
        return FindIncomplete().Select(origin => (table, origin));
    }

    /// <summary>Returns the position of the other side's row that <see cref="Find"/> needs; null for none.</summary>
    public RowPosition? Locate(RowPosition? origin) =>
        origin is { } at && Decoded.Contains(at) ? Other?.FindPosition(at) : origin;

    /// <summary>Returns a row as it was at the fork; null if it is unknown.</summary>
    /// <param name="row">The present row; null if it is deleted.</param>
    /// <param name="others">The row at the result of <see cref="Locate"/>.</param>
    public ForkRow? Find(RowPosition origin, string?[]? row, string?[]? others)
    {
        if (Counterpart?.IsTooLarge(Locate(origin)) is true)
            others = null;
        if (!Decoded.Contains(origin))
            return others is null ? null : Arrange(others);
        return Decode(origin, row, others);
    }

    /// <summary>Like <see cref="Find"/>, but only from WAL.</summary>
    public ForkRow? Decode(RowPosition origin, string?[]? row, string?[]? others = null)
    {
        if (values.Find(origin, (Other, others), (own, row)) is not { } known)
            return null;
        bool[] unknown = [.. rows.Columns.Select(column => !known.ContainsKey(column.Name))];
        return new ForkRow(
            [.. rows.Columns.Select(column => known.GetValueOrDefault(column.Name))],
            unknown.Contains(true) ? unknown : null
        );
    }

    ForkRow Arrange(string?[] others)
    {
        var old = new string?[_indexes.Length];
        for (var i = 0; i < old.Length; i++)
            old[i] = _indexes[i] >= 0 ? others[_indexes[i]] : rows.Storage[rows.Columns[i].Stored].Missing;
        return new ForkRow(old);
    }

    RowChanges? FindChanges(ExportedSide side) => side.Wal.Changes.Files.GetValueOrDefault(own.File)?.Rows;

    async Task CompareAsync(ExportedSide other, CatalogRelation table, bool isCompared)
    {
        var others = Counterpart = await RowSource.OpenAsync(other.Session, table);
        _indexes = [.. rows.Columns.Select(column => others.IndexOf(column.Name))];
        if (
            own.Changes is not { Kind: TableChangeKind.Kept, Rows: { } changes }
            || table is not { IsReadable: true, ForeignFunction: null }
            || table.File != own.File
            || !rows.Columns.Zip(_indexes, IsSameOrAdded).All(isSame => isSame)
        )
            return;
        Decoded = isCompared
            ? [.. FindChanges(other)?.FindConflicts(changes) ?? []]
            : await FindChangedAsync(others, changes);
        _twin = table;

        bool IsSameOrAdded(RowColumn column, int index) =>
            index < 0 ? column.Stored >= others.Storage.Count : column.Stored == others.Columns[index].Stored;
    }

    /// <summary>
    /// Needs no WAL of the other side. A version of a row never moves within its file, so it is that of the fork if its
    /// transaction was committed before the fork: this side has committed it, and not since the fork.
    /// </summary>
    async Task<HashSet<RowPosition>> FindChangedAsync(RowSource others, RowChanges changes)
    {
        var changed = new HashSet<RowPosition>();
        foreach (var some in changes.ChangedRows.Chunk(KeyComparer.RowsPerQuery))
        {
            var writers = await others.ReadWritersAsync(some);
            var early = await own.Side.Session.FindCommittedAsync(
                writers.Values.Where(id => !own.Side.Log.Contains(id))
            );
            changed.UnionWith(some.Where(origin => !writers.TryGetValue(origin, out var id) || !early.Contains(id)));
        }
        return changed;
    }
}
