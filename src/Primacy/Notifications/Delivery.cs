using Primacy.Incidents;

namespace Primacy.Notifications;

/// <summary>A pending notification of one incident event to one receiver.</summary>
internal sealed record Delivery
{
    public required long Id { get; init; }

    public required string Receiver { get; init; }

    public required IncidentEvent Event { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>Number of failed attempts.</summary>
    public required int Attempts { get; init; }

    public required DateTimeOffset NextAttempt { get; init; }

    /// <summary>True for a repeated notification of an incident that still fires.</summary>
    public bool IsRepeat { get; init; }

    /// <summary>Time after which a resolved incident is not sent again; null while it fires.</summary>
    public DateTimeOffset? RepeatUntil { get; init; }

    /// <summary>
    /// Description of the mute that holds the delivery back; null if none has since it was last released.
    /// </summary>
    public string? HeldBy { get; init; }

    /// <summary>The earlier notifications of its incident to this receiver. They are added when it is sent.</summary>
    public EquatableArray<Notice> Earlier { get; init; }

    /// <summary>Its own reason, which is added when it is sent; null for a repeat and for a resolution.</summary>
    public Notice? Notice { get; init; }

    /// <inheritdoc cref="Notice.IsUpdate"/>
    public bool IsUpdate => Notice?.IsUpdate is true;

    /// <summary>Creates a delivery that is due at once.</summary>
    public static Delivery Of(long id, string receiver, IncidentEvent incidentEvent, DateTimeOffset now) =>
        new()
        {
            Id = id,
            Receiver = receiver,
            Event = incidentEvent,
            CreatedAt = now,
            Attempts = 0,
            NextAttempt = now,
        };
}

/// <summary>Pending deliveries to a receiver, without those that are held back by a mute.</summary>
/// <param name="Oldest">Creation time of the oldest; null if there is none.</param>
internal readonly record struct DeliveryBacklog(int Count, DateTimeOffset? Oldest);

/// <summary>A receiver for which notifications wait, because an attempt to send them has failed.</summary>
/// <param name="Waiting">The number of notifications that it has not accepted.</param>
/// <param name="Since">The creation of the oldest one; for repeats, their first failure.</param>
/// <param name="Fault">The reason of the last failure, as a phrase whose subject is the receiver.</param>
internal sealed record FailingReceiver(string Receiver, int Waiting, DateTimeOffset Since, string Fault);

/// <summary>The journal's record of a notification to one receiver.</summary>
internal sealed record DeliveryRecord
{
    public required long Id { get; init; }

    public required string Cluster { get; init; }

    public required string Incident { get; init; }

    public required IncidentEventKind Kind { get; init; }

    public required string Receiver { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>Number of attempts, including the successful one.</summary>
    public required int Attempts { get; init; }

    /// <summary>Reason of the last failure; null if no attempt failed.</summary>
    public required string? LastError { get; init; }

    /// <summary>Time of the next attempt; null if there will be none.</summary>
    public required DateTimeOffset? NextAttempt { get; init; }

    /// <summary>True if delivered, false if abandoned or muted, null while pending.</summary>
    public required bool? IsDelivered { get; init; }

    /// <summary>Time of the last successful delivery or of giving up; null while pending.</summary>
    public required DateTimeOffset? SettledAt { get; init; }

    /// <summary>Description of the mute that holds the notification back or suppressed it; null for none.</summary>
    public string? MutedBy { get; init; }

    /// <summary>Time of the first successful delivery; null if there was none.</summary>
    public DateTimeOffset? DeliveredAt { get; init; }

    /// <summary>One of waiting, held, delivered, muted and abandoned.</summary>
    public string State =>
        this switch
        {
            { IsDelivered: true } => "delivered",
            { IsDelivered: false, MutedBy: not null } => "muted",
            { IsDelivered: false } => "abandoned",
            { MutedBy: not null } => "held",
            _ => "waiting",
        };
}

/// <summary>Stores pending deliveries: in the journal, or in memory while the journal cannot be written.</summary>
internal interface IDeliveryStore
{
    /// <summary>Raised after deliveries were added, on the thread that added them.</summary>
    event Action? Added;

    /// <summary>
    /// Returns the oldest pending delivery of each incident, ordered by due time. Only these may be sent, so that the
    /// events of an incident arrive in order.
    /// </summary>
    IReadOnlyList<Delivery> NextPerIncident(string receiver, int limit);

    DeliveryBacklog Pending(string receiver);

    /// <summary>
    /// Returns the last successful delivery of each incident that fires or has ended lately, with its time, to schedule
    /// repeats.
    /// </summary>
    IReadOnlyList<(Delivery Delivery, DateTimeOffset ToldAt)> LastDelivered(string receiver);

    /// <summary>Returns the delivery with the current state of its incident; null if that no longer fires.</summary>
    Delivery? Refresh(Delivery delivery);

    /// <summary>Returns all pending deliveries of an incident to a receiver, the oldest first.</summary>
    IReadOnlyList<Delivery> Pending(string receiver, string incident);

    /// <summary>Returns true if the receiver has been notified that the incident fires.</summary>
    bool WasNotified(string receiver, string incident);

    /// <summary>Returns the incident in each firing notification that the receiver has had, oldest first.</summary>
    IReadOnlyList<Incident> Delivered(string receiver, string incident);

    void MarkDelivered(long id);

    /// <summary>Marks a delivery as made by another replica.</summary>
    void MarkDeliveredBy(long id, string by);

    /// <summary>Records a failed attempt and schedules the next one.</summary>
    void ScheduleRetry(long id, DateTimeOffset until, string why);

    /// <summary>
    /// Holds a muted delivery back until the given time. Does nothing if a newer delivery of the same incident is
    /// pending.
    /// </summary>
    void Hold(long id, DateTimeOffset until, string why);

    /// <summary>Makes all held deliveries due, so that they are checked against the current mutes.</summary>
    void Release();

    /// <summary>Drops a delivery that became obsolete while it was muted, and records the reason.</summary>
    void Mute(long id, string why);

    /// <summary>Gives a delivery up and records the reason.</summary>
    void Abandon(long id, string why);
}
