using Primacy.Kubernetes.Discovery;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests which instances stay expected after Kubernetes no longer shows them.</summary>
public sealed class ExpectedMembershipTests
{
    static readonly ClusterKey Key = new("patroni", "shop", "demo");
    static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    static readonly TimeSpan Forget = TimeSpan.FromHours(1);

    [Fact]
    public void A_missing_pod_stays_expected_until_it_is_forgotten()
    {
        var known = After([], Start, Bare("a=10.0.0.1", "b=10.0.0.2"));

        var soon = After(known, Start.AddMinutes(1), Bare("a=10.0.0.1"));
        var later = After(soon, Start.AddMinutes(60), Bare("a=10.0.0.1"));
        var atLast = After(later, Start.AddMinutes(61), Bare("a=10.0.0.1"));

        Assert.Equal(["a=10.0.0.1", "b=10.0.0.2"], Words(soon));
        Assert.Equal(["a=10.0.0.1", "b=10.0.0.2"], Words(later));
        Assert.Equal(["a=10.0.0.1"], Words(atLast));
    }

    [Fact]
    public void A_pod_that_returns_gets_its_new_address()
    {
        var known = After([], Start, Bare("a=10.0.0.1", "b=10.0.0.2"));

        var gone = After(known, Start.AddMinutes(1), Bare("a=10.0.0.1"));
        var back = After(gone, Start.AddMinutes(2), Bare("a=10.0.0.1", "b=10.0.0.9"));

        Assert.Equal(["a=10.0.0.1", "b=10.0.0.9"], Words(back));
        Assert.All(back[0].Instances, instance => Assert.Null(instance.GoneSince));
    }

    [Fact]
    public void A_recreated_pod_keeps_its_old_address_until_it_has_a_new_one()
    {
        var known = After([], Start, Set(2, "demo-0=10.0.0.1", "demo-1=10.0.0.2"));

        var pending = After(known, Start.AddHours(5), Set(2, "demo-0=10.0.0.1", "demo-1="));

        Assert.Equal(["demo-0=10.0.0.1", "demo-1=10.0.0.2"], Words(pending));
    }

    [Fact]
    public void An_address_that_another_pod_uses_is_cleared()
    {
        var known = After([], Start, Bare("a=10.0.0.1", "b=10.0.0.2"));

        var next = After(known, Start.AddMinutes(1), Bare("a=10.0.0.2"));

        Assert.Equal(["a=10.0.0.2", "b="], Words(next));
    }

    [Fact]
    public void Scaling_down_removes_a_member_at_once()
    {
        var known = After([], Start, Set(3, "demo-0=10.0.0.1", "demo-1=10.0.0.2", "demo-2=10.0.0.3"));

        var stopping = After(known, Start, Set(2, "demo-0=10.0.0.1", "demo-1=10.0.0.2", "demo-2=10.0.0.3"));
        var stopped = After(stopping, Start, Set(2, "demo-0=10.0.0.1", "demo-1=10.0.0.2"));

        Assert.Equal(3, stopping[0].Instances.Count);
        Assert.Equal(["demo-0=10.0.0.1", "demo-1=10.0.0.2"], Words(stopped));
    }

    /// <summary>CloudNativePG has no StatefulSet, and PGO deletes that of the member.</summary>
    [Theory]
    [InlineData(null)]
    [InlineData("deleted")]
    public void Pod_OfAnOperator_IsRemovedOnlyIfItWasOneTooMany(string? set)
    {
        var known = After([], Start, Declared(2, "a=10.0.0.1", "b=10.0.0.2"));

        var scaled = After(known, Start, Declared(1, "a=10.0.0.1"));
        var forced = After(known, Start, Declared(2, "a=10.0.0.1"));
        var replaced = After(forced, Start, Declared(2, "a=10.0.0.1", "c=10.0.0.3"));

        Assert.Equal(["a=10.0.0.1"], Words(scaled));
        Assert.Equal(["a=10.0.0.1", "b=10.0.0.2", "c=10.0.0.3"], Words(replaced));

        DiscoveryResult Declared(int count, params string[] pods) =>
            Shown(new(Key) { Instances = Instances(pods, set), DeclaredCount = count });
    }

