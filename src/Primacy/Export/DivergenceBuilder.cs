using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Sides;
using Primacy.Export.Writing;
using Primacy.Postgres;

namespace Primacy.Export;

/// <summary>
/// Counts and exports each side whose WAL was read, and then the conflicts of two. It takes one database after the
/// other, with one session on each server, so that counts and rows are from the same snapshot.
/// </summary>
/// <param name="sides">Both sides of a split, or only its loser.</param>
/// <param name="directory">Gets the changed rows; null to count them only.</param>
internal sealed class DivergenceBuilder(
    BranchReader[] sides,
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

    public required FoundFork Fork { get; init; }

    /// <summary>
    /// The primary that may supply values of the fork to a single side; null if there is none. What it cannot supply is
    /// not a gap.
    /// </summary>
    public (BranchReader Wal, DatabaseReader Reader)? Kept { get; init; }

    /// <summary>True if all changes of two sides are known. After a gap, a position may be another row's.</summary>
    bool IsCompared => sides is [{ IsComplete: true }, { IsComplete: true }] && Fork.IsKnown;

    public async Task<DataDivergence> BuildAsync(CancellationToken cancellation)
    {
        var databases = await FindDatabasesAsync(cancellation);
        var changed = sides.SelectMany(side => side.Changes.Databases).ToHashSet();
        _needsSharedCatalogs = changed.Contains(0);
        foreach (var (oid, name) in reader.Limit(databases, changed))
            await ReadDatabaseAsync(oid, name, changed.Contains(oid) || _needsSharedCatalogs, cancellation);
        return new DataDivergence
        {
            At = time.GetUtcNow(),
            Sides = [.. sides.Select(Describe)],
            Tables = [.. _tables.OrderBy(table => (table.Database, table.Schema, table.Name))],
            Sequences = [.. _sequences.OrderBy(sequence => (sequence.Database, sequence.Schema, sequence.Name))],
            Definitions = DefinitionChange.Sort(_definitions),
            Unapplied = [.. _unapplied.Distinct()],
            Gaps = [.. sides.SelectMany(side => side.FindGaps()), .. _gaps.Distinct()],
        };
    }

    public static DivergedSide Describe(BranchReader side) =>
        new(side.Instance, side.Changes.Fork, side.CoveredTo, side.Changes.Commits)
        {
            HasWorkWithoutRows = side.HasBareDraws || side.Changes.Uncounted.Commits > 0,
            Prepared =
            [
                .. side
                    .Changes.Prepared.ListAfter(side.Changes.Fork)
                    .Select(name => HiddenCharacters.ReplaceWithSpaces(name)),
            ],
        };

    public static DivergedTableSide Describe(BranchReader side, TableChanges changes) =>
        new(side.Instance, changes.Kind, changes.Inserted, changes.Updated, changes.Deleted);

    /// <summary>Returns the databases that all sides have.</summary>
    async Task<List<(uint Oid, string Name)>> FindDatabasesAsync(CancellationToken cancellation)
    {
        if (sides is [{ Changes.HasChangedDatabases: true, Instance: var loser }])
            _gaps.Add(
                new(
                    GapKind.ChangedDatabase,
                    loser.Name,
                    $"{loser} has created, moved or dropped a database. Save a new one with pg_dump."
                )
            );
        var lists = await Task.WhenAll(sides.Select(side => reader.ReadDatabasesAsync(side, cancellation)));
        var common = lists[0].IntersectBy(lists[^1].Select(one => one.Oid), one => one.Oid).ToList();
        foreach (var (side, own) in sides.Zip(lists))
        foreach (var (_, name) in own.ExceptBy(common.Select(one => one.Oid), one => one.Oid))
            _gaps.Add(
                new(
                    GapKind.ChangedDatabase,
                    $"{side.Instance}/{name}",
                    $"Database {name} exists only on {side.Instance}, and its tables are not listed."
                )
            );
        return common;
    }

    async Task ReadDatabaseAsync(uint oid, string name, bool isChanged, CancellationToken cancellation)
    {
        var opening = Array.ConvertAll(sides, side => reader.OpenAsync(side, oid, name, cancellation));
        var all = Task.WhenAll(opening);
        await ((Task)all).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // Each is closed even if the other has failed: a reserved session would otherwise stay taken for ever.
        await using var first = opening[0].IsCompletedSuccessfully ? await opening[0] : null;
        await using var second = opening is [_, { IsCompletedSuccessfully: true }] ? await opening[1] : null;
        var sessions = await all;
        try
        {
            foreach (var (side, session) in sides.Zip(sessions))
                await reader.FindHiddenChangesAsync(side, session);
            if (isChanged && await CatchUpAsync(sessions, cancellation) is [_, ..] readable)
                await ReadChangesAsync(readable, cancellation);
        }
        catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
        {
            var text = sides is [_]
                ? $"Database {name} was not exported completely: {ConnectionErrors.Describe(e)}."
                : $"Database {name} was not compared completely: {ConnectionErrors.Describe(e)}."
                    + (e is ServerErrorException { Severity: "ERROR" } ? "" : " Try again when both servers respond.");
            _gaps.Add(new(GapKind.PartlyReadDatabase, name, text));
        }
    }

    /// <summary>Reads the WAL up to the snapshot of each session, and returns the sides that have one.</summary>
    async Task<List<ExportedSide>> CatchUpAsync(DatabaseSession?[] sessions, CancellationToken cancellation)
    {
        var open = sides.Zip(sessions).Where(side => side.Second is not null).ToList();
        await Task.WhenAll(open.Select(side => side.First.ReadToAsync(side.Second!, cancellation)));
        List<ExportedSide> readable = [];
        foreach (var (wal, session) in open)
            readable.Add(new(wal, session!, await reader.ReadRelationsAsync(session!)));
        foreach (var side in readable)
        {
            await side.Wal.RecogniseCatalogsAsync(side.Database, cancellation);
            await side.Wal.RecogniseJobLogsAsync(side.Session, side.Database);
        }
        return readable;
    }

    async Task ReadChangesAsync(List<ExportedSide> readable, CancellationToken cancellation)
    {
        var export = directory is null
            ? null
            : new DatabaseExport(directory.Enter(readable[0].Session.Name), Fork.IsKnown, _gaps)
            {
                IsCompared = IsCompared,
                Unapplied = _unapplied,
            };
        var conflicts =
            export is not null && readable is [var first, var second]
                ? new ConflictExporter(export, first, second)
                : null;
        var hasOldRows = false;
        if (sides is [_])
            hasOldRows = await ListTablesAsync(readable[0]);
        else
            await CompareTablesAsync(readable, conflicts);
        var hasAllSides = readable.Count == sides.Length;
        if (export is null && !hasAllSides)
            return;
        List<bool> hasDefinitions = [];
        foreach (var side in readable)
            hasDefinitions.Add(await ReadDefinitionsAsync(side, IsCompared ? CounterpartOf(side) : null));
        _needsSharedCatalogs &= !hasAllSides;
        if (export is null)
            return;
        var kept = hasOldRows ? await OpenKeptAsync(readable[0].Session.Oid, cancellation) : null;
        await using var keptSession = kept?.Session;
        foreach (var (side, definitions) in readable.Zip(hasDefinitions))
        {
            var exporter = new RowExporter(export, side, CounterpartOf(side) ?? kept)
            {
                Conflicts = conflicts?.Of(side) ?? [],
            };
            await exporter.ExportAsync(definitions, cancellation);
        }
        await (conflicts?.ExportAsync() ?? Task.CompletedTask);

        ExportedSide? CounterpartOf(ExportedSide side) => readable.Find(other => other.Wal != side.Wal);
    }

    /// <summary>Counts the rows of a single side. Returns whether it has changed any row of the fork.</summary>
    async Task<bool> ListTablesAsync(ExportedSide side)
    {
        var (tables, gaps) = BranchComparer.List(side.ToBranch());
        _tables.AddRange(
            tables.Select(one => new DivergedTable
            {
                Database = side.Session.Name,
                Schema = one.Table.Schema,
                Name = one.Table.Name,
                Conflicts = null,
                Sides = [Describe(side.Wal, one.Changes)],
            })
        );
        // The export lacks the sequences that the role may not read, which this notes.
        await reader.ReadSequencesAsync(side.Session);
        _gaps.AddRange(gaps);
        return tables.Any(one => one.Changes.Updated + one.Changes.Deleted > 0);
    }

    /// <summary>Counts the rows of two sides, and compares their keys and sequences if both can be read.</summary>
    async Task CompareTablesAsync(List<ExportedSide> readable, ConflictExporter? conflicts)
    {
        var (one, other) = (sides[0], sides[1]);
        // Most tables have the same names on the side that could not be read.
        var (tables, gaps) = BranchComparer.Compare(
            new(one.Instance, one.Changes, readable[0].Database),
            new(other.Instance, other.Changes, readable[^1].Database)
        );
        _gaps.AddRange(gaps);
        var isCompared = IsCompared;
        var keys = isCompared && readable.Count > 1 ? new KeyComparer(readable[0].Session, readable[1].Session) : null;
        foreach (var table in tables)
        {
            var clashes = keys is null ? null : await keys.FindAsync(table);
            _tables.Add(
                new DivergedTable
                {
                    Database = table.Database,
                    Schema = table.Schema,
                    Name = table.Name,
                    Conflicts = isCompared ? table.Conflicts.LongCount() : null,
                    ClashingKeys = clashes?.Count,
                    Sides = [Describe(one, table.One), Describe(other, table.Other)],
                }
            );
            conflicts?.Add(table, clashes ?? []);
        }
        _gaps.AddRange(keys?.FindGaps() ?? []);
        if (readable is [var first, var second])
            await CompareSequencesAsync(first, second);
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

    /// <summary>
    /// Leaves out the sequences that neither side has logged since the fork, because each value costs a server a page.
    /// They cannot have given one value to both sides: a promoted server continues after the last logged value, and
    /// logs its first draw.
    /// </summary>
    async Task CompareSequencesAsync(ExportedSide one, ExportedSide other)
    {
        var lists = await Task.WhenAll(ListQuietSequencesAsync(one), ListQuietSequencesAsync(other));
        var quiet = lists[0].Intersect(lists[1]).ToHashSet();
        var ones = await reader.ReadSequencesAsync(one.Session, MayHaveChanged);
        var others = await reader.ReadSequencesAsync(other.Session, MayHaveChanged);
        foreach (var (schema, name) in ones.Keys.Union(others.Keys))
        {
            var own = new SequenceValue(one.Wal.Instance, ones.GetValueOrDefault((schema, name)));
            var counterpart = new SequenceValue(other.Wal.Instance, others.GetValueOrDefault((schema, name)));
            if (own.Value != counterpart.Value)
                _sequences.Add(new DivergedSequence(one.Session.Name, schema, name, [own, counterpart]));
        }

        bool MayHaveChanged(SequenceState sequence) => !IsCompared || !quiet.Contains(sequence);
    }

    /// <summary>Returns the sequences of a side whose files do not occur in its WAL.</summary>
    static async Task<IEnumerable<SequenceState>> ListQuietSequencesAsync(ExportedSide side)
    {
        var written = side
            .Wal.Changes.Files.Keys.Where(file => file.Database == side.Session.Oid)
            .Select(file => file.Number)
            .ToHashSet();
        return (await side.Session.ListSequencesAsync()).Where(sequence => !written.Contains(sequence.File));
    }

    /// <summary>Returns null if the kept primary does not have the database, or does not let us read it.</summary>
    async Task<ExportedSide?> OpenKeptAsync(uint oid, CancellationToken cancellation)
    {
        if (Kept is not var (wal, databases))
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
