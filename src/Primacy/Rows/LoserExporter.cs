using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;
using Primacy.Rows.Sides;

namespace Primacy.Rows;

/// <summary>Exports the one side whose WAL was read, one database after the other.</summary>
/// <param name="kept">
/// The primary that may supply values of the fork; null if there is none. What it cannot supply is not a gap.
/// </param>
internal sealed class LoserExporter(
    BranchReader loser,
    DatabaseReader reader,
    (BranchReader Wal, DatabaseReader Reader)? kept,
    ExportDirectory directory
)
{
    readonly List<DivergedTable> _tables = [];
    readonly List<DefinitionChange> _definitions = [];
    readonly List<UnappliedChange> _unapplied = [];

    /// <summary>True until the changes of shared catalogs were read, which any database shows.</summary>
    bool _needsSharedCatalogs;

    /// <inheritdoc cref="DivergenceReader.Added"/>
    public required IReadOnlyList<string> Added { get; init; }

    /// <inheritdoc cref="FoundFork.IsKnown"/>
    public required bool IsForkKnown { get; init; }

    /// <inheritdoc cref="DatabaseExport.DecodesTables"/>
    public required bool DecodesTables { get; init; }

    public async Task<DataDivergence> ExportAsync(TimeProvider time, CancellationToken cancellation)
    {
        var changed = loser.Changes.Databases.ToHashSet();
        _needsSharedCatalogs = changed.Contains(0);
        if (loser.Changes.HasChangedDatabases)
            reader.Gaps.Add(
                new(
                    GapKind.ChangedDatabase,
                    loser.Instance.Name,
                    $"{loser.Instance} has created, moved or dropped a database. Save a new one with pg_dump."
                )
            );
        foreach (var (oid, name) in reader.Limit(await reader.ReadDatabasesAsync(loser, cancellation), changed))
        {
            await using var session = await reader.OpenAsync(loser, oid, name, cancellation);
            try
            {
                await reader.FindHiddenChangesAsync(loser, session);
                if (session is { } && (changed.Contains(oid) || _needsSharedCatalogs))
                    await ExportAsync(session, cancellation);
            }
            catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
            {
                reader.Gaps.Add(
                    new(
                        GapKind.PartlyReadDatabase,
                        name,
                        $"Database {name} was not exported completely: {ConnectionErrors.Describe(e)}."
                    )
                );
            }
        }
        return new DataDivergence
        {
            At = time.GetUtcNow(),
            Sides = [DivergenceBuilder.Describe(loser)],
            Tables = [.. _tables.OrderBy(table => (table.Database, table.Schema, table.Name))],
            Definitions = DefinitionChange.Sort(_definitions),
            Unapplied = [.. _unapplied.Distinct()],
            Gaps = [.. loser.FindGaps(), .. reader.Gaps.Distinct()],
        };
    }

    async Task ExportAsync(DatabaseSession session, CancellationToken cancellation)
    {
        await loser.ReadToAsync(session, cancellation);
        var side = new ExportedSide(loser, session, await reader.ReadRelationsAsync(session));
        var (tables, gaps) = BranchComparer.List(side.ToBranch());
        _tables.AddRange(
            tables.Select(one => new DivergedTable
            {
                Database = session.Name,
                Schema = one.Table.Schema,
                Name = one.Table.Name,
                Conflicts = null,
                Sides = [DivergenceBuilder.Describe(loser, one.Changes)],
            })
        );
        // The script lacks the sequences that the role may not read, which this notes.
        await reader.ReadSequencesAsync(session);
        var definitions = new DefinitionReader(side.ToBranch(), session, null);
        _definitions.AddRange(await definitions.ReadAsync(_needsSharedCatalogs));
        _needsSharedCatalogs = false;
        reader.Gaps.AddRange([.. gaps, .. definitions.Gaps]);

        var other = tables.Any(one => one.Changes.Updated + one.Changes.Deleted > 0)
            ? await OpenKeptAsync(session.Oid, cancellation)
            : null;
        await using var keptSession = other?.Session;
        var export = new DatabaseExport(directory.Enter(session.Name), Added, IsForkKnown, reader.Gaps)
        {
            Unapplied = _unapplied,
            DecodesTables = DecodesTables,
        };
        await new RowExporter(export, side, other).ExportAsync(definitions.HasChanges, cancellation);
    }

    /// <summary>Returns null if the kept primary does not have the database, or does not let us read it.</summary>
    async Task<ExportedSide?> OpenKeptAsync(uint oid, CancellationToken cancellation)
    {
        if (kept is not var (wal, databases))
            return null;
        DatabaseSession? session = null;
        ExportedSide? side = null;
        try
        {
            // Its name may belong to another database there.
            if ((await databases.ReadDatabasesAsync(wal, cancellation)).ToDictionary().TryGetValue(oid, out var name))
                session = await databases.OpenAsync(wal, oid, name, cancellation);
            side = session is null ? null : new(wal, session, await databases.ReadRelationsAsync(session));
            return side;
        }
        catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
        {
            return null;
        }
        finally
        {
            if (side is null && session is { })
                await session.DisposeAsync();
        }
    }
}
