using System.Collections.Concurrent;
using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Keeps a session of the role for repairs on each primary. A server that is full or in a smart shutdown refuses new
/// ones, while its clients go on committing.
/// </summary>
/// <param name="mark">Shows this service to others in those sessions; null for none.</param>
internal sealed class KeptSessions(TimeProvider time, ServiceMark? mark = null) : IAsyncDisposable
{
    /// <summary>PostgreSQL 13 lacks the setting. Reading pg_settings would cost as much as several probes.</summary>
    const string NoIdleTimeout = """
        SELECT set_config('idle_session_timeout', '0', false)
         WHERE current_setting('idle_session_timeout', true) IS NOT NULL
        """;

    static readonly TimeSpan StatementTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A session that was cut off must not delay a fence for long.</summary>
    static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(2);

    static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(15);

    readonly ConcurrentDictionary<(RepairTarget Server, ConnectionSettings Login), Slot> _slots = new();

    /// <summary>Opens or checks the session on a server when that is due, without waiting.</summary>
    public void Keep(RepairTarget server, ConnectionSettings login, CancellationToken stop)
    {
        var slot = _slots.GetOrAdd((server, login), _ => new());
        if (slot.Refresh.IsCompleted)
            slot.Refresh = RefreshAsync(slot, login, stop);
    }

    /// <summary>Returns the hosts of the other services that repair a cluster, without a common Lease.</summary>
    public EquatableArray<string> ListOtherServices(string cluster) =>
        [
            .. _slots
                .Where(one => one.Key.Server.Cluster == cluster)
                .SelectMany(one => one.Value.OtherServices)
                .Distinct()
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>Closes the sessions that are neither needed nor in use.</summary>
    public async Task ReleaseAllButAsync(Func<RepairTarget, ConnectionSettings, bool> isNeeded)
    {
        foreach (var (key, slot) in _slots)
        {
            if (isNeeded(key.Server, key.Login) || !await slot.Turn.WaitAsync(TimeSpan.Zero))
                continue;
            _slots.TryRemove(key, out _);
            await slot.CloseAsync();
        }
    }

    /// <summary>Runs statements on the kept session, or on a new one if there is none or it is in use.</summary>
    public async Task<T> UseAsync<T>(
        RepairTarget server,
        ConnectionSettings login,
        Func<PostgresConnection, Task<T>> use,
        CancellationToken cancellation
    )
    {
        var slot = _slots.GetValueOrDefault((server, login));
        // A login that is under way ends sooner than another one.
        var patience = slot is { IsOpening: true } ? AnswerTimeout : TimeSpan.Zero;
        if (slot is not null && await slot.Turn.WaitAsync(patience, cancellation))
            return await UseInTurnAsync(slot, login, use, cancellation);
        PostgresConnection own;
        try
        {
            own = await FencingSession.OpenAsync(login, StatementTimeout, cancellation);
        }
        catch (ServerErrorException) when (slot is { Connection: not null })
        {
            await slot.Turn.WaitAsync(cancellation);
            return await UseInTurnAsync(slot, login, use, cancellation);
        }
        await using (own)
            return await use(own);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var slot in _slots.Values)
            await slot.CloseAsync();
    }

    async Task RefreshAsync(Slot slot, ConnectionSettings login, CancellationToken stop)
    {
        if (!await slot.Turn.WaitAsync(TimeSpan.Zero, stop))
            return;
        // The server may have room for an ordinary session again.
        if (slot.Connection is { IsWalSender: true })
            await slot.CloseAsync();
        var isNew = slot.IsOpening = slot.Connection is null;
        using (var deadline = new Deadline(StatementTimeout, time, stop))
        {
            // The readiness reports a login that fails.
            Task check = UseInTurnAsync(
                slot,
                login,
                session => CheckAsync(slot, session, login, isNew),
                deadline.Token
            );
            await check.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        slot.IsOpening = false;
        await Task.Delay(RefreshInterval, time, stop);
    }

    /// <summary>A new session loads the catalogs that a fence reads, which takes longer than its statements.</summary>
    async Task<bool> CheckAsync(Slot slot, PostgresConnection session, ConnectionSettings login, bool isNew)
    {
        await QueryQueue.WhenAllAsync(
            session.QueryAsync(NoIdleTimeout),
            isNew && !session.IsWalSender ? DatabaseAccess.ReadAsync(session, login, []) : Task.CompletedTask
        );
        // The other services see only the last statement.
        slot.OtherServices = mark is null ? [] : await mark.ExchangeAsync(session);
        return true;
    }

    /// <summary>Uses a slot whose turn the caller has taken. A later cancellation leaves the session open.</summary>
    async Task<T> UseInTurnAsync<T>(
        Slot slot,
        ConnectionSettings login,
        Func<PostgresConnection, Task<T>> use,
        CancellationToken cancellation
    )
    {
        try
        {
            using var during = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            if (slot.Connection is { } kept && !await AnswersAsync(kept, cancellation))
                await slot.CloseAsync();
            var session = slot.Connection ??= await FencingSession.OpenAsync(login, StatementTimeout, during.Token);
            await using var abort = session.AbortOn(cancellation);
            return await use(session);
        }
        finally
        {
            slot.Turn.Release();
        }
    }

    /// <summary>A session that an error has left in a transaction fails this check, too.</summary>
    async Task<bool> AnswersAsync(PostgresConnection session, CancellationToken cancellation)
    {
        using var deadline = new Deadline(AnswerTimeout, time, cancellation);
        await using var abort = session.AbortOn(deadline.Token);
        try
        {
            return await session.QueryRowAsync("SELECT now() = statement_timestamp()") is ["t"];
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return false;
        }
    }

    sealed record Slot
    {
        public SemaphoreSlim Turn { get; } = new(1);

        public PostgresConnection? Connection { get; set; }

        public bool IsOpening { get; set; }

        public string[] OtherServices { get; set; } = [];

        /// <summary>Completes when the next check is due.</summary>
        public Task Refresh { get; set; } = Task.CompletedTask;

        public ValueTask CloseAsync()
        {
            (var closing, Connection) = (Connection, null);
            return closing?.DisposeAsync() ?? ValueTask.CompletedTask;
        }
    }
}
