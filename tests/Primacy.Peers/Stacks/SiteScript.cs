namespace Primacy.Peers.Stacks;

/// <summary>Causes one event between two sites. The operator does what <c>docs/guides/sites.md</c> says.</summary>
internal sealed class SiteScript(StackRun run, PatroniSiteStack stack, EventResult result)
{
    /// <summary>The site with the primary before the event. The primary is last.</summary>
    readonly string[] _serving =
    [
        .. stack.MembersOf(stack.ClusterOf(result.Primary)).OrderBy(node => node == result.Primary),
    ];
    readonly string[] _following = stack.OtherSiteOf(result.Primary);

    StackHosts Hosts => run.Hosts;

    /// <summary>Ends with one primary. A site that is given up stays stopped until its rows are back.</summary>
    public async Task RunAsync()
    {
        await (
            result.Event.Kind switch
            {
                EventKind.SiteSwitch => SwitchAsync(),
                EventKind.SiteDrill => DrillAsync(),
                EventKind.SiteLoss => LoseSiteAsync(),
                EventKind.SiteReturn => ReturnAsync(),
                _ => throw new NotSupportedException($"{result.Event} has no script."),
            }
        );
        await run.Operator.SettleAsync();
    }

    /// <summary>Makes the stopped site a standby cluster.</summary>
    public async Task RestoreStoppedSiteAsync()
    {
        if (stack.Nodes.Where(node => !Hosts.IsOn(node)).ToArray() is not [_, ..] stopped)
            return;
        // Both sites have taken the same timeline number, so Patroni would see no reason for a rewind.
        await StartAsStandbysAsync(stopped, isNew: result.Event.Kind is EventKind.SiteReturn);
    }

    async Task SwitchAsync()
    {
        await StopAsync(_serving);
        await FailOverAsync();
        await StartAsStandbysAsync(_serving);
    }

    async Task DrillAsync()
    {
        result.IsIncumbent = true;
        var copy = (await PromoteAsync()).Node;
        await stack.QueryAsync(copy, $"INSERT INTO commits VALUES ('drill-{result.Start:0}')", stack.Options.Database);
        await WaitForAlertAsync(one => one.IsSplit);
        await StopAsync([.. _following.OrderBy(node => node == copy)]);
    }

    async Task LoseSiteAsync()
    {
        result.IsOrdinaryFailover = true;
        await CrashWithLagAsync();
        await FailOverAsync();
        await StartAsStandbysAsync(_serving);
    }

    async Task ReturnAsync()
    {
        await CrashWithLagAsync();
        await FailOverAsync();
        await Hosts.DelayUntilAsync(Timeline.Now + stack.Options.ReactionSeconds);
        run.Note("the first site returns");
        var returned = Timeline.Now;
        foreach (var node in _serving.Reverse())
            await stack.BootAsync(node);
        var rival = await WaitForPrimaryAsync(_serving, returned);
        await WaitForAlertAsync(one => one.IsSplit);
        await StopAsync([.. _serving.OrderBy(node => node == rival.Node)]);
    }

    /// <summary>Lets the serving site fail with commits that the other one lacks, and waits for the page.</summary>
    async Task CrashWithLagAsync()
    {
        foreach (var node in _serving)
            await Hosts.CutAsync(node, _following);
        await Hosts.DelayUntilAsync(Timeline.Now + stack.Options.TimeoutSeconds);
        await Task.WhenAll(_serving.Select(run.CrashAsync));
        foreach (var node in _serving)
            await Hosts.HealAsync(node, _following);
        await WaitForAlertAsync(_ => true);
    }

    async Task FailOverAsync()
    {
        var successor = await PromoteAsync();
        await stack.ResetRouterAsync(successor.Node);
        result.AvailableAt = Timeline.Now;
        await Hosts.UntilAsync(() => run.RoutesTo(successor.Node, successor.At), "the promoted site serves");
    }

    async Task<ServerStart> PromoteAsync()
    {
        run.Timeline.Add("OPERATOR", $"promotes {stack.ClusterOf(_following[0])}");
        await stack.PromoteSiteAsync(_following[0]);
        return await WaitForPrimaryAsync(_following, result.Start);
    }

    async Task StopAsync(string[] site)
    {
        run.Timeline.Add("OPERATOR", $"stops {stack.ClusterOf(site[0])}");
        foreach (var node in site)
            await stack.StopAsync(node);
    }

    async Task StartAsStandbysAsync(string[] site, bool isNew = false)
    {
        run.Timeline.Add("OPERATOR", $"starts {stack.ClusterOf(site[0])} as a standby cluster");
        await (isNew ? stack.RecreateSiteAsync(site) : stack.DemoteSiteAsync(site[0]));
        foreach (var node in site.Reverse())
            await stack.BootAsync(node);
        await stack.WaitForStandbysAsync((await stack.StatesAsync()).Single(one => one.Role is NodeRole.Primary).Node);
    }

    /// <summary>Without Primacy, or if the alert does not come, a person notices the fault later.</summary>
    Task<bool> WaitForAlertAsync(Func<ReceivedAlert, bool> isWanted) =>
        Hosts.WithinAsync(
            run.Primacy is null ? stack.Options.ReactionSeconds : Hosts.DeadlineSeconds,
            () =>
                Task.FromResult(
                    run.Primacy?.Alerts.Any(one => one.At > result.Start && one.IsFiring && isWanted(one)) is true
                )
        );

    async Task<ServerStart> WaitForPrimaryAsync(string[] site, double since)
    {
        await Hosts.UntilAsync(() => stack.Starts().Any(IsWanted), $"{stack.ClusterOf(site[0])} has a primary");
        return stack.Starts().First(IsWanted);

        bool IsWanted(ServerStart start) =>
            start.Kind is not StartKind.Standby && start.At > since && site.Contains(start.Node);
    }
}
