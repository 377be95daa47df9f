using System.Numerics;
using System.Text.Json;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Sends notifications and records the result for each incident. A failed one is retried by <see cref="RetryPolicy"/>
/// until it is too old.
/// </summary>
internal sealed partial class SendStage(
    PipelineContext context,
    INotifier notifier,
    GroupStage grouping,
    DeduplicationStage deduplication,
    SnapshotFeed? feed,
    DateTimeOffset startedAt,
    ILogger logger
) : IDisposable
{
    /// <summary>The time for which a stored notification of a split waits for the first check after a start.</summary>
    static readonly TimeSpan FirstCheckTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The start and the last reason of a series of failed repeats, which no backlog contains.</summary>
    volatile FailedAttempt? _failedRepeat;

    /// <summary>The last failed attempt since the start or the last reload; null if there was none.</summary>
    public FailedAttempt? LastFailure { get; private set; }

    /// <summary>Returns the repeats that are retried, if the last attempt was a failed repeat; else null.</summary>
    public FailingReceiver? FindFailingRepeats() =>
        _failedRepeat is { } failure && context.Repeats.All.Count(one => one.Delivery.Attempts > 0) is > 0 and var count
            ? new(context.Receiver, count, failure.At, failure.Reason)
            : null;

    /// <summary>Makes one attempt to send a group, in one message if it has several incidents.</summary>
    public async Task SendAsync(GroupKey key, IReadOnlyList<ClaimedDelivery> group)
    {
        await WaitForFirstCheckAsync(group);
        var outcome = await AttemptAsync(key, [.. group.Select(Classify).Select(Restate)]);
        QueuedDelivery[] deliveries = [.. group.Select(one => one.Queued)];
        switch (outcome)
        {
            case DeliveryOutcome.Delivered delivered:
                _failedRepeat = null;
                Complete(deliveries, delivered.IsIncomplete);
                // A repeated warning would fill the log.
                if (delivered.Warning is { } warning && !deliveries[0].Delivery.IsRepeat)
                    LogWarning(context.Receiver, NameOf(deliveries), warning);
                break;
            case DeliveryOutcome.Undelivered failure:
                LastFailure = new(context.Time.GetUtcNow(), failure.Reason);
                if (Array.Exists(deliveries, one => one.Delivery.IsRepeat))
                    _failedRepeat = new(_failedRepeat?.At ?? context.Time.GetUtcNow(), failure.Reason);
                Retry(deliveries, failure);
                context.Count(failure is DeliveryOutcome.Rejected ? "refused" : "failed", deliveries.Length);
                break;
        }
    }

    public void Dispose() => notifier.Dispose();

    /// <summary>A server may have been fenced since the former process stored that both accept writes.</summary>
    async Task WaitForFirstCheckAsync(IReadOnlyList<ClaimedDelivery> deliveries)
    {
        string[] clusters =
        [
            .. from claimed in deliveries
            let change = claimed.Queued.Delivery.Event
            where change.Incident.IsFiringSplit && change.At < startedAt
            select change.Incident.Cluster,
        ];
        if (feed is null || clusters is [])
            return;
        var remaining = FirstCheckTimeout - (context.Time.GetUtcNow() - startedAt).Duration();
        if (remaining <= TimeSpan.Zero)
            return;
        using var timeout = new CancellationTokenSource(remaining, context.Time);
        Task check = feed.ReadAllAsync(timeout.Token)
            .AnyAsync(all => clusters.All(one => all.GetValueOrDefault(one) is { IsComplete: true }))
            .AsTask();
        // Alerts fail open.
        await check.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Compares a message with what the receiver has had, so that a muted or failed page never counts.
    /// </summary>
    ClaimedDelivery Classify(ClaimedDelivery claimed)
    {
        var delivery = claimed.Queued.Delivery;
        var isNew = delivery is { IsRepeat: false, Event.Incident.Phase: IncidentPhase.Firing };
        var sent = isNew && delivery.Event.Kind is IncidentEventKind.Fired ? [] : ReadDelivered(claimed.Queued);
        var notices = Notice.Classify([.. sent, delivery.Event.Incident]);
        var change = claimed.Message.Event;
        return claimed with
        {
            Message = claimed.Message with
            {
                Event = change with { Incident = PagingPolicy.AsTold(change.Incident, sent) },
                Earlier = [.. notices.Take(sent.Length)],
                Notice = isNew ? notices[^1] : null,
            },
        };
    }

    Incident[] ReadDelivered(QueuedDelivery queued)
    {
        try
        {
            var parts = context
                .Stores.Select(store => store.Delivered(context.Receiver, queued.Incident))
                .Where(part => part.Count > 0)
                .ToArray();
            // Only the clock orders those of different stores. At equal times, the journal's came first.
            return parts is [var only]
                ? [.. only]
                : [.. Enumerable.Reverse(parts).SelectMany(part => part).OrderBy(one => one.LastSeen)];
        }
        catch (Exception fault) when (fault is JournalException or JsonException or FormatException)
        {
            // A superfluous page is better than a missing one.
            return [];
        }
    }

    /// <summary>Returns the message without the advice and state that the newest poll has withdrawn.</summary>
    Delivery Restate(ClaimedDelivery claimed)
    {
        var (change, message) = (claimed.Queued.Delivery.Event, claimed.Message);
        if (feed?.Newest.GetValueOrDefault(change.Incident.Cluster) is not { } snapshot)
            return message;
        var current = CurrentAdvice.Restate(change, snapshot.Incidents, snapshot.View);
        var incident = snapshot.Ledger?.WithMergesSoFar(current.Incident) ?? current.Incident;
        return message with { Event = current with { Incident = incident with { Key = message.Event.Incident.Key } } };
    }

    async Task<DeliveryOutcome> AttemptAsync(GroupKey key, Delivery[] messages)
    {
        try
        {
            return messages.Length > 1 && notifier is IGroupNotifier groupNotifier
                ? await groupNotifier.DeliverAsync(new DeliveryGroup(key.Labels, messages))
                : await notifier.DeliverAsync(messages[0]);
        }
        catch (Exception fault)
        {
            // The message of the exception may quote a secret.
            if (BitOperations.IsPow2(messages[0].Attempts + 1))
                LogUnexpected(context.Receiver, fault.GetType(), fault.StackTrace);
            var reason = $"caused an internal error: {fault.GetType().Name}";
            // A rejected group is sent one by one, since a single incident may be the cause.
            return messages.Length > 1 ? new DeliveryOutcome.Rejected(reason) : new DeliveryOutcome.Failed(reason);
        }
    }

    void Complete(IReadOnlyList<QueuedDelivery> deliveries, bool isIncomplete)
    {
        var now = context.Time.GetUtcNow();
        foreach (var queued in deliveries)
        {
            var (store, delivery, _) = queued;
            context.Status.MarkDelivered(queued);
            context.Repeats.Schedule(store, delivery, now, isIncomplete);
            grouping.Forget(queued);
            context.Count(delivery.IsRepeat ? "repeated" : "delivered");
            if (delivery.IsRepeat)
                continue;
            deduplication.MarkSent(delivery);
            LogDelivered(context.Receiver, delivery.Event.Kind, queued.Incident);
        }
    }

    void Retry(QueuedDelivery[] deliveries, DeliveryOutcome.Undelivered outcome)
    {
        var now = context.Time.GetUtcNow();
        var attempts = deliveries.Min(one => one.Delivery.Attempts);
        // A rejected group is sent again at once, one by one: a single incident may have caused the rejection.
        var isSplit = outcome is DeliveryOutcome.Rejected && deliveries.Length > 1;
        var delay = isSplit ? TimeSpan.Zero : RetryPolicy.DelayAfter(outcome, attempts, Random.Shared.NextDouble());
        foreach (var queued in deliveries)
            Retry(queued, now, delay, outcome.Reason);
        // Only after the status is written: otherwise the worker would find the deliveries due once more.
        if (isSplit)
            grouping.Split(deliveries);
        // Logging attempts 1, 2, 4, 8 and so on reports a failure at once without filling the disk.
        if (!BitOperations.IsPow2(attempts + 1))
            return;
        if (outcome is DeliveryOutcome.Rejected)
            LogRejected(context.Receiver, NameOf(deliveries), outcome.Reason);
        else
            LogFailed(context.Receiver, NameOf(deliveries), attempts + 1, outcome.Reason);
    }

    void Retry(QueuedDelivery queued, DateTimeOffset now, TimeSpan delay, string reason)
    {
        if (queued.Delivery.IsRepeat)
        {
            context.Repeats.ScheduleRetry(queued, now + delay);
        }
        else if (!RetryPolicy.IsExhausted(queued.Delivery.Attempts, now - DueSince(queued.Delivery, now)))
        {
            context.Status.ScheduleRetry(queued, now + delay, reason);
        }
        else
        {
            context.Status.Abandon(queued, reason);
            grouping.Forget(queued);
            context.Count("abandoned");
            LogAbandoned(context.Receiver, queued.Delivery.Event.Kind, queued.Incident, reason);
        }
    }

    /// <summary>Returns the time since which a delivery could be sent; the duration of a mute does not count.</summary>
    DateTimeOffset DueSince(Delivery delivery, DateTimeOffset now) =>
        context.Mutes?.LastMuteEnd(delivery.Event.Incident, now) is { } end && end > delivery.CreatedAt
            ? end
            : delivery.CreatedAt;

    static string NameOf(QueuedDelivery[] deliveries) =>
        deliveries.Length == 1
            ? deliveries[0].Incident
            : $"{deliveries[0].Incident} and {deliveries.Length - 1} more incidents";

    [LoggerMessage(Level = LogLevel.Error, Message = "Notifying {Receiver} failed with {Exception}: {StackTrace}")]
    partial void LogUnexpected(string receiver, Type exception, string? stackTrace);

    [LoggerMessage(Level = LogLevel.Information, Message = "Notified {Receiver}: {Event} {Incident}")]
    partial void LogDelivered(string receiver, IncidentEventKind @event, string incident);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Notified {Receiver} of {Incident}, but it {Warning}")]
    partial void LogWarning(string receiver, string incident, string warning);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Notifying {Receiver} of {Incident} failed (attempt {Attempt}), will retry: it {Reason}"
    )]
    partial void LogFailed(string receiver, string incident, int attempt, string reason);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Notifying {Receiver} of {Incident} was rejected, check the receiver's configuration: it {Reason}"
    )]
    partial void LogRejected(string receiver, string incident, string reason);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Giving up on notifying {Receiver} after 3 days: {Event} {Incident}, it {Reason}"
    )]
    partial void LogAbandoned(string receiver, IncidentEventKind @event, string incident, string reason);
}

