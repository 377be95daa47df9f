using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Export.Reading;
using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Sequences;

/// <summary>
/// Moves the sequences of a primary ahead, so that it does not give out the keys of rows that are to be merged. Errors
/// of servers and a cancellation are part of the result. It is null if the setting is off or there was nothing to do.
/// </summary>
internal sealed class SequenceMover(ServerLookup lookup, ReservedSessions reserved, TimeProvider time)
{
    /// <summary>The databases with the most clients come first.</summary>
    public const string DatabasesSql = """
        SELECT datname, has_database_privilege(oid, 'CONNECT') FROM pg_database WHERE datallowconn AND NOT datistemplate
         ORDER BY pg_stat_get_db_numbackends(oid) DESC, pg_stat_get_db_xact_commit(oid) DESC, 1
        """;

    public const int SessionsMax = 4;

    /// <summary>Each one is queried a hundred times a second. Further standbys get their gap after a poll.</summary>
    const int AwaitedStandbysMax = 20;

    /// <summary>Each one costs a connection in each check. The privilege to connect is checked for all.</summary>
    public const int TriedDatabasesMax = 20;

    static readonly TimeSpan FlushPause = TimeSpan.FromMilliseconds(20);
    static readonly TimeSpan ProofTimeout = TimeSpan.FromSeconds(2);
    static readonly TimeSpan StatementTimeout = TimeSpan.FromSeconds(30);
    static readonly TimeSpan TotalTimeout = TimeSpan.FromMinutes(1);

    int _awaitedStandbys;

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
        var move = new SequenceMove(keep.Instance, objection, inPods: lookup.FindPod(keep) is not null);
        foreach (var (name, _) in await ListDatabasesAsync(keep, move, deadline.Token))
            await TryAsync(keep, move, (name, $"all sequences of {name}"), one => PassAsync(one, name), deadline.Token);
        if (move.HasMoved)
            await FlushAsync(keep, move, deadline.Token);
        return move.ToResult($"beyond the numbers that {loser.Instance} gave out");

