using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Rows.Reading;
using Primacy.Topology;

namespace Primacy.Repair.Sequences;

/// <summary>
/// Moves the sequences of a primary ahead, so that it does not give out the keys of rows that are to be merged. Errors
/// of servers and a cancellation are part of the result. It is null if the setting is off or there was nothing to do.
/// </summary>
internal sealed class SequenceMover(ServerLookup lookup, ReservedSessions reserved, TimeProvider time)
{
    const string DatabasesSql = "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1";

    static readonly TimeSpan StatementTimeout = TimeSpan.FromSeconds(30);
    static readonly TimeSpan TotalTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Moves each sequence that is behind the loser's. A second call changes nothing.</summary>
    public async Task<StepResult?> MoveBeyondAsync(
        RepairTarget keep,
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        if (!lookup.OptionsOf(keep.Cluster).MovesSequences)
            return null;
        using var deadline = new Deadline(TotalTimeout, time, cancellation);
        var move = new SequenceMove(keep.Instance, objection);
        await InEachDatabaseAsync(keep, move, PassAsync, deadline.Token);
        return move.ToResult($"beyond the numbers that {loser.Instance} gave out");

        async Task PassAsync(PostgresConnection session, string database)
        {
            if ((await session.QueryAsync("SELECT FROM pg_sequence LIMIT 1")).Rows.Count > 0)
                await move.PassAsync(session, database, await ReadAsync(loser, database, deadline.Token));
        }
    }

    /// <summary>Skips the numbers that a former primary may have given out. Each call leaves another gap.</summary>
    public async Task<StepResult?> LeaveGapAsync(
        RepairTarget primary,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var gap = lookup.OptionsOf(primary.Cluster).SequenceGap;
        if (gap == 0)
            return null;
        using var deadline = new Deadline(TotalTimeout, time, cancellation);
        var move = new SequenceMove(primary.Instance, objection);
        await InEachDatabaseAsync(
            primary,
            move,
            (session, name) => move.LeaveGapAsync(session, name, gap),
            deadline.Token
        );
        return move.ToResult($"ahead by up to {gap} numbers");
    }

    async Task InEachDatabaseAsync(
        RepairTarget primary,
        SequenceMove move,
        Func<PostgresConnection, string, Task> action,
        CancellationToken cancellation
    )
    {
        IReadOnlyList<string?[]> databases = [];
        await TryAsync(null, async session => databases = (await session.QueryAsync(DatabasesSql)).Rows);
        foreach (var database in databases.Select(row => row[0]).OfType<string>())
            await TryAsync(database, session => action(session, database));

        async Task TryAsync(string? database, Func<PostgresConnection, Task> use)
        {
            var name = database is null ? "the sequences" : $"all sequences of {database}";
            try
            {
                await using var session = await OpenAsync(primary, database, cancellation);
                if (await ServerIdentityCheck.FindDifferenceAsync(session, primary) is { } difference)
                    move.Omit(name, difference);
                else
                    await use(session);
            }
            catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
            {
                move.Omit(
                    name,
                    cancellation.IsCancellationRequested ? "the time ran out" : ConnectionErrors.Describe(fault)
                );
            }
        }
    }

    async Task<IReadOnlyList<SequenceState>> ReadAsync(
        RepairTarget loser,
        string database,
        CancellationToken cancellation
    )
    {
        try
        {
            await using var loan = await BorrowAsync(loser, database, cancellation);
            if (loan is not null)
                return await SequenceCatalog.ReadAsync(loan.Connection);
            await using var session = await OpenAsync(loser, database, cancellation);
            return await SequenceCatalog.ReadAsync(session);
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            throw Failure($"{loser.Instance} cannot be read: {ConnectionErrors.Describe(fault)}");
        }
    }

    /// <summary>Only the wait can be cancelled: the export needs the session, which cannot be opened again.</summary>
    async Task<ReservedSessions.Loan?> BorrowAsync(RepairTarget loser, string database, CancellationToken cancellation)
    {
        if (lookup.FindConnection(loser) is not { } reader)
            return null;
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        return await reserved.BorrowAsync(reader with { Database = database }, wait.Token);
    }

    Task<PostgresConnection> OpenAsync(RepairTarget server, string? database, CancellationToken cancellation) =>
        lookup.FindConnectionForChanges(server) is { } login
            ? FencingSession.OpenAsync(
                login with
                {
                    Database = database ?? login.Database,
                },
                StatementTimeout,
                cancellation
            )
            : throw Failure($"{server.Instance} is no longer monitored");

    static ConnectionFailureException Failure(string detail) => new(ProbeFailure.Unreachable, detail);
}
