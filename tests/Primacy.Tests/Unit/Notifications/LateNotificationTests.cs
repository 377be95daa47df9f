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
        await using var harness = new OutboxHarness();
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
        harness.Run(new Receiver("hook", new WebhookOptions(receiver.Url)));

        harness.Append(TestIncidents.FiredEvent(split with { Verdict = advised }));

        await Eventually.Holds(() => harness.Records is [{ IsDelivered: true }], "the retry has arrived");
        Assert.Contains("an old reason", attempts[0], StringComparison.Ordinal);
        Assert.DoesNotContain("an old reason", attempts[^1], StringComparison.Ordinal);
    }
}
