using System.Globalization;
using Primacy.Guarding;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>An address at which the application writes, with Primacy's login there.</summary>
internal sealed record WriteAddress(ConnectionSettings Connection, AddressOrigin Origin)
{
    public string Name => Connection.HostAndPort;

    /// <summary>pgpool keeps no connection to the database postgres, but one in each process to any other.</summary>
    public static WriteAddress OfPgpool(ConnectionSettings login, AddressOrigin origin) =>
        new(login with { Database = "postgres" }, origin);
}

/// <summary>
/// Logs in at an address of the application, and asks which server it has reached. The session sets nothing and writes
/// nothing, because a pooler may pass its connection on. While the address holds a login that has timed out, the probe
/// reports that timeout again instead of logging in.
/// </summary>
internal sealed class AddressProbe(WriteAddress address, TimeSpan timeout, TimeProvider time, QueryDefects? defects)
{
    /// <summary>JSON has the same format of a time under every DateStyle.</summary>
    public const string StartSql = "pg_catalog.to_json(pg_catalog.pg_postmaster_start_time())";

    /// <summary>All names are qualified, because the session has the search_path of its role.</summary>
    const string Question = $"""
        SELECT pg_catalog.pg_is_in_recovery(), {StartSql}, pg_catalog.current_setting('synchronous_standby_names'),
               pg_catalog.host(pg_catalog.inet_client_addr())
        """;

    /// <summary>Keeps pgpool from asking a standby.</summary>
    const string ToPrimary = "/*NO LOAD BALANCE*/";

    /// <summary>A guard ignores a session whose last statement is 2 seconds old.</summary>
    static readonly TimeSpan RepeatInterval = TimeSpan.FromMilliseconds(500);

    readonly AbandonedLogins _abandoned = new(time);
    AddressReport? _lastFailure;

    /// <summary>False for pgpool, which serves its queue in order, and ends all sessions in a failover.</summary>
    public bool MayBeProxy => address.Origin is not AddressOrigin.Pgpool;

    /// <summary>Reads the result of <see cref="StartSql"/>.</summary>
    public static DateTimeOffset ParseStart(string? json) =>
        DateTimeOffset.Parse($"{json}".Trim('"'), CultureInfo.InvariantCulture).ToUniversalTime();

    /// <returns>A report without the history of the address.</returns>
    public async Task<AddressReport> AskAsync(CancellationToken cancellation) =>
        (await LogInAsync(_ => false, cancellation)).Report;

    /// <summary>Like <see cref="AskAsync"/>, but the session can stay, so that the server's guard notices it.</summary>
    /// <param name="staysOn">Decides that for the server that has answered, and again before each repetition.</param>
    public async Task<AddressLogin> LogInAsync(Func<ReachedServer, bool> staysOn, CancellationToken cancellation)
    {
        var report = new AddressReport(address.Name, address.Origin) { At = time.GetUtcNow() };
        // A proxy whose server is silent sends nothing, and may pass the next login to another server.
        if (MayBeProxy)
            _abandoned.ForgetUnanswered();
        if (_abandoned.MustWait() && _lastFailure is not null)
            return new(_lastFailure, null);
        var deadline = new Deadline(timeout, time, cancellation);
        var isHanging = false;
        PostgresConnection? session = null;
        KeptSession? kept = null;
        try
        {
            var settings = address.Connection with { IsRouter = true };
            session = await PostgresConnection.OpenAsync(
                settings,
                SessionKind.Application,
                timeout,
                time,
                deadline.Token,
                _abandoned
            );
            var server = await AskAsWriterAsync(session);
            session.Abandoned = null;
            // The former session ends after this login, and the guard must find one at every moment.
            if (staysOn(server) && await TryShowServiceAsync(session))
                kept = new(stop => RepeatAsync(session, deadline, () => staysOn(server), stop));
            return new(report with { Server = server }, kept);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            var error = deadline.HasExpired ? new TimeoutException() : fault;
            defects?.Log(error);
            isHanging = error is TimeoutException;
            var isQueued = deadline.HasExpired && session is not null;
            report = report with
            {
                Error = Describe(error),
                HasTimedOut = deadline.HasExpired,
                IsQueued = isQueued,
                LacksServer = isQueued || error is ServerErrorException { SqlState: SqlStates.ProtocolViolation },
                IsOwnLoginRejected = LoginErrors.IsAboutOwnLogin(error),
                IsFailureAnswered =
                    error is ServerErrorException
                    || ProbeFailureClassifier.Classify(error, "").Failure is ProbeFailure.Disconnected,
            };
            return new(_lastFailure = report, null);
        }
        finally
        {
            if (kept is null)
                await CloseAsync(session, deadline);
            if (!isHanging)
                _abandoned.ForgetAll();
        }
    }

