using System.Text.Json;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests three watchers of a real split-brain that cannot coordinate because the API server is down.</summary>
public sealed class ApiServerOutageTests(ServiceLab fixture) : IClassFixture<ServiceLab>
{
    const int Replicated = 3;

    /// <summary>Long enough for the notifying replicas to reconnect on a busy machine.</summary>
    const int LeaseSeconds = 12;

    static readonly TimeSpan LongAfter = TimeSpan.FromMinutes(5);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 1, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task During_an_outage_the_last_leader_and_one_more_replica_notify(bool isKilled, int expected)
    {
        await using var plane = await ControlPlane.StartAsync();
        await plane.CreateNamespaceAsync("shop");
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = await ReplicaProcesses.StartAsync(plane, "shop", fixture, receiver, LeaseSeconds);
        await replicas.GetLeaderAsync();
        await Eventually.Holds(
            () => ReplicaProcesses.HaveCountedAsync(plane, "shop", Replicated),
            "all replicas know of each other"
        );
        // The leader may have changed in the meantime.
        var leader = await replicas.GetLeaderAsync();

        await plane.KillApiServerAsync();
        if (isKilled)
            replicas.All[leader].Kill();
        await fixture.Lab.PromoteAsync(2, Cancellation);
        foreach (var replica in replicas.All.Where((_, number) => !isKilled || number != leader))
            await replica.HoldsAsync(() => HasDecidedAsync(replica), "it has notified or defers the notification");

        await Eventually.Holds(() => replicas.All.Count(HasNotified) >= expected, "the notifications are logged");
        Assert.Equal(expected, replicas.All.Count(HasNotified));
        int[] notifiers = [.. replicas.All.Index().Where(one => HasNotified(one.Item)).Select(one => one.Index)];
        foreach (var notifier in notifiers)
            replicas.Cut(notifier);
        await plane.StartApiServerAsync(Cancellation);
        var waiting = Enumerable.Range(0, Replicated).Except(notifiers).Single(one => !isKilled || one != leader);
        await Eventually.Holds(() => FollowsAsync(replicas.All[waiting]), "the waiting replica is back first");
        foreach (var notifier in notifiers)
            replicas.Reconnect(notifier);
        await Eventually.Holds(
            async () => IsSentByAnotherReplica(await OutcomesAsync(replicas.All[waiting])),
            "the waiting replica learns of the notification"
        );
        await fixture.Lab.RejoinAsync(2, 1, Cancellation);
        await Eventually.Holds(() => Ends(receiver).Length > 0, "the resolution is notified");
        Assert.InRange(
            replicas.All.Sum(one => one.Errors.Split(": Fired orders/multiple-primaries/").Length - 1),
            0,
            expected
        );
        Assert.Subset(Keys(Firing(receiver)), Keys(Ends(receiver)));
    }

    /// <summary>Returns true if the replica has sent any notification about the split-brain.</summary>
    static bool HasNotified(WatchProcess replica) =>
        replica.Errors.Contains(": Fired orders/multiple-primaries/", StringComparison.Ordinal)
        || replica.Errors.Contains(": Changed orders/multiple-primaries/", StringComparison.Ordinal);

    static bool IsSentByAnotherReplica(string deliveries) =>
        deliveries.Contains("sent by primacy-", StringComparison.Ordinal);

    static async Task<bool> FollowsAsync(WatchProcess replica) =>
        await replica.GetAsync("/api/v1/leadership") is { } state
        && state.Contains("\"following\"", StringComparison.Ordinal);

    static async Task<string> OutcomesAsync(WatchProcess replica) => await replica.GetAsync("/api/v1/deliveries") ?? "";

    static async Task<bool> HasDecidedAsync(WatchProcess replica)
    {
        if (await replica.GetAsync("/api/v1/deliveries") is not { } text)
            return false;
        using var json = JsonDocument.Parse(text);
        return json
            .RootElement.EnumerateArray()
            .Any(one =>
                one.GetProperty("incident").GetString()!.Contains("/multiple-primaries/", StringComparison.Ordinal)
                && (
                    one.GetProperty("state").GetString() is "delivered"
                    || (
                        one.TryGetProperty("nextAttemptAt", out var next)
                        && next.ValueKind is JsonValueKind.String
                        && next.GetDateTimeOffset() - one.GetProperty("createdAt").GetDateTimeOffset() > LongAfter
                    )
                )
            );
    }

    static string[] Firing(RecordingReceiver receiver) => OfTheSplit(receiver, "firing");

    static string[] Ends(RecordingReceiver receiver) => OfTheSplit(receiver, "resolved");

    static HashSet<string> Keys(string[] words) => [.. words.Select(one => one.Split(' ')[0])];

    static string[] OfTheSplit(RecordingReceiver receiver, string status) =>
        [
            .. receiver.Received.Where(words =>
                words.Contains("/multiple-primaries/", StringComparison.Ordinal)
                && words.EndsWith(status, StringComparison.Ordinal)
            ),
        ];
}
