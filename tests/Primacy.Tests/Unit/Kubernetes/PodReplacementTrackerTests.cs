using Primacy.Incidents;
using Primacy.Kubernetes.Discovery;
using Xunit;

namespace Primacy.Tests.Kubernetes;

public sealed class PodReplacementTrackerTests
{
    static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch;
    static readonly ExpectedCluster Cluster = new(new("zalando", "shop", "orders"), [new("orders-0", 5432)], true);

    readonly PodReplacementTracker _tracker = new();

    [Fact]
    public void Update_NewPodOfAMember_IsNotedOnce()
    {
        Assert.Empty(Update(minute: 1, createdAt: Start));
        Assert.Empty(Update(minute: 2, createdAt: null));

        Assert.Equal(Start.AddMinutes(3), Assert.Single(Update(minute: 3, createdAt: Start.AddMinutes(2))).At);
        Assert.Equal(Start.AddMinutes(3), Assert.Single(Update(minute: 4, createdAt: Start.AddMinutes(2))).At);
    }

    EquatableArray<MemberReplacement> Update(int minute, DateTimeOffset? createdAt)
    {
        var found = new DiscoveredCluster(Cluster.Key)
        {
            Instances = [new("orders-0", 5432) { CreatedAt = createdAt }],
        };
        _tracker.Update([Cluster], new([found], [], []), Start.AddMinutes(minute));
        return _tracker.Of(Cluster);
    }
}
