using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Manual switchovers, carried out as a careful operator would do it.</summary>
public sealed class ManualSwitchoverTests
{
    [Fact]
    public async Task Switchover_SendsNoNotification()
    {
        await using var cluster = await ManualCluster.StartAsync(TestContext.Current.CancellationToken);

        await PlannedSwitchovers.AssertNoNotificationAsync(cluster);
    }
}
