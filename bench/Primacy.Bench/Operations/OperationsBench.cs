using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// Runs one installation through the year of each seed, and ends a year at its first violation that is not about
/// alerts.
/// </summary>
internal static class OperationsBench
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var (options, seeds, names, jobs, output) = BenchSettings.Read(
            arguments,
            settings =>
                (
                    YearOptions.Read(settings),
                    settings.Numbers("--seeds", "1"),
                    settings.Text("--steps", ""),
                    settings.Number("--jobs", 1, least: 1),
                    settings.Text("--output", "artifacts/operations")
                )
        );
        var chosen = names is ""
            ? []
            : Year.Parse(names, options.Manager)
                ?? throw new BenchUsageException($"'{names}' has a step that is unknown under this manager.");
        BenchSettings.PrintLimit($"the status is right within {YearJudge.StatusSeconds} s of each step");
        BenchSettings.PrintLimit($"a power cut is paged within {AlertJudge.PageSeconds} s");
        BenchSettings.PrintLimit(
            $"each outage of over {OutageJudge.SilenceSeconds} s has an alert, and no alert invents one"
        );
        BenchSettings.PrintLimit(
            $"each outage of over {OutageJudge.UnpagedSeconds} s has a page within that time, which lasts while writes fail"
        );
        BenchSettings.PrintLimit("no false statement about the clients in any page");
        BenchSettings.PrintLimit($"one event has at most {AlertJudge.PagesMax} critical notifications");
        BenchSettings.PrintLimit($"a post-mortem's outage is right within {OutageJudge.ToleranceSeconds} s");
        BenchSettings.PrintLimit(Footprint.Limit);
        if (options.BeginsWithEarlierRelease)
            BenchSettings.PrintDeviation($"{Installation.FormerCatchUpTimeout} for the earlier release's catch-up");
        options.RequireMachine();
        var failures = 0;
        await Parallel.ForEachAsync(
            seeds,
            new ParallelOptions { MaxDegreeOfParallelism = jobs },
            async (seed, _) =>
            {
                var steps = chosen is [] ? Year.Draw(options, seed) : chosen;
                if (!await RunYearAsync(options, seed, steps, output))
                    Interlocked.Increment(ref failures);
            }
        );
        Console.WriteLine($"{failures} of {seeds.Length} seeds failed. The logs are in {output}.");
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
            site.Shop.AdmitVisitors();
            await site.Backups.BackUpAsync();
            foreach (var step in steps.Prepend(Year.Installation).TakeWhile(_ => violations is []))
            {
                var start = Timeline.Now;
                site.Begin(step.Name);
                await step.RunAsync(site);
                await site.Judge.CheckAsync(step, start);
                Console.WriteLine(
                    $"{name}: {step.Name} took {Timeline.Now - start:0} s, with {site.Alerts.PagedSince(start).Count()} pages; {site.Judge.LastFootprint}"
                );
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
        site.Systems.ReportExitOfService(Site.Watcher);
        violations.AddRange(site.Alerts.Violations);
        Console.WriteLine(
            $"{name}: from the first failed write to the page, with a goal of {AlertJudge.PageSeconds} s: "
                + string.Join(", ", site.Outages.Delays.Select(one => $"{one.Step} {one.Seconds:0.0} s"))
        );
        Console.WriteLine(
            $"{name} {(violations is [] ? "passed" : "FAILED")} after {Timeline.Now - origin:0} s, with "
                + $"{site.Shop.Receipts.Count(one => one.IsPayment)} payments; {site.Judge.Lost} commits needed a merge"
                + string.Concat(violations.Select(line => $"\n  {line}"))
        );
        return violations is [];

        void Save() => site.Save(Path.Combine(output, name), origin);
    }
}

/// <param name="System">The directory of the Debian system that each host gets a copy of.</param>
/// <param name="FormerPackage">The package with which the year begins, until the step "upgrade".</param>
internal sealed record YearOptions(PeerKind Manager, string System, string Package, string FormerPackage)
{
    public IReadOnlyList<RouterKind> Routers { get; init; } =
        Array.FindAll(RouterKind.All, one => one.Manager == Manager);

    public bool BeginsWithEarlierRelease => FormerPackage != Package;

    /// <exception cref="BenchUsageException">This machine or the options lack something.</exception>
    public void RequireMachine()
    {
        if (
            !StackHosts.AreSupported
            || !Directory.Exists(System)
            || !File.Exists(Package)
            || !File.Exists(FormerPackage)
        )
            throw new BenchUsageException("This needs root, iproute2, nftables, the hosts' system and a .deb.");
    }

    public static YearOptions Read(BenchSettings settings)
    {
        var manager = settings.Choice("--manager", "patroni", [PeerKind.Patroni, PeerKind.Repmgr]);
        var package = settings.Text("--package", "");
        return new(manager, settings.Text("--system", ""), package, settings.Text("--former", package));
    }
}
