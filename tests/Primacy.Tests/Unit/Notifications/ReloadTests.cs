using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Reloads of the receivers while deliveries are in progress.</summary>
public sealed class ReloadTests : IAsyncLifetime
{
    /// <summary>Longer than any wait in a test, so that only the test ends a hanging attempt.</summary>
    static readonly TimeSpan TimeoutMost = TimeSpan.FromMinutes(2);

    readonly OutboxHarness _harness = new();
    readonly ManualNotifier[] _manual = [new(), new(), new()];
    readonly TaskCompletionSource _release = new(TaskCreationOptions.RunContinuationsAsynchronously);
    RecordingReceiver? _slow;
    RecordingReceiver? _quick;

    RecordingReceiver Slow => _slow!;

    RecordingReceiver Quick => _quick!;

    Receiver SlowOne => Hook("slow", Slow);

    Receiver QuickOne => Hook("quick", Quick);

    public async ValueTask InitializeAsync()
    {
        (_slow, _quick) = (await RecordingReceiver.Start(), await RecordingReceiver.Start());
        Slow.Answer = async _ =>
        {
            await _release.Task;
            return 200;
        };
    }

    public async ValueTask DisposeAsync()
    {
        // Ends requests that a failed test has left open.
        _release.TrySetResult();
        foreach (var notifier in _manual)
            notifier.CompleteFirst();
        await _harness.DisposeAsync();
        await Slow.DisposeAsync();
        await Quick.DisposeAsync();
    }

    [Fact]
    public async Task Receiver_that_hangs_during_a_reload_does_not_delay_others()
    {
        await HangAsync();

        _harness.Reload(SlowOne, QuickOne);
        Append("stock");
        await Eventually.Holds(
            () => Quick.Received.Count == 2,
            "the quick receiver is notified while the slow one still hangs"
        );
        Assert.Equal(["orders"], Clusters(Slow));

        _release.SetResult();
        await SettledAsync();
        Assert.Equal(["orders", "stock"], Clusters(Slow));
        Assert.Equal(["orders", "stock"], Clusters(Quick));
    }

    [Fact]
    public async Task Repeated_reloads_cause_no_duplicates_while_a_receiver_hangs()
    {
        await HangAsync();

        for (var reload = 0; reload < 3; reload++)
            _harness.Reload(SlowOne, QuickOne);
        Append("stock");
        await Eventually.Holds(
            () => Quick.Received.Count == 2,
            "the quick receiver is notified while the slow one still hangs"
        );
        _harness.Reload(QuickOne, SlowOne);
        Append("other");
        await Eventually.Holds(() => Quick.Received.Count == 3, "the quick receiver is notified after another reload");

        _release.SetResult();
        await SettledAsync();
        Assert.Equal(["orders", "stock", "other"], Clusters(Quick));
        Assert.Equal("orders", Clusters(Slow)[0]);
        Assert.Equal(["orders", "other", "stock"], Clusters(Slow).Order());
    }

    [Fact]
    public async Task Receiver_removed_and_added_again_gets_no_duplicate_of_a_running_attempt()
    {
        await HangAsync();

        _harness.Reload(QuickOne);
        Append("stock");
        await Eventually.Holds(() => Quick.Received.Count == 2, "the quick receiver is notified without the slow one");
        _harness.Reload(SlowOne, QuickOne);
        Append("other");
        await Eventually.Holds(
            () => Quick.Received.Count == 3,
            "the quick receiver is notified in parallel with the slow one"
        );

        _release.SetResult();
        await SettledAsync();
        Assert.Equal(["orders", "other"], Clusters(Slow));
    }

