using System.Globalization;
using Primacy.Bench.SplitBrain;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>Measures the memory and processor time of the guard on a healthy primary with a client.</summary>
internal sealed class CostTrial(ClusterLayout layout) : Trial($"cost-{layout}", layout.Options)
{
    public const double GoalMegabytes = 30;
    public const double GoalPercent = 1;

    const double WarmUpSeconds = 30;
    const double MeasuredSeconds = 90;

    double? _megabytes;
    double? _ownMegabytes;
    double? _percent;

    public static string Report(IEnumerable<CostTrial> trials) =>
        Table(
            ["guard of the primary", "resident MB", "of that, not mapped from files", "% of a core", "goals"],
            trials.Select(one =>
                (string[])
                    [
                        one.Name,
                        $"{one._megabytes:0.0}",
                        $"{one._ownMegabytes:0.0}",
                        $"{one._percent:0.00}",
                        one is { _megabytes: <= GoalMegabytes, _percent: <= GoalPercent } ? "met" : "missed",
                    ]
            )
        );

    public override async Task RunAsync(GuardedCluster cluster)
    {
        await cluster.StartPatientClientAsync();
        await cluster.DelayAsync(WarmUpSeconds);
        var id = (await cluster.Guards.ProcessesAsync(cluster.Primary)).Single();
        var (start, used) = (Timeline.Now, CpuClock.Read(id));
        await cluster.DelayAsync(MeasuredSeconds);
        _percent = 100 * (CpuClock.Read(id) - used).TotalSeconds / (Timeline.Now - start);
        _megabytes = ReadMegabytes(id, "VmRSS:");
        _ownMegabytes = _megabytes - ReadMegabytes(id, "RssFile:");
    }

    static double ReadMegabytes(int process, string field)
    {
        var line = File.ReadLines($"/proc/{process}/status")
            .First(one => one.StartsWith(field, StringComparison.Ordinal));
        return long.Parse(line[field.Length..^"kB".Length], CultureInfo.InvariantCulture) * 1024 / 1e6;
    }
}
