using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class LateNotificationTests
{
    [Fact]
    public async Task Retry_AfterTheAdviceWasWithdrawn_DoesNotCarryIt()
    {
        await using var receiver = await RecordingReceiver.Start();
        await using var harness = new OutboxHarness { Feed = new() };
        var split = Snapshots.Split().Incidents[0];
        var advised = split.Verdict with
        {
            Recommendation = new PrimaryRecommendation.Keep(new("db1"), "an old reason"),
        };
        var later = Snapshots.Split(at: Snapshots.Start.AddMinutes(1)) with { Incidents = [split] };
        List<string> attempts = [];
        receiver.Answer = body =>
        {
            attempts.Add(body);
            harness.Feed.Publish(later);
            return Task.FromResult(attempts.Count == 1 ? 503 : 200);
        };
        harness.Feed.Publish(Snapshots.Split());
        harness.Run(new Receiver("hook", new WebhookOptions(receiver.Url)));

        harness.Append(TestIncidents.FiredEvent(split with { Verdict = advised }));

        await Eventually.Holds(() => harness.Records is [{ IsDelivered: true }], "the retry has arrived");
        Assert.Contains("an old reason", attempts[0], StringComparison.Ordinal);
        Assert.DoesNotContain("an old reason", attempts[^1], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Split_FromBeforeARestart_WaitsForTheFirstCheck_ButNotForever(bool isChecked)
    {
        await using var receiver = await RecordingReceiver.Start();
        var time = new FakeTimeProvider(Snapshots.Start.AddMinutes(1));
        await using var harness = new OutboxHarness(time) { Feed = new() };
        var split = Snapshots.Split().Incidents[0];
        var advice = new PrimaryRecommendation.Keep(new("db1"), "an old reason");
        var hook = new WebhookOptions(receiver.Url) { Timeout = OutboxHarness.UnreachedTimeout };
        harness.Run(new Receiver("hook", hook));
        harness.Append(
            TestIncidents.FiredEvent(split with { Verdict = split.Verdict with { Recommendation = advice } })
        );

        // A later alert about another cluster does not wait.
        var other = split with
        {
            Cluster = "billing",
            Key = "billing/split",
        };
        harness.Append(TestIncidents.FiredEvent(other) with { At = time.GetUtcNow() });
        await Eventually.Holds(
            () => harness.Records.Any(one => one.IsDelivered is true),
            "the later alert has arrived"
        );
        if (isChecked)
            harness.Feed.Publish(Snapshots.Split(at: time.GetUtcNow()) with { Incidents = [split] });

        await Eventually.Holds(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return harness.Records.All(one => one.IsDelivered is true);
            },
            "both have arrived"
        );
        Assert.Equal(!isChecked, receiver.Bodies.Any(body => body.Contains("an old reason", StringComparison.Ordinal)));
    }
}