/// <param name="Reason">A phrase whose subject is the receiver.</param>
internal sealed record FailedAttempt(DateTimeOffset At, string Reason);

/// <summary>Computes the delay before the next delivery attempt: exponential backoff with jitter.</summary>
internal static class RetryPolicy
{
    /// <summary>Age at which a delivery is abandoned; long enough for a receiver that is down over a weekend.</summary>
    public static readonly TimeSpan GiveUpAfter = TimeSpan.FromDays(3);

    public static readonly TimeSpan InitialDelay = TimeSpan.FromMilliseconds(200);

    public static readonly TimeSpan MaxDelay = TimeSpan.FromMinutes(1);

    /// <summary>Longest delay that a receiver can ask for.</summary>
    static readonly TimeSpan MaxRequestedDelay = MaxDelay * 5;

    /// <summary>Delay after a rejection, which lasts until the configuration is corrected.</summary>
    public static readonly TimeSpan RejectedDelay = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Returns whether a delivery is abandoned. Its age alone does not decide, since the clock may have jumped: it must
    /// also have had the attempts that fit into that time at the longest delay.
    /// </summary>
    public static bool IsExhausted(int attempts, TimeSpan age) =>
        age >= GiveUpAfter && attempts >= GiveUpAfter / MaxRequestedDelay;

