using System.Diagnostics;
using System.Runtime.InteropServices;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests three watchers of a real split-brain that lose their leader.</summary>
[Collection(nameof(Alone))]
public sealed class LeaderLossTests(ControlPlaneFixture kube, ServiceLab fixture) : IClassFixture<ServiceLab>
{
    const string Notified = " Notified http";

    public enum Loss
    {
        Kill,
        Freeze,
        Cut,
    }

    [Theory]
    [InlineData(Loss.Kill)]
    [InlineData(Loss.Freeze, Traits = ["Category", "Repetition"])]
    [InlineData(Loss.Cut, Traits = ["Category", "Repetition"])]
    public async Task After_a_failover_the_split_is_notified_once_or_twice_and_resolved_under_the_same_key(Loss loss)
    {
        var plane = await kube.StartedAsync();
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = await ReplicaProcesses.StartAsync(
            plane,
            await kube.NamespaceAsync(),
            fixture,
            receiver
        );
        var first = await replicas.GetLeaderAsync();

        Lose(replicas, first, loss);
        await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        var second = await replicas.GetLeaderAsync(first);
        await Eventually.Holds(() => Count(receiver, "firing") > 0, "the split is notified");
        Restore(replicas, first, loss);
        if (loss is not Loss.Kill)
        {
            await replicas
                .All[first]
                .HoldsAsync(
                    async () =>
                        await replicas.All[first].GetAsync("/api/v1/leadership") is { } state
                        && state.Contains("\"following\"", StringComparison.Ordinal),
                    "the former leader follows"
                );
        }
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "resolved") > 0, "the resolution is notified");

        Assert.NotEqual(first, second);
        Assert.InRange(Keys(receiver, "firing").Length, 1, 2);
        Assert.InRange(Count(receiver, "resolved"), 1, 2);
        Assert.Subset(Keys(receiver, "firing").ToHashSet(), Keys(receiver, "resolved").ToHashSet());
    }

    [Theory]
    [InlineData(Loss.Kill)]
    [InlineData(Loss.Freeze, Traits = ["Category", "Repetition"])]
    public async Task A_notification_of_the_lost_leader_is_not_repeated_and_is_resolved_under_its_key(Loss loss)
    {
        var plane = await kube.StartedAsync();
        var ns = await kube.NamespaceAsync();
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = await ReplicaProcesses.StartAsync(plane, ns, fixture, receiver);
        var first = await replicas.GetLeaderAsync();
        await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => ReplicaProcesses.HaveNotifiedAsync(plane, ns), "the notification is recorded");

        Lose(replicas, first, loss);
        var clock = Stopwatch.StartNew();
        await replicas.GetLeaderAsync(first);
        TestContext.Current.TestOutputHelper?.WriteLine($"another replica is the leader after {clock.Elapsed}");
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "resolved") > 0, "the resolution is notified");

        Assert.Equal(Assert.Single(Keys(receiver, "firing")), Assert.Single(Keys(receiver, "resolved")));
    }

    [Fact]
    public async Task A_stopping_leader_releases_the_Lease_after_its_pending_notifications()
    {
        var plane = await kube.StartedAsync();
        await using var receiver = await RecordingReceiver.Start();
        var answered = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        receiver.Answer = _ => answered.Task;
        await using var replicas = await ReplicaProcesses.StartAsync(
            plane,
            await kube.NamespaceAsync(),
            fixture,
            receiver
        );
        var leader = replicas.All[await replicas.GetLeaderAsync()];
        await replicas.LeaderMissesAsync();
        // The leader must be the replica that sends.
        WatchProcess[] others = [.. replicas.All.Except([leader])];
        Array.ForEach(others, other => other.Freeze());
        await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "firing") > 0, "the leader is sending the notification");
        Array.ForEach(others, other => other.Resume());

        leader.Signal(PosixSignal.SIGTERM);
        await Eventually.Holds(async () => await leader.GetAsync("/healthz") is null, "it is stopping");
        answered.SetResult(200);
        await leader.ExitAsync();
        // The next leader only resolves a split that it has observed.
        await Task.WhenAll(others.Select(one => one.LogsAsync("multiple-primaries is firing")));
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "resolved") > 0, "the resolution is notified");

        var notified = leader.Errors.IndexOf(Notified, StringComparison.Ordinal);
        var given = leader.Errors.IndexOf("Released the lease", StringComparison.Ordinal);
        Assert.True(notified >= 0 && notified < given, leader.Errors);
        Assert.Single(Keys(receiver, "firing"));
    }

    [Fact]
    public async Task Only_one_replica_notifies_and_the_others_record_it_as_delivered()
    {
        var plane = await kube.StartedAsync();
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = await ReplicaProcesses.StartAsync(
            plane,
            await kube.NamespaceAsync(),
            fixture,
            receiver
        );
        var leader = replicas.All[await replicas.GetLeaderAsync()];
        await replicas.LeaderMissesAsync();

        await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "firing") > 0, "the split is notified");
        // The split must last until the other replicas have probed, too.
        await Task.WhenAll(replicas.All.Except([leader]).Select(WaitForDeliveryOfAnotherAsync));
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "resolved") > 0, "the resolution is notified");

        Assert.Equal(Assert.Single(Keys(receiver, "firing")), Assert.Single(Keys(receiver, "resolved")));
    }

    [Fact]
    public async Task Split_that_the_leader_cannot_see_is_notified_and_resolved_by_another_replica()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = new ReplicaProcesses(plane, ns, fixture, receiver);
        var (conninfo, second) = (fixture.Lab.Conninfo(), fixture.Lab.Instances[1].Port);
        await using var partition = TcpProxy.To(second);
        partition.Close();
        var partitioned = conninfo.Replace($",{second},", $",{partition.Port},", StringComparison.Ordinal);
        replicas.Add("duration: 30s", ("orders", partitioned));
        await replicas.LeaderMissesAsync("orders");
        await replicas.Add("duration: 30s", ("orders", conninfo)).ReadyAsync();

        await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        var clock = Stopwatch.StartNew();
        await Eventually.Holds(() => Count(receiver, "firing") > 0, "the split is notified");
        TestContext.Current.SendDiagnosticMessage("hidden split: notified after {0} ms", clock.ElapsedMilliseconds);
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => Count(receiver, "resolved") > 0, "the resolution is notified");

        Assert.Equal(Assert.Single(Keys(receiver, "firing")), Assert.Single(Keys(receiver, "resolved")));
        Assert.DoesNotContain("multiple-primaries", replicas.All[0].Errors, StringComparison.Ordinal);
    }

    static Task WaitForDeliveryOfAnotherAsync(WatchProcess replica) =>
        replica.HoldsAsync(
            async () =>
                (await replica.GetAsync("/api/v1/deliveries") ?? "").Contains(
                    "sent by primacy-",
                    StringComparison.Ordinal
                ),
            "it has recorded the delivery of another replica"
        );

    static void Lose(ReplicaProcesses replicas, int number, Loss loss)
    {
        if (loss is Loss.Kill)
            replicas.All[number].Kill();
        else if (loss is Loss.Freeze)
            replicas.All[number].Freeze();
        else
            replicas.Cut(number);
    }

    static void Restore(ReplicaProcesses replicas, int number, Loss loss)
    {
        if (loss is Loss.Freeze)
            replicas.All[number].Resume();
        else if (loss is Loss.Cut)
            replicas.Reconnect(number);
    }

    static int Count(RecordingReceiver receiver, string status) =>
        receiver.Received.Count(words => IsOfTheSplit(words) && words.EndsWith(status, StringComparison.Ordinal));

    internal static string[] Keys(RecordingReceiver receiver, string status) =>
        [
            .. receiver
                .Received.Where(words => IsOfTheSplit(words) && words.EndsWith(status, StringComparison.Ordinal))
                .Select(words => words.Split(' ')[0])
                .Distinct(),
        ];

    static bool IsOfTheSplit(string words) => words.Contains("/multiple-primaries/", StringComparison.Ordinal);
}
