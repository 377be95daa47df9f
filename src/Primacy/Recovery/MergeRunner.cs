using System.Globalization;
using Primacy.Losses.Copies;
using Primacy.Postgres;
using Primacy.Proposals;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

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

    /// <summary>The usual ratio of their times.</summary>
    const double WritingPerDryRun = 0.5;

    static readonly TimeSpan SlowCommit = TimeSpan.FromSeconds(3);

    /// <summary>There is one run at a time.</summary>
    OpenRun? _open;

    /// <summary>Receives each commit at once, because the run may be interrupted in the next database.</summary>
    public Func<CommittedMerge, Task>? Audit { get; init; }

    public StepProgress? Progress { get; init; }

    /// <param name="evidence">That of an earlier dry run, which spares another search.</param>
    /// <param name="hasChosen">See <see cref="MergeResultReader.HasChosen"/>.</param>
    /// <param name="staysOpen">
    /// True if the merge follows without a question. After a restore, the transaction then stays open for
    /// <see cref="ApplyAfterRestoreAsync"/>, until the next run or <see cref="CloseAsync"/>.
    /// </param>
    public Task<MergeResult> DryRunAsync(
        SavedScript script,
        MergeOptions options,
        int rowsPerTable = 0,
        MergeListing listing = MergeListing.None,
        RowEvidence? evidence = null,
        bool hasChosen = false,
        bool staysOpen = false
    ) =>
        CatchAsync(
            script.Database,
            async () =>
            {
                var session = await BeginDryRunAsync(script, options);
                await session.RunAsync(new MergeStatement("SAVEPOINT decided"));
                var reader = new MergeResultReader(session, script.Database) { HasChosen = hasChosen };
                var result = await reader.ReadDryRunAsync(rowsPerTable, listing, evidence);
                if (staysOpen && result is { Restore: not null, Applied: > 0 })
                    await session.RunAsync(new MergeStatement("ROLLBACK TO decided; RELEASE decided"));
                else
                    await CloseAsync();
                return result;
            }
        );

    /// <summary>Decides only once, unless a client writes meanwhile. ApplyDryRun.sql has the rule.</summary>
    /// <param name="options">They must lead to the same result as those of a dry run that is still open.</param>
    public Task<MergeResult> ApplyAfterRestoreAsync(
        SavedScript script,
        MergeOptions options,
        Func<MergeResult, bool> mayCommit
    ) =>
        CatchAsync(
            script.Database,
            async () =>
            {
                await checkPrimary();
                var session =
                    _open is { } open && open.Script == script ? open.Session : await BeginDryRunAsync(script, options);
                Progress?.Start(time.GetElapsedTime(_open!.Started) * WritingPerDryRun);
                try
                {
                    await session.RunAsync(new MergeStatement(MergeSql.Read("ApplyDryRun")));
                }
                // A run that was cancelled, or has given way to writers, must not block them again.
                catch (ServerErrorException fault)
                    when (fault.SqlState is not (SqlStates.QueryCanceled or SqlStates.AdminShutdown))
                {
                    return await ApplyAsync(script, options, mayCommit);
                }
                var result = await new MergeResultReader(session, script.Database).ReadMergeAsync(rowsPerTable: 0);
                return await EndAsync(session, options, result, mayCommit(result));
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

    /// <param name="mayCommit">Checks the result, which can differ from a dry run while clients write.</param>
    public async Task<MergeResult> ApplyAsync(
        SavedScript script,
        MergeOptions options,
        Func<MergeResult, bool> mayCommit
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            var result = await RunAsync(
                script.Database,
                options,
                given => MergeStatements.ForMerge(script.Path, given),
                reader => reader.ReadMergeAsync(rowsPerTable: 0),
                mayCommit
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
        return await server.ListAsync(DatabasesSql, row => row[0]);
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
                var rows = await session.ListAsync(MergeStatements.ListMerges, row => row);
                if (only is null && rows is [.., [.., not "t"]])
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

    /// <summary>Removes the saved rows of a database's old merges, and returns the times of these merges.</summary>
    /// <param name="openForks">The forks of the open losses, whose rows stay; null if no service was asked.</param>
    public async Task<IReadOnlyList<DateTimeOffset>> PruneAsync(
        string database,
        TimeSpan age,
        IEnumerable<string>? openForks,
        bool isDryRun
    )
    {
        await using var session = await OpenAsync(database);
        if (await session.ListAsync(MergeStatements.ListMerges, row => row) is [])
            return [];
        if (!isDryRun)
            await checkPrimary();
        var options = new MergeOptions { IsDryRun = isDryRun };
        await session.RunAsync(MergeStatements.ForPrune(options));
        var forks = openForks is null ? "NULL" : SqlText.ArrayOf(openForks, "text");
        var pruned = await session.ListAsync(
            FormattableString.Invariant($"SELECT prune_journals('{(long)age.TotalSeconds} s', {forks})"),
            row => DateTimeOffset.Parse(row[0], CultureInfo.InvariantCulture)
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

    static SavedMerge ToMerge(string database, string[] row, int later) =>
        new(
            database,
            (row[0], row[1]),
            DateTimeOffset.UnixEpoch.AddSeconds(double.Parse(row[2], CultureInfo.InvariantCulture)),
            later
        );

    async Task CommitAsync(MergeSession session, MergeOptions options)
    {
        var standbys = await session.ListAsync("SHOW synchronous_standby_names", row => row[0]);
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

    Task<MergeSession> BeginDryRunAsync(SavedScript script, MergeOptions options) =>
        BeginAsync(script.Database, script, MergeStatements.ForMerge(script.Path, options with { IsDryRun = true }));

    async Task<MergeSession> BeginAsync(string database, SavedScript? script, IEnumerable<MergeStatement> statements)
    {
        await CloseAsync();
        Progress?.Start();
        var session = await OpenAsync(database);
        _open = new(session, script, time.GetTimestamp());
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
            if (fault is not (InvalidDataException or RecoveryException) && !ConnectionErrors.IsExpected(fault))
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
                HasInvalidDecision = fault is ServerErrorException { SqlState: SqlStates.ConfigFileError },
            };
        }
    }

    /// <param name="Script">Set for the dry run of a merge.</param>
    sealed record OpenRun(MergeSession Session, SavedScript? Script, long Started)
    {
        public bool IsCommitting { get; set; }
    }
}

/// <summary>A merge that an undo can take back in a database.</summary>
/// <param name="Later">The number of later merges in that database.</param>
internal sealed record SavedMerge(string Database, (string Fork, string Timeline) Branch, DateTimeOffset At, int Later);
