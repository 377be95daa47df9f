using Primacy.Notifications;

namespace Primacy.Tests.Notifications.Contract;

/// <summary>A receiver whose behavior a test controls, and which records what it accepts.</summary>
interface ITestReceiver : IAsyncDisposable
{
    ReceiverBehavior Behavior { get; set; }

    /// <summary>Secret that must not appear in logs or in the journal.</summary>
    string Secret { get; }

    /// <summary>Deduplication key and status of each accepted notification, in order.</summary>
    IReadOnlyList<string> Received { get; }

    /// <summary>Number of delivery attempts.</summary>
    int Attempts { get; }

    /// <summary>Maximum number of simultaneous attempts.</summary>
    int MaxConcurrency { get; }

    ReceiverOptions Options(TimeSpan timeout);
}

/// <summary>Behavior of a test receiver.</summary>
enum ReceiverBehavior
{
    Accepts,

    /// <summary>Returns a temporary error.</summary>
    FailsTemporarily,

    /// <summary>Rejects the request.</summary>
    Rejects,

    /// <summary>Does not respond.</summary>
    Hangs,

    /// <summary>Returns a response that is not in its protocol.</summary>
    RespondsUnexpectedly,
}
