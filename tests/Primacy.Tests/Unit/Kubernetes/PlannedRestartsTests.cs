using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>The phases that CloudNativePG 1.30 was seen to report, here one in each minute.</summary>
public sealed class PlannedRestartsTests
{
    const string Healthy = "Cluster in healthy state";
    const string Switchover = "Switchover in progress";
    const string Waiting = "Waiting for the instances to become active";

    [Theory]
    [InlineData(5, Switchover, Switchover)]
    [InlineData(1, Switchover, Healthy, Waiting, Healthy)]
    [InlineData(5, "Upgrading cluster", Waiting)]
    [InlineData(5, "Upgrading Postgres major version", Waiting)]
    [InlineData(7, "Upgrading cluster", Waiting, "Primary instance is being restarted without a switchover")]
    [InlineData(null, Switchover, "Failing over", Healthy)]
    [InlineData(null, Healthy, Waiting)]
    public void Restarts_EndWhenTheClusterIsHealthy_OrAfterFiveMinutes(int? minute, params string[] phases)
    {
        var (start, restarts) = (DateTimeOffset.UnixEpoch, default(PlannedRestarts));

        foreach (var (index, phase) in phases.Index())
            restarts = restarts.After(phase, start.AddMinutes(index));

        Assert.Equal(minute, (restarts.Until - start)?.Minutes);
    }

    [Theory]
    [InlineData("orders-1", Healthy)]
    [InlineData("orders-2", Waiting)]
    public void Phase_IsOnlyHealthyWhenTheTargetIsThePrimary(string target, string expected)
    {
        var cluster = new CnpgCluster(new() { Namespace = "shop", Name = "orders" }, ObjectKind.CnpgCluster)
        {
            Phase = Healthy,
            CurrentPrimary = "orders-1",
            TargetPrimary = target,
        };

        Assert.Equal(expected, PlannedRestarts.PhaseOf(cluster));
    }
}
