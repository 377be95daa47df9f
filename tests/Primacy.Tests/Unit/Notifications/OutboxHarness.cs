using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;
using Primacy.Storage;
using Primacy.Topology;

namespace Primacy.Tests.Notifications;

/// <summary>Runs an outbox with a journal on disk; both survive a restart as in the service.</summary>
sealed class OutboxHarness : IAsyncDisposable
{
    readonly TemporaryDirectory _directory = new();
    readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    readonly SqliteJournal _journal;
    readonly TimeProvider _time;
    readonly IReplicaCoordinator? _replicas;
    CancellationTokenSource _stop = new();
    Outbox? _outbox;
    Task _running = Task.CompletedTask;

    public OutboxHarness(TimeProvider? time = null, IReplicaCoordinator? replicas = null)
    {
        _replicas = replicas;
        _time = time ?? TimeProvider.System;
        _journal = SqliteJournal.Open(_directory.Path, _time);
        Store = new FailingDeliveryStore(_journal.Deliveries) { IsWritable = true };
    }

    /// <summary>
    /// The timeout of receivers in tests that advance a fake clock. If that clock reached it during a request, the
    /// notification would be sent twice.
    /// </summary>
    public static TimeSpan UnreachedTimeout { get; } = TimeSpan.FromDays(20);

    public FailingDeliveryStore Store { get; }

    public SnapshotFeed? Feed { get; init; }

    public LogLines Log { get; } = new();

    public string Directory => _directory.Path;

    public IReadOnlyList<DeliveryRecord> Records => _journal.Deliveries.Records(null, 1000);

    /// <summary>Ends when the outbox is stopped or an exception occurs.</summary>
    public Task Running => _running;

    public void Run(params IReadOnlyList<Receiver> receivers) =>
        Run(new NotificationOptions { Receivers = receivers }, TestRouting.Clusters);

    public void Run(
        NotificationOptions options,
        IReadOnlyDictionary<string, EquatableArray<ClusterLabel>> clusters,
        params IReadOnlyList<WebhookOptions> webhooks
    )
    {
        Prepare(options, clusters, webhooks);
        _running = _outbox!.RunAsync(_stop.Token);
    }

    public IReadOnlyList<FailingReceiver> FindFailing() => _outbox!.FindFailing();

    /// <summary>Creates an outbox without running it.</summary>
    public void Prepare(
        NotificationOptions options,
        IReadOnlyDictionary<string, EquatableArray<ClusterLabel>> clusters,
        params IReadOnlyList<WebhookOptions> webhooks
    )
    {
        _stop.Dispose();
        _stop = new CancellationTokenSource();
        _outbox = new Outbox(
            Store,
            _time,
            _services.GetRequiredService<IMeterFactory>(),
            new Logger<Outbox>(Log),
            replicas: _replicas,
            feed: Feed
        );
        Reload(options, clusters, webhooks);
    }

    /// <summary>Replaces the receivers, as a reload of the configuration does.</summary>
    public void Reload(params IReadOnlyList<Receiver> receivers) =>
        Reload(new NotificationOptions { Receivers = receivers }, TestRouting.Clusters);

    /// <summary>Journals events; the incident stays open if the last event leaves it firing.</summary>
    public void Append(params EquatableArray<IncidentEvent> events)
    {
        var last = events[^1].Incident;
        EquatableArray<Incident> open = last.Phase is IncidentPhase.Firing ? [last] : [];
        _journal.Append(last.Cluster, LastKnownCluster.Empty, open, events);
    }

    /// <summary>Delivers events as the service does on a full disk.</summary>
    public void AppendUnjournaled(params EquatableArray<IncidentEvent> events) => _outbox!.DeliverUnjournaled(events);

    public async Task StopAsync()
    {
        // A failure is rethrown only once.
        var running = Interlocked.Exchange(ref _running, Task.CompletedTask);
        await _stop.CancelAsync();
        await running;
        _outbox?.Dispose();
        _outbox = null;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _journal.Dispose();
        await _services.DisposeAsync();
        _directory.Dispose();
        _stop.Dispose();
    }

