using Primacy.Monitoring;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Pending deliveries of one receiver: the oldest of each incident from all stores, and repeated notifications of
/// incidents that still fire.
/// </summary>
internal sealed partial class DeliveryQueue(PipelineContext context, int limit, ILogger logger)
{
    static readonly TimeSpan JournalRetryInterval = TimeSpan.FromSeconds(1);

    bool _isUnreadable;
    bool _hasRepeats;

    /// <summary>
    /// Returns the pending deliveries in order of their due time, and the time until the queue must be read again at
    /// the latest: soon if the journal is unavailable. The deliveries of a readable store are returned in any case.
    /// </summary>
    public (IReadOnlyList<QueuedDelivery> Pending, TimeSpan Next) Read(DateTimeOffset now)
    {
        var isWritten = context.Status.TryWritePending();
        var pending = ReadStores(now, out var error);
        error ??= LoadRepeats();
        if (error is not null && !_isUnreadable)
            LogUnreadable(context.Receiver, error.Message);
        _isUnreadable = error is not null;
        // A new event of an incident replaces the repeated notification.
        var due = pending
            .Concat(context.Repeats.All.ExceptBy(pending.Select(one => one.Incident), one => one.Incident))
            .OrderBy(one => one.DueAt);
        return ([.. due], isWritten && error is null ? ReceiverWorker.IdleInterval : JournalRetryInterval);
    }

    /// <summary>
    /// Updates repeated notifications to the current state of their incidents, without those that no longer fire.
    /// </summary>
    public IReadOnlyList<QueuedDelivery> Refresh(IReadOnlyList<QueuedDelivery> deliveries) =>
        [
            .. deliveries
                .Select(one => one.Delivery.IsRepeat ? context.Repeats.Refresh(one) : RefreshLateLoss(one))
                .OfType<QueuedDelivery>(),
        ];

    /// <summary>The next step of a loss changes without an event, as when its member rejoins.</summary>
    static QueuedDelivery RefreshLateLoss(QueuedDelivery queued) =>
        queued.Delivery is { HeldBy: not null } or { Attempts: > 0 }
        && queued.Delivery.Event.Incident is { Loss: not null, ResolvedAt: null }
            ? queued.Refresh() ?? queued
            : queued;

    List<QueuedDelivery> ReadStores(DateTimeOffset now, out JournalException? error)
    {
        error = null;
        var all = new List<QueuedDelivery>();
        foreach (var store in context.Stores)
        {
            try
            {
                foreach (var delivery in store.NextPerIncident(context.Receiver, limit))
                    all.Add(new QueuedDelivery(store, delivery, context.Status.DueAt(store, delivery, now)));
            }
            catch (JournalException exception)
            {
                error = exception;
            }
        }
        return
        [
            .. all.Where(one => one.DueAt != DateTimeOffset.MaxValue)
                .GroupBy(one => one.Incident, (_, same) => same.MinBy(one => one.Delivery.Event.At)!),
        ];
    }

    JournalException? LoadRepeats()
    {
        if (_hasRepeats)
            return null;
        try
        {
            context.Repeats.Load(context.Receiver, context.Stores);
            _hasRepeats = true;
            return null;
        }
        catch (JournalException exception)
        {
            return exception;
        }
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "Reading pending notifications of {Receiver} failed: {Reason}")]
    partial void LogUnreadable(string receiver, string reason);
}

/// <summary>A pending delivery.</summary>
/// <param name="DueAt">Time from which it can be sent.</param>
internal sealed record QueuedDelivery(IDeliveryStore Store, Delivery Delivery, DateTimeOffset DueAt)
{
    public string Incident => Delivery.Event.Incident.Key;

    /// <summary>Returns this with the current state of its incident; null if that no longer fires.</summary>
    public QueuedDelivery? Refresh()
    {
        try
        {
            return Store.Refresh(Delivery) is { } current ? this with { Delivery = current } : null;
        }
        catch (JournalException)
        {
            // The state at the last notification is better than none.
            return this;
        }
    }
}
