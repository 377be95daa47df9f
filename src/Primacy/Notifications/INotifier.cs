using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications;

/// <summary>
/// Makes single delivery attempts to a receiver; retries are the pipeline's task. Failures are returned as an outcome,
/// so that an exception always means a bug.
/// </summary>
internal interface INotifier : IDisposable
{
    /// <summary>
    /// Interval at which the state of an incident is sent again because the receiver forgets it otherwise: while it
    /// fires, and for a while after its end. Null if the receiver needs no resends.
    /// </summary>
    TimeSpan? ResendInterval => null;

    /// <summary>
    /// Sends a notification of one incident. Returns soon after the receiver's timeout at the latest.
    /// </summary>
    Task<DeliveryOutcome> DeliverAsync(Delivery delivery);
}

/// <summary>Deliveries that are sent in one message, the most severe firing incidents first.</summary>
internal sealed class DeliveryGroup(EquatableArray<ClusterLabel> labels, IEnumerable<Delivery> deliveries)
{
    /// <summary>Labels that the deliveries were grouped by; empty without grouping.</summary>
    public EquatableArray<ClusterLabel> Labels => labels;

    /// <summary>One delivery for each incident; never empty.</summary>
    public IReadOnlyList<Delivery> Deliveries { get; } =
    [
        .. deliveries
            .OrderBy(one => one.Event.Incident.Phase is IncidentPhase.Resolved)
            .ThenByDescending(one => one.Event.Incident.Verdict.Severity)
            .ThenBy(one => one.Event.Incident.Code)
            .ThenBy(one => one.Event.Incident.Since)
            .ThenBy(one => one.Event.Incident.Key, StringComparer.Ordinal),
    ];

    public static DeliveryGroup Of(Delivery delivery) => new([], [delivery]);
}

internal abstract record DeliveryOutcome
{
    DeliveryOutcome() { }

    public static DeliveryOutcome Accepted { get; } = new Delivered();

    /// <summary>The receiver accepted the notification.</summary>
    /// <param name="Warning">
    /// A problem that needs attention nevertheless, as a phrase whose subject is the receiver; null for none.
    /// </param>
    public sealed record Delivered(string? Warning = null) : DeliveryOutcome
    {
        /// <summary>True if a part of the receiver was not reached, which the next resend makes up for soon.</summary>
        public bool IsIncomplete { get; init; }
    }

    /// <summary>The notification has to be sent again.</summary>
    /// <param name="Reason">The reason, as a phrase whose subject is the receiver: "responded with HTTP 503".</param>
    public abstract record Undelivered(string Reason) : DeliveryOutcome;

    /// <summary>A temporary failure of the receiver or the network.</summary>
    /// <param name="RetryAfter">Delay before the next attempt that the receiver asked for, as by Retry-After.</param>
    public sealed record Failed(string Reason, TimeSpan? RetryAfter = null) : Undelivered(Reason);

    /// <summary>
    /// The receiver rejected the request, such as for a wrong URL or token: the configuration must change.
    /// </summary>
    public sealed record Rejected(string Reason) : Undelivered(Reason);
}

/// <summary>A notifier that can send several incidents in one message.</summary>
internal interface IGroupNotifier : INotifier
{
    Task<DeliveryOutcome> INotifier.DeliverAsync(Delivery delivery) => DeliverAsync(DeliveryGroup.Of(delivery));

    /// <summary>Sends all incidents of the group in one message. The outcome applies to each of them.</summary>
    Task<DeliveryOutcome> DeliverAsync(DeliveryGroup batch);
}

/// <summary>Settings that notifiers of every kind need.</summary>
/// <param name="ExternalUrl">URL of Primacy's web interface; null if none is served.</param>
internal sealed record NotifierContext(string Receiver, Uri? ExternalUrl, TimeProvider Time)
{
    public MessageTemplates Templates { get; init; } = MessageTemplates.None;

    /// <summary>Receives each response as text, for a test of the receiver; null if they are not needed.</summary>
    public Action<string>? Answered { get; init; }
}
