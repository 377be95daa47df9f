using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications.Contract;

/// <summary>Requirements for every receiver kind, tested through the outbox with a journal on disk.</summary>
public abstract class ReceiverContract : IAsyncLifetime
{
    static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(20);
    static readonly TimeSpan ShortTimeout = TimeSpan.FromMilliseconds(400);

    ITestReceiver? _target;
    OutboxHarness _harness = new();

    private protected abstract Task<ITestReceiver> StartAsync();

    ITestReceiver Target => _target!;

    public async ValueTask InitializeAsync() => _target = await StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        if (_target is not null)
            await _target.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task Events_of_an_incident_arrive_in_order_with_one_key()
    {
        Run(LongTimeout);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing), Changed(firing));
        await Eventually.Holds(() => Records().All(record => record.IsDelivered == true), "both are delivered");
        Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));

        await Eventually.Holds(() => Records().All(record => record.IsDelivered == true), "all three are delivered");
        var keys = Target.Received.Select(line => line.Split(' ')[0]).Distinct();
        Assert.Single(keys);
        Assert.Equal(["firing", "firing", "resolved"], Target.Received.Select(line => line.Split(' ')[1]));
    }

    [Fact]
    public async Task Incidents_have_distinct_keys()
    {
        Run(LongTimeout);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));

        await ReceivedAsync(2);
        Assert.Equal(2, Target.Received.Distinct().Count());
    }

    [Fact]
    public async Task Temporary_failure_is_retried_soon_and_its_reason_recorded()
    {
        Target.Behavior = ReceiverBehavior.FailsTemporarily;
        Run(LongTimeout);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        await Eventually.Holds(() => Records() is [{ Attempts: >= 2 }], "it is retried");
        var waiting = Assert.Single(Records());
        Assert.Null(waiting.IsDelivered);
        Assert.NotNull(waiting.NextAttempt);

        Target.Behavior = ReceiverBehavior.Accepts;
        await Eventually.Holds(() => Records() is [{ IsDelivered: true }], "it is delivered in the end");
        Assert.Equal(waiting.LastError, Assert.Single(Records()).LastError);
        Assert.Contains(_harness.Log.All, line => line.Contains("will retry", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Rejection_is_retried_slowly_and_logged_with_advice()
    {
        Target.Behavior = ReceiverBehavior.Rejects;
        Run(LongTimeout);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(() => Records() is [{ Attempts: 1 }], "one attempt is made");
        var record = Assert.Single(Records());
        Assert.True(record.NextAttempt - record.CreatedAt > RetryPolicy.RejectedDelay / 3);
        Assert.NotNull(record.LastError);
        // The journal is written before the log.
        await Eventually.Holds(
            () => _harness.Log.All.Any(line => line.Contains("check the receiver's configuration")),
            "the advice is logged"
        );
    }

    [Fact]
    public async Task Attempt_ends_at_the_timeout()
    {
        Target.Behavior = ReceiverBehavior.Hangs;
        Run(ShortTimeout);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(() => Records() is [{ Attempts: >= 1 }], "the attempt ends");
        Assert.Matches("within|in time|was killed", Assert.Single(Records()).LastError!);
    }

    [Fact]
    public async Task Unexpected_response_is_not_a_delivery()
    {
        Target.Behavior = ReceiverBehavior.RespondsUnexpectedly;
        Run(LongTimeout);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(() => Records() is [{ Attempts: >= 1 }], "the attempt ends");
        Assert.NotEqual(true, Assert.Single(Records()).IsDelivered);
        Assert.NotNull(Assert.Single(Records()).LastError);
    }

    [Theory]
    [InlineData(ReceiverBehavior.FailsTemporarily)]
    [InlineData(ReceiverBehavior.Rejects)]
    [InlineData(ReceiverBehavior.RespondsUnexpectedly)]
    internal async Task Secrets_are_neither_logged_nor_journaled(ReceiverBehavior behavior)
    {
        Target.Behavior = behavior;
        Run(LongTimeout);
        Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(() => Records() is [{ Attempts: >= 1 }], "the attempt ends");
        // The journal is written before the log.
        await _harness.StopAsync();
        Assert.DoesNotContain(_harness.Log.All, line => line.Contains(Target.Secret, StringComparison.Ordinal));
        Assert.DoesNotContain(Target.Secret, Assert.Single(Records()).LastError, StringComparison.Ordinal);
        Assert.DoesNotContain(Target.Secret, $"{Target.Options(ShortTimeout)}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Incident_resolved_during_downtime_is_sent_after_the_restart()
    {
        Run(LongTimeout);
        var firing = TestIncidents.Firing("orders");
        Append(TestIncidents.FiredEvent(firing));
        await Eventually.Holds(() => Records() is [{ IsDelivered: true }], "the fired event is delivered");
        await _harness.StopAsync();
        Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));

        Run(LongTimeout);
        await ReceivedAsync(2);
        Assert.EndsWith("resolved", Target.Received[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Ten_minutes_of_failures_lose_no_delivery()
    {
        var time = await FreezeAsync();
        Target.Behavior = ReceiverBehavior.FailsTemporarily;
        Run(OutboxHarness.UnreachedTimeout);
        var firing = Enumerable.Range(0, 20).Select(number => TestIncidents.Firing($"c{number}")).ToArray();
        foreach (var incident in firing)
            Append(TestIncidents.FiredEvent(incident));
        for (var minute = 0; minute < 10; minute++)
        {
            var before = Target.Attempts;
            time.Advance(TimeSpan.FromMinutes(1));
            await Until(time, () => Target.Attempts > before, "it is retried within a minute");
        }
        foreach (var incident in firing.Take(10))
            Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(incident)));
        // An attempt that began before the end of its incident would be accepted as firing. The end is tried after it.
        await Until(
            time,
            () => Records().Count(record => record is { Kind: IncidentEventKind.Resolved, Attempts: > 0 }) == 10,
            "each end was tried"
        );
        Target.Behavior = ReceiverBehavior.Accepts;

        await Until(time, () => Records().All(record => record.SettledAt is { }), "everything is settled");
        var states = Target.Received.Distinct().CountBy(line => line.Split(' ')[1]).ToDictionary();
        Assert.Equal((10, 10), (states["firing"], states["resolved"]));
        // Eight attempts, and as many that have ended without the server noticing yet.
        Assert.InRange(Target.MaxConcurrency, 1, 16);
    }

    [Fact]
    public async Task Fifty_incidents_are_one_message_if_the_receiver_supports_groups()
    {
        var time = await FreezeAsync();
        RunGrouped();
        for (var number = 0; number < 50; number++)
            Append(TestIncidents.FiredEvent(TestIncidents.Firing($"c{number}")));
        time.Advance(TimeSpan.FromSeconds(5));

        await Until(time, () => Records().All(record => record.IsDelivered == true), "each is recorded", 0.02);
        Assert.Equal(50, Records().Count);
        Assert.Equal(MayGroup ? 1 : 50, Target.Received.Count);
    }

    [Fact]
    public async Task Group_is_retried_as_a_whole_and_after_a_restart()
    {
        var time = await FreezeAsync();
        Target.Behavior = ReceiverBehavior.FailsTemporarily;
        RunGrouped();
        var firing = Enumerable.Range(0, 7).Select(number => TestIncidents.Firing($"c{number}")).ToArray();
        foreach (var incident in firing)
            Append(TestIncidents.FiredEvent(incident));
        time.Advance(TimeSpan.FromSeconds(5));
        await Until(time, () => Records().Count(record => record.Attempts > 0) == 7, "all were tried", 0.02);
        // A retry in progress updates the records one by one.
        await _harness.StopAsync();
        Assert.Equal(MayGroup ? 1 : 7, Records().DistinctBy(record => record.NextAttempt).Count());

        Target.Behavior = ReceiverBehavior.Accepts;
        RunGrouped();
        await Until(time, () => Records().All(record => record.IsDelivered == true), "all are delivered", 0.05);
        Assert.Equal(MayGroup ? 1 : 7, Target.Received.Count);
    }

    bool MayGroup
    {
        get
        {
            using var notifier = Target
                .Options(LongTimeout)
                .Open(new NotifierContext("on-call", null, TimeProvider.System));
            return notifier is IGroupNotifier;
        }
    }

    async Task<FakeTimeProvider> FreezeAsync()
    {
        var time = new FakeTimeProvider(TimeProvider.System.GetUtcNow());
        await _harness.DisposeAsync();
        _harness = new OutboxHarness(time);
        return time;
    }

    void RunGrouped() =>
        _harness.Run(
            new Receiver("on-call", Target.Options(OutboxHarness.UnreachedTimeout))
            {
                Grouping = new() { Wait = TimeSpan.FromSeconds(5) },
            }
        );

    void Run(TimeSpan timeout) => _harness.Run(new Receiver("on-call", Target.Options(timeout)));

    void Append(params EquatableArray<IncidentEvent> events) => _harness.Append(events);

    /// <summary>
    /// Advances the clock until the condition holds. The steps are small, because the outbox sets its timers
    /// concurrently.
    /// </summary>
    static Task Until(FakeTimeProvider time, Func<bool> condition, string what, double seconds = 0.5) =>
        Eventually.Holds(
            () =>
            {
                if (condition())
                    return true;
                time.Advance(TimeSpan.FromSeconds(seconds));
                return false;
            },
            what
        );

    Task ReceivedAsync(int count) => Eventually.Holds(() => Target.Received.Count >= count, $"{count} are received");

    IReadOnlyList<DeliveryRecord> Records() => _harness.Records;

    static IncidentEvent Changed(Incident firing) => new(IncidentEventKind.Changed, firing.Since.AddSeconds(1), firing);
}

public sealed class AlertmanagerContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Alertmanager);
}

public sealed class CommandContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() => CommandTestReceiver.StartAsync();
}

public sealed class EmailContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() => MailTestReceiver.StartAsync();
}

public sealed class OpsgenieContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Opsgenie);
}

public sealed class PagerDutyContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.PagerDuty);
}

public sealed class SlackContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Slack);
}

public sealed class TeamsContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Teams);
}

public sealed class WebhookContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Webhook);
}

public sealed class JiraServiceManagementContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.JiraServiceManagement);
}

public sealed class DiscordContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Discord);
}

public sealed class TelegramContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Telegram);
}

public sealed class MattermostContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Mattermost);
}

public sealed class CustomContractTests : ReceiverContract
{
    private protected override Task<ITestReceiver> StartAsync() =>
        HttpTestReceiver.StartAsync(HttpReceiverProfiles.Custom);
}
