using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;
using Primacy.Rows.Sides;

namespace Primacy.Rows;

/// <summary>
/// Compares two sides whose WAL was read, one database after the other, so that each server has one session for it.
/// </summary>
/// <param name="directory">Gets the changed rows; null to count them only.</param>
internal sealed class DivergenceBuilder(
    BranchReader one,
    BranchReader other,
    DatabaseReader reader,
    TimeProvider time,
    ExportDirectory? directory
)
{
    readonly List<Gap> _gaps = reader.Gaps;
    readonly List<DivergedTable> _tables = [];
    readonly List<DivergedSequence> _sequences = [];
    readonly List<DefinitionChange> _definitions = [];
    readonly List<UnappliedChange> _unapplied = [];

    /// <summary>True until the changes of shared catalogs were read, which any database shows.</summary>
    bool _needsSharedCatalogs;

    /// <inheritdoc cref="DivergenceReader.Added"/>
    public required IReadOnlyList<string> Added { get; init; }

    public required FoundFork Fork { get; init; }

    public async Task<DataDivergence> BuildAsync(CancellationToken cancellation)
    {
        var databases = await FindDatabasesAsync(cancellation);
        var changed = one.Changes.Databases.Concat(other.Changes.Databases).ToHashSet();
        _needsSharedCatalogs = changed.Contains(0);
        foreach (var (oid, name) in reader.Limit(databases, changed))
            await CompareAsync(oid, name, changed.Contains(oid) || _needsSharedCatalogs, cancellation);
        return new DataDivergence
        {
            At = time.GetUtcNow(),
            Sides = [Describe(one), Describe(other)],
            Tables = [.. _tables.OrderBy(table => (table.Database, table.Schema, table.Name))],
            Sequences = [.. _sequences.OrderBy(sequence => (sequence.Database, sequence.Schema, sequence.Name))],
            Definitions = DefinitionChange.Sort(_definitions),
            Unapplied = [.. _unapplied.Distinct()],
            Gaps = [.. one.FindGaps(), .. other.FindGaps(), .. _gaps.Distinct()],
        };
    }

    public static DivergedSide Describe(BranchReader side) =>
        new(side.Instance, side.Changes.Fork, side.CoveredTo, side.Changes.Commits);

    /// <summary>Returns the databases that both sides have.</summary>
    async Task<List<(uint Oid, string Name)>> FindDatabasesAsync(CancellationToken cancellation)
    {
        var sides = await Task.WhenAll(
            reader.ReadDatabasesAsync(one, cancellation),
            reader.ReadDatabasesAsync(other, cancellation)
        );
        foreach (var (side, own, others) in new[] { (one, sides[0], sides[1]), (other, sides[1], sides[0]) })
            _gaps.AddRange(
                own.ExceptBy(others.Select(database => database.Oid), database => database.Oid)
                    .Select(database => new Gap(
                        GapKind.ChangedDatabase,
                        $"{side.Instance}/{database.Name}",
                        $"Database {database.Name} exists only on {side.Instance}, and its tables are not listed."
                    ))
            );
        return [.. sides[0].IntersectBy(sides[1].Select(database => database.Oid), database => database.Oid)];
    }

    async Task CompareAsync(uint oid, string name, bool isChanged, CancellationToken cancellation)
    {
        Task<DatabaseSession?>[] opening =
        [
            reader.OpenAsync(one, oid, name, cancellation),
            reader.OpenAsync(other, oid, name, cancellation),
        ];
        Task both = Task.WhenAll(opening);
        await both.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // Each is closed even if the other has failed: a reserved session would otherwise stay taken for ever.
        await using var first = opening[0].IsCompletedSuccessfully ? await opening[0] : null;
        await using var second = opening[1].IsCompletedSuccessfully ? await opening[1] : null;
        await both;
        try
        {
            await reader.FindHiddenChangesAsync(one, first);
            await reader.FindHiddenChangesAsync(other, second);
            if (isChanged)
                await CompareAsync(first, second, cancellation);
        }
        catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
        {
            _gaps.Add(
                new(
                    GapKind.PartlyReadDatabase,
                    name,
                    $"Database {name} was not compared completely: {ConnectionErrors.Describe(e)}. "
                        + "Try again when both servers answer."
                )
            );
        }
    }

    async Task CompareAsync(DatabaseSession? first, DatabaseSession? second, CancellationToken cancellation)
    {
        await Task.WhenAll(ReadToAsync(one, first, cancellation), ReadToAsync(other, second, cancellation));
        await CompareAsync(await ReadSideAsync(one, first), await ReadSideAsync(other, second), cancellation);
    }

    async Task<ExportedSide?> ReadSideAsync(BranchReader side, DatabaseSession? session) =>
        session is null ? null : new(side, session, await reader.ReadRelationsAsync(session));

    async Task CompareAsync(ExportedSide? first, ExportedSide? second, CancellationToken cancellation)
    {
        if ((first ?? second) is not { } any)
            return;
        // Most tables have the same names on the side that could not be read.
        var oneBranch = new Branch(one.Instance, one.Changes, (first ?? any).Database);
        var otherBranch = new Branch(other.Instance, other.Changes, (second ?? any).Database);
        var (tables, gaps) = BranchComparer.Compare(oneBranch, otherBranch);
        _gaps.AddRange(gaps);
        // After a gap, a position may belong to another row than at the fork.
        var isProven = Fork.Error is null && one.IsComplete && other.IsComplete;
        var export = directory is null
            ? null
            : new DatabaseExport(directory.Enter(any.Session.Name), Added, Fork.IsKnown, _gaps)
            {
                IsCompared = isProven,
                Unapplied = _unapplied,
            };
        if (first is null || second is null)
        {
            await AddTablesAsync(tables, isProven, null, null);
            if (export is { })
                await new RowExporter(export, any, null).ExportAsync(
                    await ReadDefinitionsAsync(any, null),
                    cancellation
                );
            return;
        }
        var exporter = export is null ? null : new PairExporter(export, first, second);
        await AddTablesAsync(
            tables,
            isProven,
            isProven ? new KeyComparer(first.Session, second.Session) : null,
            exporter
        );
        await CompareSequencesAsync(first.Session, second.Session);
        var oneHasDefinitions = await ReadDefinitionsAsync(first, isProven ? second : null);
        var otherHasDefinitions = await ReadDefinitionsAsync(second, isProven ? first : null);
        _needsSharedCatalogs = false;
        if (exporter is { })
            await exporter.ExportAsync(oneHasDefinitions, otherHasDefinitions, cancellation);
    }

    async Task AddTablesAsync(
        IReadOnlyList<ComparedTable> tables,
        bool isProven,
        KeyComparer? keys,
        PairExporter? exporter
    )
    {
        foreach (var table in tables)
        {
            var clashes = keys is null ? null : await keys.FindAsync(table);
            _tables.Add(
                new DivergedTable
                {
                    Database = table.Database,
                    Schema = table.Schema,
                    Name = table.Name,
                    Conflicts = isProven ? table.Conflicts.LongCount() : null,
                    ClashingKeys = clashes?.Count,
                    Sides = [Describe(one, table.One), Describe(other, table.Other)],
                }
            );
            exporter?.Add(table, clashes ?? []);
        }
        _gaps.AddRange(keys?.FindGaps() ?? []);
    }

    /// <summary>Reads the changed definitions of a side, and returns whether it has any.</summary>
    async Task<bool> ReadDefinitionsAsync(ExportedSide side, ExportedSide? counterpart)
    {
        var definitions = new DefinitionReader(
            side.ToBranch(),
            side.Session,
            counterpart is null ? null : (counterpart.ToBranch(), counterpart.Session)
        );
        _definitions.AddRange(await definitions.ReadAsync(_needsSharedCatalogs));
        _gaps.AddRange(definitions.Gaps);
        return definitions.HasChanges;
    }

    static Task ReadToAsync(BranchReader side, DatabaseSession? session, CancellationToken cancellation) =>
        session is null ? Task.CompletedTask : side.ReadToAsync(session, cancellation);

    public static DivergedTableSide Describe(BranchReader side, TableChanges changes) =>
        new(side.Instance, changes.Kind, changes.Inserted, changes.Updated, changes.Deleted);

    async Task CompareSequencesAsync(DatabaseSession first, DatabaseSession second)
    {
        var ones = await reader.ReadSequencesAsync(first);
        var others = await reader.ReadSequencesAsync(second);
        foreach (var (schema, name) in ones.Keys.Union(others.Keys))
        {
            var own = new SequenceValue(one.Instance, ones.GetValueOrDefault((schema, name)));
            var counterpart = new SequenceValue(other.Instance, others.GetValueOrDefault((schema, name)));
            if (own.Value != counterpart.Value)
                _sequences.Add(new DivergedSequence(first.Name, schema, name, [own, counterpart]));
        }
    }
}
