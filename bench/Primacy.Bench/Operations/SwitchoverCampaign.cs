using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// Performs planned switchovers and deployments, without a maintenance window. Each router has a site of its own, and
/// the sites run at the same time.
/// </summary>
internal static class SwitchoverCampaign
{
    const double BusyPauseSeconds = 0.2;
    const double QuietPauseSeconds = 8;

    /// <summary>The time for which the application works before and after a switchover.</summary>
    const double WorkSeconds = 5;

    /// <summary>Longer than Primacy waits for the first commit on a new primary.</summary>
    const double IdleSeconds = 80;

    /// <summary>
    /// The busy rounds precede the batch, because Primacy misses only clients that have written steadily.
    /// </summary>
    static readonly Round[] Rounds =
    [
        new("quiet", QuietPauseSeconds, SwitchOverAsync),
        new("quiet-stopped", QuietPauseSeconds, site => SwitchOverWhileClosedAsync(site, 5, 0)),
        new("busy-stopped", BusyPauseSeconds, site => SwitchOverWhileClosedAsync(site, 5, 10)),
        new("busy", BusyPauseSeconds, SwitchOverAsync),
        new("busy-restarted", BusyPauseSeconds, RestartAroundSwitchoverAsync),
        new("busy", BusyPauseSeconds, SwitchOverAsync),
        new("batch", BusyPauseSeconds, site => SwitchOverWhileClosedAsync(site, 3, IdleSeconds)),
    ];

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (system, package, routers, rounds, output) = BenchSettings.Read(
            arguments,
            settings =>
                (
                    settings.Text("--system", ""),
                    settings.Text("--package", ""),
                    settings.Choices("--routers", string.Join(',', RouterKind.All.AsEnumerable()), RouterKind.All),
                    settings.Number("--rounds", 25, least: 1),
                    settings.Text("--output", "artifacts/operations")
                )
        );
        BenchSettings.PrintLimit("no critical notification");
        var sites = Array.ConvertAll(
            routers,
            one => new YearOptions(one.Manager, system, package, package) { Routers = [one] }
        );
        sites[0].RequireMachine();
        var results = await Task.WhenAll(sites.Select(options => RunAsync(options, rounds, output)));
        return results.Contains(false) ? 1 : 0;
    }

    static async Task<bool> RunAsync(YearOptions options, int rounds, string output)
    {
        var (name, origin) = ($"switchovers-{options.Routers[0]}", Timeline.Now);
        await using var site = new Site(options, seed: 1);
        var (done, start) = (0, double.MaxValue);
        try
        {
            await site.CreateAsync();
            await site.Installation.InstallAsync();
            await site.Hosts.UntilAsync(
                async () => await site.Judge.FindFaultOfStatusAsync() is null,
                "the cluster is protected"
            );
            for (start = Timeline.Now; done < rounds; done++)
            {
                await PlayAsync(site, Rounds[done % Rounds.Length]);
                Console.Error.WriteLine(
                    $"{name}: round {done + 1}, {site.Step}; {site.Alerts.PagedSince(start).Count()} pages so far"
                );
                site.Save(Path.Combine(output, name), origin);
            }
            await site.DelayAsync(OutageJudge.UnpagedSeconds);
            await ProvePageAsync(site, start);
        }
        catch (Exception fault)
        {
            site.Note($"the campaign failed: {fault}");
            site.Alerts.Require(holds: false, $"unfinished: {fault.Message}");
        }
        site.Save(Path.Combine(output, name), origin);
        site.Systems.ReportExitOfService(Site.Watcher);
        var warnings = site.Receiver.Alerts.Where(one =>
            one is { IsFiring: true, IsCritical: false } && one.At > start
        );
        Console.WriteLine(
            $"{name} {(site.Alerts.Violations is [] ? "passed" : "FAILED")} "
                + $"with {done} switchovers in {Timeline.Now - origin:0} s"
                + string.Concat(site.Alerts.Violations.Select(line => $"\n  {line}"))
                + string.Concat(warnings.Select(one => $"\n  warning: {one.Name}"))
        );
        return site.Alerts.Violations is [];
    }

    static async Task PlayAsync(Site site, Round round)
    {
        site.Begin(round.Name);
        site.Shop.PauseSeconds = round.PauseSeconds;
        await site.DelayAsync(WorkSeconds);
        await round.RunAsync(site);
        await site.Shop.WaitForCustomersAsync();
    }

    /// <summary>Judges the rounds. Their silence counts only if Primacy then pages for a real outage.</summary>
    static async Task ProvePageAsync(Site site, double start)
    {
        site.Begin("the campaign");
        foreach (var page in site.Alerts.PagedSince(start))
            site.Alerts.Require(holds: false, $"quiet: planned work has paged with {page.Name}: {page.Text}");
        var stopped = Timeline.Now;
        await site.Routers[0].StopAsync();
        await site.Hosts.UntilAsync(() => site.Alerts.PagedSince(stopped).Any(), "the stopped router is paged");
    }

    static async Task SwitchOverAsync(Site site)
    {
        await site.Manager.SwitchOverAsync(site.DrawStandby());
        await site.WaitUntilWholeAsync();
    }

    static async Task RestartAroundSwitchoverAsync(Site site)
    {
        site.Shop.Reconnect();
        await SwitchOverAsync(site);
        site.Shop.Reconnect();
    }

    static async Task SwitchOverWhileClosedAsync(Site site, double secondsBefore, double secondsAfter)
    {
        await site.Shop.CloseAsync();
        await site.DelayAsync(secondsBefore);
        await SwitchOverAsync(site);
        await site.DelayAsync(secondsAfter);
        site.Shop.Open();
    }

    /// <param name="PauseSeconds">The time between two orders of each customer.</param>
    sealed record Round(string Name, double PauseSeconds, Func<Site, Task> RunAsync);
}
