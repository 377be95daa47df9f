using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class RepeatTests : IAsyncLifetime
{
    /// <summary>Shorter than the idle interval of a worker, whose timer therefore shows the next repeat.</summary>
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(50);

    readonly TimerTrackingClock _time = new(TestIncidents.Start.AddHours(1));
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

        await AssertSentAfterAsync(Interval, number: 2);
        Assert.Contains("[STILL FIRING] orders", Target.Posts[1].Body, StringComparison.Ordinal);
        await AssertSentAfterAsync(Interval, number: 3);
        Assert.Single(_harness.Records);
    }

    [Fact]
    public async Task Idle_worker_that_wakes_up_repeats_nothing_early()
    {
        const int WakeUps = 3;
        var idle = ReceiverWorker.IdleInterval;
        _harness.Run(Options((WakeUps * idle) + Interval), TestRouting.Clusters);
        await FireAsync();

        for (var i = 0; i < WakeUps; i++)
        {
            await _time.WaitForTimerAsync(idle, idle);
            _time.Advance(idle);
        }

        await AssertSentAfterAsync(Interval, number: 2);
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

        await AssertSentAfterAsync(Interval, number: 2);
        Assert.Contains("grown apart further", Target.Posts[1].Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Loss_is_not_repeated_while_its_rest_waits_but_again_after_an_undo()
    {
        Run();
        var firing = await FireAsync();
        Merge(carried: 15);

        await _time.WaitForTimerAsync(Interval, Interval);
        _time.Advance(Interval);
        await _time.WaitForTimerAsync(Interval, Interval);
        Assert.Single(Target.Posts);

        Merge(carried: 0);
        await AssertSentAfterAsync(Interval, number: 2);

        void Merge(int carried)
        {
            var loss = new Loss(new("db1"), new("db2"), new(1), new(0x10))
            {
                Readings = [TestReadings.Export(20)],
                Merges = [new("shop", TestIncidents.Start, carried, 20 - carried, 20)],
            };
            _harness.Append(
                new IncidentEvent(IncidentEventKind.Opened, TestIncidents.Start, firing with { Loss = loss })
            );
        }
    }

    [Fact]
    public async Task Repeat_interval_continues_after_a_restart()
    {
        Run();
        await FireAsync();
        var downtime = TimeSpan.FromSeconds(30);
        await _harness.StopAsync();
        _time.Advance(downtime);
        Run();

        await AssertSentAfterAsync(Interval - downtime, number: 2);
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
        await _time.WaitForTimerAsync(Interval, Interval);
        _time.Advance(Interval);
        await _time.WaitForTimerAsync(RetryPolicy.InitialDelay / 2, RetryPolicy.InitialDelay);
        Assert.Equal((2, 1), (Target.Attempts, Target.Posts.Count));
        Assert.Equal([("chat", 1)], _harness.FindFailing().Select(one => (one.Receiver, one.Waiting)));

        Target.Behavior = ReceiverBehavior.Accepts;
        _time.Advance(RetryPolicy.InitialDelay);

        await Eventually.Holds(() => Target.Posts.Count == 2, "the repeat is sent");
        await Eventually.Holds(() => _harness.FindFailing().Count == 0, "the receiver is no longer listed");
    }

    void Run() => _harness.Run(Options(), TestRouting.Clusters);

    NotificationOptions Options(TimeSpan? interval = null) =>
        new()
        {
            Receivers = [new Receiver("chat", Target.Options(OutboxHarness.UnreachedTimeout))],
            Routes = [new AlertRoute { Receivers = ["chat"], RepeatInterval = interval ?? Interval }],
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

    async Task AssertSentAfterAsync(TimeSpan delay, int number)
    {
        await _time.WaitForTimerAsync(delay, delay);
        Assert.Equal(number - 1, Target.Posts.Count);
        _time.Advance(delay);
        await Eventually.Holds(() => Target.Posts.Count == number, $"notification {number} is sent");
    }
}
