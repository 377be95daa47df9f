using System.Diagnostics.Metrics;
using System.Threading.Channels;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;

namespace Primacy.Notifications;

/// <summary>
/// Delivers journaled notifications to their receivers at least once, also after a crash (a transactional outbox).
/// Events that could not be journaled are delivered from memory. Each receiver has a <see cref="ReceiverWorker"/>.
/// </summary>
internal sealed partial class Outbox : IDisposable
{
    /// <summary>While the journal is unavailable, the receivers of earlier notifications are unknown.</summary>
    static readonly IReadOnlySet<string> NoneNotified = new HashSet<string>();

    readonly IDeliveryStore _journaled;
    readonly InMemoryDeliveryStore _unjournaled;
    readonly ActiveMutes? _mutes;
    readonly IReplicaCoordinator? _replicas;
    readonly SnapshotFeed? _feed;
    readonly DeliveryMetrics _metrics;
    readonly TimeProvider _time;
    readonly DateTimeOffset _startedAt;
    readonly ILogger<Outbox> _logger;

    /// <summary>
    /// Workers that RunAsync has yet to start. Includes those that another reload has already replaced, because
    /// starting them also disposes them.
    /// </summary>
    readonly Channel<ReceiverWorkerSet> _added = Channel.CreateUnbounded<ReceiverWorkerSet>();
    ReceiverWorkerSet _workers = new([]);
    Routing _routing = Routing.None;

    public Outbox(
        IDeliveryStore journaled,
        TimeProvider time,
        IMeterFactory meters,
        ILogger<Outbox> logger,
        ActiveMutes? mutes = null,
        IReplicaCoordinator? replicas = null,
        SnapshotFeed? feed = null
    )
    {
        _journaled = journaled;
        _mutes = mutes;
        _replicas = replicas;
        _feed = feed;
        _unjournaled = new InMemoryDeliveryStore(time);
        _metrics = new DeliveryMetrics(meters, Backlogs, time);
        _time = time;
        _startedAt = time.GetUtcNow();
        _logger = logger;
        _journaled.Added += Wake;
        _unjournaled.Added += Wake;
        if (mutes is not null)
            mutes.Changed += ReleaseHeld;
        if (replicas is not null)
            replicas.Changed += ReleaseHeld;
    }

    /// <summary>Routing rules of the current configuration.</summary>
    public Routing Routing => Volatile.Read(ref _routing);

    public IReadOnlyList<Receiver> Receivers { get; private set; } = [];

    /// <summary>Sets the receivers, at the start and after a reload. Pending deliveries are kept.</summary>
    /// <param name="webhooks">Webhooks without a name, which get every notification.</param>
    /// <param name="clusters">Monitored clusters with their labels.</param>
    /// <param name="webUrl">URL of the web interface for links in notifications; null if none is served.</param>
    public void Configure(
        NotificationOptions options,
        IReadOnlyList<WebhookOptions> webhooks,
        IReadOnlyDictionary<string, EquatableArray<ClusterLabel>> clusters,
        Uri? webUrl
    )
    {
        Receiver[] unnamed = [.. ReceiverNames.Named(webhooks), .. options.BuiltIn];
        Receiver[] receivers = [.. unnamed, .. options.Receivers];
        var routing = new Routing(receivers, unnamed.Select(receiver => receiver.Name), options.Routes, clusters);
        Volatile.Write(ref _routing, routing);
        Receivers = receivers;
        var workers = new ReceiverWorkerSet([
            .. receivers.Select(receiver => CreateWorker(receiver, routing, options.ExternalUrl ?? webUrl)),
        ]);
        Interlocked.Exchange(ref _workers, workers).Stop();
        _added.Writer.TryWrite(workers);
    }

