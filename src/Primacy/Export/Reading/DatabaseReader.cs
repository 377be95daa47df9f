using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Export.RowComparison;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Export.Reading;

/// <summary>Opens the databases of diverged servers, and notes what cannot be read in them.</summary>
/// <param name="timeout">Time limit for connecting and for each query.</param>
/// <param name="reserved">Sessions in databases that a fence has closed; null if there are none.</param>
internal sealed class DatabaseReader(TimeSpan timeout, TimeProvider time, ReservedSessions? reserved)
{
    const int DatabasesMax = 200;

    const string DatabasesSql = """
        SELECT oid::int8::text, datname FROM pg_database WHERE datallowconn OR NOT datistemplate ORDER BY datname
        """;

    /// <summary>The sides that did not respond in time. Each further database would wait as long.</summary>
    readonly ConcurrentDictionary<BranchReader, Exception> _timeouts = new();

    /// <summary>Everything that was not read.</summary>
    public List<Gap> Gaps { get; } = [];

    /// <summary>Returns as many databases as are read, those with changes first.</summary>
    public IEnumerable<(uint Oid, string Name)> Limit(
        IReadOnlyList<(uint Oid, string Name)> databases,
        HashSet<uint> changed
    )
    {
        if (databases.Count > DatabasesMax)
            Gaps.Add(
                new(
                    GapKind.UnreadDatabase,
                    "",
                    $"There are {databases.Count} databases, of which {DatabasesMax} were read.",
                    databases.Count - DatabasesMax
                )
            );
        return databases.OrderByDescending(one => changed.Contains(one.Oid)).Take(DatabasesMax);
    }

    public async Task<IReadOnlyList<(uint Oid, string Name)>> ReadDatabasesAsync(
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

    /// <summary>Returns null if the side does not let us read the database, as after a fence.</summary>
    public async Task<DatabaseSession?> OpenAsync(
        BranchReader side,
        uint oid,
        string name,
        CancellationToken cancellation
    )
    {
        if (_timeouts.TryGetValue(side, out var earlier))
            return Fail(earlier);
        try
        {
            return await DatabaseSession.OpenAsync(side.Settings, oid, name, timeout, time, reserved, cancellation);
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
            lock (Gaps)
                Gaps.Add(
                    new(
                        GapKind.UnreadDatabase,
                        $"{side.Instance}/{name}",
                        $"Database {name} of {side.Instance} could not be read: {ConnectionErrors.Describe(error)}."
                    )
                );
            return null;
        }
    }

    /// <summary>Adds gaps for changes that queries or WAL do not show.</summary>
    public async Task FindHiddenChangesAsync(BranchReader side, DatabaseSession? session)
    {
        if (session is null)
            return;
        if (await session.HasWaitingCommitsAsync())
            Gaps.Add(
                new(
                    GapKind.WaitingCommits,
                    $"{side.Instance}/{session.Name}",
                    $"Commits in database {session.Name} of {side.Instance} wait for a synchronous standby. Their rows and "
                        + "keys cannot be read until it responds or their sessions are ended."
                )
            );
        foreach (var table in await session.ReadUnloggedTablesAsync())
            Gaps.Add(
                new(
                    GapKind.UnloggedTable,
                    $"{side.Instance}/{session.Name}/{table}",
                    $"{table} in database {session.Name} of {side.Instance} is unlogged: WAL does not have its changes."
                )
            );
    }

    public async Task<CatalogDatabase> ReadRelationsAsync(DatabaseSession session)
    {
        var (relations, opaque) = await session.ReadRelationsAsync();
        foreach (var table in opaque)
            Gaps.Add(
                new(
                    GapKind.UnreadTable,
                    $"{session.Name}/{table}",
                    $"{table} in database {session.Name} is not stored as a heap: its changes are unknown."
                )
            );
        return relations;
    }

    /// <param name="isSelected">Selects the sequences whose values are read; null for all.</param>
    public async Task<Dictionary<(string Schema, string Name), long?>> ReadSequencesAsync(
        DatabaseSession session,
        Func<SequenceState, bool>? isSelected = null
    )
    {
        var sequences = isSelected is null
            ? await session.ReadSequencesAsync()
            : await session.ReadSequencesAsync(isSelected);
        var hidden = sequences.Count(sequence => !sequence.IsReadable);
        if (hidden > 0)
            Gaps.Add(
                new(
                    GapKind.UnreadSequences,
                    session.Name,
                    $"{hidden} sequences in database {session.Name} were not compared, because Primacy's role may not read "
                        + "them. Grant it pg_read_all_data, or SELECT on these sequences and USAGE on their schemas.",
                    hidden
                )
            );
        return sequences
            .Where(sequence => sequence.IsReadable)
            .ToDictionary(sequence => (sequence.Schema, sequence.Name), sequence => sequence.Value);
    }
}
