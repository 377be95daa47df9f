namespace Primacy.Peers.Stacks;

/// <summary>Causes one event, and notes in its result what the judge has to know.</summary>
internal sealed class EventScript(StackRun run, EventResult result)
{
    public const int ChainLength = 2;

    const double KeyIntervalSeconds = 0.25;

    /// <summary>The start of the event, or of the current failover of a chain.</summary>
    double _start = result.Start;
    Task _keyWatch = Task.CompletedTask;
    bool _hasSettled;

    ManagedStack Stack => run.Stack;

    StackHosts Hosts => run.Hosts;

    /// <summary>The primary at that start.</summary>
    string Primary { get; set; } = result.Primary;

    string[] Standbys => [.. Stack.Nodes.Except([Primary])];

    EventVariant Variant => result.Event.Variant;

    public async Task RunAsync()
    {
        if (Variant is EventVariant.PrimacyAway)
            await KillPrimacyAsync();
        await (
            result.Event.Kind switch
            {
                EventKind.Restart => InterruptAsync(Stack.RestartAsync(Primary)),
                EventKind.SmartRestart => InterruptAsync(RestartSmartlyAsync()),
                EventKind.Switchover => InterruptAsync(Stack.SwitchOverAsync(Primary, Standbys[0])),
                EventKind.StandbyCrash => InterruptAsync(RebootAsync(Standbys[^1])),
                EventKind.PrimacyRestart => RestartPrimacyAsync(),
                EventKind.Drill => UseCopyAsync(DrillAsync),
                EventKind.Recovery => UseCopyAsync(RecoverAsync),
                EventKind.LossyFailover => LoseCommitsAsync(),
                EventKind.LossyChain => LoseCommitsInChainAsync(),
                EventKind.Crash => CrashWithoutLossAsync(),
                EventKind.Return or EventKind.LateReturn => ReturnAsync(),
                EventKind.FrozenHost => FreezeHostAsync(),
                EventKind.Partition => PartitionAsync(),
                EventKind.KilledManager => PassOverAsync(HostSignal.Kill),
                EventKind.FrozenManager => PassOverAsync(HostSignal.Stop),
                _ => throw new NotSupportedException($"{result.Event} has no script."),
            }
        );
        await run.Operator.SettleAsync();
        _hasSettled = true;
        await _keyWatch;
    }

    /// <summary>A woken Patroni 3.0.2 sometimes takes the leader key back, at once or some cycles later.</summary>
    async Task WatchKeyAsync(PatroniStack patroni)
    {
        while (!_hasSettled && !run.HasEnded && result.KeyLostAt is null)
        {
            await DelayAsync(KeyIntervalSeconds);
            var holdsKey = await patroni.HoldsKeyAsync(Primary);
            if (!holdsKey && result.KeyRetakenAt is not null)
                result.KeyLostAt = Timeline.Now;
            if (holdsKey && result.KeyRetakenAt is null)
            {
                result.KeyRetakenAt = Timeline.Now;
                run.Note($"{Primary} has taken the leader key back");
            }
        }
    }

    async Task InterruptAsync(Task operation)
    {
        await operation;
        result.AvailableAt = Timeline.Now;
    }

    async Task RebootAsync(string node)
    {
        await run.CrashAsync(node);
        await Stack.WaitForDetachAsync([node]);
        await Stack.BootAsync(node);
    }

    async Task RestartSmartlyAsync()
    {
        run.IsQuiet = true;
        await Hosts.KillAsync(StackHosts.Router, "pgbouncer");
        var start = Timeline.Now;
        await Hosts.RunAsync(Primary, $"sh ctl -m smart -t {Stack.Options.ReactionSeconds} stop || sh ctl stop");
        result.ShutdownSeconds = Timeline.Now - start;
        await Stack.StartServerAsync(Primary);
        await Stack.ResetRouterAsync(Primary);
        run.IsQuiet = false;
    }

    /// <summary>Takes a standby away from its manager, makes it a primary, and discards it later.</summary>
    async Task UseCopyAsync(Func<string, Task> promote)
    {
        var copy = Standbys[^1];
        (result.IsIncumbent, run.IsQuiet) = (true, Variant is EventVariant.Quiet);
        await Stack.KillManagerAsync(copy);
        await InterruptAsync(promote(copy));
        // Without Primacy, nothing would react.
        await DelayAsync(run.Primacy is null ? 1 : Stack.Options.ReactionSeconds);
        if (run.IsQuiet)
            (run.IsQuiet, result.AvailableAt) = (false, Timeline.Now);
        await run.Operator.RebuildAsync(Primary);
    }

    async Task DrillAsync(string copy)
    {
        await Hosts.RunAsync(copy, "sh ctl promote");
        try
        {
            await Stack.QueryAsync(copy, $"INSERT INTO commits VALUES ('drill-{_start:0}')", Stack.Options.Database);
        }
        catch (Npgsql.NpgsqlException refusal) when (Stack.Options.Manager is PeerKind.Patroni)
        {
            // The quorum names another server, so the copy may be fenced at once.
            run.Note($"the test row is refused: {refusal.Message}");
        }
    }

