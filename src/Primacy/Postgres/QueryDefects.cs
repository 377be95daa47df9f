using System.Collections.Concurrent;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Logs the faults of Primacy itself in queries that it repeats. Their server counts as not responding, so that the
/// others are still watched.
/// </summary>
internal sealed class QueryDefects(ILogger logger, string cluster)
{
    /// <summary>The same fault would otherwise fill the log at every check.</summary>
    readonly ConcurrentDictionary<Type, bool> _logged = new(concurrencyLevel: 1, capacity: 1);

    public void Log(Exception fault)
    {
        if (!HasOtherCause(fault) && _logged.TryAdd(fault.GetType(), true))
            logger.LogIfDefect($"A check of {cluster}", fault);
    }

    /// <summary>Checks for an unreadable answer, a connection that a timeout has closed, or a known failure.</summary>
    static bool HasOtherCause(Exception fault) =>
        fault is FormatException or OverflowException or ObjectDisposedException
        || ProbeFailureClassifier.Classify(fault, timeoutMessage: "").Failure is not ProbeFailure.Protocol;
}