        async Task PassAsync(PostgresConnection session, string database)
        {
            if ((await session.QueryAsync("SELECT FROM pg_sequence LIMIT 1")).Rows.Count > 0)
                await move.PassAsync(session, database, await ReadAsync(loser, database, deadline.Token));
        }
    }

    /// <summary>Skips the numbers that a former primary may have given out.</summary>
    /// <param name="fork">The result of <see cref="SequenceGaps.FindForkOfSwitchover"/>.</param>
    /// <param name="earlier">The progress of the last attempt after the same promotion.</param>
    public async Task<(StepResult? Result, GapProgress Progress)> LeaveGapAsync(
        RepairTarget primary,
        Lsn? fork,
        GapProgress earlier,
        ObjectionCheck objection,
        CancellationToken cancellation,
        GapEndsWriter? write = null
    )
    {
        var options = lookup.OptionsOf(primary.Cluster);
        if (options.SequenceGap == 0)
            return (null, earlier);
        using var deadline = new Deadline(SequenceGaps.LimitOfAttempt(earlier), time, cancellation);
        var move = new SequenceMove(primary.Instance, objection, inPods: lookup.FindPod(primary) is not null);
        var isSwitchover = IsSwitchoverAsync(primary, fork, deadline.Token);
        var databases = (await ListDatabasesAsync(primary, move, deadline.Token))
            .Select(one => one.Name)
            .Except(earlier.Finished)
            .ToList();
        // Without a quick proof, the promotion counts as a failover.
        if (await isSwitchover is true)
            return (
                new(true, $"{primary.Instance} needs no gap: it has all WAL up to the old primary's shutdown."),
                earlier
            );
        DatabaseGap[] gaps =
        [
            .. databases.Select(database => new DatabaseGap(database, move, options, earlier, write)),
        ];
        foreach (var round in Enum.GetValues<GapRound>())
            await Parallel.ForEachAsync(
                gaps.Where(gap => gap.HasWorkIn(round)).ToArray(),
                new ParallelOptions { MaxDegreeOfParallelism = SessionsMax },
                async (gap, _) =>
                    await TryAsync(
                        primary,
                        move,
                        (gap.Database, $"{(round is GapRound.Busiest ? "all" : "some")} sequences of {gap.Database}"),
                        session => gap.RunAsync(session, round),
                        deadline.Token
                    )
            );
        var progress = new GapProgress(
            [.. earlier.Finished, .. databases.Where(move.HasFinished)],
            earlier.Ends.AddRange(gaps.SelectMany(gap => gap.Ends))
        )
        {
            IsAttempted = true,
        };
        // An earlier attempt may have failed to flush its moves.
        if (!progress.Ends.IsEmpty)
            await FlushAsync(primary, move, deadline.Token);
        return (move.ToResult($"ahead by up to {options.SequenceGap} numbers"), progress);
    }

    /// <summary>
    /// Waits until a standby is promoted or there is an objection, and then begins the gap that
    /// <see cref="LeaveGapAsync"/> completes. Without a draw, the outcome is empty and the progress is null.
    /// </summary>
    /// <param name="mayBeSwitchover">See <see cref="SequenceGaps.MayBeSwitchover"/>.</param>
    /// <param name="createWriter">Returns the writer for a promotion at a position.</param>
    public async Task<(StepResult Result, GapProgress? Progress)> AwaitPromotionAsync(
        RepairTarget standby,
        Func<Lsn, bool> mayBeSwitchover,
        ObjectionCheck objection,
        CancellationToken cancellation,
        Func<Lsn, GapEndsWriter>? createWriter = null
    )
    {
        if (lookup.FindConnectionForChanges(standby) is not { } login)
            return (new(false), null);
        var move = new SequenceMove(standby.Instance, objection, inPods: false);
        await using var wait = new PromotionWait(
            login,
            move,
            lookup.OptionsOf(standby.Cluster),
            IsFailoverAsync,
            createWriter,
            objection,
            time
        );
        try
        {
            var hasRoom = Interlocked.Increment(ref _awaitedStandbys) <= AwaitedStandbysMax;
            var isDone = hasRoom && await wait.RunAsync(standby, cancellation);
            return (new(isDone, wait.Progress is null ? "" : Describe()), wait.Progress);
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            var outcome = $"{Describe()} Then a session has failed: {ConnectionErrors.Describe(fault).TrimEnd('.')}.";
            return (new(false, wait.Progress is null ? "" : outcome), wait.Progress);
        }
        finally
        {
            Interlocked.Decrement(ref _awaitedStandbys);
        }

        string Describe() =>
            $"The gap of {standby.Instance} has begun at its promotion, in {HumanReadable.Count(move.DrawnCount, "sequence")}.";

        async Task<bool> IsFailoverAsync(Lsn fork) =>
            !mayBeSwitchover(fork) || await IsSwitchoverAsync(standby, fork, cancellation) is false;
    }

    /// <summary>
    /// Runs the steps of a gap up to its draws, also on a standby. Returns what a gap would omit there, as sentences.
    /// The result is unknown if the only causes are locks and a lack of time.
    /// </summary>
    public async Task<(List<string> Omissions, bool IsUnknown)> TryGapAsync(
        RepairTarget member,
        CancellationToken cancellation
    )
    {
        var options = lookup.OptionsOf(member.Cluster);
        var move = new SequenceMove(member.Instance, () => null, inPods: lookup.FindPod(member) is not null)
        {
            IsTrial = true,
        };
        var databases = await ListDatabasesAsync(member, move, cancellation);
        foreach (var (name, _) in databases.Where(one => !one.MayConnect))
            move.Omit(name, $"all sequences of {name}", "Primacy's role lacks the privilege CONNECT");
        foreach (var (name, _) in databases.Where(one => one.MayConnect).Take(TriedDatabasesMax))
        {
            var gap = new DatabaseGap(name, move, options, new());
            await TryAsync(member, move, (name, $"all sequences of {name}"), gap.TryAsync, cancellation);
        }
        List<string> omissions = [.. move.Omissions.Select(one => $"A gap would omit {one.Names}: {one.Reason}.")];
        return (omissions, omissions is not [] && !move.HasLastingObstacle);
    }

    /// <summary>
    /// Waits until the moves are on disk. A rollback flushes nothing itself, but the WAL writer flushes up to that of a
    /// transaction with an ID. A commit would be faster, but could be taken for the work of a client.
    /// </summary>
    async Task FlushAsync(RepairTarget primary, SequenceMove move, CancellationToken cancellation)
    {
        move.FlushFailure = (await RunAsync(primary, move, database: null, WaitAsync, cancellation))?.Reason;

        async Task WaitAsync(PostgresConnection session)
        {
            var row = await session.QueryRowAsync(
                "BEGIN; SELECT pg_current_wal_insert_lsn(), txid_current(); ROLLBACK"
            );
            var isFlushed = $"SELECT pg_current_wal_flush_lsn() >= '{Lsn.Parse(row[0])}'";
            while (await session.QueryRowAsync(isFlushed) is not ["t"])
                await Task.Delay(FlushPause, time, cancellation);
        }
    }

    /// <summary>Returns null if the WAL before the fork cannot be read quickly.</summary>
    async Task<bool?> IsSwitchoverAsync(RepairTarget primary, Lsn? fork, CancellationToken cancellation)
    {
        using var deadline = new Deadline(ProofTimeout, time, cancellation);
        return fork is { } at && lookup.FindConnection(primary) is { } reader
            ? await ShutdownEvidence.ReadWalAsync(primary.Instance, reader, at, time, deadline.Token)
            : null;
    }

    async Task<List<(string Name, bool MayConnect)>> ListDatabasesAsync(
        RepairTarget primary,
        SequenceMove move,
        CancellationToken cancellation
    )
    {
        List<(string Name, bool MayConnect)> databases = [];
        await TryAsync(primary, move, (null, "the sequences"), ReadNamesAsync, cancellation);
        return databases;

        async Task ReadNamesAsync(PostgresConnection session) =>
            databases.AddRange((await session.QueryAsync(DatabasesSql)).Rows.Select(row => (row[0]!, row[1] is "t")));
    }

    /// <param name="part">The database, and the name of its sequences in the result if the session fails.</param>
    async Task TryAsync(
        RepairTarget primary,
        SequenceMove move,
        (string? Database, string Name) part,
        Func<PostgresConnection, Task> use,
        CancellationToken cancellation
    )
    {
        if (await RunAsync(primary, move, part.Database, use, cancellation) is { } failure)
            move.Omit(part.Database, part.Name, failure.Reason, failure.IsDelay);
    }

    /// <summary>Uses a new session on that very postmaster. Returns why that failed, or null.</summary>
    async Task<(string Reason, bool IsDelay)?> RunAsync(
        RepairTarget primary,
        SequenceMove move,
        string? database,
        Func<PostgresConnection, Task> use,
        CancellationToken cancellation
    )
    {
        try
        {
            await using var session = await OpenAsync(primary, database, cancellation);
            if (!move.IsTrial && await ServerIdentityCheck.FindDifferenceAsync(session, primary) is { } difference)
                return (difference, false);
            await use(session);
            return null;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return cancellation.IsCancellationRequested
                ? ("the time ran out", true)
                : (ConnectionErrors.Describe(fault), ConnectionErrors.IsTimeout(fault));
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