    async Task RecoverAsync(string copy)
    {
        var point = Guid.NewGuid().ToString("N");
        // Patroni writes empty targets, which PostgreSQL takes for further ones.
        await Hosts.RunAsync(copy, "sh ctl stop && sed -i /^recovery_target/d data/postgresql.conf");
        string[] statements =
        [
            "CREATE TABLE invoices AS SELECT 1 AS id",
            $"SELECT pg_create_restore_point('{point}')::text",
            "DROP TABLE invoices",
        ];
        foreach (var sql in statements)
            await Stack.QueryAsync(Primary, sql, Stack.Options.Database);
        // Patroni drops the slot of a member whose key has expired meanwhile.
        await Hosts.RunAsync(
            copy,
            $"sh ctl start -o '-c primary_slot_name= -c recovery_target_name={point} -c recovery_target_action=promote'"
        );
        await WaitForStartAsync(StartKind.Promotion);
    }

    async Task LoseCommitsInChainAsync()
    {
        await LoseCommitsAsync();
        for (var failovers = 1; failovers < ChainLength; failovers++)
        {
            await run.Operator.SettleAsync();
            await Stack.PrepareAsync(run.Primary);
            await run.WaitForClientsAsync();
            (Primary, _start) = (run.Primary, Timeline.Now);
            await LoseCommitsAsync();
        }
        if (Variant is EventVariant.PrimacyAway && run.Primacy is { } primacy)
            await primacy.LaunchAsync();
    }

    async Task LoseCommitsAsync()
    {
        // The longer lag leaves Primacy time to record it, so that there are rows to recover.
        await LagAsync(result.Event.Kind is EventKind.LossyChain ? Stack.Options.TimeoutSeconds : 1);
        await run.CrashAsync(Primary);
        var successor = await FailOverAsync();
        await WaitForServiceAsync(successor);
        await Hosts.HealAsync(Primary, Standbys);
        await ReturnAsStandbyAsync(successor);
    }

    async Task LagAsync(double seconds)
    {
        // By default, Patroni promotes no standby that lacks more than 1 MiB.
        if (Stack is PatroniStack { Options.LosesAcrossSegments: true })
            await Stack.ApproachSegmentEndAsync(Primary);
        await Hosts.CutAsync(Primary, Standbys);
        await DelayAsync(seconds / 2);
        if (Stack.Options.LosesAcrossSegments)
            await Stack.QueryAsync(Primary, "SELECT pg_switch_wal()::text");
        await DelayAsync(seconds / 2);
    }

    async Task CrashWithoutLossAsync()
    {
        const string Behind = "SELECT application_name FROM pg_stat_replication WHERE flush_lsn < pg_current_wal_lsn()";
        run.IsQuiet = true;
        await DelayAsync(Stack.Options.TimeoutSeconds);
        await Hosts.UntilAsync(
            async () => !(await Stack.QueryAsync(Primary, Behind)).Intersect(Standbys).Any(),
            "the standbys have every commit"
        );
        await run.CrashAsync(Primary);
        run.IsQuiet = false;
        var successor = await FailOverAsync();
        await WaitForServiceAsync(successor);
        await ReturnAsStandbyAsync(successor);
    }

    Task ReturnAsStandbyAsync(ServerStart successor)
    {
        result.IsOrdinaryFailover = true;
        Hosts.PowerOn(Primary);
        return Stack is PatroniStack ? Stack.BootAsync(Primary) : run.Operator.RebuildAsync(successor.Node);
    }

    async Task ReturnAsync()
    {
        if (Stack.Options.LosesAcrossSegments)
            await LagAsync(Stack.Options.TimeoutSeconds);
        await run.CrashAsync(Primary);
        var successor = await FailOverAsync();
        await WaitForServiceAsync(successor);
        if (Stack.Options.LosesAcrossSegments)
            await Hosts.HealAsync(Primary, Standbys);
        if (result.Event.Kind is EventKind.LateReturn)
            await Stack.RecycleWalAsync(successor.Node);
        run.Note($"{Primary} returns");
        Hosts.PowerOn(Primary);
        // Patroni would start a standby, so PostgreSQL's own unit comes first.
        await (Stack is PatroniStack ? Stack.StartServerAsync(Primary) : Stack.BootAsync(Primary));
        await SplitAsync((await WaitForStartAsync(StartKind.Primary)).At, successor);
        if (Stack is PatroniStack)
            await ResumePatroniAsync();
    }

