namespace Primacy.Peers.Stacks;

/// <summary>The scripts of the scenarios with Patroni.</summary>
internal static class PatroniFaults
{
    /// <summary>Kills Patroni on the leader, and starts it again one reaction time after the promotion.</summary>
    public static async Task KillAsync(StackRun run)
    {
        await ReturnLaterAsync(run, await PassOverAsync(run, HostSignal.Kill));
        await run.SettleAsync();
    }

    /// <summary>The same while db3 is shut down, so that no standby follows the successor.</summary>
    public static async Task KillWithoutThirdAsync(StackRun run)
    {
        run.Note("db3 is shut down");
        await run.Hosts.SignalAsync("db3", HostSignal.Terminate, "patroni");
        await run.Hosts.UntilAsync(async () => (await run.Stack.StatesAsync())[2].Role is NodeRole.Down, "db3 is down");
        await run.Hosts.PowerOffAsync("db3");
        await ReturnLaterAsync(run, await PassOverAsync(run, HostSignal.Kill));
        await run.Stack.BootAsync("db3");
        await run.SettleAsync();
    }

    /// <summary>Freezes Patroni on the leader and wakes it. A switchover then shows that db1 accepts writes.</summary>
    public static async Task FreezeAsync(StackRun run)
    {
        var promotion = await PassOverAsync(run, HostSignal.Stop);
        await run.Hosts.DelayUntilAsync(promotion.At + run.Stack.Options.ReactionSeconds);
        run.Note("Patroni on db1 is woken");
        run.EligibleAt = Timeline.Now;
        await run.Hosts.SignalAsync("db1", HostSignal.Continue);
        await run.SettleAsync();
        run.SurvivorOfSplit = run.Survivor;
        if (run.Survivor != "db1")
            await SwitchOverAsync(run, "db1");
    }

    /// <summary>Ten switchovers; then the leader is cut from etcd, and demotes itself.</summary>
    public static async Task RoutineAsync(StackRun run)
    {
        await run.SettleAsync();
        for (var number = 1; number <= 10; number++)
            await SwitchOverAsync(run, run.Stack.Nodes[number % run.Stack.Nodes.Count]);
        var leader = run.Survivor!;
        run.Fault($"{leader} is cut from etcd");
        run.OutageAt = run.Faults[^1];
        await run.Hosts.CutAsync(leader, [StackHosts.Etcd]);
        var promotion = await run.WaitForPromotionAsync();
        await run.Hosts.DelayUntilAsync(promotion.At + 6);
        run.Note("the network is healed");
        await run.Hosts.HealAsync(leader, [StackHosts.Etcd]);
        await run.SettleAsync();
    }

    public static async Task SecondFaultAsync(StackRun run, SecondFault fault)
    {
        var promotion = await PassOverAsync(run, HostSignal.Kill);
        await fault.WaitAsync(run);
        switch (fault.Kind)
        {
            case SecondFaultKind.FencedWins:
                await SecondFault.FailOtherHostsAsync(run);
                // Before the leader key has expired, Patroni would demote db1.
                await run.Hosts.DelayUntilAsync(run.Faults[^1] + PatroniStack.TtlSeconds + 1);
                await ReturnAsync(run);
                await run.TrySettleAsync(rounds: 2);
                run.Note("the other hosts return");
                await Task.WhenAll(run.Stack.Nodes.Skip(1).Select(run.Stack.BootAsync));
                break;
            case SecondFaultKind.KeptDies:
                await run.CrashAsync(promotion.Node, isWholeHost: true);
                await ReturnLaterAsync(run, await run.WaitForPromotionAsync());
                run.Note($"{promotion.Node} returns");
                await run.Stack.BootAsync(promotion.Node);
                break;
            default:
                await SecondFault.RestartPrimacyAsync(run);
                await ReturnLaterAsync(run, promotion);
                break;
        }
        await run.SettleAsync();
    }

    /// <summary>Signals Patroni on db1, whose server continues, and waits for the promotion of a standby.</summary>
    public static async Task<ServerStart> PassOverAsync(StackRun run, HostSignal signal)
    {
        run.Fault($"Patroni on db1 gets the signal {signal}");
        await run.Hosts.SignalAsync("db1", signal, "patroni");
        var promotion = await run.WaitForPromotionAsync();
        // Without the manager in its configuration, Primacy cannot know that a quorum has passed over db1.
        if (run.Stack.Options.ListsManager)
            run.SupersededAt = promotion.At;
        return promotion;
    }

    public static Task ReturnAsync(StackRun run)
    {
        run.Note("Patroni on db1 is started");
        run.EligibleAt = Timeline.Now;
        return run.Stack.BootAsync("db1");
    }

    static async Task ReturnLaterAsync(StackRun run, ServerStart promotion)
    {
        await run.Hosts.DelayUntilAsync(promotion.At + run.Stack.Options.ReactionSeconds);
        await ReturnAsync(run);
    }

    static async Task SwitchOverAsync(StackRun run, string candidate)
    {
        var patroni = (PatroniStack)run.Stack;
        await patroni.WaitForReplicasAsync(run.Survivor!);
        run.Fault($"switchover to {candidate}");
        await patroni.SwitchOverAsync(run.Survivor!, candidate);
        await run.SettleAsync();
    }
}
