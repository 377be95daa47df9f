using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Alertmanager;
using Primacy.Notifications.Muting;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Mutes and deliveries, with a real journal and a real receiver.</summary>
public sealed class OutboxMutingTests : IAsyncDisposable
{
    static readonly Actor Anna = new("anna", "token", "127.0.0.1");

    static readonly Incident Orders = TestIncidents.Firing("orders");

    readonly TemporaryDirectory _directory = new();
    readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    SqliteJournal _journal = null!;
    Outbox _outbox = null!;
    MuteService _acts = null!;
    CancellationTokenSource _stop = new();
    Task _running = Task.CompletedTask;
    Incident? _polled;

    public async ValueTask DisposeAsync()
    {
        await Stop();
        await _services.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Silenced_incident_is_sent_once_after_the_silence_expires()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        var silence = Silenced("orders");
        Append(TestIncidents.FiredEvent(Orders), Changed(1), Changed(2));
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));

        await Eventually.Holds(
            () => receiver.Received.Count == 1 && Held(receiver) == 1,
            "one is delivered, one is held"
        );
        Assert.Equal(["stock/multiple-primaries/0 firing"], receiver.Received);
        Assert.IsType<OperationResult<Silence>.Succeeded>(_acts.ExpireSilence(silence.Id, "it is done", Anna));
        await Eventually.Holds(() => Waiting(receiver) == 0, "the held delivery is sent");
        Assert.Equal(["stock/multiple-primaries/0 firing", $"{Orders.Key} firing"], receiver.Received);
    }

    [Fact]
    public async Task Incident_that_still_fires_is_sent_when_the_silence_ends()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        Silenced("orders", TimeSpan.FromMilliseconds(400));
        Append(TestIncidents.FiredEvent(Orders));

        await Eventually.Holds(() => receiver.Received.Count > 0, "it is sent without an action");
        Assert.Equal([$"{Orders.Key} firing"], receiver.Received);
        Assert.DoesNotContain(_acts.Mutes.Silences, one => one.EndsAt > TimeProvider.System.GetUtcNow());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Incident_whose_cause_ended_during_the_mute_is_sent_only_if_it_returns(bool returns)
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        var silence = Silenced("orders");
        Append(TestIncidents.FiredEvent(Orders));
        await Eventually.Holds(() => Held(receiver) == 1, "it is held");
        _polled = Orders with { ObservedFor = TimeSpan.FromSeconds(1), LastSeen = TimeProvider.System.GetUtcNow() };

        _acts.ExpireSilence(silence.Id, "it is done", Anna);

        await Eventually.Holds(
            () => Records().Any(one => one.MutedBy is "its cause ended while it was muted"),
            "it is held again"
        );
        if (returns)
            _polled = Orders with { LastSeen = TimeProvider.System.GetUtcNow() };
        else
            Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(Orders)));
        await Eventually.Holds(() => Waiting(receiver) == 0, "it is sent or discarded");
        Assert.Equal(returns ? 1 : 0, receiver.Received.Count);
    }

    [Theory]
    [InlineData(59, "dismissed", 0)]
    [InlineData(59, "more commits", 1)]
    [InlineData(61, "dismissed", 2)]
    public async Task WarningAfterAMerge_IsOnlySentAfterAnHour_OrWhenItBecomesCritical(int age, string next, int sent)
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        var now = TimeProvider.System.GetUtcNow();
        var merged = new Loss(new("a"), new("b"), new(1), null)
        {
            Readings = [TestReadings.Export(1)],
            Merges = [new("shop", now, Carried: 1, Held: 0, Exported: 1)],
        };
        var ledger = new LossLedger("orders", [], now.AddMinutes(-age)).Add(merged) with { Now = now };
        ledger = ledger.Fire(BranchTracker.None);
        Append(ledger.Changes[^1].Event!);
        await Eventually.Holds(() => receiver.Received.Count + Held(receiver) == 1, "the warning is sent or held");

        var key = ledger.Incidents[^1].Key;
        ledger = next is "dismissed"
            ? ledger.Dismiss(key, "Checked.")
            : ledger.Update(key, one => one with { Readings = [TestReadings.Export(2)] });
        Append(ledger.Changes[^1].Event!);

        await Eventually.Holds(() => Waiting(receiver) == 0, "nothing waits");
        Assert.Equal(sent, receiver.Received.Count);
    }

    [Fact]
    public async Task Incident_that_ends_while_silenced_is_never_sent()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        var silence = Silenced("orders");
        Append(TestIncidents.FiredEvent(Orders));
        await Eventually.Holds(() => Held(receiver) == 1, "it is held");
        Assert.Equal(("held", $"silenced by anna ({silence.Id})"), State(Assert.Single(Records())));
        Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(Orders)));
        await Eventually.Holds(() => Waiting(receiver) == 0, "both are settled");
        Assert.Equal(["muted", "muted"], Records().Select(record => record.State));
        Assert.All(Records(), record => Assert.Equal((0, null), (record.Attempts, record.LastError)));
        Assert.Single(_journal.Deliveries.Records(Orders.Key, 1000, before: Records()[0].Id));

        _acts.ExpireSilence(silence.Id, null, Anna);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));
        await Eventually.Holds(() => receiver.Received.Count > 0, "another incident is delivered");
        Assert.Equal(["stock/multiple-primaries/0 firing"], receiver.Received);
    }

    [Fact]
    public async Task Resolved_event_of_a_notified_incident_is_sent_despite_a_silence()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        Append(TestIncidents.FiredEvent(Orders));
        await Eventually.Holds(() => Waiting(receiver) == 0, "it is delivered");
        Silenced("orders");
        Append(Changed(1));
        await Eventually.Holds(() => Held(receiver) == 1, "the news is held");
        Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(Orders)));

        await Eventually.Holds(() => Waiting(receiver) == 0, "the resolved event is delivered");
        Assert.Equal([$"{Orders.Key} firing", $"{Orders.Key} resolved"], receiver.Received);
    }

    [Fact]
    public async Task Repeats_pause_during_a_silence()
    {
        await using var receiver = await RecordingReceiver.Start();
        var stock = TestIncidents.Firing("stock");
        Start(
            new NotificationOptions
            {
                Receivers = [new Receiver("chat", new WebhookOptions(receiver.Url))],
                Routes = [new AlertRoute { Receivers = ["chat"], RepeatInterval = TimeSpan.FromMilliseconds(100) }],
            }
        );
        Append(TestIncidents.FiredEvent(Orders));
        Append(TestIncidents.FiredEvent(stock));
        await Eventually.Holds(() => Times(Orders) > 1, "it is repeated");

        var silence = Silenced("orders");
        // A repeat may have been in progress.
        var (count, others) = (Times(Orders) + 1, Times(stock));
        await Eventually.Holds(() => Times(stock) > others + 4, "the other one is repeated on and on");
        Assert.InRange(Times(Orders), 1, count);

        _acts.ExpireSilence(silence.Id, "it is done", Anna);
        await Eventually.Holds(() => Times(Orders) > count, "it is repeated again");

        int Times(Incident incident) => receiver.Received.Count(words => words == $"{incident.Key} firing");
    }

    [Fact]
    public async Task Silenced_incident_is_left_out_of_the_group()
    {
        await using var receiver = await RecordingReceiver.Start();
        var group = new GroupingOptions { Wait = TimeSpan.FromMilliseconds(200) };
        var chat = new Receiver("chat", new WebhookOptions(receiver.Url)) { Grouping = group };
        Start(new NotificationOptions { Receivers = [chat] });
        var silence = Silenced("orders");
        foreach (var cluster in (string[])["orders", "stock", "other"])
            Append(TestIncidents.FiredEvent(TestIncidents.Firing(cluster)));
        await Eventually.Holds(
            () => _journal.Deliveries.Records(null, 9).Count(one => one.IsDelivered == true) == 2,
            "the others are delivered"
        );
        Assert.Equal("held", Assert.Single(Records()).State);
        Assert.DoesNotContain(receiver.Bodies, body => body.Contains(Orders.Key, StringComparison.Ordinal));
        _acts.ExpireSilence(silence.Id, "it is done", Anna);
        await Eventually.Holds(() => Records().All(one => one.IsDelivered == true), "the held delivery is sent");
        Assert.Equal($"{Orders.Key} firing", receiver.Received[^1]);
    }

    [Fact]
    public async Task Alertmanager_receives_resends_of_a_silenced_incident()
    {
        await using var receiver = await RecordingReceiver.Start();
        var alertmanager = new AlertmanagerOptions { Urls = [receiver.Url], Resend = TimeSpan.FromMilliseconds(50) };
        Start(new NotificationOptions { Receivers = [new Receiver("alertmanager", alertmanager)] });
        Append(TestIncidents.FiredEvent(Orders));
        await Eventually.Holds(() => receiver.Bodies.Count > 0, "it is delivered");

        Silenced("orders");
        var count = receiver.Bodies.Count;

        await Eventually.Holds(() => receiver.Bodies.Count > count + 2, "it gets resends");
    }

    [Fact]
    public async Task Acknowledgement_mutes_changes_but_not_an_escalation()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        Append(TestIncidents.FiredEvent(Orders));
        await Eventually.Holds(() => Waiting(receiver) == 0, "it is delivered");
        var known = _acts.Acknowledge(Orders.Key, TimeProvider.System.GetUtcNow().AddHours(1), "I am on it", Anna);
        Assert.IsType<OperationResult<Acknowledgement>.Succeeded>(known);
        Append(Changed(1));
        await Eventually.Holds(() => Held(receiver) == 1, "the news is held");

        var third = Orders.Verdict.Primaries.Append(new("db3:5432")).ToEquatableArray();
        Append(Changed(2, Orders with { Verdict = Orders.Verdict with { Primaries = third } }));
        await Eventually.Holds(() => Waiting(receiver) == 0, "the escalation is delivered");
        Assert.Equal([$"{Orders.Key} firing", $"{Orders.Key} firing"], receiver.Received);
    }

    [Fact]
    public async Task Silences_and_held_deliveries_survive_a_restart()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        var silence = Silenced("orders");
        Append(TestIncidents.FiredEvent(Orders));
        await Eventually.Holds(() => Held(receiver) == 1, "it is held");

        await Stop();
        Start(receiver);
        Assert.Equal(silence, Assert.Single(_acts.Mutes.Silences));
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));
        await Eventually.Holds(() => receiver.Received.Count == 1, "another incident is delivered");
        _acts.ExpireSilence(silence.Id, "it is done", Anna);
        await Eventually.Holds(() => receiver.Received.Contains($"{Orders.Key} firing"), "the held delivery is sent");
        Assert.Equal(
            ["silence.expire by anna: it is done", "silence.add by anna: the switch is replaced"],
            _acts.ReadAudit(null, 10).Select(entry => $"{entry.Action} by {entry.Actor.Name}: {entry.Reason}")
        );
    }

    [Fact]
    public async Task Held_deliveries_do_not_delay_others()
    {
        await using var receiver = await RecordingReceiver.Start();
        Start(receiver);
        Silenced("orders");
        for (var number = 0; number < 80; number++)
            Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders", number)));
        await Eventually.Holds(() => Held(receiver) == 80, "all are held");

        Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));
        await Eventually.Holds(() => receiver.Received.Count > 0, "the other incident is delivered");
        Assert.Equal(["stock/multiple-primaries/0 firing"], receiver.Received);
    }

    Silence Silenced(string cluster, TimeSpan? duration = null)
    {
        var now = TimeProvider.System.GetUtcNow();
        var silence = new Silence
        {
            Id = Guid.NewGuid().ToString(),
            Matchers = [new Matcher("cluster", cluster)],
            StartsAt = now,
            EndsAt = now + (duration ?? TimeSpan.FromHours(1)),
            CreatedBy = Anna.Name,
            Comment = "the switch is replaced",
            CreatedAt = now,
        };
        Assert.IsType<OperationResult<Silence>.Succeeded>(_acts.AddSilence(silence, Anna));
        return silence;
    }

    void Start(RecordingReceiver receiver) => Start(NotificationOptions.None, new WebhookOptions(receiver.Url));

    void Start(NotificationOptions options, params IReadOnlyList<WebhookOptions> webhooks)
    {
        _stop = new CancellationTokenSource();
        _journal = SqliteJournal.Open(_directory.Path, TimeProvider.System);
        var book = new ActiveMutes(_ => [], _ => _polled);
        _outbox = new Outbox(
            _journal.Deliveries,
            TimeProvider.System,
            _services.GetRequiredService<IMeterFactory>(),
            NullLogger<Outbox>.Instance,
            book
        );
        _acts = new MuteService(
            _journal.Mutes,
            book,
            _journal.Incident,
            _ => [],
            TimeProvider.System,
            NullLogger<MuteService>.Instance
        );
        _acts.Load();
        _outbox.Configure(options, webhooks, TestRouting.Clusters, null);
        _journal.Routing = _outbox.Routing;
        _running = _outbox.RunAsync(_stop.Token);
    }

    async Task Stop()
    {
        await _stop.CancelAsync();
        await _running;
        _outbox.Dispose();
        _journal.Dispose();
        _stop.Dispose();
    }

    void Append(params EquatableArray<IncidentEvent> events) =>
        _journal.Append(
            events[0].Incident.Cluster,
            LastKnownCluster.Empty,
            events.Where(e => e.Incident.Phase is IncidentPhase.Firing).Select(e => e.Incident).ToEquatableArray(),
            events
        );

    IReadOnlyList<DeliveryRecord> Records() => _journal.Deliveries.Records(Orders.Key, 1000);

    static (string, string?) State(DeliveryRecord record) => (record.State, record.MutedBy);

    /// <summary>Number of incidents with pending deliveries, including held ones.</summary>
    int Waiting(RecordingReceiver receiver) => _journal.Deliveries.NextPerIncident(NameOf(receiver), 1000).Count;

    /// <summary>Number of held deliveries; 0 while others are pending.</summary>
    int Held(RecordingReceiver receiver) =>
        _journal.Deliveries.Pending(NameOf(receiver)).Count == 0 ? Waiting(receiver) : 0;

    static IncidentEvent Changed(int second, Incident? incident = null) =>
        new(IncidentEventKind.Changed, TestIncidents.Start.AddSeconds(second), incident ?? Orders);

    static string NameOf(RecordingReceiver receiver) => new WebhookOptions(receiver.Url).Name;
}
