using System.Net.Sockets;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Delays the next probe of a server after failures. The delay doubles, and is random so that servers that fail
/// together are not retried together.
/// </summary>
internal sealed class ReconnectBackoff(TimeProvider time)
{
    static readonly TimeSpan FirstDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// A server that is down or cut off may return as a second primary, and attempts cost it nothing.
    /// </summary>
    static readonly TimeSpan AbsentDelayMax = TimeSpan.FromMilliseconds(400);

    /// <summary>Clients may commit on a former primary from its first moment, so it is tried at every check.</summary>
    static readonly TimeSpan AbsentPrimaryDelayMax = FirstDelay;

    /// <summary>A server that is full, slow or rejects the login starts a process for each attempt.</summary>
    static readonly TimeSpan FailingDelayMax = TimeSpan.FromSeconds(5);

    TimeSpan _limit;
    TimeSpan _delay;
    long _failedAt;

    public ServerCondition Condition { get; private set; }

    /// <summary>True if the last answer of the server was that of a primary.</summary>
    public bool WasPrimary { get; set; }

    public bool IsWaiting =>
        Condition is ServerCondition.Absent or ServerCondition.Failing && time.GetElapsedTime(_failedAt) < _delay;

    /// <param name="took">The duration of the failed attempt, which counts towards the delay.</param>
    public void RecordFailure(ProbeFailure failure, Exception error, TimeSpan took)
    {
        var isAbsent =
            failure is { IsDown: true } or ProbeFailure.NameNotFound or ProbeFailure.Disconnected
            || error.GetBaseException() is SocketException;
        Condition = isAbsent ? ServerCondition.Absent : ServerCondition.Failing;
        var absentMax = WasPrimary ? AbsentPrimaryDelayMax : AbsentDelayMax;
        var max = isAbsent ? absentMax : FailingDelayMax;
        _limit = TimeSpan.FromTicks(Math.Clamp(2 * _limit.Ticks, FirstDelay.Ticks, max.Ticks));
        (_delay, _failedAt) = ((_limit * (1 + Random.Shared.NextDouble()) / 2) - took, time.GetTimestamp());
    }

    public void Reset() => (Condition, _limit) = (ServerCondition.Working, TimeSpan.Zero);
}

/// <summary>The result of the last attempt to query a server.</summary>
internal enum ServerCondition
{
    Untried,

    /// <summary>It has answered.</summary>
    Working,

    /// <summary>It is down or cut off.</summary>
    Absent,

    /// <summary>It runs, but is too slow or returns an error.</summary>
    Failing,
}