    /// <summary>
    /// Returns the delay after a failed attempt; a longer one that the receiver asked for wins, up to a limit.
    /// </summary>
    /// <param name="attempts">Number of failed attempts before this one.</param>
    /// <param name="draw">Random number from 0 to 1 for the jitter.</param>
    public static TimeSpan DelayAfter(DeliveryOutcome outcome, int attempts, double draw)
    {
        // The limit on the exponent prevents an overflow.
        var doubled = InitialDelay * Math.Pow(2, Math.Clamp(attempts, 0, 20));
        var delay = outcome is DeliveryOutcome.Rejected ? RejectedDelay : Min(doubled, MaxDelay);
        var jittered = delay * (0.5 + draw / 2);
        return outcome is DeliveryOutcome.Failed { RetryAfter: { } requested } && requested > jittered
            ? Min(requested, MaxRequestedDelay)
            : jittered;
    }

    /// <summary>
    /// Returns the time of the next attempt. A time beyond the longest possible delay was stored by a clock that has
    /// been set back since; the attempt is then due at once, even if it would wait for its group.
    /// </summary>
    public static DateTimeOffset DueAt(DateTimeOffset written, DateTimeOffset now) =>
        written - now > MaxRequestedDelay ? now - GroupingOptions.WaitMost : written;

    static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