    /// <summary>Stops waiting for earlier logins, so that the next one is tried.</summary>
    public void ForgetAbandoned() => _abandoned.ForgetAll();

    /// <summary>
    /// Asks within a transaction, which a pooler that routes reads sends to the primary. The session never ends it. A
    /// pooler then closes its connection for Primacy's role, which would otherwise stay on an old primary for an hour,
    /// and for which a smart shutdown would wait.
    /// </summary>
    static async Task<ReachedServer> AskAsWriterAsync(PostgresConnection session)
    {
        var outside = await IdentifyAsync(session);
        try
        {
            await session.QueryAsync("BEGIN");
        }
        catch (ServerErrorException refusal) when (refusal.SqlState is SqlStates.ProtocolViolation)
        {
            // PgBouncer allows no transaction in its mode "statement", and closes its connection, too.
            return outside;
        }
        return await IdentifyAsync(session);
    }

    static async Task<ReachedServer> IdentifyAsync(PostgresConnection session)
    {
        var row = await session.QueryRowAsync($"{ToPrimary} {Question}");
        return new(ParseStart(row[1]), IsInRecovery: row[0] is "t")
        {
            IsFenced = Restraints.Of(row[2] ?? "") is not Restraint.None,
            IsSynchronous = row[2] is [_, ..],
            ClientHost = row[3] ?? ConnectionUsage.LocalClient,
        };
    }

    /// <summary>Shows the service to a guard. Returns false after a failure, which the next login reports.</summary>
    static async Task<bool> TryShowServiceAsync(PostgresConnection session)
    {
        try
        {
            await session.QueryRowAsync($"{ToPrimary} {SessionQueries.Clearance} {Question}");
            return true;
        }
        catch (Exception fault) when (fault is OperationCanceledException || ConnectionErrors.IsExpected(fault))
        {
            return false;
        }
    }

    /// <summary>Keeps showing the service to a guard, and then closes the session.</summary>
    async Task RepeatAsync(PostgresConnection session, Deadline deadline, Func<bool> stays, CancellationToken stop)
    {
        try
        {
            do
            {
                deadline.Restart(RepeatInterval + timeout);
                await Task.Delay(RepeatInterval, time, stop);
            } while (stays() && await TryShowServiceAsync(session));
        }
        catch (OperationCanceledException) { }
        finally
        {
            await CloseAsync(session, deadline);
        }
    }

    static async Task CloseAsync(PostgresConnection? session, Deadline deadline)
    {
        if (session is not null)
            await session.DisposeAsync();
        deadline.Dispose();
    }

    /// <summary>A pooler's own error is quoted, because the usual explanations are about servers.</summary>
    string Describe(Exception error)
    {
        if (error is ServerErrorException rejection)
            return $"responds with the error \"{Evidence.UntrustedText.Sanitize(rejection.MessageText)}\"";
        var failed = ProbeFailureClassifier.Classify(error, $"no response within {timeout.TotalSeconds:0.###} s");
        return failed.Failure switch
        {
            ProbeFailure.Refused => "refuses connections",
            ProbeFailure.Disconnected => "closes the connection without a response",
            _ => $"{failed.Failure.Sentence} ({failed.Detail})",
        };
    }
}

/// <summary>The result of a login at an address.</summary>
/// <param name="Session">Its session if that stays open; otherwise null.</param>
internal sealed record AddressLogin(AddressReport Report, KeptSession? Session);

/// <summary>A session that repeats its statement in the background, until it fails or is disposed of.</summary>
internal sealed class KeptSession : IAsyncDisposable
{
    readonly CancellationTokenSource _stop = new();
    readonly Task _repeating;

    public KeptSession(Func<CancellationToken, Task> repeat) => _repeating = repeat(_stop.Token);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _repeating;
        _stop.Dispose();
    }
}
