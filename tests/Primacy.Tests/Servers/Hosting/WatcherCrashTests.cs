using System.Text.Json;
using Primacy.Incidents;
using Primacy.Storage;
using Primacy.Tests.Notifications;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Kills the real executable with SIGKILL during a real split-brain.</summary>
public sealed class WatcherCrashTests(ServiceLab fixture) : IClassFixture<ServiceLab>
{
    static int Rounds => Repetitions.AreWanted ? 10 : 3;

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_incident_keeps_its_key_when_the_watcher_is_killed()
    {
        await using var receiver = await RecordingReceiver.Start();
        using var state = new TemporaryDirectory();
        var chance = new Random(20_261_122);
        for (var round = 0; round < Rounds; round++)
        {
            // Notifications of earlier rounds may be repeated if the watcher was killed before it recorded their
            // delivery.
            var earlier = SplitKeys(receiver);
            var killAfter = TimeSpan.FromMilliseconds(chance.Next(700));
            using (var watcher = Watch(state, receiver))
            {
                await watcher.ReadyAsync();
                await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
                // A fixed delay is intended here: it selects a random moment for the kill.
                await Task.Delay(killAfter, TimeProvider.System, TestContext.Current.CancellationToken);
                watcher.Kill();
            }
            using (var watcher = Watch(state, receiver))
            {
                await Eventually.Holds(() => SplitKeys(receiver).Length > earlier.Length, "the split is notified");
                watcher.Kill();
            }
            var key = Assert.Single(SplitKeys(receiver).Except(earlier));
            // The state at the time of the notification must be in the journal. A later entry may come from the first
            // probe of the next watcher, before it has reached all servers.
            var found = JournalReader.Read(JournalOf(state), journal => IncidentRows.Find(journal, key));
            var fired = Assert.NotNull(found?.FiredAt);
            var known = JournalReader.Read(JournalOf(state), journal => ClusterViewRows.At(journal, "orders", fired));
            Assert.Equal((fired, 2), (known.View!.At, known.View.Primaries.Count));
            using (var watcher = Watch(state, receiver))
            {
                await watcher.ReadyAsync();
                await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
                await watcher.HoldsAsync(
                    () => Task.FromResult(receiver.Received.Contains($"{key} resolved")),
                    "the resolution is notified"
                );
            }
            Assert.Contains($"{key} firing", receiver.Received);
            Assert.Equal(earlier.Length + 1, SplitKeys(receiver).Length);
        }
    }

    [Fact]
    public async Task A_pending_notification_is_delivered_after_a_restart()
    {
        await using var receiver = await RecordingReceiver.Start();
        using var state = new TemporaryDirectory();
        receiver.Answer = _ => Task.FromResult(503);
        using (var watcher = Watch(state, receiver))
        {
            await watcher.ReadyAsync();
            await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
            await Eventually.Holds(() => receiver.Received.Count > 0, "a delivery was attempted");
            watcher.Kill();
        }
        // Usually one event; more if the watcher found further details before it was killed.
        var waiting = Waiting(state);
        Assert.Equal(IncidentEventKind.Fired, waiting[0]);
        Assert.All(waiting.Skip(1), kind => Assert.Equal(IncidentEventKind.Changed, kind));
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        var tried = receiver.Received.Count;
        receiver.Answer = _ => Task.FromResult(200);
        using (var watcher = Watch(state, receiver))
            await Eventually.Holds(() => Statuses(receiver, tried).Contains("resolved"), "the resolution is notified");

        Assert.Equal([.. waiting.Select(_ => "firing"), "resolved"], Statuses(receiver, tried));
        Assert.Single(Keys(receiver, 0));
    }

    [Fact]
    public async Task A_notification_names_both_primaries_the_fork_and_the_recommended_primary()
    {
        await using var receiver = await RecordingReceiver.Start();
        using var state = new TemporaryDirectory();
        using var watcher = Watch(state, receiver);
        await watcher.ReadyAsync();
        await fixture.Lab.PromoteAsync(3, TestContext.Current.CancellationToken);
        await Eventually.Holds(
            () => receiver.Bodies.Any(body => body.Contains($"Keep {Name(1)}: ", StringComparison.Ordinal)),
            "the primary to keep is notified"
        );
        await fixture.Lab.RejoinAsync(3, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Statuses(receiver, 0).Contains("resolved"), "the resolution is notified");

        using var message = JsonDocument.Parse(receiver.Bodies[0]);
        var alert = message.RootElement.GetProperty("alerts")[0];
        var labels = alert.GetProperty("labels");
        Assert.Equal("MultiplePrimaries", labels.GetProperty("alertname").GetString());
        Assert.Equal("orders", labels.GetProperty("cluster").GetString());
        Assert.Equal("critical", labels.GetProperty("severity").GetString());
        var description = alert.GetProperty("annotations").GetProperty("description").GetString();
        var (one, three) = (Name(1), Name(3));
        // The fork is attributed to the primary only if it was observed shortly before and after the promotion.
        string[] forks = [$"{three} forked from {one} at ", $"{one} and {three} diverged at "];
        Assert.True(forks.Any(words => description!.Contains(words, StringComparison.Ordinal)), description);
        Assert.Contains($"{one} is a primary on timeline ", description, StringComparison.Ordinal);
    }

    WatchProcess Watch(TemporaryDirectory state, RecordingReceiver receiver) =>
        TestService.StartProgram(
            fixture.Lab.Password,
            fixture.Lab.Conninfo(),
            "--name",
            "orders",
            "--state",
            state.Path,
            "--listen",
            "127.0.0.1:0",
            "--webhook",
            receiver.Url.ToString()
        );

    string Name(int number) => $"127.0.0.1:{fixture.Lab.Instances[number - 1].Port}";

    static string JournalOf(TemporaryDirectory state) => Path.Combine(state.Path, "primacy.db");

    /// <summary>Returns the events that were journaled but not delivered, in order.</summary>
    static IncidentEventKind[] Waiting(TemporaryDirectory state)
    {
        var newest = JournalReader.Read(JournalOf(state), journal => DeliveryRows.Newest(journal, null, limit: 100));
        return [.. newest.Where(one => one.IsDelivered is null).OrderBy(one => one.Id).Select(one => one.Kind)];
    }

    static string[] Keys(RecordingReceiver receiver, int since) =>
        [.. receiver.Received.Skip(since).Select(words => words.Split(' ')[0]).Distinct()];

    /// <summary>A round may rewind its loser before any WAL is recorded, and a later one gets that warning.</summary>
    static string[] SplitKeys(RecordingReceiver receiver) =>
        [.. Keys(receiver, 0).Where(key => !key.Contains("/lost-commits/", StringComparison.Ordinal))];

    static string[] Statuses(RecordingReceiver receiver, int since) =>
        [.. receiver.Received.Skip(since).Select(words => words.Split(' ')[1])];
}
