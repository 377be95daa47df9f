using Primacy.Guarding;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Probes one instance repeatedly over a persistent connection. A probe fails when the server exceeds the timeout,
/// but its login or query continues, and later probes wait for it: starting again would add load to a slow server.
/// </summary>
/// <param name="timeout">The time after which the instance counts as not responding.</param>
internal sealed class InstanceProbe(
    Instance instance,
    ConnectionSettings settings,
    TimeSpan timeout,
    AdmissionControl admission,
    TimeProvider time
) : ReconnectingClient<ProbeConnection, InstanceProbe.ProbeAttempt, ServerState>
{
    static readonly TimeSpan TimerGrain = TimeSpan.FromMilliseconds(1);

    readonly CancellationTokenSource _stop = new();
    readonly ReconnectBackoff _backoff = new(time);
    volatile ProbeAttempt? _attempt;
    volatile ProbeAttempt? _firstAttempt;
    volatile ITimer? _deadline;
    Task<ProbeOutcome.Failed?>? _work;

    /// <summary>The system identifier of the last server that has answered.</summary>
    SystemIdentifier? _system;

    /// <inheritdoc cref="SessionParameters.EntersFullServer"/>
    public bool EntersFullServer { get; init; }

    /// <summary>The latest timeline on which a member is a primary without a fence; null if none is.</summary>
    public TimelineId? OpenTimeline { get; set; }

    /// <summary>Whether all members have had the time to show a later timeline.</summary>
    public bool AreMembersTried { get; set; }

    /// <summary>Whether the last login at an address of the application has failed.</summary>
    public bool IsAddressFailing { get; set; }

    public bool IsConnected => Connection is not null;

    /// <summary>Whether the first attempt has ended, or has had the time that a slow server needs.</summary>
    public bool HasHadTimeToAnswer =>
        _backoff.Condition is not ServerCondition.Untried || _firstAttempt?.Elapsed > ProbeConnection.GiveUpAfter;

    /// <summary>Whether the current probe has reached a former primary that was down or cut off.</summary>
    public bool IsPrimaryReturning =>
        _backoff is { WasPrimary: true, Condition: ServerCondition.Absent } && _attempt is { HasReachedHost: true };

    /// <summary>Whether the next probe should wait, because the last ones have failed.</summary>
    public bool IsBackingOff => _attempt is null && _backoff.IsWaiting;

    /// <summary>
    /// Returns the result of the probe that is in progress or has not been taken yet; starts one if there is none.
    /// </summary>
    /// <param name="scope">The part of the state that a new probe reads.</param>
    public Task<Observation> ProbeAsync(ProbeScope scope = ProbeScope.Everything) => (_attempt ?? Start(scope)).Outcome;

    /// <summary>Takes the result, if there is one, so that the next call starts a new probe.</summary>
    public Observation? TryTakeResult()
    {
        if (_attempt is not { IsCompleted: true } attempt)
            return null;
        _attempt = null;
        return attempt.Outcome.Result;
    }

    /// <summary>Starts a new probe that reads everything, to confirm an earlier result.</summary>
    public async Task<Observation> ProbeAgainAsync(CancellationToken cancellation)
    {
        if (_attempt is { } earlier)
        {
            earlier.IsUrgent = true;
            _deadline?.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            await earlier.Outcome.WaitAsync(cancellation);
        }
        var observation = await Start(ProbeScope.Everything).Outcome.WaitAsync(cancellation);
        _attempt = null;
        return observation;
    }

    public override async ValueTask DisposeAsync()
    {
        _attempt?.TryComplete(TimedOut(timeout));
        // An idle connection is closed properly instead, so that the server logs no error.
        if (_work is { IsCompleted: false } work)
        {
            await _stop.CancelAsync();
            await work;
        }
        if (_deadline is { } deadline)
            await deadline.DisposeAsync();
        await base.DisposeAsync();
        _stop.Dispose();
    }

    ProbeAttempt Start(ProbeScope scope)
    {
        var attempt = _attempt = new ProbeAttempt(instance.Id, scope, time);
        _deadline?.Change(timeout, Timeout.InfiniteTimeSpan);
        _work = RunAsync(attempt, _work);
        return attempt;
    }

    /// <summary>
    /// Runs a probe after the work of the previous one. A login that fails after the timeout is returned, and becomes
    /// the result of the probe that is waiting. The late result of a query is not used, as it may be out of date.
    /// </summary>
    async Task<ProbeOutcome.Failed?> RunAsync(ProbeAttempt attempt, Task<ProbeOutcome.Failed?>? previous)
    {
        ProbeOutcome? outcome = previous is { IsCompleted: false } ? await previous : null;
        var isLogin = true;
        if (outcome is null && !attempt.IsCompleted)
        {
            try
            {
                if (Connection is { ShouldReconnect: true })
                    await DisconnectAsync();
                var state = await SendAsync(attempt);
                outcome = new ProbeOutcome.Answered(state);
                _backoff.WasPrimary = state.Role is ServerRole.Primary;
                _backoff.Reset();
            }
            catch (Exception e)
            {
                isLogin = Connection is null;
                outcome = await HandleFailureAsync(e, attempt.Elapsed);
            }
        }
        return outcome is null || attempt.TryComplete(outcome) || !isLogin ? null : outcome as ProbeOutcome.Failed;
    }

    protected override async Task<ServerState> SendOnAsync(ProbeConnection connection, ProbeAttempt request)
    {
        request.MarkSent();
        var state = await connection.QueryAsync(request.Scope, IsAddressFailing);
        if (!IsGuarded(state))
            return state;
        // The guard decides by these statements whether the danger has ended, and acknowledges the waiting commits.
        if (state.Timeline?.Value < OpenTimeline?.Value)
            await connection.ShowSuccessorAsync();
        else if (AreMembersTried)
            await connection.ShowClearanceAsync();
        return state;

        static bool IsGuarded(ServerState state) =>
            Restraints.Of(state.SynchronousStandbyNames) switch
            {
                Restraint.None => state is { Role: ServerRole.Primary, Usage.Guard: not null },
                var restraint => restraint is not Restraint.Fence,
            };
    }

    protected override async Task<ServerState> ConnectAndSendAsync(ProbeAttempt request)
    {
        var logins = _backoff.Condition switch
        {
            ServerCondition.Untried => admission.FirstLogins,
            ServerCondition.Failing => admission.FailingLogins,
            _ => admission.UrgentLogins,
        };
        using var permit = await logins.EnterAsync(_stop.Token);
        permit.ExpireAfter(AdmissionControl.HandshakeTime);
        if (_deadline is null)
            StartFirstDeadline(request);
        Connection = await ProbeConnection.OpenAsync(
            settings,
            timeout,
            EntersFullServer,
            OnHostReached,
            time,
            _stop.Token
        );
        var state = await SendOnAsync(Connection, request);
        if (
            state.System != (_system ?? state.System)
            && KnownAddresses.Shared.FindFailure(settings.Host) is { } failure
        )
            throw new ConnectionFailureException(
                ProbeFailure.NameNotFound,
                $"{failure}, and its last address now belongs to another database system"
            );
        _system = state.System;
        return state;

        void OnHostReached()
        {
            request.HasReachedHost = true;
            permit.ExpireAfter(AdmissionControl.LoginTime);
        }
    }

    protected override bool MayBeStale(Exception error, ProbeAttempt request) =>
        !request.IsCompleted && !ProbeFailureClassifier.IsTimeout(error);

    async Task<ProbeOutcome.Failed> HandleFailureAsync(Exception error, TimeSpan took)
    {
        var waited = Connection is null && settings.ConnectTimeout is { } limit && limit < timeout ? limit : timeout;
        var failed = ProbeFailureClassifier.Classify(error, TimedOut(waited).Detail);
        Defects?.Log(error);
        _backoff.RecordFailure(failed.Failure, error, took);
        // After the server has cancelled a statement, the connection is ready for the next.
        if (!ProbeFailureClassifier.IsTimeout(error))
            await DisconnectAsync();
        return failed;
    }

    /// <summary>
    /// Starts the timer, which later probes reset. The first probe may have waited behind thousands of others, and that
    /// time is not the server's fault.
    /// </summary>
    void StartFirstDeadline(ProbeAttempt attempt)
    {
        attempt.Restart();
        _firstAttempt = attempt;
        _deadline = time.CreateTimer(_ => TimeOutWhenDue(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _deadline.Change(timeout, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Times out the current probe. The timer may fire late for a previous one, when the next has just started.
    /// </summary>
    void TimeOutWhenDue()
    {
        if (_attempt is not { IsCompleted: false } attempt)
            return;
        var waited = attempt.Elapsed;
        // A server that answers each of several statements in time is slow, not unreachable.
        if (!attempt.IsUrgent && Connection?.SinceLastQuery is { } since && since < waited)
            waited = since;
        var left = timeout - waited;
        if (left > TimeSpan.Zero)
            _deadline?.Change(left + TimerGrain, Timeout.InfiniteTimeSpan);
        else if (attempt.TryComplete(TimedOut(timeout)))
            Connection?.AbortIfOverdue();
    }

    ProbeOutcome.Failed TimedOut(TimeSpan waited) =>
        new(
            ProbeFailure.TimedOut,
            $"no response within {waited.TotalSeconds:0.###} s while {(Connection is null ? "connecting" : "querying")}"
        );

    /// <summary>One probe, which the server's response or the timeout completes.</summary>
    internal sealed class ProbeAttempt(InstanceId instance, ProbeScope scope, TimeProvider time)
    {
        readonly TaskCompletionSource<Observation> _outcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
        long _startTimestamp = time.GetTimestamp();
        long _sentAtTicks = time.GetUtcNow().UtcTicks;

        public Task<Observation> Outcome => _outcome.Task;

        public ProbeScope Scope { get; } = scope;

        /// <summary>Whether a notification may be waiting, so that all statements share one timeout.</summary>
        public bool IsUrgent { get; set; } = scope is ProbeScope.Everything;

        /// <summary>Whether it has opened a new socket to the server.</summary>
        public bool HasReachedHost { get; set; }

        public TimeSpan Elapsed => time.GetElapsedTime(_startTimestamp);

        public bool IsCompleted => _outcome.Task.IsCompleted;

        public void Restart()
        {
            _startTimestamp = time.GetTimestamp();
            MarkSent();
        }

        public void MarkSent() => Volatile.Write(ref _sentAtTicks, time.GetUtcNow().UtcTicks);

        public bool TryComplete(ProbeOutcome outcome)
        {
            var sentAt = new DateTimeOffset(Volatile.Read(ref _sentAtTicks), TimeSpan.Zero);
            return _outcome.TrySetResult(new Observation(instance, sentAt, Elapsed, outcome));
        }
    }
}
