using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class RepeatTests : IAsyncLifetime
{
    readonly FakeTimeProvider _time = new(TestIncidents.Start.AddHours(1));
    readonly OutboxHarness _harness;
    HttpTestReceiver? _target;

    public RepeatTests() => _harness = new OutboxHarness(_time);

    HttpTestReceiver Target => _target!;

    public async ValueTask InitializeAsync() =>
        _target = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Slack);

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await Target.DisposeAsync();
    }

    [Fact]
    public async Task Firing_incident_is_repeated_after_the_interval()
    {
        Run();
        await FireAsync();
        _time.Advance(TimeSpan.FromMinutes(55));

        Assert.True(await TimeUntilSentAsync(2) >= TimeSpan.FromMinutes(5));
        Assert.Contains("[STILL FIRING] orders", Target.Posts[1].Body, StringComparison.Ordinal);
        await AdvanceUntilSentAsync(3);
        Assert.Single(_harness.Records);
    }

    [Fact]
    public async Task Repeat_contains_the_current_findings()
    {
        Run();
        var firing = await FireAsync();
        var grown = firing with
        {
            Verdict = firing.Verdict with { Situation = null, Summary = "They have grown apart further." },
        };
        // Growing numbers cause no notification, but the journal has them.
        _harness.Append(new IncidentEvent(IncidentEventKind.Opened, TestIncidents.Start, grown));

        await AdvanceUntilSentAsync(2);
        Assert.Contains("grown apart further", Target.Posts[1].Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Repeat_interval_continues_after_a_restart()
    {
        Run();
        await FireAsync();
        _time.Advance(TimeSpan.FromMinutes(40));
        await _harness.StopAsync();
        Run();
        _time.Advance(TimeSpan.FromMinutes(19));
        Assert.Single(Target.Posts);

        Assert.InRange(await TimeUntilSentAsync(2), TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(30));
    }

    [Fact]
    public async Task Resolved_incident_is_not_repeated()
    {
        Run();
        var firing = await FireAsync();
        _harness.Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));
        await Eventually.Holds(() => Target.Posts.Count == 2, "the resolved event is delivered");

        for (var hour = 0; hour < 5; hour++)
            _time.Advance(TimeSpan.FromHours(1));
        var other = TestIncidents.Firing("stock");
        _harness.Append(TestIncidents.FiredEvent(other));
        await Eventually.Holds(() => Target.Posts.Count > 2, "another incident is delivered");
        Assert.Equal([$"{other.Key} firing"], Target.Received.Skip(2));
    }

    [Fact]
    public async Task Incident_of_a_removed_cluster_is_not_repeated()
    {
        Run();
        await FireAsync();
        await _harness.StopAsync();
        _harness.Run(Options(), new Dictionary<string, EquatableArray<ClusterLabel>> { ["stock"] = [] });
        for (var hour = 0; hour < 5; hour++)
            _time.Advance(TimeSpan.FromHours(1));
        var other = TestIncidents.Firing("stock");
        _harness.Append(TestIncidents.FiredEvent(other));

        await Eventually.Holds(() => Target.Posts.Count > 1, "the other incident is delivered");
        Assert.Equal([$"{other.Key} firing"], Target.Received.Skip(1));
    }

    [Fact]
    public async Task Failed_repeat_is_retried()
    {
        Run();
        await FireAsync();
        Target.Behavior = ReceiverBehavior.FailsTemporarily;
        var before = Target.Attempts;
        await Eventually.Holds(() => Advanced(() => Target.Attempts > before), "a repetition fails");
        Target.Behavior = ReceiverBehavior.Accepts;

        Assert.InRange(await TimeUntilSentAsync(2), TimeSpan.Zero, TimeSpan.FromMinutes(30));
    }

    void Run() => _harness.Run(Options(), TestRouting.Clusters);

    NotificationOptions Options() =>
        new()
        {
            Receivers = [new Receiver("chat", Target.Options(OutboxHarness.UnreachedTimeout))],
            Routes = [new AlertRoute { Receivers = ["chat"], RepeatInterval = TimeSpan.FromHours(1) }],
        };

    async Task<Incident> FireAsync()
    {
        var firing = TestIncidents.Firing("orders");
        _harness.Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(
            () => _harness.Records is [{ IsDelivered: true }],
            "the first notification is delivered"
        );
        return firing;
    }

    Task AdvanceUntilSentAsync(int count) =>
        Eventually.Holds(() => Advanced(() => Target.Posts.Count >= count), $"{count} notifications are sent");

    /// <summary>
    /// Advances the clock until the given number of notifications has been sent and returns the time that took. The
    /// clock advances in small steps, because the outbox sets its timers concurrently.
    /// </summary>
    async Task<TimeSpan> TimeUntilSentAsync(int count)
    {
        var from = _time.GetUtcNow();
        await Eventually.Holds(
            () => Advanced(() => Target.Posts.Count >= count, seconds: 1),
            $"{count} notifications are sent"
        );
        return _time.GetUtcNow() - from;
    }

    bool Advanced(Func<bool> condition, int seconds = 60)
    {
        if (condition())
            return true;
        _time.Advance(TimeSpan.FromSeconds(seconds));
        return false;
    }
}