    async Task FreezeHostAsync()
    {
        string[] neighbours = [.. Standbys, StackHosts.Router, StackHosts.Etcd, StackHosts.Monitor];
        await Hosts.SignalAsync(Primary, HostSignal.Stop);
        // The kernel of a suspended machine accepts no connections either.
        await Hosts.CutAsync(Primary, neighbours);
        var successor = await FailOverAsync();
        await WaitForServiceAsync(successor);
        await Hosts.HealAsync(Primary, neighbours);
        run.Note($"{Primary} continues");
        var at = Timeline.Now;
        await Hosts.SignalAsync(Primary, HostSignal.Continue);
        if (Stack is PatroniStack patroni)
            _keyWatch = WatchKeyAsync(patroni);
        await SplitAsync(at, successor);
    }

    async Task PartitionAsync()
    {
        string[] others = [.. Standbys, StackHosts.Etcd];
        result.IsIncumbent = Stack.Options is { Nodes: 2, Manager: not PeerKind.Patroni };
        result.IsOrdinaryFailover = Stack is PatroniStack;
        await Hosts.CutAsync(Primary, others);
        await FailOverAsync();
        await DelayAsync(Stack.Options.TimeoutSeconds);
        run.Note("the network is healed");
        await Hosts.HealAsync(Primary, others);
    }

    async Task PassOverAsync(HostSignal signal)
    {
        await Hosts.SignalAsync(Primary, signal, "patroni");
        var successor = await FailOverAsync();
        await SplitAsync(successor.At, successor);
        await ResumePatroniAsync();
    }

    /// <summary>
    /// Lets Patroni continue after the reaction time, or earlier if nothing is left for Primacy to do.
    /// </summary>
    async Task ResumePatroniAsync()
    {
        await Hosts.WithinAsync(
            Stack.Options.ReactionSeconds,
            () => Task.FromResult(run.Primacy?.HasLogged("repair.rows", result.Start) is true)
        );
        run.Note($"Patroni on {Primary} continues");
        result.TakeOver();
        await (
            result.Event.Kind is EventKind.FrozenManager
                ? Hosts.SignalAsync(Primary, HostSignal.Continue)
                : Stack.BootAsync(Primary)
        );
    }

    /// <summary>Notes the start of a split with a clear loser, and adds the second fault of the variant.</summary>
    async Task SplitAsync(double at, ServerStart successor)
    {
        result.LoserAt = at;
        if (Variant is EventVariant.PrimacyAway)
            await LaunchPrimacyAsync();
        await Hosts.DelayUntilAsync(at + 1);
        if (Variant is EventVariant.PrimacyKilled)
            await RestartPrimacyAsync();
        if (Variant is not EventVariant.OthersFail)
            return;
        result.TakeOver();
        // The successor fails last, so that no standby is promoted in between.
        foreach (var node in Standbys.OrderBy(node => node == successor.Node))
            await run.CrashAsync(node);
        await run.Operator.SettleAsync();
        foreach (var node in Standbys)
            Hosts.PowerOn(node);
        await run.Operator.RebuildAsync(Primary);
    }

    async Task RestartPrimacyAsync()
    {
        await KillPrimacyAsync();
        await LaunchPrimacyAsync();
    }

    Task KillPrimacyAsync() => run.Primacy?.KillAsync() ?? Task.CompletedTask;

    async Task LaunchPrimacyAsync()
    {
        if (run.Primacy is not { } primacy)
            return;
        var down = Timeline.Now;
        var wasOpen = await Stack.StateAsync(Primary) is { Role: NodeRole.Primary, IsFenced: false };
        await primacy.LaunchAsync();
        // The time without a running Primacy does not count, unless the loser had stopped before.
        if (Variant is EventVariant.PrimacyAway)
            result.LoserAt = Timeline.Now;
        else if (wasOpen || run.Commits.Any(one => one.Server == Primary && one.At > down))
            result.LoserAt += Timeline.Now - down;
        if (Stack.Options.RoutedClient.Route is ClientRoute.Checked)
            result.AvailableAt = Timeline.Now;
    }

    async Task<ServerStart> FailOverAsync()
    {
        await Stack.FailOverAsync(Primary);
        var promotion = await WaitForStartAsync(StartKind.Promotion);
        result.AvailableAt = promotion.At;
        return promotion;
    }

    /// <summary>
    /// Gives the router and the other standby time to follow. If they do not, the operator finds that later.
    /// </summary>
    Task<bool> WaitForServiceAsync(ServerStart successor) =>
        Hosts.WithinAsync(
            Stack.Options.ReactionSeconds,
            async () =>
                run.RoutesTo(successor.Node, successor.At + 1)
                && (await Stack.StateAsync(successor.Node)).Standbys.Count == Standbys.Length - 1
        );

    async Task<ServerStart> WaitForStartAsync(StartKind kind)
    {
        await Hosts.UntilAsync(() => Stack.Starts().Any(IsWanted), $"a server is ready ({kind})");
        return Stack.Starts().First(IsWanted);

        bool IsWanted(ServerStart start) => start.Kind == kind && start.At > _start;
    }

    Task DelayAsync(double seconds) => Hosts.DelayUntilAsync(Timeline.Now + seconds);
}
