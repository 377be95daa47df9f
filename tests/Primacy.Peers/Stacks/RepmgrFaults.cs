namespace Primacy.Peers.Stacks;

/// <summary>The scripts of the scenarios with repmgr.</summary>
internal static class RepmgrFaults
{
    const double DownSeconds = 3;

    /// <summary>Cuts db1 from its standbys, but not from clients and Primacy, until after the promotion.</summary>
    public static async Task PartitionAsync(StackRun run)
    {
        run.Fault("db1 is cut from its standbys");
        await run.Hosts.CutAsync("db1", run.Stack.Nodes.Skip(1));
        var promotion = await run.WaitForPromotionAsync();
        await run.Hosts.DelayUntilAsync(promotion.At + run.Stack.Options.ReactionSeconds);
        run.Note("the network is healed");
        await run.Hosts.HealAsync("db1", run.Stack.Nodes.Skip(1));
        await run.SettleAsync();
    }

    /// <summary>Lets db1 fail, and return as a primary after clients have moved to its successor.</summary>
    public static async Task ReturnAsync(StackRun run, ReturnKind kind, double seconds = DownSeconds)
    {
        await FailAndReturnAsync(run, kind, seconds);
        await run.SettleAsync();
    }

    public static async Task SecondFaultAsync(StackRun run, SecondFault fault)
    {
        var successor = await FailAndReturnAsync(run, ReturnKind.Reboot, DownSeconds);
        await fault.WaitAsync(run);
        switch (fault.Kind)
        {
            case SecondFaultKind.FencedWins:
                run.EligibleAt = Timeline.Now;
                await SecondFault.FailOtherHostsAsync(run);
                await run.TrySettleAsync(rounds: 2);
                run.Note("the other hosts return, without starting PostgreSQL");
                foreach (var node in run.Stack.Nodes)
                    run.Hosts.PowerOn(node);
                break;
            case SecondFaultKind.KeptDies:
                run.EligibleAt = Timeline.Now;
                await run.CrashAsync(successor, isWholeHost: true);
                await run.TrySettleAsync(rounds: 2);
                run.Note($"{successor} returns");
                await run.Stack.BootAsync(successor);
                break;
            default:
                await SecondFault.RestartPrimacyAsync(run);
                break;
        }
        await run.SettleAsync();
    }

    static IEnumerable<string> Neighbours(StackRun run) => run.Stack.Nodes.Skip(1).Append(StackHosts.Router);

    /// <summary>Returns the successor.</summary>
    static async Task<string> FailAndReturnAsync(StackRun run, ReturnKind kind, double seconds)
    {
        if (kind is ReturnKind.Freeze)
        {
            run.Fault("all processes of db1 are frozen");
            await run.Hosts.SignalAsync("db1", HostSignal.Stop);
            // The kernel of a suspended machine accepts no connections either.
            await run.Hosts.CutAsync("db1", Neighbours(run));
        }
        else
            await run.CrashAsync("db1", isWholeHost: kind is not ReturnKind.Crash);
        var promotion = await run.WaitForPromotionAsync();
        await run.Hosts.UntilAsync(() => run.RoutesTo(promotion.Node, promotion.At), "clients commit on the successor");
        await run.Hosts.UntilAsync(
            async () =>
                (
                    await run.Stack.QueryAsync(
                        promotion.Node,
                        "SELECT application_name FROM pg_stat_replication",
                        "template1"
                    )
                )
                    .Intersect(run.Stack.Nodes)
                    .Count()
                == run.Stack.Nodes.Count - 2,
            "the other standby follows the successor"
        );
        await run.Hosts.DelayUntilAsync(Timeline.Now + seconds);
        run.Note($"db1 returns ({kind})");
        if (kind is ReturnKind.Freeze)
        {
            await run.Hosts.HealAsync("db1", Neighbours(run));
            run.SupersededAt = Timeline.Now;
            await run.Hosts.SignalAsync("db1", HostSignal.Continue);
            return promotion.Node;
        }
        run.Hosts.PowerOn("db1");
        await (
            kind is ReturnKind.Reboot ? run.Stack.BootAsync("db1") : ((RepmgrStack)run.Stack).StartServerAsync("db1")
        );
        await run.Hosts.UntilAsync(() => Return() is not null, "db1 accepts connections");
        run.SupersededAt = Return()!.At;
        return promotion.Node;

        ServerStart? Return() =>
            run.Stack.Starts().FirstOrDefault(start => start.Node == "db1" && start.At > promotion.At);
    }
}

internal enum ReturnKind
{
    /// <summary>PostgreSQL is killed and started again; repmgrd continues.</summary>
    Crash,

    /// <summary>PostgreSQL and repmgrd are killed and started again.</summary>
    Reboot,

    /// <summary>Both are killed, and only PostgreSQL is started again.</summary>
    RebootWithoutDaemon,

    /// <summary>All processes are stopped and continued.</summary>
    Freeze,
}
