using System.Globalization;
using BenchmarkDotNet.Running;
using Primacy.Bench;
using Primacy.Bench.KubernetesStory;
using Primacy.Bench.Merges;
using Primacy.Bench.Operations;
using Primacy.Bench.ProbeCost;
using Primacy.Bench.Rejoins;
using Primacy.Bench.Repairs;
using Primacy.Bench.Rescues;
using Primacy.Bench.Scale;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;
using Primacy.Bench.Switchovers;
using Primacy.Bench.WallCost;
using Primacy.Bench.WalReading;

return args switch
{
    ["split-brain", .. var rest] => await SplitBrainBench.RunAsync(BenchOptions.Parse(rest)),
    ["probe", .. var rest] => await ProbeBench.RunAsync(ProbeOptions.Parse(rest)),
    ["scale", .. var rest] => await ScaleBench.RunAsync(ScaleOptions.Parse(rest)),
    ["scrape", .. var rest] => await ScrapeBench.RunAsync(ScrapeOptions.Parse(rest)),
    ["switchovers", .. var rest] => await SwitchoverBench.RunAsync(SwitchoverOptions.Parse(rest)),
    ["kubernetes-story", .. var rest] => await StoryBench.RunAsync(rest),
    ["merge", "wait", .. var rest] => await WaitBench.RunAsync(rest),
    ["merge", .. var rest] => await MergeBench.RunAsync(rest),
    ["wal", .. var rest] => await WalBench.RunAsync(rest),
    ["repair", "managers", .. var rest] => await ManagerCampaign.RunAsync(rest),
    ["repair", .. var rest] => await RepairCampaign.RunAsync(rest),
    ["rejoin", "guard", .. var rest] => await GuardCampaign.RunAsync(rest),
    ["rejoin", .. var rest] => await RejoinBench.RunAsync(rest),
    ["rescue", .. var rest] => await RescueBench.RunAsync(rest),
    ["operations", .. var rest] => await OperationsBench.RunAsync(rest),
    ["wall", .. var rest] => await WallBench.RunAsync(WallOptions.Parse(rest)),
    ["wall-onlookers", var address, var count] => await WallOnlookers.RunAsync(
        address,
        int.Parse(count, CultureInfo.InvariantCulture)
    ),
    ["parts", .. var rest] => BenchmarkSwitcher.FromAssembly(typeof(BenchOptions).Assembly).Run(rest) is null ? 1 : 0,
    _ => BenchOptions.Explain(),
};
