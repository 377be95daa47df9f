using Primacy.Archive;
using Primacy.Merge.Decisions;
using Primacy.Merge.Proposals;
using Primacy.Postgres;
using Primacy.Saving.Copies;

namespace Primacy.Merge;

/// <summary>Runs merges and undos on the primary. The failure of one database is a result, not an exception.</summary>
/// <param name="checkPrimary">Precedes each change. It throws if the server is no longer the only primary.</param>
internal sealed class MergeRunner(
    ConnectionSettings primary,
    Func<Task> checkPrimary,
    Action<string> warn,
    TimeProvider time,
    CancellationToken cancellation
)
{
    /// <summary>The limit of -2 marks a database whose DROP was interrupted.</summary>
    const string DatabasesSql = "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1";

    const int AttemptsMax = 3;

    const int OpenSecondsMin = 30;
    const int OpenSecondsMax = 300;

    static readonly TimeSpan SlowCommit = TimeSpan.FromSeconds(3);

    /// <summary>There is one run at a time.</summary>
    OpenRun? _open;

    /// <summary>Receives each commit at once, because the run may be interrupted in the next database.</summary>
    public Func<CommittedMerge, Task>? Audit { get; init; }

    public StepProgress? Progress { get; init; }

    /// <param name="evidence">That of an earlier dry run, which spares another search.</param>
    /// <param name="hasChosen">See <see cref="MergeResultReader.HasChosen"/>.</param>
    /// <param name="staysOpenFrom">
    /// A dry run that takes at least this time stays open, so that <see cref="ApplyAsync"/> need not decide again. The
    /// next run or <see cref="CloseAsync"/> ends it. Null if no merge follows, or if it needs a single snapshot.
    /// </param>
    public Task<MergeResult> DryRunAsync(
        ExportedDatabase exported,
        MergeOptions options,
        int rowsPerTable = 0,
        MergeListing listing = MergeListing.None,
        RowEvidence? evidence = null,
        bool hasChosen = false,
        TimeSpan? staysOpenFrom = null
    ) =>
        CatchAsync(
            exported.Database,
            async () =>
            {
                var dryRun = options with { IsDryRun = true, MayBecomeMerge = staysOpenFrom is not null };
                var session = await BeginAsync(
                    exported.Database,
                    exported,
                    MergeStatements.ForComparison(exported.Path, dryRun)
                );
                var search = new EvidenceReader(session, exported.Database, evidence);
                await search.HoldPairsAsync();
                await session.RunAsync(MergeStatements.Decide());
                await session.RunAsync(new MergeStatement("SAVEPOINT decided"));
                var reader = new MergeResultReader(session, exported.Database) { HasChosen = hasChosen };
                var result = await reader.ReadDryRunAsync(rowsPerTable, listing, search);
                var took = time.GetElapsedTime(_open!.Started);
                if (took >= staysOpenFrom && result.Applied > 0)
                    await KeepOpenAsync(session, took);
                else
                    await CloseAsync();
                return result;
            }
        );

    /// <summary>Ends the open run, if there is one, without changing anything.</summary>
    public async Task CloseAsync()
    {
        // The server ends a closed session only later, so the next run would have to wait for the lock of merges.
        if (_open?.Session.RunAsync(new MergeStatement("ROLLBACK")) is { } rollback)
            await rollback.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await DisconnectAsync();
    }

    /// <param name="options">They must lead to the same result as those of a dry run that is still open.</param>
    /// <param name="mayCommit">Checks the result, which can differ from a dry run while clients write.</param>
    public async Task<MergeResult> ApplyAsync(
        ExportedDatabase exported,
        MergeOptions options,
        Func<MergeResult, bool> mayCommit
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            var result = await CatchAsync(
                exported.Database,
                async () =>
                {
                    await checkPrimary();
                    var session =
                        await TryFinishAsync(exported)
                        ?? await BeginAsync(exported.Database, null, MergeStatements.ForMerge(exported.Path, options));
                    var merge = await new MergeResultReader(session, exported.Database).ReadMergeAsync(rowsPerTable: 0);
                    return await EndAsync(session, options, merge, mayCommit(merge));
                }
            );
            if (!result.IsOvertaken || attempt == AttemptsMax)
                return result;
        }
    }

    public Task<MergeResult> UndoAsync(string database, MergeOptions options, Func<MergeResult, bool> mayCommit) =>
        RunAsync(database, options, MergeStatements.ForUndo, reader => reader.ReadCountsAsync(), mayCommit);

    /// <summary>Checks decisions against the tables of a database, without an export.</summary>
    public Task<MergeResult> CheckAsync(string database, MergeOptions options) =>
        RunAsync(
            database,
            options with
            {
                IsDryRun = true,
            },
            MergeStatements.ForCheck,
            _ => Task.FromResult(new MergeResult(database)),
            _ => false
        );

    public async Task<IReadOnlyList<string>> ListDatabasesAsync()
    {
        await using var server = await MergeSession.OpenAsync(primary, time, cancellation);
        return await server.ListTextsAsync(DatabasesSql);
    }

    /// <summary>Returns what each undo would take back in its databases, the last merge first.</summary>
    /// <param name="only">The database to consider; null for all.</param>
    public async Task<IReadOnlyList<SavedMerge[]>> ListMergesAsync(string? only)
    {
        List<SavedMerge> merges = [];
        foreach (var database in only is null ? await ListDatabasesAsync() : [only])
        {
            try
            {
                await using var session = await OpenAsync(database);
                var rows = await session.ListAsync(MergeStatements.ListMerges);
                if (only is null && rows is [.., var last] && !last.Flag("is_own"))
                {
                    warn($"the database {database} is a copy of a merged one; to undo its merge, add --database");
                    continue;
                }
                merges.AddRange(rows.Reverse().Select((row, later) => ToMerge(database, row, later)));
            }
            catch (ServerErrorException refusal) when (only is null)
            {
                warn($"the database {database} was not checked for a merge: {refusal.MessageText}");
            }
        }
        return [.. GroupByUndo(merges)];
    }

    /// <summary>Removes the rows in the undo logs of a database's old merges, and returns their times.</summary>
    /// <param name="openForks">The forks of the open losses, whose rows stay; null if no service was asked.</param>
    public async Task<IReadOnlyList<DateTimeOffset>> PruneAsync(
        string database,
        TimeSpan age,
        IEnumerable<string>? openForks,
        bool isDryRun
    )
    {
        await using var session = await OpenAsync(database);
        if (await session.ListAsync(MergeStatements.ListMerges) is [])
            return [];
        if (!isDryRun)
            await checkPrimary();
        var options = new MergeOptions { IsDryRun = isDryRun };
        await session.RunAsync(MergeStatements.ForPrune(options));
        var forks = openForks is null ? "NULL" : SqlText.ArrayOf(openForks, "text");
        var pruned = await session.ListAsync(
            FormattableString.Invariant($"SELECT primacy_merge.prune({forks}, '{(long)age.TotalSeconds} s') AS merged"),
            row => row.Time("merged")
        );
        await session.RunAsync(new MergeStatement(MergeStatements.End(options)));
        return pruned;
    }

    /// <summary>An undo covers the databases whose last merge is of the branch that was merged last.</summary>
    static IEnumerable<SavedMerge[]> GroupByUndo(List<SavedMerge> remaining)
    {
        while (remaining.Count > 0)
        {
            var lastOfEach = remaining.DistinctBy(merge => merge.Database).ToArray();
            var branch = lastOfEach.MaxBy(merge => merge.At)?.Branch;
            var together = Array.FindAll(lastOfEach, merge => merge.Branch == branch);
            remaining = [.. remaining.Except(together)];
            yield return together;
        }
    }

    static SavedMerge ToMerge(string database, NamedRow row, int later) =>
        new(
            database,
            (row.Text("fork"), row.Text("timeline")),
            DateTimeOffset.UnixEpoch.AddSeconds(row.Fraction("seconds")),
            later
        );

    async Task CommitAsync(MergeSession session, MergeOptions options)
    {
        var standbys = await session.ListTextsAsync("SHOW synchronous_standby_names");
        var commit = session.RunAsync(new MergeStatement(MergeStatements.End(options)));
        await commit.WaitAsync(SlowCommit, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!commit.IsCompleted && standbys is [[_, ..] names])
            warn(
                $"the commit waits for a synchronous standby ({names}). Start it, or change synchronous_standby_names"
            );
        await commit;
    }

    Task<MergeSession> OpenAsync(string database) =>
        MergeSession.OpenAsync(primary with { Database = database }, time, cancellation);

    Task<MergeResult> RunAsync(
        string database,
        MergeOptions options,
        Func<MergeOptions, IEnumerable<MergeStatement>> statements,
        Func<MergeResultReader, Task<MergeResult>> read,
        Func<MergeResult, bool> mayCommit
    ) =>
        CatchAsync(
            database,
            async () =>
            {
                if (!options.IsDryRun)
                    await checkPrimary();
                var session = await BeginAsync(database, null, statements(options));
                var result = await read(new(session, database));
                return await EndAsync(session, options, result, mayCommit(result));
            }
        );

    /// <summary>Its transaction blocks changes of definitions, so it waits at most as long as it has worked.</summary>
    static async Task KeepOpenAsync(MergeSession session, TimeSpan took)
    {
        var seconds = (int)Math.Clamp(took.TotalSeconds, OpenSecondsMin, OpenSecondsMax);
        var limit = FormattableString.Invariant($"SET LOCAL idle_in_transaction_session_timeout = '{seconds}s'");
        await session.RunAsync(new MergeStatement($"ROLLBACK TO decided; RELEASE decided; {limit}"));
    }

    /// <summary>Turns the open dry run into its merge. Returns null if there is none that can be.</summary>
    async Task<MergeSession?> TryFinishAsync(ExportedDatabase exported)
    {
        const string Resume = "UPDATE merge_options SET dry_run = false WHERE NOT has_undrawn_numbers RETURNING true";
        if (_open is not { } open || open.Exported != exported)
            return null;
        try
        {
            if (await open.Session.ListAsync(Resume) is [])
                return null;
        }
        // The server has ended a session that waited too long for the confirmation.
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            await DisconnectAsync();
            return null;
        }
        Progress?.Start();
        await open.Session.RunAsync(MergeStatements.Finish());
        return open.Session;
    }

    async Task<MergeSession> BeginAsync(
        string database,
        ExportedDatabase? exported,
        IEnumerable<MergeStatement> statements
    )
    {
        await CloseAsync();
        Progress?.Start();
        var session = await OpenAsync(database);
        _open = new(session, exported, time.GetTimestamp());
        (session.Warn, session.Progress) = (warn, Progress);
        await session.RunAsync(statements);
        return session;
    }

    async Task<MergeResult> EndAsync(MergeSession session, MergeOptions options, MergeResult result, bool commits)
    {
        if (!commits)
        {
            await CloseAsync();
            return result;
        }
        _open!.IsCommitting = true;
        await CommitAsync(session, options);
        if (Audit is not null)
            await Audit(CommittedMerge.Of($"{primary.Host}:{primary.Port}", primary.User, options, result));
        await DisconnectAsync();
        return result with { Committed = true };
    }

    async Task DisconnectAsync()
    {
        if (_open is not null)
            await _open.Session.DisposeAsync();
        _open = null;
    }

    /// <summary>Ends a run that fails, and returns an expected failure as its result.</summary>
    async Task<MergeResult> CatchAsync(string database, Func<Task<MergeResult>> run)
    {
        try
        {
            return await run();
        }
        catch (Exception fault)
        {
            var isCommitting = _open is { IsCommitting: true };
            await DisconnectAsync();
            if (
                fault is not (InvalidDataException or RecoveryException or DecisionException)
                && !ConnectionErrors.IsExpected(fault)
            )
                throw;
            cancellation.ThrowIfCancellationRequested();
            var reason = fault is ServerErrorException error ? MergeSession.Describe(error) : fault.Message;
            return new(database)
            {
                Error = isCommitting
                    ? $"the commit was not confirmed; a dry run shows whether it succeeded: {reason}"
                    : reason,
                IsOwnBranch = fault is ServerErrorException { SqlState: SqlStates.DuplicateObject },
                IsOvertaken = fault is ServerErrorException { SqlState: SqlStates.SerializationFailure },
                HasInvalidDecision =
                    fault is DecisionException or ServerErrorException { SqlState: SqlStates.ConfigFileError },
            };
        }
    }

    /// <param name="Exported">Set for the dry run of a merge.</param>
    sealed record OpenRun(MergeSession Session, ExportedDatabase? Exported, long Started)
    {
        public bool IsCommitting { get; set; }
    }
}

/// <summary>A merge that an undo can take back in a database.</summary>
/// <param name="Later">The number of later merges in that database.</param>
internal sealed record SavedMerge(string Database, (string Fork, string Timeline) Branch, DateTimeOffset At, int Later);