    /// <summary>
    /// Delivers until it is stopped. Then waits for the attempts in progress, including those of workers that a reload
    /// has replaced.
    /// </summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var running = new Dictionary<string, Task>();
        try
        {
            await foreach (var workers in _added.Reader.ReadAllAsync(stop))
                workers.Start(running, _logger, stop);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            await Task.WhenAll(running.Values);
        }
    }

    /// <summary>
    /// Delivers events that could not be journaled from memory, so that a full disk suppresses no alert.
    /// </summary>
    public void DeliverUnjournaled(EquatableArray<IncidentEvent> events)
    {
        var dropped = _unjournaled.Add(events, happened => Routing.ReceiversOf(happened, NoneNotified));
        if (dropped == 0)
            return;
        _metrics.Count("any", "dropped", dropped);
        LogDropped(dropped);
    }

    /// <summary>Returns the receivers that got a report about a repair, also if the journal lacks that fact.</summary>
    public IEnumerable<string> FindInformed(string incident, DateTimeOffset since) =>
        Volatile
            .Read(ref _workers)
            .Workers.Where(one => one.Status.HasReported(incident, since))
            .Select(one => one.Receiver);

    /// <summary>A notification that only waits for its group or its first attempt is not a failure.</summary>
    public IReadOnlyList<FailingReceiver> FindFailing() =>
        [
            .. from one in Backlogs()
            join worker in Volatile.Read(ref _workers).Workers on one.Receiver equals worker.Receiver
            let failure = worker.LastFailure
            let failing = failure?.At >= one.Backlog.Oldest
                ? new FailingReceiver(one.Receiver, one.Backlog.Count, one.Backlog.Oldest!.Value, failure!.Reason)
                : worker.FindFailingRepeats()
            where failing is not null
            select failing,
        ];

    public void Dispose()
    {
        _journaled.Added -= Wake;
        if (_mutes is not null)
            _mutes.Changed -= ReleaseHeld;
        if (_replicas is not null)
            _replicas.Changed -= ReleaseHeld;
        // Workers that were started dispose themselves when their last attempt has ended.
        while (_added.Reader.TryRead(out var workers))
            workers.Dispose();
    }

    ReceiverWorker CreateWorker(Receiver receiver, Routing routing, Uri? webUrl)
    {
        var name = receiver.Name;
        var notifier = receiver.Options.Open(
            new NotifierContext(name, webUrl, _time) { Templates = receiver.Templates }
        );
        var repeats = new RepeatScheduler(
            incident => routing.RepeatInterval(name, notifier.ResendInterval, incident),
            needsResend: notifier.ResendInterval is not null
        );
        IReadOnlyList<IDeliveryStore> stores = [_unjournaled, _journaled];
        var context = new PipelineContext(name, stores, repeats, _mutes, _replicas, _metrics, _time);
        var grouping = new GroupStage(notifier is IGroupNotifier ? receiver.Grouping : null, routing.LabelsOf);
        var queue = new DeliveryQueue(context, grouping.SizeMax, _logger);
        var deduplication = new DeduplicationStage(context);
        var muting = new MuteStage(context, needsResend: notifier.ResendInterval is not null);
        var sending = new SendStage(context, notifier, grouping, deduplication, _feed, _startedAt, _logger);
        return new ReceiverWorker(context, queue, grouping, deduplication, muting, sending);
    }

    /// <summary>Makes held deliveries due after a change of the mutes; those still muted are held again.</summary>
    void ReleaseHeld()
    {
        _unjournaled.Release();
        try
        {
            _journaled.Release();
        }
        catch (JournalException)
        {
            // They are checked when the mute would have ended.
        }
        Wake();
    }

    void Wake() => Volatile.Read(ref _workers).Wake();

    IEnumerable<(string Receiver, DeliveryBacklog Backlog)> Backlogs()
    {
        foreach (var receiver in Routing.Receivers)
        {
            var memory = _unjournaled.Pending(receiver);
            DeliveryBacklog journal;
            try
            {
                journal = _journaled.Pending(receiver);
            }
            catch (JournalException)
            {
                // An unreadable journal has a metric of its own.
                continue;
            }
            var oldest = new[] { memory.Oldest, journal.Oldest }.Min();
            yield return (receiver, new DeliveryBacklog(memory.Count + journal.Count, oldest));
        }
    }

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Dropped {Count} notifications: the journal cannot be written and the memory limit is reached"
    )]
    partial void LogDropped(int count);
}

/// <summary>
/// The workers of one configuration. After a reload, the new worker of a receiver starts when its previous one has
/// ended, so that an attempt in progress is recorded before the queue is read and nothing is sent twice. It does not
/// wait for other receivers, one of which may hang.
/// </summary>
internal sealed class ReceiverWorkerSet(IReadOnlyList<ReceiverWorker> workers) : IDisposable
{
    // Not disposed, because a reload may stop workers that have just ended. It holds no timer.
    readonly CancellationTokenSource _stop = new();

    public IReadOnlyList<ReceiverWorker> Workers => workers;

    /// <summary>Makes all workers check their queues now.</summary>
    public void Wake()
    {
        foreach (var worker in workers)
            worker.Wake();
    }

    /// <summary>Stops the workers; they complete their attempts in progress.</summary>
    public void Stop() => _stop.Cancel();

    /// <summary>Runs each worker until it is stopped, and disposes it afterwards.</summary>
    /// <param name="running">
    /// The run of the latest worker by receiver, which ends after all previous ones. A removed receiver stays in it, as
    /// it may be added again while its last attempt is in progress.
    /// </param>
    public void Start(Dictionary<string, Task> running, ILogger logger, CancellationToken stopAll)
    {
        foreach (var worker in workers)
        {
            var previous = running.GetValueOrDefault(worker.Receiver, Task.CompletedTask);
            running[worker.Receiver] = RunAsync(worker, previous, logger, stopAll);
        }
    }

    /// <summary>Disposes workers that were never started.</summary>
    public void Dispose()
    {
        foreach (var worker in workers)
            worker.Dispose();
    }

    async Task RunAsync(ReceiverWorker worker, Task previous, ILogger logger, CancellationToken stopAll)
    {
        using var owned = worker;
        await previous;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stopAll, _stop.Token);
        await Supervision.RunAsync(
            $"Notifying {worker.Receiver}",
            () => worker.RunAsync(stop.Token),
            logger,
            stop.Token
        );
    }
}
