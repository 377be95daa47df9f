using Primacy.Bench.Rejoins;
using Primacy.Bench.Repairs;
using Primacy.Bench.Rescues;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Runs one installation through the year of each seed, and ends a year at its first violation.</summary>
internal static class OperationsBench
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var defaults = new Dictionary<string, string>
        {
            ["--manager"] = "patroni",
            ["--seeds"] = "1",
            ["--steps"] = "",
            ["--jobs"] = "1",
            ["--system"] = "",
            ["--package"] = "",
            ["--former"] = "",
            ["--output"] = "artifacts/operations",
        };
        if (
            RejoinBench.Parse(arguments, defaults) is not { } given
            || RescueBench.Select(given["--manager"], [PeerKind.Patroni, PeerKind.Repmgr]) is not [var manager]
            || ManagerCampaign.Seeds(given["--seeds"]) is not { } seeds
            || (given["--steps"] is "" ? [] : Year.Parse(given["--steps"])) is not { } chosen
        )
            return BenchOptions.Explain() + 1;
        var (package, former) = (given["--package"], given["--former"] is "" ? given["--package"] : given["--former"]);
        if (
            !StackHosts.AreSupported
            || !Directory.Exists(given["--system"])
            || !File.Exists(package)
            || !File.Exists(former)
        )
        {
            await Console.Error.WriteLineAsync("This needs root, iproute2, nftables, the hosts' system and a .deb.");
            return 1;
        }
        var options = new YearOptions(manager, given["--system"], package, former);
        var failures = 0;
        await Parallel.ForEachAsync(
            seeds,
            new ParallelOptions { MaxDegreeOfParallelism = RejoinBench.Number(given["--jobs"]) },
            async (seed, _) =>
            {
                var steps = chosen is [] ? Year.Draw(options, seed) : chosen;
                if (!await RunYearAsync(options, seed, steps, given["--output"]))
                    Interlocked.Increment(ref failures);
            }
        );
        Console.WriteLine($"{failures} of {seeds.Count} seeds failed. The logs are in {given["--output"]}.");
        return failures == 0 ? 0 : 1;
    }

    static async Task<bool> RunYearAsync(YearOptions options, int seed, YearStep[] steps, string output)
    {
        var (name, origin) = ($"{options.Manager}-{seed}", Timeline.Now);
        Console.WriteLine($"{name}: {string.Join(',', steps.Select(step => step.Name))}");
        await using var site = new Site(options, seed);
        var violations = site.Judge.Violations;
        try
        {
            await site.CreateAsync();
            await site.Backups.BackUpAsync();
            foreach (var step in steps.Prepend(Year.Installation).TakeWhile(_ => violations is []))
            {
                var start = Timeline.Now;
                site.Note($"STEP {step.Name} at {start:0.0}, with the primary {site.Primary}");
                await step.RunAsync(site);
                await site.Judge.CheckAsync(step, start);
                Console.WriteLine($"{name}: {step.Name} took {Timeline.Now - start:0} s; {site.Judge.LastFootprint}");
                Save();
            }
            if (violations is [])
                await site.Judge.CheckBackupAsync();
        }
        catch (Exception fault)
        {
            site.Note($"the year failed: {fault}");
            violations.Add($"unfinished: {fault.Message}");
        }
        Save();
        Console.WriteLine(
            $"{name} {(violations is [] ? "passed" : "FAILED")} after {Timeline.Now - origin:0} s, with "
                + $"{site.Shop.Receipts.Count(one => one.IsPayment)} payments; {site.Judge.Lost} commits needed a merge"
                + string.Concat(violations.Select(line => $"\n  {line}"))
        );
        return violations is [];

        void Save() =>
            new RunResult { Timeline = site.Timeline.Format(origin, []), Logs = site.Hosts.Logs() }.Save(
                Path.Combine(output, name)
            );
    }
}

/// <param name="System">The directory of the Debian system that each host gets a copy of.</param>
/// <param name="FormerPackage">The package with which the year begins, until the step "upgrade".</param>
internal sealed record YearOptions(PeerKind Manager, string System, string Package, string FormerPackage)
{
    public bool BeginsWithEarlierRelease => FormerPackage != Package;
}
