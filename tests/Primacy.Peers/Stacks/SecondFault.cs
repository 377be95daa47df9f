namespace Primacy.Peers.Stacks;

/// <summary>A fault that follows the fence of db1.</summary>
/// <param name="Kind">The fault.</param>
/// <param name="DelaySeconds">Its distance from the moment at which the fence is due.</param>
internal sealed record SecondFault(SecondFaultKind Kind, double DelaySeconds)
{
    /// <summary>Waits for the moment of the fault, which is the same in both arms unless the fence is late.</summary>
    public async Task WaitAsync(StackRun run)
    {
        await run.Hosts.DelayUntilAsync(run.SupersededAt!.Value + 1 + DelaySeconds);
        if (run.Primacy is { } primacy)
            await run.Hosts.WithinAsync(
                run.Stack.Options.ReactionSeconds,
                () => Task.FromResult(primacy.HasLogged("repair.fence"))
            );
    }

    /// <summary>Switches off all hosts but db1.</summary>
    public static async Task FailOtherHostsAsync(StackRun run)
    {
        // The successor fails last, so that no standby is promoted in between.
        var successor = run.Promotion()!.Node;
        foreach (var node in run.Stack.Nodes.Skip(1).OrderBy(node => node == successor))
            await run.CrashAsync(node, isWholeHost: true);
    }

    public static async Task RestartPrimacyAsync(StackRun run)
    {
        if (run.Primacy is not { } primacy)
            return;
        run.Note("Primacy is killed and started again");
        await primacy.KillAsync();
        primacy.Launch();
    }
}

internal enum SecondFaultKind
{
    /// <summary>All other hosts fail, so that db1 has to be the primary again.</summary>
    FencedWins,

    /// <summary>The host of the successor fails, and returns later.</summary>
    KeptDies,

    /// <summary>Primacy is killed with SIGKILL and started again.</summary>
    PrimacyDies,
}
