using System.Diagnostics;
using k8s;
using k8s.Models;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>
/// Loses and restores the leader of three replicas during real split-brains. By default this is one round with a short
/// lease; <c>bench/kubernetes</c> runs several with the default duration.
/// </summary>
public sealed class FailoverTests(ControlPlaneFixture kube, ServiceLab fixture) : IClassFixture<ServiceLab>
{
    static readonly bool IsFull = Environment.GetEnvironmentVariable("PRIMACY_CHURN") == "full";
    static readonly int Rounds = IsFull ? 2 : 1;
    static readonly int LeaseSeconds = IsFull ? 15 : 5;

    static readonly string[] Firing = [": Fired orders/multiple-primaries/", ": Changed orders/multiple-primaries/"];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(LeaderLossTests.Loss.Kill)]
    [InlineData(LeaderLossTests.Loss.Freeze, Traits = ["Category", "Repetition"])]
    [InlineData(LeaderLossTests.Loss.Cut, Traits = ["Category", "Repetition"])]
    public async Task There_is_never_more_than_one_leader_and_a_split_is_notified_once_or_twice(
        LeaderLossTests.Loss loss
    )
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = await ReplicaProcesses.StartAsync(plane, ns, fixture, receiver, LeaseSeconds);
        for (var round = 0; round < Rounds; round++)
        {
            var (first, notified) = (await replicas.GetLeaderAsync(), CountNotifications(replicas));
            var bodies = receiver.Bodies.Count;
            var clock = Stopwatch.StartNew();
            Lose(replicas, first, loss);
            // Start before the promotion, which can take as long as the lease.
            var taking = WaitForNewHolderAsync(plane, ns, $"primacy-{first}");
            await fixture.Lab.PromoteAsync(2, Cancellation);

            var (before, after, elapsed) = await taking;
            var gap = after.Spec.AcquireTime!.Value - before.Spec.RenewTime!.Value;
            await Eventually.Holds(() => CountNotifiers(replicas, notified) > 0, "the split is notified");
            var notifiedAfter = clock.Elapsed;
            var hadTwoLeaders = await RestoreAsync(replicas, first, loss);
            await fixture.Lab.RejoinAsync(2, 1, Cancellation);
            await Eventually.Holds(() => receiver.Received.Skip(bodies).Any(IsEnd), "the resolution is notified");

            TestContext.Current.SendDiagnosticMessage(
                "{0}, lease {1} s: new leader {2:0.0} s after the loss, {3:0.0} s after the last renewal; the split "
                    + "was notified after {4:0.0} s, by {5} replica(s)",
                loss,
                LeaseSeconds,
                elapsed.TotalSeconds,
                gap.TotalSeconds,
                notifiedAfter.TotalSeconds,
                CountNotifiers(replicas, notified)
            );
            Assert.True(gap.TotalSeconds > LeaseSeconds * 2.0 / 3, $"taken {gap} after the last renewal");
            Assert.False(hadTwoLeaders, "two replicas reported themselves as the leader");
            Assert.InRange(CountPages(receiver.Received.Skip(bodies)), 1, 2);
            if (loss is LeaderLossTests.Loss.Kill && round + 1 < Rounds)
                await replicas.StartAgainAsync(first);
        }
    }

    /// <summary>Returns the Lease before and after the change of leader, and the time that it took.</summary>
    static async Task<(V1Lease Before, V1Lease After, TimeSpan Taken)> WaitForNewHolderAsync(
        ControlPlane plane,
        string ns,
        string first
    )
    {
        V1Lease? before = null;
        for (var clock = Stopwatch.StartNew(); ; )
        {
            Assert.True(clock.Elapsed < TimeSpan.FromMinutes(1), "no replica acquires the lease");
            var lease = await plane.Client.CoordinationV1.ReadNamespacedLeaseAsync("primacy", ns);
            if (before is not null && lease.Spec.HolderIdentity != first)
                return (before, lease, clock.Elapsed);
            before = lease;
            await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, Cancellation);
        }
    }

    /// <summary>
    /// Restores the former leader. Returns true if it ever reports itself as the leader before it follows.
    /// </summary>
    static async Task<bool> RestoreAsync(ReplicaProcesses replicas, int first, LeaderLossTests.Loss loss)
    {
        if (loss is LeaderLossTests.Loss.Kill)
            return false;
        if (loss is LeaderLossTests.Loss.Freeze)
            replicas.All[first].Resume();
        else
            replicas.Reconnect(first);
        var isLeading = false;
        await replicas
            .All[first]
            .HoldsAsync(
                async () =>
                {
                    var state = await replicas.All[first].GetAsync("/api/v1/leadership") ?? "";
                    isLeading |= state.Contains("\"leading\"", StringComparison.Ordinal);
                    return state.Contains("\"following\"", StringComparison.Ordinal);
                },
                "the former leader follows"
            );
        return isLeading;
    }

    static void Lose(ReplicaProcesses replicas, int number, LeaderLossTests.Loss loss)
    {
        if (loss is LeaderLossTests.Loss.Kill)
            replicas.All[number].Kill();
        else if (loss is LeaderLossTests.Loss.Freeze)
            replicas.All[number].Freeze();
        else
            replicas.Cut(number);
    }

    /// <summary>Returns the number of notifications about the split-brain that each replica has sent.</summary>
    static int[] CountNotifications(ReplicaProcesses replicas) =>
        [.. replicas.All.Select(one => one.Errors.Split(Firing, StringSplitOptions.None).Length)];

    /// <summary>
    /// Returns the number of replicas that have notified since. Updates by the same replica do not count, as they do
    /// not page again.
    /// </summary>
    static int CountNotifiers(ReplicaProcesses replicas, int[] before) =>
        CountNotifications(replicas).Zip(before).Count(one => one.First > one.Second);

    /// <summary>
    /// Returns the number of alerts. Changes have the key of the first notification, and do not page again.
    /// </summary>
    static int CountPages(IEnumerable<string> received) =>
        received
            .Where(words => words.Contains("/multiple-primaries/", StringComparison.Ordinal))
            .Where(words => words.EndsWith("firing", StringComparison.Ordinal))
            .Select(words => words.Split(' ')[0])
            .Distinct()
            .Count();

    static bool IsEnd(string words) =>
        words.Contains("/multiple-primaries/", StringComparison.Ordinal)
        && words.EndsWith("resolved", StringComparison.Ordinal);
}