    [Fact]
    public void Cluster_ScaledToZeroOrLeavingOnlyPatronisKeys_IsRemoved()
    {
        const string Labels = "application=patroni,cluster-name=demo";
        var known = After([], Start, Set(1, "demo-0=10.0.0.1"));

        Assert.Empty(After(known, Start, ManifestDiscovery.In([Manifest.StatefulSet("demo", Labels, 0, "demo")])));
        Assert.Empty(After(known, Start, ManifestDiscovery.In([Manifest.Endpoints("demo-config", Labels, "")])));
        Assert.Single(After(known, Start, ManifestDiscovery.In([Manifest.Service("demo", Labels, "")])));
    }

    [Fact]
    public void A_cluster_deleted_with_its_StatefulSet_is_removed()
    {
        var known = After([], Start, Set(2, "demo-0=10.0.0.1", "demo-1=10.0.0.2"));

        Assert.Empty(After(known, Start.AddSeconds(1), DiscoveryResult.Empty));
    }

    [Fact]
    public void A_cluster_with_a_remaining_Service_stays_expected()
    {
        var known = After([], Start, Set(2, "demo-0=10.0.0.1", "demo-1=10.0.0.2"));

        var left = After(known, Start.AddSeconds(1), DiscoveryResult.Empty with { RemainingClusters = [Key] });

        Assert.Equal(["demo-0=10.0.0.1", "demo-1=10.0.0.2"], Words(left));
    }

    [Fact]
    public void Missing_bare_pods_stay_expected_until_they_are_forgotten()
    {
        var known = After([], Start, Bare("a=10.0.0.1"));

        var gone = After(known, Start.AddSeconds(1), DiscoveryResult.Empty);

        Assert.Equal(["a=10.0.0.1"], Words(gone));
        Assert.Empty(After(gone, Start.AddHours(2), DiscoveryResult.Empty));
    }

    [Fact]
    public void Members_stay_expected_if_permission_to_read_them_is_lost()
    {
        var known = After([], Start, Set(2, "demo-0=10.0.0.1", "demo-1=10.0.0.2"));

        var blind = After(known, Start.AddDays(3), DiscoveryResult.Empty with { UnreadablePresets = ["patroni"] });

        Assert.Equal(known, blind);
    }

    [Fact]
    public void A_clock_set_back_restarts_the_retention_time()
    {
        var known = After([], Start, Bare("a=10.0.0.1", "b=10.0.0.2"));
        var gone = After(known, Start, Bare("a=10.0.0.1"));

        var back = After(gone, Start.AddDays(-1), Bare("a=10.0.0.1"));

        Assert.Equal(Start.AddDays(-1), back[0].Instances[1].GoneSince);
    }

    static EquatableArray<ExpectedCluster> After(
        EquatableArray<ExpectedCluster> known,
        DateTimeOffset now,
        DiscoveryResult found
    ) => ExpectedMembership.Reconcile(known, found, now, Forget);

    static IEnumerable<string> Words(EquatableArray<ExpectedCluster> known) =>
        Assert.Single(known).Instances.Select(instance => $"{instance.Name}={instance.Address}");

    static DiscoveryResult Bare(params string[] pods) =>
        Shown(new DiscoveredCluster(Key) { Instances = Instances(pods, null) });

    static DiscoveryResult Set(int replicas, params string[] pods) =>
        Shown(
            new DiscoveredCluster(Key)
            {
                Instances = Instances(pods, "demo"),
                StatefulSets = [new DiscoveredCluster.StatefulSetRange("demo", 0, replicas)],
                IsDeclared = true,
            }
        );

    static DiscoveryResult Shown(DiscoveredCluster cluster) => new([cluster], [cluster.Key], []);

    static EquatableArray<DiscoveredInstance> Instances(string[] pods, string? set) =>
        [
            .. pods.Select(pod => pod.Split('='))
                .Select(pod => new DiscoveredInstance(pod[0], 5432)
                {
                    Address = pod[1].Length > 0 ? pod[1] : null,
                    StatefulSet = set,
                }),
        ];
}
