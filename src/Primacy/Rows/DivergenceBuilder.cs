using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;
using Primacy.Topology;

namespace Primacy.Rows;

/// <summary>
/// Compares two sides whose WAL was read, one database after the other, so that each server has one session for it.
/// </summary>
/// <param name="timeout">Time limit for connecting and for each query.</param>
/// <param name="directory">Gets the changed rows; null to count them only.</param>
internal sealed class DivergenceBuilder(
    BranchReader one,
    BranchReader other,
    TimeSpan timeout,
    TimeProvider time,
    ExportDirectory? directory
)
{
    const int DatabasesMax = 200;

    const string DatabasesSql = """
        SELECT oid::int8::text, datname FROM pg_database WHERE datallowconn OR NOT datistemplate ORDER BY datname
        """;

    readonly List<string> _gaps = [];
    readonly List<DivergedTable> _tables = [];
    readonly List<DivergedSequence> _sequences = [];
    readonly List<DefinitionChange> _definitions = [];

    /// <summary>The sides that did not answer in time. Each further database would wait as long.</summary>
    readonly ConcurrentDictionary<BranchReader, Exception> _timeouts = new();

    /// <summary>True until the changes of shared catalogs were read, which any database shows.</summary>
    bool _needsSharedCatalogs;

    /// <inheritdoc cref="DivergenceReader.Reserved"/>
    public ReservedSessions? Reserved { get; init; }

    /// <inheritdoc cref="DivergenceReader.Added"/>
    public required IReadOnlyList<string> Added { get; init; }

    public required bool IsForkCertain { get; init; }

    public async Task<DataDivergence> BuildAsync(CancellationToken cancellation)
    {
        var databases = await FindDatabasesAsync(cancellation);
        var changed = one.Changes.Databases.Concat(other.Changes.Databases).ToHashSet();
        _needsSharedCatalogs = changed.Contains(0);
        foreach (var (oid, name) in databases.OrderByDescending(one => changed.Contains(one.Oid)).Take(DatabasesMax))
            await CompareAsync(oid, name, changed.Contains(oid) || _needsSharedCatalogs, cancellation);
        if (databases.Count > DatabasesMax)
            _gaps.Add($"There are {databases.Count} databases, of which {DatabasesMax} were read.");
        return new DataDivergence
        {
            At = time.GetUtcNow(),
            Sides = [Describe(one), Describe(other)],
            Tables = [.. _tables.OrderBy(table => (table.Database, table.Schema, table.Name))],
            Sequences = [.. _sequences.OrderBy(sequence => (sequence.Database, sequence.Schema, sequence.Name))],
            Definitions = DefinitionChange.Sort(_definitions),
            Gaps = [.. one.FindGaps(), .. other.FindGaps(), .. _gaps.Distinct()],
        };
    }

    static DivergedSide Describe(BranchReader side) =>
        new(side.Instance, side.Changes.Fork, side.Changes.To, side.Changes.Commits);

    /// <summary>Returns the databases that both sides have.</summary>
    async Task<List<(uint Oid, string Name)>> FindDatabasesAsync(CancellationToken cancellation)
    {
        var sides = await Task.WhenAll(ReadDatabasesAsync(one, cancellation), ReadDatabasesAsync(other, cancellation));
        foreach (var (side, own, others) in new[] { (one, sides[0], sides[1]), (other, sides[1], sides[0]) })
            _gaps.AddRange(
                own.ExceptBy(others.Select(database => database.Oid), database => database.Oid)
                    .Select(database =>
                        $"Database {database.Name} exists only on {side.Instance}, and its tables are not listed."
                    )
            );
        return [.. sides[0].IntersectBy(sides[1].Select(database => database.Oid), database => database.Oid)];
    }

    async Task<IReadOnlyList<(uint Oid, string Name)>> ReadDatabasesAsync(
        BranchReader side,
        CancellationToken cancellation
    )
    {
        await using var connection = await PostgresConnection.OpenAsync(side.Settings, timeout, cancellation);
        return
        [
            .. (await connection.QueryAsync(DatabasesSql)).Rows.Select(row =>
                (uint.Parse(row[0] ?? "", NumberStyles.None, CultureInfo.InvariantCulture), row[1] ?? "")
            ),
        ];
    }

    async Task CompareAsync(uint oid, string name, bool isChanged, CancellationToken cancellation)
    {
        var sessions = await Task.WhenAll(
            OpenAsync(one, oid, name, cancellation),
            OpenAsync(other, oid, name, cancellation)
        );
        await using var first = sessions[0];
        await using var second = sessions[1];
        try
        {
            await FindHiddenChangesAsync(one, first);
            await FindHiddenChangesAsync(other, second);
            if (isChanged)
                await CompareAsync(first, second, cancellation);
        }
        catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
        {
            _gaps.Add(
                $"Database {name} was not compared completely: {ConnectionErrors.Describe(e)}. "
                    + "Try again when both servers answer."
            );
        }
    }

    /// <summary>Returns null if the side does not let us read the database, as after a fence.</summary>
    async Task<DatabaseSession?> OpenAsync(BranchReader side, uint oid, string name, CancellationToken cancellation)
    {
        if (_timeouts.TryGetValue(side, out var earlier))
            return Fail(earlier);
        try
        {
            return await DatabaseSession.OpenAsync(side.Settings, oid, name, timeout, time, Reserved, cancellation);
        }
        catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
        {
            if (ProbeFailureClassifier.Classify(e, "").Failure is ProbeFailure.TimedOut)
                _timeouts[side] = e;
            return Fail(e);
        }

        DatabaseSession? Fail(Exception error)
        {
            // Both sides are opened at the same time.
            lock (_gaps)
                _gaps.Add($"Database {name} of {side.Instance} could not be read: {ConnectionErrors.Describe(error)}.");
            return null;
        }
    }

    /// <summary>Adds gaps for changes that queries or WAL do not show.</summary>
    async Task FindHiddenChangesAsync(BranchReader side, DatabaseSession? session)
    {
        if (session is null)
            return;
        if (await session.HasWaitingCommitsAsync())
            _gaps.Add(
                $"Commits in database {session.Name} of {side.Instance} wait for a synchronous standby. Their rows and "
                    + "keys cannot be read until it answers or their sessions are ended."
            );
        foreach (var table in await session.ReadUnloggedTablesAsync())
            _gaps.Add(
                $"{table} in database {session.Name} of {side.Instance} is unlogged: WAL does not have its changes."
            );
    }

    async Task CompareAsync(DatabaseSession? first, DatabaseSession? second, CancellationToken cancellation)
    {
        await Task.WhenAll(ReadToAsync(one, first, cancellation), ReadToAsync(other, second, cancellation));
        // Most tables have the same names on the side that could not be read.
        var (ones, others) = (await ReadRelationsAsync(first), await ReadRelationsAsync(second));
        (ones, others) = (ones ?? others, others ?? ones);
        if (ones is null || others is null)
            return;
        var oneBranch = new Branch(one.Instance, one.Changes, ones);
        var otherBranch = new Branch(other.Instance, other.Changes, others);
        var (tables, gaps) = BranchComparer.Compare(oneBranch, otherBranch);
        _gaps.AddRange(gaps);
        // After a gap, a position may belong to another row than at the fork.
        var isProven = IsForkCertain && one.IsComplete && other.IsComplete;
        var keys = first is null || second is null || !isProven ? null : new KeyComparer(first, second);
        using var exporter = CreateExporter(first, second, isProven);
        if (exporter is { })
            await exporter.PrepareAsync(tables, cancellation);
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
            if (exporter is { })
                await exporter.ExportAsync(table, clashes ?? []);
        }
        _gaps.AddRange(keys?.FindGaps() ?? []);
        _gaps.AddRange(exporter?.Gaps ?? []);
        if (first is null || second is null)
            return;
        await CompareSequencesAsync(first, second);
        await FinishAsync(0, new DefinitionReader(oneBranch, first, otherBranch, second, isProven), ones, exporter);
        await FinishAsync(1, new DefinitionReader(otherBranch, second, oneBranch, first, isProven), others, exporter);
        _needsSharedCatalogs = false;
    }

    /// <summary>Reads the changed definitions of a side, which its merge script depends on.</summary>
    async Task FinishAsync(int side, DefinitionReader reader, CatalogDatabase database, RowExporter? exporter)
    {
        var changes = await reader.ReadAsync(_needsSharedCatalogs);
        _definitions.AddRange(changes);
        _gaps.AddRange(reader.Gaps);
        if (exporter is { })
            await exporter.FinishAsync(side, database, changes.Count + reader.Gaps.Count > 0);
    }

    RowExporter? CreateExporter(DatabaseSession? first, DatabaseSession? second, bool isProven)
    {
        if (directory is null)
            return null;
        if (first is null || second is null)
        {
            _gaps.Add(
                $"Rows of database {(first ?? second)?.Name} were not exported, because that needs both servers."
            );
            return null;
        }
        return new RowExporter(directory.Enter(first.Name), [new(one, first), new(other, second)], isProven, Added);
    }

    static Task ReadToAsync(BranchReader side, DatabaseSession? session, CancellationToken cancellation) =>
        session is null ? Task.CompletedTask : side.ReadToAsync(session, cancellation);

    async Task<CatalogDatabase?> ReadRelationsAsync(DatabaseSession? session)
    {
        if (session is null)
            return null;
        var (relations, opaque) = await session.ReadRelationsAsync();
        foreach (var table in opaque)
            _gaps.Add($"{table} in database {session.Name} is not stored as a heap: its changes are unknown.");
        return relations;
    }

    static DivergedTableSide Describe(BranchReader side, TableChanges changes) =>
        new(side.Instance, changes.Kind, changes.Inserted, changes.Updated, changes.Deleted);

    async Task CompareSequencesAsync(DatabaseSession first, DatabaseSession second)
    {
        var ones = await ReadSequencesAsync(one, first);
        var others = await ReadSequencesAsync(other, second);
        foreach (var (schema, name) in ones.Keys.Union(others.Keys))
        {
            var own = new SequenceValue(one.Instance, ones.GetValueOrDefault((schema, name)));
            var counterpart = new SequenceValue(other.Instance, others.GetValueOrDefault((schema, name)));
            if (own.Value != counterpart.Value)
                _sequences.Add(new DivergedSequence(first.Name, schema, name, [own, counterpart]));
        }
    }

    async Task<Dictionary<(string Schema, string Name), long?>> ReadSequencesAsync(
        BranchReader side,
        DatabaseSession session
    )
    {
        var sequences = await session.ReadSequencesAsync();
        var hidden = sequences.Count(sequence => !sequence.IsReadable);
        if (hidden > 0)
            _gaps.Add(
                $"{hidden} sequences in database {session.Name} were not compared, because Primacy's role may not read "
                    + "them. Grant it pg_read_all_data, or SELECT on these sequences."
            );
        return sequences
            .Where(sequence => sequence.IsReadable)
            .ToDictionary(sequence => (sequence.Schema, sequence.Name), sequence => sequence.Value);
    }
}
