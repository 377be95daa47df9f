using Primacy.Lab;

namespace Primacy.Peers.Stacks;

/// <summary>
/// The person on call. In both arms, they leave a cluster alone for the reaction time. Then they approve Primacy's plan
/// if it can rejoin a server or the alert asks for a choice, and else rebuild the other servers from the
/// primary that they keep.
/// </summary>
internal sealed class ScriptedOperator(StackRun run)
{
    public const string Approval = "approve the plan";

    const int RoundsMax = 4;

    ManagedStack Stack => run.Stack;

    bool IsAskedToChoose => run.Primacy?.Firing.Any(one => one is { IsSplit: true, AsksForChoice: true }) is true;

    public static string RebuildOf(string node) => $"rebuild {node}";

    /// <summary>
    /// Waits until the cluster has settled, intervenes if it does not, and throws if that does not help.
    /// </summary>
    public async Task SettleAsync()
    {
        for (var round = 0; !await WatchAsync(); round++)
        {
            if (round == RoundsMax)
                throw new LabException($"The cluster did not settle: {string.Join(", ", await Stack.StatesAsync())}.");
            try
            {
                await InterveneAsync();
            }
            catch (Exception e) when (e is LabException || StackHosts.IsConnectionError(e))
            {
                run.Timeline.Add("OPERATOR", $"failed: {e.Message}");
            }
        }
        run.Note($"settled with the primary {run.Primary}");
    }

    /// <summary>
    /// Makes a server the only primary by hand, and replaces the data of those that do not follow it.
    /// </summary>
    public async Task RebuildAsync(string primary)
    {
        await WaitForRepairAsync();
        run.CurrentEvent.TakeOver();
        var kept = await Stack.StateAsync(primary);
        if (kept.Role is not NodeRole.Primary)
            return;
        var strays = Stack.Nodes.Where(run.Hosts.IsOn).Except([primary, .. await Stack.FollowersAsync(kept)]).ToList();
        await Task.WhenAll(strays.Select(run.CrashAsync));
        if (kept.IsFenced && run.Primacy is { } primacy)
        {
            Record("lift the fence");
            await primacy.ReopenAsync(primary);
        }
        var stopped = Timeline.Now;
        if (!await run.Hosts.WithinAsync(1, () => Task.FromResult(run.RoutesTo(primary, stopped))))
        {
            Record("reset the router");
            await Stack.ResetRouterAsync(primary);
        }
        await Stack.WaitForDetachAsync(strays);
        strays.ForEach(run.Hosts.PowerOn);
        foreach (var node in strays)
        {
            Record(RebuildOf(node));
            await run.Hosts.RunAsync(node, "rm -rf data .s.PGSQL.*");
            await Stack.CloneAsync(node, primary);
        }
        if (run.Primacy is not null && Stack.Nodes.All(run.Hosts.IsOn))
            await run.Primacy.RetireAsync();
    }

    /// <summary>Waits for the reaction time, and longer while Primacy takes a step.</summary>
    async Task<bool> WatchAsync()
    {
        var start = Timeline.Now;
        return await run.Hosts.WithinAsync(Stack.Options.ReactionSeconds, () => IsSettledAsync(start))
            || ((await WaitForVetoTimeAsync() || await WaitForRepairAsync()) && await WatchAsync());
    }

    /// <summary>Lets an announced rejoin come while clients are served. Returns false if there is none.</summary>
    async Task<bool> WaitForVetoTimeAsync()
    {
        if (!Stack.Options.HasDefaultTimes || !await IsHarmlessToWaitAsync())
            return false;
        await run.Hosts.UntilAsync(async () => !await IsHarmlessToWaitAsync(), "the veto time ends");
        return true;

        async Task<bool> IsHarmlessToWaitAsync() =>
            run.Primacy is { } primacy
            && Stack.Nodes.Any(node => run.RoutesTo(node, Timeline.Now - 2))
            && await primacy.OffersVetoAsync()
            && await primacy.FencedAsync() is not [];
    }

    /// <summary>Returns false at once if Primacy is not taking a step.</summary>
    async Task<bool> WaitForRepairAsync()
    {
        if (run.Primacy is not { } primacy || !await primacy.IsRepairingAsync())
            return false;
        await run.Hosts.UntilAsync(async () => !await primacy.IsRepairingAsync(), "the repair ends");
        return true;
    }

    /// <summary>
    /// Checks for one writable primary that the router uses, and that all other running hosts follow.
    /// </summary>
    async Task<bool> IsSettledAsync(double start)
    {
        var since = Math.Max(start, Timeline.Now - 1);
        if (Stack.Nodes.FirstOrDefault(node => run.RoutesTo(node, since)) is not { } routed)
            return false;
        var state = await Stack.StateAsync(routed);
        if (state is not { Role: NodeRole.Primary, IsFenced: false })
            return false;
        var others = Stack.Nodes.Count(run.Hosts.IsOn) - 1;
        if ((await Stack.FollowersAsync(state)).Count < others)
            return false;
        run.Primary = routed;
        return true;
    }

    async Task InterveneAsync()
    {
        run.CurrentEvent.TakeOver();
        var servers = await Stack.StatesAsync();
        run.Timeline.Add("OPERATOR", $"sees {string.Join(", ", servers)}");
        var primaries = servers.Where(server => server.Role is NodeRole.Primary).Select(one => one.Node).ToList();
        if (primaries is [])
        {
            Record("restore a primary");
            await Stack.RestorePrimaryAsync(servers);
            return;
        }
        await RetireLostCopiesAsync();
        var kept = await Stack.LeaderAsync() ?? Choose(primaries);
        if (
            primaries.Count > 1
            && (Stack.Options.Rejoin is RejoinSetup.Working || IsAskedToChoose)
            && !run.CurrentEvent.OperatorActions.Contains(Approval)
            && run.Primacy is { } primacy
            && await primacy.TryApproveAsync(kept)
        )
        {
            Record(Approval);
            run.CurrentEvent.Choice = (kept, Timeline.Now);
        }
        else
        {
            await RebuildAsync(kept);
            // Patroni clones in the background, and the next round would discard a copy that is under way.
            if (Stack is PatroniStack)
                await run.Hosts.WithinAsync(
                    2 * Stack.Options.ReactionSeconds,
                    async () => (await Stack.StatesAsync()).All(one => one.Role is not NodeRole.Down)
                );
        }
    }

    /// <summary>
    /// The last step of the runbook for an outdated primary: a better copy that is gone leaves the configuration.
    /// </summary>
    async Task RetireLostCopiesAsync()
    {
        if (run.Primacy is not { } primacy || !primacy.Firing.Any(one => one.Name is "OutdatedPrimary"))
            return;
        if (Stack.Nodes.Where(node => !run.Hosts.IsOn(node)).ToArray() is not [_, ..] gone)
            return;
        Record($"remove {string.Join(", ", gone)} from the configuration");
        await primacy.RetireAsync(gone);
    }

    /// <summary>Keeps the primary that the router uses, and else the one that was promoted.</summary>
    string Choose(List<string> primaries) =>
        primaries.OrderBy(node => (run.RoutesTo(node, Timeline.Now - 2), node != run.CurrentEvent.Primary)).Last();

    void Record(string action)
    {
        run.CurrentEvent.OperatorActions.Add(action);
        run.Timeline.Add("OPERATOR", action);
    }
}
