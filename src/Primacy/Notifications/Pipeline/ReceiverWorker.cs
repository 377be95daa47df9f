using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Runs the notification pipeline of one receiver. Routing has already selected the receiver; what is due then passes
/// these stages in order, as in Alertmanager:
/// <list type="number">
/// <item><see cref="GroupStage"/> combines incidents that share a message.</item>
/// <item><see cref="DeduplicationStage"/> drops what another replica has sent.</item>
/// <item><see cref="MuteStage"/> holds back what is silenced, acknowledged or under maintenance.</item>
/// <item><see cref="DeduplicationStage"/> claims the rest, so that no other replica sends it.</item>
/// <item><see cref="SendStage"/> sends it, and schedules a retry after a failure.</item>
/// </list>
/// Incidents are sent in parallel, the events of one incident in order. Every receiver has its own worker, so that one
/// that hangs does not delay others.
/// </summary>
internal sealed class ReceiverWorker(
    PipelineContext context,
    DeliveryQueue queue,
    GroupStage grouping,
    DeduplicationStage deduplication,
    MuteStage muting,
    SendStage sending
) : IDisposable
{
    const int ConcurrencyMax = 8;

    readonly ChangeSignal _wake = new();
    readonly ConcurrentDictionary<GroupKey, bool> _sending = new();
    ExceptionDispatchInfo? _exception;

    /// <summary>Longest time between two checks of the queue.</summary>
    public static TimeSpan IdleInterval { get; } = TimeSpan.FromMinutes(1);

    public string Receiver => context.Receiver;

    public DeliveryStatusWriter Status => context.Status;

    /// <inheritdoc cref="SendStage.LastFailure"/>
    public FailedAttempt? LastFailure => sending.LastFailure;

    /// <inheritdoc cref="SendStage.FindFailingRepeats"/>
    public FailingReceiver? FindFailingRepeats() => sending.FindFailingRepeats();

    /// <summary>Makes the worker check the queue now.</summary>
    public void Wake() => _wake.Set();

    /// <summary>Runs until it is stopped, and then waits for the attempts in progress.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var never = Timeout.InfiniteTimeSpan;
        await using var timer = context.Time.CreateTimer(_ => Wake(), null, never, never);
        await using var stopping = stop.Register(Wake);
        try
        {
            while (!stop.IsCancellationRequested && _exception is null)
            {
                timer.Change(StartDueGroups(), never);
                await _wake.WaitAsync(CancellationToken.None);
            }
        }
        finally
        {
            // An attempt in progress still uses the notifier, and the next worker must not send the same again.
            while (!_sending.IsEmpty)
                await _wake.WaitAsync(CancellationToken.None);
        }
        context.Status.TryWritePending();
        Interlocked.Exchange(ref _exception, null)?.Throw();
    }

    public void Dispose() => sending.Dispose();

    /// <summary>Starts sending all groups that are due. Returns the time until the next check.</summary>
    TimeSpan StartDueGroups()
    {
        // The time is taken before the queue is read: a group that is due by then is complete in the queue.
        // So are the groups in progress: one that ends meanwhile is still in the queue, and wakes the worker again.
        var now = context.Time.GetUtcNow();
        var inProgress = _sending.Keys.ToHashSet();
        var (pending, next) = queue.Read(now);
        foreach (var group in grouping.Group(pending))
        {
            var wait = grouping.ReadyAt(group) - now;
            if (wait <= TimeSpan.Zero)
            {
                if (_sending.Count >= ConcurrencyMax || inProgress.Contains(group.Key))
                    continue;
                wait = StartGroup(group.Key, group, now);
            }
            next = Min(next, wait);
        }
        return next;
    }

    /// <summary>
    /// Passes a group through the stages and starts sending what is left of it. Returns the time until the next check.
    /// </summary>
    TimeSpan StartGroup(GroupKey key, IEnumerable<QueuedDelivery> group, DateTimeOffset now)
    {
        var (next, ready) = (IdleInterval, new List<QueuedDelivery>());
        foreach (var delivery in grouping.Due(group, now))
        {
            if (deduplication.IsSentElsewhere(delivery, now))
                next = TimeSpan.Zero;
            else if (muting.Delay(delivery, now) is { } delay)
                next = Min(next, delay);
            else
                ready.Add(delivery);
        }
        if (ready.Count == 0)
            return next;
        // The delivery that made the group due may be muted, and the others may have time left to wait.
        var wait = grouping.ReadyAt(ready) - now;
        if (wait > TimeSpan.Zero)
            return Min(next, wait);
        if (_sending.TryAdd(key, true))
            _ = SendAsync(key, ready);
        return next;
    }

    async Task SendAsync(GroupKey key, IReadOnlyList<QueuedDelivery> group)
    {
        try
        {
            var claimed = await deduplication.ClaimAsync(queue.Refresh(group));
            if (claimed.Count > 0)
                await sending.SendAsync(key, claimed);
        }
        catch (Exception exception)
        {
            // Failures are outcomes, so this is a bug: RunAsync rethrows it, and is then run again.
            _exception = ExceptionDispatchInfo.Capture(exception);
        }
        finally
        {
            _sending.TryRemove(key, out _);
            Wake();
        }
    }

    static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