    void Reload(
        NotificationOptions options,
        IReadOnlyDictionary<string, EquatableArray<ClusterLabel>> clusters,
        params IReadOnlyList<WebhookOptions> webhooks
    )
    {
        _outbox!.Configure(options, webhooks, clusters, new Uri("https://primacy.example/"));
        _journal.Routing = _outbox.Routing;
    }
}

/// <summary>Routing for tests that do not depend on the receivers.</summary>
static class TestRouting
{
    /// <summary>Clusters that the tests use, without labels.</summary>
    public static IReadOnlyDictionary<string, EquatableArray<ClusterLabel>> Clusters { get; } =
        new Dictionary<string, EquatableArray<ClusterLabel>>
        {
            ["orders"] = [],
            ["stock"] = [],
            ["other"] = [],
        };

    /// <summary>Returns a routing that sends every event to the named receivers.</summary>
    public static Routing All(params IReadOnlyList<string> names) =>
        new(
            [.. names.Select(name => new Receiver(name, new WebhookOptions(new Uri("http://127.0.0.1:1"))))],
            names,
            [],
            Clusters
        );
}

/// <summary>Creates deliveries without a store.</summary>
static class TestDeliveries
{
    public static Delivery Of(IncidentEvent happened) =>
        new()
        {
            Id = 1,
            Receiver = "on-call",
            Event = happened,
            CreatedAt = happened.At,
            Attempts = 0,
            NextAttempt = happened.At,
        };
}

/// <summary>A real delivery store whose writes fail, as on a full disk, until the test allows them.</summary>
sealed class FailingDeliveryStore(IDeliveryStore real) : IDeliveryStore
{
    int _refusals;
    Action? _afterRead;

    public event Action? Added
    {
        add => real.Added += value;
        remove => real.Added -= value;
    }

    public bool IsWritable { get; set; }

    public int FailedWrites => Volatile.Read(ref _refusals);

    /// <summary>Runs once, between the next read of the pending deliveries and their use.</summary>
    public Action? AfterRead
    {
        get => _afterRead;
        set => _afterRead = value;
    }

    public IReadOnlyList<Delivery> NextPerIncident(string receiver, int limit)
    {
        var heads = real.NextPerIncident(receiver, limit);
        Interlocked.Exchange(ref _afterRead, null)?.Invoke();
        return heads;
    }

    public DeliveryBacklog Pending(string receiver) => real.Pending(receiver);

    public IReadOnlyList<(Delivery Delivery, DateTimeOffset ToldAt)> LastDelivered(string receiver) =>
        real.LastDelivered(receiver);

    public Delivery? Refresh(Delivery delivery) => real.Refresh(delivery);

    public IReadOnlyList<Delivery> Pending(string receiver, string incident) => real.Pending(receiver, incident);

    public bool WasNotified(string receiver, string incident) => real.WasNotified(receiver, incident);

    public IReadOnlyList<Incident> Delivered(string receiver, string incident) => real.Delivered(receiver, incident);

    public void Hold(long id, DateTimeOffset until, string why) => Write(() => real.Hold(id, until, why));

    public void Release() => Write(real.Release);

    public void MarkDelivered(long id) => Write(() => real.MarkDelivered(id));

    public void MarkDeliveredBy(long id, string by) => Write(() => real.MarkDeliveredBy(id, by));

    public void ScheduleRetry(long id, DateTimeOffset until, string why) =>
        Write(() => real.ScheduleRetry(id, until, why));

    public void Mute(long id, string why) => Write(() => real.Mute(id, why));

    public void Abandon(long id, string why) => Write(() => real.Abandon(id, why));

    void Write(Action write)
    {
        if (!IsWritable)
        {
            Interlocked.Increment(ref _refusals);
            throw new JournalException("The disk is full.");
        }
        write();
    }
}
