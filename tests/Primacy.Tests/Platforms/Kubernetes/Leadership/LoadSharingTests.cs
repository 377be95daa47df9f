using System.Globalization;
using System.Runtime.InteropServices;
using Primacy.Kubernetes.Leadership;
using Primacy.Tests.Hosting;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests three watchers that share real clusters through a real API server.</summary>
[Collection(nameof(Alone))]
public sealed class LoadSharingTests(ControlPlaneFixture kube, ServiceLab fixture) : IClassFixture<ServiceLab>
{
    const string Leadership = "duration: 5s, replicasPerCluster: 1";

    static readonly ClusterAssignment AmongThree = new(["primacy-0", "primacy-1", "primacy-2"], 1);

    /// <summary>For each of the three replicas, the name of a cluster that is assigned to it.</summary>
    static readonly string[] Clusters =
    [
        .. AmongThree.Replicas.Select(replica =>
            Enumerable
                .Range(0, 100)
                .Select(number => $"orders-{number}")
                .First(name => AmongThree.IsAssigned(replica, name))
        ),
    ];

    [Fact]
    [Trait("Category", "Long")]
    public async Task Added_replicas_take_over_probes_and_the_clusters_of_a_lost_one_stay_watched()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var one = await ProbeLab.StartAsync();
        await using var other = await ProbeLab.StartAsync();
        var labs = new[] { one.Lab, other.Lab, fixture.Lab };
        var clusters = Clusters.Zip(labs.Select(lab => $"{lab.Conninfo()} password={lab.Password}")).ToArray();
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = new ReplicaProcesses(plane, ns, fixture, receiver);
        var first = replicas.Add(Leadership, clusters);
        await HasShareAsync(first, 3);

        var second = replicas.Add(Leadership, clusters);
        var third = replicas.Add(Leadership, clusters);
        await Task.WhenAll(replicas.All.Select(replica => HasShareAsync(replica, 1)));
        await Task.WhenAll(replicas.All.Select(ProbesOwnClusterMoreOftenAsync));

        third.Kill();
        await fixture.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => LeaderLossTests.Keys(receiver, "firing").Length > 0, "the split is notified");
        await fixture.Lab.RejoinAsync(2, 1, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => LeaderLossTests.Keys(receiver, "resolved").Length > 0, "its end is notified");

        second.Signal(PosixSignal.SIGTERM);
        await HasShareAsync(first, 3);
        Assert.Single(LeaderLossTests.Keys(receiver, "firing"));
    }

    static Task HasShareAsync(WatchProcess replica, int count) =>
        replica.HoldsAsync(
            async () => Read(await replica.GetAsync("/metrics"), "primacy_assigned_clusters") == count,
            $"{count} clusters are assigned to it"
        );

    /// <summary>Compares numbers of checks, so that the speed of the machine does not matter.</summary>
    static Task ProbesOwnClusterMoreOftenAsync(WatchProcess replica, int number)
    {
        var history = new List<double[]>();
        return replica.HoldsAsync(
            async () =>
            {
                await Task.Delay(TimeSpan.FromMilliseconds(250), TimeProvider.System);
                var page = await replica.GetAsync("/metrics");
                double[] now = [.. Clusters.Select(name => Read(page, $"primacy_cycles_total{{cluster=\"{name}\"}}"))];
                history.Add(now);
                return history.Exists(before =>
                    now.Index()
                        .All(one =>
                            one.Index == number
                                ? one.Item - before[one.Index] >= 8
                                : one.Item - before[one.Index] is 1 or 2
                        )
                );
            },
            "it checks the other clusters once or twice during eight checks of its own"
        );
    }

    static double Read(string? page, string series) =>
        page?.Split('\n').FirstOrDefault(line => line.StartsWith($"{series} ", StringComparison.Ordinal)) is { } found
            ? double.Parse(found.AsSpan(series.Length), CultureInfo.InvariantCulture)
            : double.NaN;
}
