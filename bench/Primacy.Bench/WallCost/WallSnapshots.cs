using Primacy.Lab;
using Primacy.Monitoring;

namespace Primacy.Bench.WallCost;

/// <summary>Snapshots of a real cluster before and after a split.</summary>
internal sealed record WallSnapshots(ClusterSnapshot Healthy, ClusterSnapshot Split)
{
    public static async Task<WallSnapshots> TakeAsync(IProgress<string> progress)
    {
        await using var lab = await LabCluster.StartAsync(new LabOptions { Name = "bench-wall" }, progress);
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances = [.. lab.Instances.Select(instance => LabInstanceOptions.For(lab, instance))],
        };
        var healthy = await new SingleCheck().RunAsync(cluster, TimeProvider.System, CancellationToken.None);
        await lab.PromoteAsync(2);
        var split = await new SingleCheck().RunAsync(cluster, TimeProvider.System, CancellationToken.None);
        return new WallSnapshots(healthy, split);
    }
}
