using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Finds a primary that admits no new sessions while open ones work, as when its postmaster hangs or cannot start
/// a process. It starts a connection at fixed intervals, none while clients log in, and one when an address of the
/// application begins to fail.
/// </summary>
internal sealed class LoginWatch(ConnectionSettings settings, bool isEncrypted, TimeProvider time)
{
    /// <summary>One attempt may have been lost, or have met a short stall.</summary>
    const int FailuresMin = 2;

    /// <summary>With two attempts and the delay of the alert, an outage is reported within a minute.</summary>
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(12);

    Task<ProbeOutcome.Failed?>? _attempt;

    /// <summary>The start of the last attempt, or a later login of a client.</summary>
    long _checkedAt = time.GetTimestamp();

    int _failures;

    ProbeOutcome.Failed? _lastFailure;

    bool _isAddressFailing;

    /// <summary>True if the last attempt was started because an address had begun to fail.</summary>
    bool _isAttemptUrgent;

    public bool AreFailing => _failures >= FailuresMin;

    /// <inheritdoc cref="ServerState.LoginError"/>
    public string? Error =>
        AreFailing && _lastFailure is { Failure: not ProbeFailure.TimedOut } ? _lastFailure.Detail : null;

    /// <summary>Notes the age of the newest session. One that is newer than the last attempt replaces it.</summary>
    public void NoteLogin(TimeSpan age)
    {
        if (age < time.GetElapsedTime(_checkedAt))
            (_checkedAt, _failures) = (time.GetTimestamp() - (long)(age.TotalSeconds * time.TimestampFrequency), 0);
    }

    /// <summary>Called with each probe. It does not wait for the new connection.</summary>
    /// <param name="isAddressFailing">True if the last login at an address of the application has failed.</param>
    public async ValueTask CheckAsync(ServerState? state, bool isAddressFailing)
    {
        // The first alert about an address must know whether the server is the cause.
        var isUrgent = isAddressFailing && !_isAddressFailing;
        _isAddressFailing = isAddressFailing;
        if (_attempt is { IsCompleted: false } && !isUrgent)
            return;
        if (_attempt is { IsCompleted: true } ended)
        {
            (_lastFailure, _attempt) = (await ended, null);
            // The login at the address counts as the attempt before an urgent one.
            _failures = _lastFailure is null ? 0 : _failures + (_isAttemptUrgent ? FailuresMin : 1);
        }
        // After a short stall, this takes the finding back before its alert fires.
        var isRepeated = _isAttemptUrgent && _failures > 0;
        // A fenced or full server would only log another rejection.
        if (state is not { Role: ServerRole.Primary, IsFenced: false, Usage: null or { Free: > 0 } })
            _failures = 0;
        else if (isUrgent || isRepeated || time.GetElapsedTime(_checkedAt) >= Interval)
        {
            var timeout = isUrgent ? Delays.LoginTimeout : ServerPing.Timeout;
            (_checkedAt, _isAttemptUrgent) = (time.GetTimestamp(), isUrgent);
            _attempt = ServerPing.FindCommonFailureAsync(settings, isEncrypted, timeout);
        }
    }
}
