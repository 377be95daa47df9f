using System.Text.Json;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Alertmanager;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Tests with a real Alertmanager and a webhook behind it.</summary>
public sealed class AlertmanagerTests : IAsyncLifetime
{
    static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(20);

    readonly OutboxHarness _harness = new();
    RecordingReceiver? _pager;
    AlertmanagerServer? _server;

    RecordingReceiver Pager => _pager!;

    AlertmanagerServer Server => _server!;

    public async ValueTask InitializeAsync()
    {
        AlertmanagerServer.Need();
        _pager = await RecordingReceiver.Start();
        _server = await AlertmanagerServer.StartAsync(_pager.Url);
    }

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        _server?.Dispose();
        if (_pager is not null)
            await _pager.DisposeAsync();
    }

    [Fact]
    public async Task Alertmanager_notifies_of_firing_and_resolved()
    {
        Run(TimeSpan.FromMinutes(1), Server.Url);
        var firing = Now(TestIncidents.Firing("orders"));
        _harness.Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => Pager.Received.Count == 1, "Alertmanager notifies");
        _harness.Append(TestIncidents.ResolvedEvent(Ended(firing)));

        await Eventually.Holds(() => Pager.Received.Count == 2, "the resolved notification arrives");
        Assert.Equal([$"{firing.Key} firing", $"{firing.Key} resolved"], Pager.Received);
    }

    [Fact]
    public async Task AdviceAndVeto_FollowTheFirstAlert_ArePassedOnWithoutWaitingForItsGroup()
    {
        using var server = await AlertmanagerServer.StartAsync(
            $$"""
            route:
              receiver: nobody
              group_by: [alertname, cluster]
              group_wait: 0s
              group_interval: 1h
              routes: [{ matchers: [severity="critical"], receiver: pager }]
            receivers:
              - name: nobody
              - name: pager
                webhook_configs: [url: "{{Pager.Url}}"]
            """
        );
        Run(TimeSpan.FromSeconds(1), server.Url);
        var split = Now(Snapshots.Split().Incidents[0]);
        const string Veto = "primacy plan orders --veto --reason TEXT";

        Send(
            IncidentEventKind.Fired,
            new PrimaryRecommendation.Undecidable("of a count", Basis: RecommendationBasis.Pending)
        );
        await PagedAsync("MultiplePrimaries", "keep_reason", "of a count");
        Send(IncidentEventKind.Changed, new PrimaryRecommendation.Keep(new("db2"), "of a rule"));
        await PagedAsync("MultiplePrimariesAdvice", "keep", "db2");
        split = split with { Repair = new("Primacy will rejoin db1.", Veto, RepairPhase.Announced) };
        Send(IncidentEventKind.Changed, split.Verdict.Recommendation!);
        await PagedAsync("MultiplePrimariesVeto", "summary", $"Primacy will rejoin db1. {Veto}");

        var end = await EndsAsync();
        await Eventually.Holds(async () => await EndsAsync() > end.AddSeconds(2), "all three alerts are sent again");
        Assert.Equal(3, (await server.AlertsAsync()).Count);
        _harness.Append(TestIncidents.ResolvedEvent(Ended(split with { Repair = null })));
        await Eventually.Holds(() => _harness.Records.All(one => one.IsDelivered == true), "the end is delivered");
        Assert.Empty(await server.AlertsAsync());

        void Send(IncidentEventKind kind, PrimaryRecommendation advice)
        {
            split = split with { Verdict = split.Verdict with { Recommendation = advice } };
            _harness.Append(new IncidentEvent(kind, split.LastSeen, split));
        }

        Task PagedAsync(string name, string annotation, string text) =>
            Eventually.Holds(
                () =>
                    Pager
                        .Bodies.Select(body => JsonElement.Parse(body))
                        .Any(page =>
                            page.GetProperty("groupLabels").GetProperty("alertname").ValueEquals(name)
                            && page.GetProperty("commonAnnotations").GetProperty(annotation).ValueEquals(text)
                        ),
                $"{name} is passed on"
            );

        async Task<DateTimeOffset> EndsAsync() =>
            (await server.AlertsAsync()).Min(alert => alert.GetProperty("endsAt").GetDateTimeOffset());
    }

    [Fact]
    public async Task Split_GetsWorseAndNeedsAPerson_HasAnAlertWithEachReport()
    {
        Run(TimeSpan.FromSeconds(1), Server.Url);
        var split = Now(Snapshots.Split().Incidents[0]);
        _harness.Append(TestIncidents.FiredEvent(split));

        Change(split with { Repair = new("The fence is lifted.", "Check it.", RepairPhase.Lifted, "db1") });
        Change(split with { Repair = new("No route.", "Retry.", RepairPhase.Failed, "Fence failed.") });

        await FiresAsync("MultiplePrimaries", "MultiplePrimariesActionNeeded", "MultiplePrimariesWorse");
        await IsSentAgainAsync("MultiplePrimariesWorse");
        Assert.Equal("The fence is lifted. Check it.", await SummaryAsync("MultiplePrimariesWorse"));
        Assert.Equal("No route. Retry.", await SummaryAsync("MultiplePrimariesActionNeeded"));
        _harness.Append(TestIncidents.ResolvedEvent(Ended(split)));
        await Eventually.Holds(() => _harness.Records.All(one => one.IsDelivered == true), "the end is delivered");
        Assert.Empty(await Server.AlertsAsync());
    }

    [Theory]
    [InlineData("vetoed")]
    [InlineData("started")]
    public async Task Veto_IsFollowedByAdvice_KeepsItsCommandUntilItNoLongerApplies(string sequel)
    {
        Run(TimeSpan.FromSeconds(1), Server.Url);
        var split = Now(Snapshots.Split().Incidents[0]);
        var keep = new PrimaryRecommendation.Keep(new("db2"), "of a rule");
        var pending = new PrimaryRecommendation.Undecidable("of a count", Basis: RecommendationBasis.Pending);
        split = split with { Verdict = split.Verdict with { Recommendation = pending } };
        _harness.Append(TestIncidents.FiredEvent(split));
        Change(split with { Repair = new("Primacy will rejoin db1.", "Veto it.", RepairPhase.Announced) });
        split = split with { Verdict = split.Verdict with { Recommendation = keep } };
        Change(split);

        await FiresAsync("MultiplePrimaries", "MultiplePrimariesAdvice", "MultiplePrimariesVeto");
        await IsSentAgainAsync("MultiplePrimariesVeto");
        Assert.Equal("Primacy will rejoin db1. Veto it.", await SummaryAsync("MultiplePrimariesVeto"));

        if (sequel is "vetoed")
        {
            Change(split with { Repair = new("It was vetoed.", "Review the plan.", RepairPhase.Declined) });
            await FiresAsync("MultiplePrimaries", "MultiplePrimariesActionNeeded", "MultiplePrimariesAdvice");
        }
        else
        {
            Change(split with { Verdict = split.Verdict with { Split = null, Primaries = [keep.Instance] } });
            await FiresAsync("MultiplePrimaries", "MultiplePrimariesAdvice");
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task ActionNeeded_OnAFullDisk_IsSentAgain(bool isAlertJournaled)
    {
        Run(TimeSpan.FromSeconds(1), Server.Url);
        var split = Now(Snapshots.Split().Incidents[0]);
        if (isAlertJournaled)
            _harness.Append(TestIncidents.FiredEvent(split));
        else
            _harness.AppendUnjournaled(TestIncidents.FiredEvent(split));
        await FiresAsync("MultiplePrimaries");

        var suspended = split with { Repair = new("The disk is full.", "Fence by hand.", RepairPhase.Suspended) };
        _harness.AppendUnjournaled(new IncidentEvent(IncidentEventKind.Changed, split.LastSeen, suspended));

        await FiresAsync("MultiplePrimaries", "MultiplePrimariesActionNeeded");
        await IsSentAgainAsync("MultiplePrimariesActionNeeded");
    }

    [Fact]
    public async Task Two_Primacy_instances_cause_one_Alertmanager_notification()
    {
        await using var second = new OutboxHarness();
        Run(TimeSpan.FromMinutes(1), Server.Url);
        second.Run(new Receiver("am", Options(TimeSpan.FromMinutes(1), Server.Url)));
        var firing = Now(TestIncidents.Firing("orders"));
        _harness.Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => Pager.Received.Count == 1, "Alertmanager notifies");
        var later = firing with { Key = $"{firing.Key}-of-the-second", Since = firing.Since.AddMilliseconds(300) };
        second.Append(TestIncidents.FiredEvent(later));
        await Eventually.Holds(
            () => second.Records is [{ IsDelivered: true }],
            "the second instance has sent the alert"
        );

        // Notifications keep their order, so that one caused by the second instance would have arrived before.
        _harness.Append(TestIncidents.FiredEvent(Now(TestIncidents.Firing("stock"))));
        await Eventually.Holds(
            () => Pager.Received.Any(line => line.StartsWith("stock")),
            "another cluster causes a notification"
        );
        Assert.Equal(2, Pager.Received.Count);
        Assert.Equal(2, (await Server.AlertsAsync()).Count);
    }

    [Fact]
    public async Task Silence_is_applied_by_Alertmanager()
    {
        await Server.SilenceAsync("orders");
        Run(TimeSpan.FromMinutes(1), Server.Url);
        _harness.Append(TestIncidents.FiredEvent(Now(TestIncidents.Firing("orders"))));
        await Eventually.Holds(() => _harness.Records is [{ IsDelivered: true }], "the alert is delivered");
        _harness.Append(TestIncidents.FiredEvent(Now(TestIncidents.Firing("stock"))));

        await Eventually.Holds(() => Pager.Received.Count > 0, "the other incident causes a notification");
        Assert.All(Pager.Received, line => Assert.StartsWith("stock", line, StringComparison.Ordinal));
        var silenced = Assert.Single(await Server.AlertsAsync(), alert => Cluster(alert) == "orders");
        Assert.Equal("suppressed", silenced.GetProperty("status").GetProperty("state").GetString());
    }

    [Fact]
    public async Task Firing_alert_is_resent_before_it_expires()
    {
        var resend = TimeSpan.FromSeconds(2);
        Run(resend, Server.Url);
        _harness.Append(TestIncidents.FiredEvent(Now(TestIncidents.Firing("orders"))));
        await Eventually.Holds(() => Pager.Received.Count == 1, "Alertmanager notifies");
        var first = Assert.Single(await Server.AlertsAsync()).GetProperty("endsAt").GetDateTimeOffset();

        await Eventually.Holds(
            async () => await EndAsync() > first + 4 * resend,
            "its end has moved on beyond the first one's time"
        );
        Assert.Single(Pager.Received);
        Assert.Single(_harness.Records);
    }

    [Fact]
    public async Task Alert_expires_when_no_Primacy_resends_it()
    {
        Run(TimeSpan.FromSeconds(1), Server.Url);
        _harness.Append(TestIncidents.FiredEvent(Now(TestIncidents.Firing("orders"))));
        await Eventually.Holds(() => Pager.Received.Count == 1, "Alertmanager notifies");
        await _harness.StopAsync();

        await Eventually.Holds(() => Pager.Received.Count == 2, "Alertmanager resolves the alert");
        Assert.EndsWith("resolved", Pager.Received[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Alert_is_delivered_if_one_peer_accepts_and_resent_to_the_others()
    {
        var other = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Alertmanager);
        await using var ending = other;
        other.Behavior = ReceiverBehavior.FailsTemporarily;
        Run(TimeSpan.FromSeconds(1), new Uri("http://127.0.0.1:1/"), other.Url, Server.Url);
        _harness.Append(TestIncidents.FiredEvent(Now(TestIncidents.Firing("orders"))));

        await Eventually.Holds(() => _harness.Records is [{ IsDelivered: true, Attempts: 1 }], "one has taken it");
        other.Behavior = ReceiverBehavior.Accepts;
        await Eventually.Holds(() => other.Received.Count > 0, "the other peer gets the next resend");
    }

    [Fact]
    public async Task Peer_that_was_down_at_the_end_of_an_incident_resolves_it_when_it_is_back()
    {
        await using var otherPager = await RecordingReceiver.Start();
        using var other = await AlertmanagerServer.StartAsync(otherPager.Url);
        Run(TimeSpan.FromMinutes(10), Server.Url, other.Url);
        var firing = Now(TestIncidents.Firing("orders"));
        _harness.Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => Pager.Received.Count == 1 && otherPager.Received.Count == 1, "both notify");
        await other.WaitUntilNotifiedAsync();

        await other.StopAsync();
        _harness.Append(TestIncidents.ResolvedEvent(Ended(firing)));
        await Eventually.Holds(() => Pager.Received.Count == 2, "the first peer notifies of the end");
        await other.StartAsync();

        await Eventually.Holds(() => otherPager.Received.Count == 2, "the other peer notifies of the end, too");
        Assert.Equal([$"{firing.Key} firing", $"{firing.Key} resolved"], otherPager.Received);
        Assert.Contains(_harness.Log.All, line => line.Contains("missed http://127.0.0.1", StringComparison.Ordinal));
    }

    [Fact]
    public async Task End_is_sent_again_to_an_Alertmanager_that_restarted_before_it_notified()
    {
        await using var pager = await RecordingReceiver.Start();
        using var server = await AlertmanagerServer.StartAsync(pager.Url, groupInterval: "1h");
        Run(TimeSpan.FromSeconds(1), server.Url);
        var firing = Now(TestIncidents.Firing("orders"));
        _harness.Append(TestIncidents.FiredEvent(firing));
        await server.WaitUntilNotifiedAsync();
        _harness.Append(TestIncidents.ResolvedEvent(Ended(firing)));
        await Eventually.Holds(() => _harness.Records.All(one => one.IsDelivered == true), "Alertmanager has the end");
        await server.StopAsync();
        Assert.Single(pager.Received);

        await server.StartAsync();
        await Eventually.Holds(() => pager.Received.Count == 2, "the end is notified after all");
        Assert.Equal($"{firing.Key} resolved", pager.Received[1]);
    }

    [Fact]
    public async Task Incident_that_ended_while_Alertmanager_was_down_is_never_announced_as_firing()
    {
        await Server.StopAsync();
        Run(TimeSpan.FromSeconds(1), Server.Url);
        var firing = Now(TestIncidents.Firing("orders"));
        _harness.Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => _harness.Records is [{ Attempts: > 0 }], "Alertmanager cannot be reached");
        _harness.Append(TestIncidents.ResolvedEvent(Ended(firing)));
        await Eventually.Holds(
            () => _harness.Records[0] is { Kind: IncidentEventKind.Resolved, Attempts: > 0 },
            "the end is tried, so no earlier attempt is in progress"
        );
        await Server.StartAsync();
        await Eventually.Holds(() => _harness.Records.All(one => one.SettledAt is { }), "the end is delivered");

        // Alertmanager notifies in order, so that a false notification would have arrived before.
        var other = Now(TestIncidents.Firing("stock"));
        _harness.Append(TestIncidents.FiredEvent(other));
        await Eventually.Holds(() => Pager.Received.Count > 0, "another incident causes a notification");
        Assert.Equal([$"{other.Key} firing"], Pager.Received);
    }

    [Fact]
    public async Task Late_end_of_an_earlier_incident_does_not_resolve_the_current_alert()
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Alertmanager);
        var context = new NotifierContext("am", null, TimeProvider.System);
        using var notifier = Options(TimeSpan.FromMinutes(1), target.Url).Open(context);
        var earlier = TestIncidents.Firing("orders");
        var now = Now(TestIncidents.Firing("orders", 1));

        await notifier.DeliverAsync(TestDeliveries.Of(TestIncidents.FiredEvent(earlier)));
        await notifier.DeliverAsync(TestDeliveries.Of(TestIncidents.FiredEvent(now)));
        var outcome = await notifier.DeliverAsync(
            TestDeliveries.Of(TestIncidents.ResolvedEvent(TestIncidents.Resolved(earlier)))
        );

        Assert.Equal(DeliveryOutcome.Accepted, outcome);
        Assert.Equal(2, target.Posts.Count);
    }

    [Fact]
    public async Task Resolution_AfterTheClockWasSetBack_IsSent()
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Alertmanager);
        var context = new NotifierContext("am", null, TimeProvider.System);
        using var notifier = Options(TimeSpan.FromMinutes(1), target.Url).Open(context);
        var firing = TestIncidents.Firing("orders");
        var moved = firing with { Since = firing.Since.AddMinutes(-5) };

        await notifier.DeliverAsync(TestDeliveries.Of(TestIncidents.FiredEvent(firing)));
        await notifier.DeliverAsync(TestDeliveries.Of(TestIncidents.ResolvedEvent(TestIncidents.Resolved(moved))));

        Assert.Equal(2, target.Posts.Count);
    }

    void Run(TimeSpan resend, params Uri[] peers) => _harness.Run(new Receiver("am", Options(resend, peers)));

    static AlertmanagerOptions Options(TimeSpan resend, params Uri[] peers) =>
        new()
        {
            Urls = [.. peers],
            Resend = resend,
            Timeout = LongTimeout,
        };

    async Task<DateTimeOffset> EndAsync() =>
        await Server.AlertsAsync() is [var alert] ? alert.GetProperty("endsAt").GetDateTimeOffset() : default;

    void Change(Incident incident) =>
        _harness.Append(new IncidentEvent(IncidentEventKind.Changed, incident.LastSeen, incident));

    async Task<string> SummaryAsync(string name) =>
        $"{(await FindAsync(name)).GetProperty("annotations").GetProperty("summary")}";

    Task FiresAsync(params string[] names) =>
        Eventually.Holds(
            async () => (await Server.AlertsAsync()).Select(NameOf).Order(StringComparer.Ordinal).SequenceEqual(names),
            $"exactly these fire: {string.Join(", ", names)}"
        );

    async Task IsSentAgainAsync(string name)
    {
        var end = await ReadEndAsync();
        await Eventually.Holds(async () => await ReadEndAsync() > end.AddSeconds(2), $"{name} is sent again");

        async Task<DateTimeOffset> ReadEndAsync() => (await FindAsync(name)).GetProperty("endsAt").GetDateTimeOffset();
    }

    async Task<JsonElement> FindAsync(string name) =>
        Assert.Single(await Server.AlertsAsync(), alert => NameOf(alert) == name);

    static string NameOf(JsonElement alert) => $"{alert.GetProperty("labels").GetProperty("alertname")}";

    static string? Cluster(JsonElement alert) => alert.GetProperty("labels").GetProperty("cluster").GetString();

    static Incident Now(Incident incident)
    {
        var now = TimeProvider.System.GetUtcNow();
        return incident with { Since = now, FiredAt = now, LastSeen = now };
    }

    static Incident Ended(Incident firing) =>
        firing with
        {
            Phase = IncidentPhase.Resolved,
            ResolvedAt = TimeProvider.System.GetUtcNow(),
        };
}
