using System.Collections.Immutable;
using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests which replicas are considered live and in which order they notify during an outage.</summary>
public sealed class ReplicaRegistryTests
{
    static readonly TimeSpan Duration = Seconds(15);

    [Fact]
    public void Replicas_without_heartbeats_are_removed()
    {
        var registry = ReplicaRegistry.Empty.Update(Heartbeats(("a", 4), ("b", 7)), Seconds(0));

        Assert.False(registry.IsHeartbeatDue("a", Duration, Seconds(14.9)));
        Assert.True(registry.IsHeartbeatDue("a", Duration, Seconds(15)));
        Assert.True(registry.IsHeartbeatDue("c", Duration, Seconds(0)));
        Assert.Equal(Heartbeats(("a", 5), ("b", 7)), registry.CountHeartbeat("a", Duration, Seconds(44.9)));
        Assert.Equal(Heartbeats(("a", 5)), registry.CountHeartbeat("a", Duration, Seconds(45)));
        Assert.Equal(Heartbeats(("a", 4), ("b", 7), ("c", 1)), registry.CountHeartbeat("c", Duration, Seconds(1)));
    }

    [Fact]
    public void The_holder_ranks_first_and_the_others_by_name()
    {
        var registry = ReplicaRegistry.Empty.Update(Heartbeats(("a", 1), ("b", 1), ("c", 1)), Seconds(0));

        Assert.Equal([1, 0, 2], Names.Select(name => registry.Rank(name, "b", Duration, Seconds(0))));
        Assert.Equal([1, 2, 3], Names.Select(name => registry.Rank(name, "", Duration, Seconds(0))));
    }

    [Fact]
    public void Replicas_without_heartbeats_for_three_leases_are_not_ranked()
    {
        var registry = ReplicaRegistry
            .Empty.Update(Heartbeats(("a", 1), ("b", 1), ("c", 1)), Seconds(0))
            .Update(Heartbeats(("a", 1), ("b", 2), ("c", 2)), Seconds(30));

        Assert.Equal(2, registry.Rank("c", "b", Duration, Seconds(44.9)));
        Assert.Equal(1, registry.Rank("c", "b", Duration, Seconds(45)));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("{")]
    [InlineData("[1]")]
    [InlineData("null")]
    public void Invalid_heartbeats_are_ignored(string? text) => Assert.Empty(ReplicaRegistryJson.Read(text));

    [Fact]
    public void Heartbeats_survive_serialization() =>
        Assert.Equal(
            Heartbeats(("a", 1), ("b", 2)),
            ReplicaRegistryJson.Read(ReplicaRegistryJson.Write(Heartbeats(("b", 2), ("a", 1))))
        );

    static readonly string[] Names = ["a", "b", "c"];

    static ImmutableSortedDictionary<string, long> Heartbeats(params (string Name, long Count)[] heartbeats) =>
        ReplicaRegistry.Empty.Heartbeats.AddRange(heartbeats.Select(one => KeyValuePair.Create(one.Name, one.Count)));

    static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);
}
