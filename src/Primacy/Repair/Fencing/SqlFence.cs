using Primacy.Postgres;
using Primacy.Rows.Reading;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Keeps clients from writing to a server that goes on running: by <see cref="SettingsFence"/> if the role may, and
/// otherwise by closing its databases. That is replicated and cannot cover the databases of Primacy and of managers,
/// but no client can override it.
/// </summary>
/// <param name="readers">The sessions that read rows after the fence; null to reserve none.</param>
internal sealed class SqlFence(ServerLookup lookup, TimeProvider time, ReservedSessions? readers = null) : IFence
{
    public const string Slug = "sql";

    /// <summary>
    /// A commit that changes nothing, but flushes the asynchronous commits of the terminated sessions.
    /// </summary>
    const string FlushSql =
        "ALTER ROLE CURRENT_USER SET debug_pretty_print = on; ALTER ROLE CURRENT_USER RESET debug_pretty_print";

    static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(5);
    static readonly TimeSpan FenceTimeout = TimeSpan.FromSeconds(30);

    public string Name => Slug;

    public FenceEffect Effect => FenceEffect.BlocksWrites;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        CancellationToken cancellation
    ) =>
        lookup.FindConnectionForChanges(loser) is null
            ? ActionAvailability.NotApplicable
            : await RunAsync(
                loser,
                CheckTimeout,
                async (session, login, within) =>
                {
                    if (await ServerIdentityCheck.FindDifferenceAsync(session, loser) is { } difference)
                        return new ActionAvailability.Impossible(difference, ServerStopCheck.CheckCluster);
                    var access = await ReadAccessAsync(session, login, loser);
                    return await DescribeAsync(loser, access, loser.Instance.Name, within);
                },
                error => new ActionAvailability.Impossible(error, "Stop the server by other means."),
                cancellation
            );

    public async ValueTask<ActionAvailability> CheckReadinessAsync(RepairTarget member, CancellationToken cancellation)
    {
        if (lookup.FindConnectionForChanges(member) is not { } settings)
            return ActionAvailability.NotApplicable;
        await using var session = await PostgresConnection.OpenAsync(settings, CheckTimeout, cancellation);
        var access = await ReadAccessAsync(session, settings, member);
        return await DescribeAsync(member, access, "the primary", cancellation);
    }

    public Task<FenceResult> FenceAsync(FenceRequest request, CancellationToken cancellation) =>
        FenceNowAsync(request.Loser, request.Objection, cancellation, request.Approved);

    /// <summary>
    /// Closes the databases of a server on which clients override the settings. The result is only unavailable if that
    /// is not possible and their commits do not wait.
    /// </summary>
    public Task<FenceResult> TightenAsync(
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken cancellation
    ) =>
        ChangeAsync(
            loser,
            async (session, access, within) =>
            {
                if (await MayCloseAsync(loser, access, within))
                    return await CloseAsync(session, loser, access, objection, within);
                var isHolding = await SettingsFence.IsHoldingAsync(session);
                var reason = isHolding
                    ? "Its databases cannot be closed. The commits wait, and are only acknowledged if a client cancels them."
                    : "Its databases cannot be closed, and the commits go through.";
                return new FenceResult.Refused(reason, IsUnavailable: !isHolding);
            },
            cancellation
        );

    /// <summary>Returns true if clients override the fence, so that it has to be tightened.</summary>
    public Task<bool> MaintainAsync(RepairTarget loser, ObjectionCheck objection, CancellationToken cancellation) =>
        RunAsync(
            loser,
            CheckTimeout,
            (session, _, _) => SettingsFence.IsHoldingAsync(session),
            _ => false,
            cancellation
        );

    /// <summary>Lifts the fence of a server of any role. Returns null on success, and otherwise the error.</summary>
    /// <param name="opensAll">True to open all closed databases if none has Primacy's mark.</param>
    /// <param name="objection">Returns why nothing may be done at the moment.</param>
    public Task<string?> LiftAsync(
        RepairTarget server,
        bool opensAll,
        ObjectionCheck objection,
        CancellationToken cancellation
    ) =>
        RunAsync<string?>(
            server,
            FenceTimeout,
            async (session, _, within) =>
            {
                if ((await ServerIdentityCheck.FindRestartAsync(session, server) ?? objection()) is { } reason)
                    return reason;
                await DatabaseClosure.OpenAsync(session, opensAll);
                return await new SettingsFence(session, time, within).LiftAsync()
                    ? null
                    : $"{server.Instance} did not reload its configuration: see its log.";
            },
            error => error,
            cancellation
        );

    public Task<string?> FindBreachAsync(RepairTarget loser, CancellationToken cancellation) =>
        RunAsync(
            loser,
            CheckTimeout,
            async (session, login, _) =>
            {
                if (
                    await ServerIdentityCheck.FindDifferenceAsync(session, loser) is not null
                    || await SettingsFence.ReadAsync(session) is not null
                )
                    return null;
                var access = await ReadAccessAsync(session, login, loser);
                return access.MaySet && !await DatabaseClosure.IsAnyMarkedAsync(session)
                        ? $"The fence of {loser.Instance} was lifted."
                    : await DatabaseClosure.FindOpenAsync(session, access) is { } names
                        ? $"{names} on {loser.Instance} accept connections of clients again."
                    : null;
            },
            // The probes report a server that does not answer.
            _ => null,
            cancellation
        );

    Task<DatabaseAccess> ReadAccessAsync(PostgresConnection session, ConnectionSettings login, RepairTarget server) =>
        DatabaseAccess.ReadAsync(session, login, lookup.FindManagedDatabases(server));

    static string Undo(RepairTarget loser) => $"To undo it: primacy plan {loser.Cluster} --reopen";

    /// <summary>The description is the same before and after the fence, so that a plan can repeat it.</summary>
    static async Task<ActionAvailability> DescribeAsync(
        RepairTarget loser,
        DatabaseAccess access,
        string grantOn,
        CancellationToken cancellation
    )
    {
        if (access.MaySet)
            return new ActionAvailability.Possible(
                $"Makes {loser.Instance} read-only by ALTER SYSTEM, holds back the commits that override it, and terminates the "
                    + $"sessions of clients. If clients still commit, its databases are closed. {Undo(loser)}",
                ""
            );
        if (await FindUsedSparedAsync(access, cancellation) is { } used)
            return new ActionAvailability.Impossible(
                $"The database {used.Quoted} of {loser.Instance} contains tables, but stays open because Primacy or an HA "
                    + "manager connects to it.",
                access.RemedyBySettings(grantOn)
                    ?? "Use a superuser for repairs, or run CREATE DATABASE primacy; on every primary and set 'database: primacy'."
            );
        return access.FindClosingObstacle(loser.Instance.Name, grantOn)
            ?? (ActionAvailability)
                new ActionAvailability.Possible(
                    $"Blocks new connections to {access.Names} on {loser.Instance} and terminates their sessions. Templates and the "
                        + $"databases of Primacy and of HA managers stay open. {Undo(loser)}",
                    $"The databases to close are {access.Names}."
                );
    }

    static async Task<bool> MayCloseAsync(RepairTarget loser, DatabaseAccess access, CancellationToken cancellation) =>
        access.FindClosingObstacle(loser.Instance.Name, loser.Instance.Name) is null
        && await FindUsedSparedAsync(access, cancellation) is null;

    /// <summary>Returns a database that has to stay open although an application has tables in it.</summary>
    static async Task<DatabaseInfo?> FindUsedSparedAsync(DatabaseAccess access, CancellationToken cancellation)
    {
        foreach (var database in access.Spared.Where(one => one is { AllowsConnections: true, Name: not "repmgr" }))
        {
            try
            {
                var settings = access.Login with { Database = database.Name };
                await using var session = await PostgresConnection.OpenAsync(settings, CheckTimeout, cancellation);
                if ((await session.QueryRowAsync($"SELECT {DatabaseQueries.HasTables}::text"))[0] == "true")
                    return database;
            }
            catch (ServerErrorException)
            {
                // The role may not connect there. The check that writes have stopped covers that database, too.
            }
        }
        return null;
    }

    /// <summary>Fences a server in the way that is available now.</summary>
    /// <param name="approved">The only action that may be taken; null for any.</param>
    public Task<FenceResult> FenceNowAsync(
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken cancellation,
        ActionAvailability.Possible? approved = null,
        bool isChosen = false,
        RouterMove? moveRouter = null
    ) =>
        ChangeAsync(
            loser,
            async (session, access, within) =>
            {
                var availability = await DescribeAsync(loser, access, loser.Instance.Name, within);
                if (availability is ActionAvailability.Impossible no)
                    return new FenceResult.Refused($"{no.Reason} {no.Remedy}", IsUnavailable: true);
                if (approved is not null && availability != approved)
                    return new FenceResult.Refused(
                        $"The approved plan is out of date: {((ActionAvailability.Possible)availability).Description}"
                    );
                if (objection() is { } reason)
                    return new FenceResult.Refused(reason);
                if (moveRouter is not null)
                    await moveRouter();
                return access.MaySet
                    ? await SetAsync(session, loser, access, objection, within)
                    : await CloseAsync(session, loser, access, objection, within);
            },
            cancellation
        );

    async Task<FenceResult> SetAsync(
        PostgresConnection session,
        RepairTarget loser,
        DatabaseAccess access,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var error = "it did not reload its configuration";
        try
        {
            if (await new SettingsFence(session, time, cancellation).SetAsync())
                error = null;
        }
        // Operators make postgresql.auto.conf read-only.
        catch (ServerErrorException rejected) when (rejected.Severity is "ERROR")
        {
            error = rejected.MessageText;
        }
        if (error is null)
        {
            await SettingsFence.TerminateClientsAsync(session);
            var effect = $"{loser.Instance} is read-only, the sessions of clients were terminated";
            return await VerifyAsync(session, effect, Undo(loser), cancellation);
        }
        return await MayCloseAsync(loser, access, cancellation)
            ? await CloseAsync(session, loser, access, objection, cancellation)
            : new FenceResult.Refused($"ALTER SYSTEM has no effect on {loser.Instance}: {error}.", IsUnavailable: true);
    }

    async Task<FenceResult> CloseAsync(
        PostgresConnection session,
        RepairTarget loser,
        DatabaseAccess access,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var reader = readers is null ? null : lookup.FindConnection(loser);
        if (reader is not null)
            await readers!.ReserveAsync(reader, access.Open.Select(database => database.Name), time);
        if (await DatabaseClosure.CloseAsync(session, access, objection) is { } refusal)
            return new FenceResult.Refused($"{loser.Instance} was not closed: {refusal}");
        var undo = access.Open.Any() ? $"{Undo(loser)}, or: {access.ReopenScript}" : Undo(loser);
        var terminator = new SessionTerminator(access, time)
        {
            Spared = reader is null ? [] : [.. readers!.ProcessesOn(reader)],
        };
        var leak =
            await terminator.TerminateAsync(session, objection, cancellation)
            ?? await terminator.VerifyClosedAsync(cancellation);
        if (leak is not null)
            return new FenceResult.Unknown($"{leak} {undo}");
        var effect = $"Connections to {access.Names} are rejected, no sessions are left";
        return await VerifyAsync(session, effect, undo, cancellation);
    }

    async Task<FenceResult> VerifyAsync(
        PostgresConnection session,
        string effect,
        string undo,
        CancellationToken cancellation
    )
    {
        await session.QueryAsync(FlushSql);
        return await new WriteQuiescenceCheck(time).WaitAsync(session, cancellation) is { } position
            ? new FenceResult.Fenced(
                $"{effect}, no transaction started to write within {WriteQuiescenceCheck.Window.TotalSeconds:0} s, and WAL has "
                    + $"stopped at {position}. {undo}",
                position
            )
            : new FenceResult.Unknown($"WAL still advances, so the server is written to in another way. {undo}");
    }

    /// <summary>
    /// Identifies the server on the connection that makes the changes, so that it cannot be another one.
    /// </summary>
    Task<FenceResult> ChangeAsync(
        RepairTarget loser,
        Func<PostgresConnection, DatabaseAccess, CancellationToken, Task<FenceResult>> change,
        CancellationToken cancellation
    ) =>
        lookup.FindConnectionForChanges(loser) is null
            ? Task.FromResult<FenceResult>(new FenceResult.Refused(NoSettings(loser)))
            : RunAsync(
                loser,
                FenceTimeout,
                async (session, login, within) =>
                    await ServerIdentityCheck.FindDifferenceAsync(session, loser) is { } difference
                        ? new FenceResult.Refused(difference)
                        : await change(session, await ReadAccessAsync(session, login, loser), within),
                error => new FenceResult.Unknown($"{error} {Undo(loser)}"),
                cancellation
            );

    static string NoSettings(RepairTarget server) => $"Primacy has no connection settings for {server.Instance}.";

    /// <summary>Runs statements on a new connection. Errors of the server or the network become a result.</summary>
    async Task<T> RunAsync<T>(
        RepairTarget server,
        TimeSpan timeout,
        Func<PostgresConnection, ConnectionSettings, CancellationToken, Task<T>> run,
        Func<string, T> fail,
        CancellationToken cancellation
    )
    {
        if (lookup.FindConnectionForChanges(server) is not { } settings)
            return fail(NoSettings(server));
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            await using var session = await FencingSession.OpenAsync(settings, timeout, deadline.Token);
            return await run(session, settings, deadline.Token);
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            return fail(
                deadline.HasExpired
                    ? $"{server.Instance} did not finish within {timeout.TotalSeconds:0} s."
                    : $"{server.Instance} cannot be queried: {ConnectionErrors.Describe(fault)}."
            );
        }
    }
}