    [Fact]
    public async Task Stop_waits_for_attempts_that_started_before_the_last_reload()
    {
        await HangAsync();
        _harness.Reload(SlowOne, QuickOne);
        Append("stock");
        await Eventually.Holds(() => Quick.Received.Count == 2, "the reload has taken place");
        _harness.Reload(QuickOne);

        var stopped = _harness.StopAsync();
        Assert.False(stopped.IsCompleted);
        _release.SetResult();
        await stopped;

        var record = Assert.Single(_harness.Records, one => one is { Receiver: "slow", Cluster: "orders" });
        Assert.Equal("delivered", record.State);
        Assert.Equal(["orders"], Clusters(Slow));
    }

    [Fact]
    public async Task Exception_of_a_notifier_is_a_failed_attempt()
    {
        var notifier = _manual[0];
        _harness.Run(Manual(notifier), QuickOne);
        Append("orders");
        await Eventually.Holds(() => notifier.Received.Count == 1, "its first attempt is under way");
        _harness.Reload(QuickOne);
        Append("stock");
        await Eventually.Holds(() => Quick.Received.Count == 2, "the reload has taken place");

        notifier.FailFirst(new NotSupportedException("s3cret"));

        await Eventually.Holds(
            () => _harness.Records.Any(one => one.LastError == "caused an internal error: NotSupportedException"),
            "the attempt is recorded"
        );
        Append("other");
        await Eventually.Holds(() => Quick.Received.Count == 3, "other receivers are still notified");
        Assert.DoesNotContain(_harness.Log.All, line => line.Contains("s3cret", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Notifier_is_disposed_only_after_its_last_attempt()
    {
        _harness.Run(Manual(_manual[0]), QuickOne);
        Append("orders");
        await Eventually.Holds(() => _manual[0].Received.Count == 1, "the first one is at work");
        _harness.Reload(Manual(_manual[1]), QuickOne);
        _harness.Reload(Manual(_manual[2]), QuickOne);
        Append("stock");
        await Eventually.Holds(() => Quick.Received.Count == 2, "the reloads have taken place");
        Assert.All(_manual, one => Assert.False(one.IsDisposed));

        _manual[0].CompleteFirst();
        await Eventually.Holds(() => _manual[1].IsDisposed, "the one that never had its turn is disposed");
        Assert.True(_manual[0].IsDisposed);
        await Eventually.Holds(() => _manual[2].Received.Count == 1, "the last receiver gets the pending delivery");
        Assert.False(_manual[2].IsDisposed);

        _manual[2].CompleteFirst();
        await _harness.StopAsync();
        Assert.True(_manual[2].IsDisposed);
        Assert.Equal(["orders"], _manual[0].Received);
        Assert.Equal(["stock"], _manual[2].Received);
    }

    [Fact]
    public async Task Notifier_that_never_ran_is_disposed()
    {
        _harness.Prepare(new NotificationOptions { Receivers = [Manual(_manual[0])] }, TestRouting.Clusters);
        _harness.Reload(Manual(_manual[1]));
        _harness.Reload(Manual(_manual[2]));

        await _harness.StopAsync();

        Assert.All(_manual, one => Assert.True(one.IsDisposed));
    }

    /// <summary>Sends an incident to both receivers; the slow one does not respond.</summary>
    async Task HangAsync()
    {
        _harness.Run(SlowOne, QuickOne);
        Append("orders");
        await Eventually.Holds(
            () => Slow.Received.Count == 1 && Quick.Received.Count == 1,
            "the slow one has begun to hang"
        );
    }

    Task SettledAsync() =>
        Eventually.Holds(() => _harness.Records.All(one => one.State == "delivered"), "every delivery succeeds");

    void Append(string cluster) => _harness.Append(TestIncidents.FiredEvent(TestIncidents.Firing(cluster)));

    static Receiver Hook(string name, RecordingReceiver server) =>
        new(name, new WebhookOptions(server.Url) { Timeout = TimeoutMost });

    static Receiver Manual(ManualNotifier notifier) => new("manual", new ManualNotifier.Options(notifier));

    static IReadOnlyList<string> Clusters(RecordingReceiver receiver) =>
        [.. receiver.Received.Select(line => line[..line.IndexOf('/', StringComparison.Ordinal)])];
}
