using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Repair;

public sealed class TwoServicesTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Services_ThatRepairOneClusterWithoutALease_NameEachOther()
    {
        var finding = $"Another service of Primacy, on {Environment.MachineName}";
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var first = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await first.RestartAsync();
        await first.HealthyAsync();
        Assert.DoesNotContain(finding, await first.GetAsync("/api/v1/clusters/orders"), StringComparison.Ordinal);

        await using var second = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");

        await second.PageShowsAsync("/api/v1/clusters/orders", finding);
        await first.PageShowsAsync("/api/v1/clusters/orders", finding);
    }
}
