using Primacy.Export.RowComparison;
using Primacy.Postgres;

namespace Primacy.Export.Reading;

/// <summary>
/// Finds the objects that one side has created, altered and dropped. System catalogs are tables, so WAL shows their
/// changed rows. As for other tables, new rows are read from this side and old ones from the other side.
/// </summary>
/// <param name="own">The side whose changes are read.</param>
/// <param name="ownSession">A session on it.</param>
/// <param name="other">The other side in the same database; null unless all changes of both sides are known.</param>
internal sealed class DefinitionReader(
    Branch own,
    DatabaseSession ownSession,
    (Branch Branch, DatabaseSession Session)? other
)
{
    readonly List<(DefinitionChange Change, uint Owner)> _changes = [];
    readonly HashSet<uint> _createdOrDroppedRelations = [];
    readonly List<Gap> _gaps = [];

    /// <summary>Only the other side has the name of a dropped object.</summary>
    bool _hasUnnamedChanges;

    /// <summary>False if the changes of catalogs that were read concern only temporary objects.</summary>
    public bool HasChanges => Named.Any() || _gaps.Count > 0 || _hasUnnamedChanges;

    IEnumerable<DefinitionChange> Named =>
        _changes.Where(found => !_createdOrDroppedRelations.Contains(found.Owner)).Select(found => found.Change);

    /// <summary>Everything that was not read.</summary>
    public IReadOnlyList<Gap> Gaps => _gaps;

    /// <summary>Returns one change for each object, without the parts of created and dropped tables.</summary>
    /// <param name="includesShared">True to read the catalogs that all databases share, such as roles.</param>
    public async Task<IReadOnlyList<DefinitionChange>> ReadAsync(bool includesShared)
    {
        var (owns, others) = (FindCatalogs(own), FindCatalogs(other?.Branch ?? own));
        foreach (var catalog in DefinitionCatalog.All.Where(catalog => owns.ContainsKey(catalog.Name)))
        {
            if (includesShared || !owns[catalog.Name].IsShared)
                await TryReadAsync(catalog, owns[catalog.Name], others[catalog.Name]);
        }
        return [.. Named.GroupBy(change => (change.Type, change.Name), (_, ofObject) => Merge([.. ofObject]))];
    }

    static Dictionary<string, CatalogRelation> FindCatalogs(Branch branch) =>
        branch
            .Database.Relations.Where(relation => relation.Schema == "pg_catalog")
            .ToDictionary(relation => relation.Name);

    /// <summary>An object that was dropped and created again counts as altered.</summary>
    static DefinitionChange Merge(DefinitionChange[] changes) =>
        changes.Where(change => change.Kind is not DefinitionChangeKind.Altered).Distinct().ToArray() is [var only]
            ? only
            : changes[0] with
            {
                Kind = DefinitionChangeKind.Altered,
            };

    async Task TryReadAsync(DefinitionCatalog catalog, CatalogRelation table, CatalogRelation counterpart)
    {
        var rows = own.Find(table.File)?.Rows;
        if (
            own.IsCreated(table.File)
            || (rows is { IsEmpty: false } && other?.Branch.IsCreated(counterpart.File) is true)
        )
            AddGap(catalog, $"{catalog.Name} was rewritten");
        else if (rows is null or { IsEmpty: true })
            return;
        else if (!table.IsReadable || !counterpart.IsReadable)
            AddGap(
                catalog,
                $"Primacy's role may not read {catalog.Name}",
                "Grant it pg_read_all_data, or connect as a superuser"
            );
        else
        {
            var otherRows = other?.Branch.Find(counterpart.File)?.Rows;
            var error = await DatabaseSession.TryReadTableAsync(
                ownSession,
                other?.Session,
                () => ReadAsync(catalog, table, rows, otherRows)
            );
            if (error is { })
                AddGap(catalog, error);
        }
    }

    async Task ReadAsync(DefinitionCatalog catalog, CatalogRelation table, RowChanges rows, RowChanges? otherRows)
    {
        var changed = rows
            .Present.Select(row => (At: (RowPosition?)row.At, row.Origin))
            .Concat(rows.DeletedRows.Select(origin => (At: (RowPosition?)null, Origin: (RowPosition?)origin)));
        var database = table.IsShared ? null : ownSession.Name;
        foreach (var some in changed.Chunk(KeyComparer.RowsPerQuery))
        {
            var news = await ReadRowsAsync(ownSession, catalog, some.Select(row => row.At));
            var olds = await ReadRowsAsync(other?.Session, catalog, some.Select(row => OnOtherSide(row.Origin)));
            if (news.Count < some.Count(row => row.At is { }))
                AddGap(catalog, "queries do not show all of them");
            foreach (var (at, origin) in some)
                Add(catalog, database, Get(olds, OnOtherSide(origin)), Get(news, at), isInserted: origin is null);
        }

        RowPosition? OnOtherSide(RowPosition? origin) =>
            origin is { } position && otherRows?.HasChanged(position) is true ? otherRows.Find(position) : origin;

        static CatalogRow? Get(Dictionary<RowPosition, CatalogRow> found, RowPosition? at) =>
            at is { } position ? found.GetValueOrDefault(position) : null;
    }

    /// <summary>Adds the change of a row. A dropped column keeps its row, without a name.</summary>
    void Add(DefinitionCatalog catalog, string? database, CatalogRow? old, CatalogRow? now, bool isInserted)
    {
        var isRelation = catalog.Name == DefinitionCatalog.Relations;
        if (isRelation && (isInserted || now is null) && (now ?? old) is { } relation)
            _createdOrDroppedRelations.Add(relation.Id);
        var (row, kind) = now is { Name: { } }
            ? (now, isInserted ? DefinitionChangeKind.Created : DefinitionChangeKind.Altered)
            : (old, DefinitionChangeKind.Dropped);
        _hasUnnamedChanges |= other is null && !isInserted && row is null && database is { };
        if (row is not { Type: { } type, Name: { } name })
            return;
        if (kind is DefinitionChangeKind.Altered && row.Content is { } content && content == old?.Content)
            return;
        if (catalog.IsPart)
            kind = DefinitionChangeKind.Altered;
        var owner = isRelation && row.Relation == row.Id ? 0 : row.Relation;
        _changes.Add((new DefinitionChange(own.Instance, database, kind, type, name), owner));
    }

    static async Task<Dictionary<RowPosition, CatalogRow>> ReadRowsAsync(
        DatabaseSession? session,
        DefinitionCatalog catalog,
        IEnumerable<RowPosition?> positions
    )
    {
        var wanted = positions.OfType<RowPosition>().ToArray();
        var rows = new Dictionary<RowPosition, CatalogRow>();
        if (session is null || wanted.Length == 0)
            return rows;
        await foreach (var row in session.ReadAsync($"{catalog.Sql} WHERE c.ctid = ANY ({SqlText.TidArray(wanted)})"))
            rows[RowPosition.Parse(row.Bytes(0))] = new CatalogRow(
                (uint)row.GetInt64(1),
                (uint)row.GetInt64(2),
                row.Text(3),
                row.Text(4),
                row.Text(5)
            );
        return rows;
    }

    void AddGap(
        DefinitionCatalog catalog,
        string reason,
        string remedy = "Compare the output of 'pg_dumpall --schema-only' of both servers"
    ) =>
        _gaps.Add(
            new(
                GapKind.UnreadDefinitions,
                $"{own.Instance}/{ownSession.Name}/{catalog.Name}",
                $"Definitions of {own.Instance} in database {ownSession.Name} were not all read: {reason}. {remedy}."
            )
        );

    /// <summary>A result of <see cref="DefinitionCatalog.Sql"/>.</summary>
    sealed record CatalogRow(uint Id, uint Relation, string? Content, string? Type, string? Name);
}
