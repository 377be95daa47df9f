using System.Net;
using Primacy.Export.Reading;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Keeps clients from writing to a server that goes on running: by <see cref="SettingsFence"/> if the role may, and
/// by closing its databases if it may not or clients override that. Closing is replicated and cannot cover the
/// databases of Primacy and of managers, but no client can override it.
/// </summary>
/// <param name="readers">The sessions that read rows after the fence; null to reserve none.</param>
internal sealed class SqlFence(
    ServerLookup lookup,
    TimeProvider time,
    ReservedSessions? readers = null,
    KeptSessions? sessions = null
) : IFence
{
    public const string Slug = "sql";

    /// <summary>PgBouncer gives all clients of a pool the read-only default of its first connection.</summary>
    /// <remarks>RECONNECT resets the value of the pool, but each client keeps the one from its login.</remarks>
    public const string AfterLift =
        "If clients of PgBouncer 1.26 or later stay read-only, run RECONNECT there, and then reconnect those clients.";

    static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(5);
    static readonly TimeSpan FenceTimeout = TimeSpan.FromSeconds(30);

    static readonly TimeSpan RouterTimeout = TimeSpan.FromMinutes(5);

    KeptSessions Sessions { get; } = sessions ?? new(time);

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
                // The caller's limit decides whether the check is too slow.
                FenceTimeout,
                async (session, login, within) =>
                {
                    if (await ServerIdentityCheck.FindDifferenceAsync(session, loser) is { } difference)
                        return new ActionAvailability.Impossible(difference, ServerStopCheck.CheckCluster);
                    var access = await ReadAccessAsync(session, login, loser);
                    return await DescribeAsync(session, loser, access, loser.Instance.Name, within);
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
        return await DescribeAsync(session, member, access, "the primary", cancellation);
    }

    public Task<FenceResult> FenceAsync(FenceRequest request, CancellationToken cancellation) =>
        FenceNowAsync(
            request.Loser,
            request.Objection,
            cancellation,
            request.Approved,
            request.IsChosen,
            request.MoveRouter
        );

    /// <summary>
    /// Closes the databases of a fenced server on which clients write. The result is unavailable if SQL cannot stop
    /// them.
    /// </summary>
    public Task<FenceResult> TightenAsync(
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken cancellation
    ) => ContinueAsync(loser, objection, attempt => attempt.TightenAsync(), cancellation);

    /// <summary>Repeats the steps of a fence that the server has, and verifies it.</summary>
    public Task<FenceResult> ConfirmAsync(
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken cancellation
    ) => ContinueAsync(loser, objection, attempt => attempt.FenceAsync(), cancellation);

    /// <summary>A fence that was lifted since the last probe must not come back.</summary>
    Task<FenceResult> ContinueAsync(
        RepairTarget loser,
        ObjectionCheck objection,
        Func<FenceAttempt, Task<FenceResult>> steps,
        CancellationToken cancellation
    ) =>
        ChangeAsync(
            loser,
            FenceTimeout,
            async (session, access, former, within) =>
            {
                if (!await FenceMarks.HasFenceAsync(session))
                    return new FenceResult.Refused($"{loser.Instance} has no fence of Primacy.");
                if (objection() is { } reason)
                    return new FenceResult.Refused(reason);
                return await steps(
                    new(session, loser, access, former, objection, time, within) { Readers = ReadersOn(loser) }
                );
            },
            cancellation
        );

    /// <summary>
    /// Ends the sessions that write under a fence by settings, before their clients cancel the waiting commits or fill
    /// the server. Returns true if clients override the fence, so that it has to be tightened.
    /// </summary>
    public Task<bool> MaintainAsync(RepairTarget loser, ObjectionCheck objection, CancellationToken cancellation) =>
        RunAsync(
            loser,
            CheckTimeout,
            async (session, login, _) =>
            {
                var writers = await ClientSessions.FindWritersAsync(session);
                if (
                    writers is FencedWriters.None
                    || await ServerIdentityCheck.FindDifferenceAsync(session, loser) is not null
                )
                    return false;
                var access = await ReadAccessAsync(session, login, loser);
                if (objection() is null)
                    await ClientSessions.EndWritersAsync(session, access);
                return writers is FencedWriters.Overriding;
            },
            // The probes report a server that does not respond.
            _ => false,
            cancellation
        );

    /// <summary>Ends the sessions from one address on a fenced server. Returns null, or else the error.</summary>
    public Task<string?> EndSessionsFromAsync(
        RepairTarget loser,
        IPAddress client,
        ObjectionCheck objection,
        CancellationToken cancellation
    ) =>
        RunAsync<string?>(
            loser,
            CheckTimeout,
            async (session, login, _) =>
            {
                if (!await FenceMarks.HasFenceAsync(session))
                    return $"{loser.Instance} has no fence of Primacy.";
                var access = await ReadAccessAsync(session, login, loser);
                if ((await ServerIdentityCheck.FindDifferenceAsync(session, loser) ?? objection()) is { } reason)
                    return reason;
                await ClientSessions.EndFromAsync(session, access, client);
                return null;
            },
            error => error,
            cancellation
        );

    /// <summary>Returns the ways in which clients could pass the fence of a member, each with its remedy.</summary>
    public Task<RepairRequirement[]> FindGapsAsync(RepairTarget member, CancellationToken cancellation) =>
        RunAsync<RepairRequirement[]>(
            member,
            CheckTimeout,
            async (session, login, within) =>
            {
                var access = await ReadAccessAsync(session, login, member);
                if (
                    await DescribeAsync(session, member, access, "the primary", within)
                    is not ActionAvailability.Possible
                )
                    return [];
                var used = await access.FindUsedSparedAsync(session, countsAll: true, within);
                var passable = used is null ? null : await access.FindPassableAsync(session, within);
                return
                [
                    .. FenceGaps.Find(
                        access,
                        passable ?? used,
                        passable is not null,
                        inPods: lookup.FindPod(member) is not null
                    ),
                ];
            },
            // The requirement of a fence reports these errors.
            _ => [],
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
            async (session, login, within) =>
            {
                if ((await ServerIdentityCheck.FindRestartAsync(session, server) ?? objection()) is { } reason)
                    return reason;
                var access = await ReadAccessAsync(session, login, server);
                if (await DatabaseClosure.OpenAsync(session, access, opensAll, objection) is { } refusal)
                    return refusal;
                if (!await new SettingsFence(session, time, within).LiftAsync())
                    return $"{server.Instance} did not reload its configuration: see its log.";
                await FenceMarks.RemoveAsync(session);
                return null;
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
            // The probes report a server that does not respond.
            _ => null,
            cancellation
        );

    Task<DatabaseAccess> ReadAccessAsync(PostgresConnection session, ConnectionSettings login, RepairTarget server) =>
        DatabaseAccess.ReadAsync(session, login, lookup.FindManagedDatabases(server));

    (ReservedSessions, ConnectionSettings)? ReadersOn(RepairTarget server) =>
        readers is not null && lookup.FindConnection(server) is { } login ? (readers, login) : null;

    /// <summary>The description is the same before and after the fence, so that a plan can repeat it.</summary>
    static async Task<ActionAvailability> DescribeAsync(
        PostgresConnection session,
        RepairTarget loser,
        DatabaseAccess access,
        string grantOn,
        CancellationToken cancellation
    )
    {
        if (access.MaySet)
            return new ActionAvailability.Possible(
                $"Makes {loser.Instance} read-only by ALTER SYSTEM, holds back the commits that override it, and terminates the "
                    + "sessions of clients. "
                    + (
                        access.Unclosable.Any()
                            ? "Not all of its databases can be closed if clients still commit. "
                            : "If clients can still commit, its databases are closed. "
                    )
                    + FenceAttempt.Undo(loser),
                ""
            );
        var obstacle = access.FindClosingObstacle(loser.Instance.Name, grantOn);
        var locksOut = access.MayLockOut && obstacle is null;
        var used = await access.FindUsedSparedAsync(session, countsAll: locksOut, cancellation);
        if (used is not null && !locksOut)
            return new ActionAvailability.Impossible(
                $"The database {used.Quoted} of {loser.Instance} contains tables, but stays open because Primacy or an HA "
                    + "manager connects to it.",
                access.RemedyBySettings(grantOn)
                    ?? "Use a superuser for repairs, or run CREATE DATABASE primacy; on every primary and set 'database: primacy'."
            );
        return obstacle
            ?? (ActionAvailability)
                new ActionAvailability.Possible(
                    $"Blocks new connections to {access.Names} on {loser.Instance} and terminates their sessions. Templates and the "
                        + $"databases of Primacy and of HA managers stay open{(used is null ? "" : ", the latter only for privileged roles")}. "
                        + FenceAttempt.Undo(loser),
                    $"The databases to close are {access.Names}."
                );
    }

    /// <summary>Fences a server in the way that is available now.</summary>
    /// <param name="approved">The only action that may be taken; null for any.</param>
    /// <param name="isOfGuard">See <see cref="FenceSettings.IsOfGuard"/>.</param>
    public Task<FenceResult> FenceNowAsync(
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken cancellation,
        ActionAvailability.Possible? approved = null,
        bool isChosen = false,
        RouterMove? moveRouter = null,
        bool isOfGuard = false
    ) =>
        ChangeAsync(
            loser,
            moveRouter is null ? FenceTimeout : RouterTimeout,
            async (session, access, former, within) =>
            {
                var availability = await DescribeAsync(session, loser, access, loser.Instance.Name, within);
                if (availability is ActionAvailability.Impossible no)
                    return new FenceResult.Refused($"{no.Reason} {no.Remedy}", IsUnavailable: true);
                if (approved is not null && availability != approved)
                    return new FenceResult.Refused(
                        $"The approved plan is out of date: {((ActionAvailability.Possible)availability).Description}"
                    );
                if (objection() is { } reason)
                    return new FenceResult.Refused(reason);
                if (isChosen || access.HasChoiceMark)
                    await FenceMarks.RecordChoiceAsync(session, isChosen);
                former = former with { IsOfGuard = isOfGuard };
                return await new FenceAttempt(session, loser, access, former, objection, time, within)
                {
                    MoveRouter = moveRouter,
                    PgpoolPods = [.. lookup.FindPgpools(loser.Cluster).Select(pod => IPAddress.Parse(pod.Address))],
                    Readers = ReadersOn(loser),
                }.FenceAsync();
            },
            cancellation
        );

    /// <summary>
    /// Identifies the server on the connection that makes the changes, so that it cannot be another one.
    /// </summary>
    Task<FenceResult> ChangeAsync(
        RepairTarget loser,
        TimeSpan timeout,
        Func<PostgresConnection, DatabaseAccess, FenceSettings, CancellationToken, Task<FenceResult>> change,
        CancellationToken cancellation
    ) =>
        lookup.FindConnectionForChanges(loser) is null
            ? Task.FromResult<FenceResult>(new FenceResult.Refused(NoSettings(loser)))
            : RunAsync(
                loser,
                timeout,
                async (session, login, within) =>
                {
                    var identity = ServerIdentityCheck.FindDifferenceAsync(session, loser);
                    var access = ReadAccessAsync(session, login, loser);
                    var former = SettingsFence.ReadFormerAsync(session);
                    await QueryQueue.WhenAllAsync(identity, access, former);
                    return await identity is { } difference
                        ? new FenceResult.Refused(difference)
                        : await change(session, await access, await former, within);
                },
                error => new FenceResult.Unknown($"{error} {FenceAttempt.Undo(loser)}"),
                cancellation
            );

    static string NoSettings(RepairTarget server) => $"Primacy has no connection settings for {server.Instance}.";

    /// <summary>Runs statements as the role for repairs. Errors of the server or the network become a result.</summary>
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
            return await Sessions.UseAsync(
                server,
                settings,
                session => run(session, settings, deadline.Token),
                deadline.Token
            );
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
