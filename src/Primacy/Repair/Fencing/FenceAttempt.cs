using System.Net;
using Primacy.Export.Reading;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>The steps that set or tighten one fence by SQL, on a session whose server was identified.</summary>
internal sealed class FenceAttempt(
    PostgresConnection session,
    RepairTarget loser,
    DatabaseAccess access,
    FenceSettings former,
    ObjectionCheck objection,
    TimeProvider time,
    CancellationToken cancellation
)
{
    const string StillWritten = "WAL still advances, so the server is written to in another way.";

    const string SessionsStay = "Its sessions were not terminated, because pgpool would start a failover.";

    StepResult? _move;

    /// <summary>The databases that stay open, and out of which this attempt locks the ordinary roles.</summary>
    DatabaseInfo[] _toLock = [];
    bool _isReadOnly;
    bool _hasEndedSessions;
    bool _isStillWritten;
    string _undo = Undo(loser);

    public RouterMove? MoveRouter { get; init; }

    /// <summary>
    /// The pods of pgpool, whose readers the settings leave alone. pgpool detaches a backend that ends a session. Its
    /// probe attaches it again, and pgpool then sends writes to the primary with the highest number, fenced or not.
    /// </summary>
    public IPAddress[] PgpoolPods { get; init; } = [];

    /// <summary>The sessions that read rows in closed databases, and their login; null to reserve none.</summary>
    public (ReservedSessions Sessions, ConnectionSettings Login)? Readers { get; init; }

    string Ending => _move is null ? _undo : $"{_move.Outcome} {_undo}";

    bool MayClose => access.FindClosingObstacle(loser.Instance.Name, loser.Instance.Name) is null;

    public static string Undo(RepairTarget loser) => $"To undo it: primacy plan {loser.Cluster} --reopen";

    public async Task<FenceResult> FenceAsync()
    {
        try
        {
            return await (access.MaySet ? SetAsync() : CloseAllAsync());
        }
        catch (IOException) when (_hasEndedSessions && session.HasLeftForShutdown)
        {
            return new FenceResult.Fenced(
                $"The sessions of clients were terminated, and {loser.Instance} shuts down. {Ending}"
            );
        }
    }

    /// <summary>Closes what can be closed. The result is unavailable if SQL cannot stop the writes.</summary>
    public async Task<FenceResult> TightenAsync()
    {
        _isReadOnly = await SettingsFence.ReadAsync(session) is not null;
        if (await FindMoreToCloseAsync() || (MayClose && !await HasUsedSparedAsync(countsAllTables: true)))
        {
            var result = await CloseAsync();
            // Without ordinary roles a lockout changes nothing, and the writers are privileged.
            var isIneffective =
                result is FenceResult.Fenced && _toLock is not [] && !await ClientLockout.IsSetOnPrimaryAsync(session);
            if (!_isStillWritten && !isIneffective)
                return result;
        }
        await ClientSessions.EndWritersAsync(session, access);
        return new FenceResult.Refused(
            $"Not all of its databases can be closed, so commits may be acknowledged. For the reason: primacy plan {loser.Cluster} --readiness",
            IsUnavailable: true
        );
    }

    /// <summary>Databases stay open while that is safe: libpq does not try its next host after a closed one.</summary>
    async Task<FenceResult> SetAsync()
    {
        var spared = access.Bypass is null ? PgpoolPods : [];
        if (await TrySetAsync(spared) is { } error)
            return MayClose && (access.MayLockOut || !await HasUsedSparedAsync(countsAllTables: false))
                ? await CloseAllAsync()
                : new FenceResult.Refused(
                    $"ALTER SYSTEM has no effect on {loser.Instance}: {error}.",
                    IsUnavailable: true
                );
        _isReadOnly = true;
        // With a bypass, commits succeed until the databases are closed.
        if (access.Bypass is null)
            await SettingsFence.MarkAsync(session, isSet: true);
        if (!await IsRouterMovedAsync())
            return Unknown(SessionsStay);
        _hasEndedSessions = true;
        await ClientSessions.EndAllButReadersAsync(session, access, spared);
        if (access.Bypass is null || !await FindMoreToCloseAsync())
        {
            var ended = $"the sessions of clients were terminated{(spared is [] ? "" : " except pgpool's readers")}";
            var result = await VerifyAsync($"{loser.Instance} is read-only, {ended}");
            if (result is FenceResult.Fenced || !await FindMoreToCloseAsync())
                return result;
        }
        var closed = await CloseAsync();
        return closed is FenceResult.Refused refused ? Unknown(refused.Reason) : closed;
    }

    /// <summary>Returns why the settings have no effect; null if they have.</summary>
    /// <remarks>
    /// A session reports the new default_transaction_read_only to its client. PgBouncer 1.26 takes that for a setting
    /// of the client, and repeats it on the new primary. So the sessions end before the reload, unless pgpool has to be
    /// moved first.
    /// </remarks>
    async Task<string?> TrySetAsync(IPAddress[] spared)
    {
        var reload = MoveRouter is null
            ? new Reload(
                ClientSessions.EndAllButReadersAndReload(access, spared),
                () => _hasEndedSessions = true,
                // With a bypass, nothing may delay the closing of the databases.
                access.Bypass
                    is null
                    ? EndLateLogins(spared)
                    : []
            )
            : null;
        try
        {
            return await new SettingsFence(session, time, cancellation).SetAsync(former, reload)
                ? null
                : $"it did not reload its configuration{(reload is null ? "" : ", so its clients were only disconnected")}";
        }
        // Operators make postgresql.auto.conf read-only.
        catch (ServerErrorException rejected) when (rejected.Severity is "ERROR")
        {
            return rejected.MessageText;
        }
    }

    /// <summary>
    /// Returns the statements that end sessions whose login was in progress at the reload, and which would report the
    /// change after their first statement. The mark in the WAL comes early, because a merge applies earlier commits.
    /// </summary>
    string[] EndLateLogins(IPAddress[] spared) =>
        [
            ClientSessions.EndNewUntil(access, spared, milliseconds: 5),
            SettingsFence.MarkIfSetSql,
            ClientSessions.EndNewUntil(access, spared, milliseconds: 100),
        ];

    async Task<FenceResult> CloseAllAsync()
    {
        await FindMoreToCloseAsync();
        return await CloseAsync();
    }

    async Task<FenceResult> CloseAsync()
    {
        // A client that cancels its waiting commit meanwhile would get it acknowledged.
        if (_isReadOnly)
            await EndWritersAsync();
        var terminator = new SessionTerminator(access, time) { Spared = await ReserveAsync() };
        var lockouts = _toLock.Select(one => ClientLockout.Lock(access, one, (Readers?.Login ?? access.Login).User));
        if (await DatabaseClosure.CloseAsync(session, access, lockouts, objection, EndWritersAsync) is { } refusal)
            return new FenceResult.Refused($"{loser.Instance} was not closed: {refusal}");
        if (access.Open.Any() && !_isReadOnly && _toLock is [])
            _undo += $", or: {access.ReopenScript}";
        if (!await IsRouterMovedAsync())
            return Unknown(SessionsStay);
        _hasEndedSessions = true;
        if (_toLock is not [])
            await ClientSessions.EndAllAsync(session, access);
        var leak =
            await terminator.TerminateAsync(session, objection, cancellation)
            ?? await terminator.VerifyClosedAsync(cancellation);
        // A login that was admitted just before the lockout is visible by now.
        if (_toLock is not [])
            await ClientSessions.EndAllAsync(session, access);
        var names = _toLock.Select(one => $"{one.Quoted} (for ordinary roles)").Prepend(access.Names).Except([""]);
        return leak is null
            ? await VerifyAsync($"Connections to {string.Join(", ", names)} are rejected, no sessions are left")
            : Unknown(leak);
    }

    /// <summary>Selects the databases to lock, and returns whether any database is left to close or to lock.</summary>
    async Task<bool> FindMoreToCloseAsync()
    {
        if (
            access.MayLockOut
            && !await ClientLockout.IsSetOnPrimaryAsync(session)
            && await HasUsedSparedAsync(countsAllTables: true)
        )
            _toLock = [.. access.Spared];
        return access.Open.Any() || _toLock is not [];
    }

    async Task<int[]> ReserveAsync()
    {
        if (Readers is not var (sessions, login))
            return [];
        await sessions.ReserveAsync(login, access.Open.Select(database => database.Name), time);
        return [.. sessions.ProcessesOn(login)];
    }

    async Task EndWritersAsync()
    {
        if (await IsRouterMovedAsync())
            await ClientSessions.EndWritersAsync(session, access);
    }

    async Task<bool> IsRouterMovedAsync() => MoveRouter is null || (_move ??= await MoveRouter()).IsDone;

    async Task<bool> HasUsedSparedAsync(bool countsAllTables) =>
        await access.FindUsedSparedAsync(session, countsAllTables, cancellation) is not null;

    async Task<FenceResult> VerifyAsync(string effect)
    {
        var position = await new WriteQuiescenceCheck(session, time).WaitAsync(_isReadOnly, cancellation);
        _isStillWritten = position is null;
        return _isStillWritten
            ? Unknown(StillWritten)
            : new FenceResult.Fenced(
                $"{effect}, no transaction started to write within {WriteQuiescenceCheck.Window.TotalSeconds:0} s, and WAL has "
                    + $"stopped at {position}. {Ending}",
                position
            );
    }

    FenceResult.Unknown Unknown(string reason) => new($"{reason} {Ending}");
}
