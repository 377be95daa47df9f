using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Peers;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class OutboxTests : IAsyncDisposable
{
    static readonly Uri Page = new("http://127.0.0.1:9432/");

    readonly TemporaryDirectory _directory = new();
    readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    readonly CancellationTokenSource _stop = new();
    readonly LogLines _log = new();
    SqliteJournal _journal;
    Outbox? _outbox;
    Task _running = Task.CompletedTask;

    public OutboxTests() => _journal = SqliteJournal.Open(_directory.Path, TimeProvider.System);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _outbox?.Dispose();
        _journal.Dispose();
        await _services.DisposeAsync();
        _directory.Dispose();
        _stop.Dispose();
    }

    [Fact]
    public async Task Journaled_events_are_delivered_and_recorded()
    {
        await using var receiver = await RecordingReceiver.Start();
        Run(receiver.Url);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => Waiting(receiver) == 0, "the fired event is delivered");
        Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));

        await Eventually.Holds(() => Waiting(receiver) == 0, "the journal's deliveries are settled");
        Assert.Equal([$"{firing.Key} firing", $"{firing.Key} resolved"], receiver.Received);
        Assert.StartsWith("primacy/", receiver.Headers["User-Agent"], StringComparison.Ordinal);
        Assert.Equal("application/json", receiver.Headers["Content-Type"]);
    }

    [Fact]
    public async Task Changed_event_is_sent_and_opened_event_is_not()
    {
        await using var receiver = await RecordingReceiver.Start();
        Run(receiver.Url);
        var firing = TestIncidents.Firing("orders");
        Append(
            new IncidentEvent(
                IncidentEventKind.Opened,
                TestIncidents.Start,
                firing with
                {
                    Phase = IncidentPhase.Pending,
                }
            ),
            TestIncidents.FiredEvent(firing),
            new IncidentEvent(IncidentEventKind.Changed, TestIncidents.Start.AddSeconds(1), firing)
        );

        await Eventually.Holds(() => Waiting(receiver) == 0, "the journal's deliveries are settled");
        Assert.Equal([$"{firing.Key} firing", $"{firing.Key} firing"], receiver.Received);
    }

    [Fact]
    public async Task Journaled_event_is_sent_by_the_next_process_after_a_crash()
    {
        await using var receiver = await RecordingReceiver.Start();
        _journal.Routing = TestRouting.All(NameOf(receiver));
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        // No outbox has run yet, which leaves the journal as a crash would.
        _journal.Dispose();
        _journal = SqliteJournal.Open(_directory.Path, TimeProvider.System);

        Run(receiver.Url);
        await Eventually.Holds(() => receiver.Received.Count > 0, "the delivery is resumed");
        Assert.Equal([$"{firing.Key} firing"], receiver.Received);
    }

    [Fact]
    public async Task Incident_that_ended_while_the_receiver_was_unavailable_is_sent_as_resolved_only()
    {
        await using var receiver = await RecordingReceiver.Start();
        receiver.Answer = _ => Task.FromResult(503);
        Run(receiver.Url);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => receiver.Received.Count > 0, "the fired event is tried");
        Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));
        await Eventually.Holds(() => receiver.Received.Contains($"{firing.Key} resolved"), "the end is tried");
        var tried = receiver.Received.Count;
        receiver.Answer = _ => Task.FromResult(200);

        await Eventually.Holds(() => Waiting(receiver) == 0, "the end is accepted");
        Assert.All(receiver.Received.Skip(tried), line => Assert.Equal($"{firing.Key} resolved", line));
    }

    [Fact]
    public async Task Receiver_that_hangs_delays_neither_other_receivers_nor_its_other_incidents()
    {
        await using var slow = await RecordingReceiver.Start();
        await using var quick = await RecordingReceiver.Start();
        var release = new TaskCompletionSource();
        var (stuck, other) = (TestIncidents.Firing("stuck"), TestIncidents.Firing("other"));
        slow.Answer = async body =>
        {
            if (RecordingReceiver.Describe(body).StartsWith(stuck.Key, StringComparison.Ordinal))
                await release.Task;
            return 200;
        };
        Run(slow.Url, quick.Url);
        Append(TestIncidents.FiredEvent(stuck));
        await Eventually.Holds(() => slow.Received.Count == 1, "the slow receiver has begun to hang");
        Append(TestIncidents.FiredEvent(other));

        await Eventually.Holds(() => quick.Received.Count == 2, "the quick receiver gets both");
        await Eventually.Holds(() => slow.Received.Count == 2, "the slow receiver gets the other incident");
        release.SetResult();
    }

    [Fact]
    public async Task Receiver_that_was_down_is_notified_when_it_is_back()
    {
        var port = FreePort.Take();
        var url = new Uri($"http://127.0.0.1:{port}/hook/s3cret");
        Run(url);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => _log.All.Any(line => line.Contains("cannot be reached")), "a first attempt fails");

        await using var receiver = await RecordingReceiver.Start($"http://127.0.0.1:{port}");
        await Eventually.Holds(() => receiver.Received.Count > 0, "the receiver is notified");
        Assert.Equal($"{firing.Key} firing", receiver.Received[0]);
    }

    [Fact]
    public async Task Rejection_is_logged_as_misconfiguration_without_the_secret_and_stays_queued()
    {
        await using var receiver = await RecordingReceiver.Start();
        receiver.Answer = _ => Task.FromResult(401);
        Run(receiver.Url);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(() => _log.All.Any(line => line.Contains("refused it with HTTP 401")), "it is logged");
        await Eventually.Holds(
            () => _journal.Deliveries.NextPerIncident(NameOf(receiver), 1) is [{ Attempts: 1 }],
            "it waits in the outbox"
        );
        Assert.DoesNotContain(_log.All, line => line.Contains("s3cret", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Unjournaled_event_is_sent_from_memory_after_journaled_ones()
    {
        await using var receiver = await RecordingReceiver.Start();
        receiver.Answer = _ => Task.FromResult(503);
        Run(receiver.Url);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => receiver.Received.Count > 0, "the firing is tried");
        _outbox!.DeliverUnjournaled([TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing))]);
        receiver.Answer = _ => Task.FromResult(200);

        await Eventually.Holds(
            () => receiver.Received.Contains($"{firing.Key} resolved"),
            "the resolved event is delivered"
        );
        Assert.Equal(receiver.Received.Count - 1, receiver.Received.TakeWhile(line => line.EndsWith("firing")).Count());
    }

    [Fact]
    public async Task Delivery_is_not_repeated_while_the_journal_cannot_be_written()
    {
        await using var receiver = await RecordingReceiver.Start();
        var store = new FailingDeliveryStore(_journal.Deliveries);
        Run(store, receiver.Url);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => store.FailedWrites > 0, "writing the delivery to the journal fails");
        _outbox!.DeliverUnjournaled([TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing))]);
        await Eventually.Holds(() => receiver.Received.Count > 1, "the resolved event is delivered");

        store.IsWritable = true;
        await Eventually.Holds(() => Waiting(receiver) == 0, "the delivery is journaled as soon as possible");
        Assert.Equal([$"{firing.Key} firing", $"{firing.Key} resolved"], receiver.Received);
    }

    [Fact]
    public async Task Delivery_completed_while_the_queue_is_read_is_not_sent_again()
    {
        using var notifier = new ManualNotifier();
        var store = new FailingDeliveryStore(_journal.Deliveries) { IsWritable = true };
        _outbox = NewOutbox(store);
        var receiver = new Receiver("manual", new ManualNotifier.Options(notifier));
        _outbox.Configure(new NotificationOptions { Receivers = [receiver] }, [], TestRouting.Clusters, Page);
        _journal.Routing = _outbox.Routing;
        // Task.Run keeps continuations off the synchronization context of the test.
        _running = Task.Run(() => _outbox.RunAsync(_stop.Token), CancellationToken.None);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        await Eventually.Holds(() => notifier.Received.Count == 1, "the first is under way");

        store.AfterRead = notifier.CompleteFirst;
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));

        await Eventually.Holds(() => notifier.Received.Contains("stock"), "the second is delivered");
        Assert.Equal(["orders", "stock"], notifier.Received);
    }

    [Fact]
    public async Task Reload_changes_receivers_and_keeps_pending_deliveries()
    {
        await using var old = await RecordingReceiver.Start();
        await using var young = await RecordingReceiver.Start();
        old.Answer = _ => Task.FromResult(503);
        Run(old.Url);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders", 1)));
        await Eventually.Holds(() => old.Received.Count > 0, "the old receiver is tried");

        Use(old.Url, young.Url);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders", 2)));
        await Eventually.Holds(() => young.Received.Count == 1, "the new receiver gets events after the reload");
        old.Answer = _ => Task.FromResult(200);
        await Eventually.Holds(() => Waiting(old) == 0, "the old receiver gets both");
        Assert.Single(young.Received);
    }

    [Fact]
    public async Task Attempts_and_backlog_are_measured_per_receiver()
    {
        await using var receiver = await RecordingReceiver.Start();
        receiver.Answer = _ => Task.FromResult(503);
        var measured = new ConcurrentDictionary<string, double>();
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (instrument.Meter.Scope == _services.GetRequiredService<IMeterFactory>())
                    self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => measured[instrument.Name] = value);
        listener.SetMeasurementEventCallback<double>((instrument, value, _, _) => measured[instrument.Name] = value);
        listener.Start();
        Run(receiver.Url);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        await Eventually.Holds(() => measured.ContainsKey("primacy_deliveries_total"), "the attempt is counted");

        listener.RecordObservableInstruments();
        Assert.Equal(1, measured["primacy_deliveries_pending"]);
        Assert.True(measured["primacy_deliveries_oldest_pending_seconds"] > 0);
    }

    void Run(params Uri[] urls) => Run(_journal.Deliveries, urls);

    void Run(IDeliveryStore journaled, params Uri[] urls)
    {
        _outbox = NewOutbox(journaled);
        Use(urls);
        _running = _outbox.RunAsync(_stop.Token);
    }

    Outbox NewOutbox(IDeliveryStore journaled) =>
        new(journaled, TimeProvider.System, _services.GetRequiredService<IMeterFactory>(), new Logger<Outbox>(_log));

    void Use(params Uri[] urls)
    {
        _outbox!.Configure(
            NotificationOptions.None,
            [.. urls.Select(url => new WebhookOptions(url))],
            TestRouting.Clusters,
            Page
        );
        _journal.Routing = _outbox.Routing;
    }

    void Append(params EquatableArray<IncidentEvent> events) =>
        _journal.Append(
            events[0].Incident.Cluster,
            LastKnownCluster.Empty,
            events.Where(e => e.Incident.Phase is IncidentPhase.Firing).Select(e => e.Incident).ToEquatableArray(),
            events
        );

    int Waiting(RecordingReceiver receiver) => _journal.Deliveries.Pending(NameOf(receiver)).Count;

    static string NameOf(RecordingReceiver receiver) => new WebhookOptions(receiver.Url).Name;
}
