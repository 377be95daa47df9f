using System.Globalization;
using BenchmarkDotNet.Running;
using Primacy.Bench;
using Primacy.Bench.Commands;
using Primacy.Bench.KubernetesStory;
using Primacy.Bench.Merges;
using Primacy.Bench.Operations;
using Primacy.Bench.Partitions;
using Primacy.Bench.ProbeCost;
using Primacy.Bench.Rejoins;
using Primacy.Bench.Repairs;
using Primacy.Bench.Rescues;
using Primacy.Bench.Rollout;
using Primacy.Bench.Scale;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;
using Primacy.Bench.Switchovers;
using Primacy.Bench.WallCost;
using Primacy.Bench.WalReading;

try
{
    return args switch
    {
        ["split-brain", .. var rest] => await SplitBrainBench.RunAsync(
            BenchSettings.Read(rest, SplitBrainOptions.Read)
        ),
        ["probe", "address", .. var rest] => await AddressBench.RunAsync(rest),
        ["probe", .. var rest] => await ProbeBench.RunAsync(BenchSettings.Read(rest, ProbeOptions.Read)),
        ["scale", .. var rest] => await ScaleBench.RunAsync(BenchSettings.Read(rest, ScaleOptions.Read)),
        ["commands", .. var rest] => await CommandsBench.RunAsync(rest),
        ["scrape", .. var rest] => await ScrapeBench.RunAsync(BenchSettings.Read(rest, ScrapeOptions.Read)),
        ["switchovers", .. var rest] => await SwitchoverBench.RunAsync(
            BenchSettings.Read(rest, SwitchoverOptions.Read)
        ),
        ["kubernetes-story", .. var rest] => await StoryBench.RunAsync(rest),
        ["merge", "large", .. var rest] => await LargeTrial.RunAsync(rest),
        ["merge", "wait", .. var rest] => await WaitBench.RunAsync(rest),
        ["merge", .. var rest] => await new MergeBench(
            BenchSettings.Read(rest, settings => new MergeOptions(settings))
        ).RunAsync(),
        ["wal", .. var rest] => await WalBench.RunAsync(rest),
        ["repair", "returned", .. var rest] => await ReturnedPrimaryBench.RunAsync(rest),
        ["repair", "managers", .. var rest] => await ManagerCampaign.RunAsync(rest),
        ["repair", .. var rest] => await RepairCampaign.RunAsync(rest),
        ["rejoin", "guard", .. var rest] => await GuardCampaign.RunAsync(rest),
        ["rejoin", .. var rest] => await RejoinBench.RunAsync(rest),
        ["rescue", "busy", .. var rest] => await BusyBench.RunAsync(rest),
        ["rescue", "distant", .. var rest] => await DistantStandbyRound.RunAllAsync(rest) ? 0 : 1,
        ["rescue", .. var rest] => await RescueBench.RunAsync(rest),
        ["operations", "switchovers", .. var rest] => await SwitchoverCampaign.RunAsync(rest),
        ["operations", .. var rest] => await OperationsBench.RunAsync(rest),
        ["partitions", .. var rest] => await PartitionBench.RunAsync(rest),
        ["rollout", .. var rest] => await RolloutBench.RunAsync(rest),
        ["wall", .. var rest] => await WallBench.RunAsync(BenchSettings.Read(rest, WallOptions.Read)),
        ["wall-onlookers", var address, var count] => await WallOnlookers.RunAsync(
            address,
            int.Parse(count, CultureInfo.InvariantCulture)
        ),
        ["parts", .. var rest] => BenchmarkSwitcher.FromAssembly(typeof(BenchSettings).Assembly).Run(rest) is null
            ? 1
            : 0,
        _ => throw new BenchUsageException("Run one of the scripts in bench/, which CONTRIBUTING.md lists."),
    };
}
catch (BenchUsageException invalid)
{
    await Console.Error.WriteLineAsync(invalid.Message);
    return 2;
}
