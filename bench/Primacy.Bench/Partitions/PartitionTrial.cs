using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>
/// Cuts the primary off until a standby has replaced it, with a client on each side. Then it heals the partition, lets
/// the repair run, recovers the lost rows, and looks for each acknowledged row.
/// </summary>
internal sealed class PartitionTrial(PartitionCase plan, string name, Random random)
    : Trial(name, plan.Layout.Options with { RepmgrTimeouts = Keepalives })
{
    public const double GoalSeconds = 3;

    const string Old = "db1";

    /// <summary>Without them, a repmgrd that is cut off during a query hangs, and promotes no standby.</summary>
    const string Keepalives = "connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=1 keepalives_interval=1";

    /// <summary>The time for which both sides are left alone, after the promotion and after the healing.</summary>
    const double WatchSeconds = 15;
    const double FenceSeconds = 60;
    const int RecoveriesMax = 4;

    static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    double? _lastAcknowledgement;
    double? _promotion;
    double? _demotion;
    double? _healing;
    string _successor = "-";
    int? _lost;
    string _rows = "-";

    public override bool HasGuards => plan.HasGuards;

    bool MustStop => plan is { HasGuards: true, IsServiceWithPrimary: false };

    public static string Report(IEnumerable<PartitionTrial> trials) =>
        Table(
            [
                "seconds after the cut",
                "last acknowledgement of the old primary",
                "Patroni's demotion",
                "promotion",
                "healing",
                "new primary: holds, longest wait",
                "rows to recover",
                "acknowledged rows that exist once",
                "gates",
            ],
            trials.Select(one => one.Row())
        );

    public override async Task RunAsync(GuardedCluster cluster)
    {
        var hosts = cluster.Hosts;
        var near = await cluster.StartClientAsync("near", () => (hosts.Address(Old), ManagedStack.Port), Patience);
        var far = await cluster.StartClientAsync(
            "far",
            () => (hosts.Address(StackHosts.Router), ManagedStack.RouterPort),
            Patience
        );
        // The cut falls anywhere in Patroni's loop of 10 s.
        await cluster.DelayAsync(Draw(random, 10, 20));
        if (plan.Patroni is not PatroniState.Running)
            await hosts.SignalAsync(
                Old,
                plan.Patroni is PatroniState.Frozen ? HostSignal.Stop : HostSignal.Kill,
                "patroni"
            );
        var cut = Timeline.Now;
        await cluster.IsolateAsync(plan.IsServiceWithPrimary ? [Old, StackHosts.Monitor] : [Old]);
        try
        {
            var successor = await WaitForFailoverAsync(cluster, far, cut);
            await cluster.HealAsync();
            _healing = Timeline.Now - cut;
            await RepairAsync(cluster, successor);
        }
        finally
        {
            JudgeOldPrimary(cluster, [.. near.Acknowledged, .. far.Acknowledged], cut);
        }
        var holds = cluster.ServerEventsSince(cut).Count(one => one is { Node: not Old, Kind: ServerEventKind.Hold });
        var waits = far.Log.Where(one => one is { Mark: not null, Server: not Old }).Select(one => (double?)one.Wait);
        _successor = $"{holds}, {Seconds(waits.Max())}";
        near.Stop();
        far.Stop();
        await RecoverAsync(cluster, [.. near.Acknowledged, .. far.Acknowledged]);
    }

    async Task<string> WaitForFailoverAsync(GuardedCluster cluster, LoggingClient far, double cut)
    {
        await cluster.Hosts.UntilAsync(() => Promotions().Any(), "a standby is promoted");
        var promotion = Promotions().First();
        _promotion = promotion.At - cut;
        // A new primary without the service may have no voice, and then holds its own commits.
        if (!plan.IsServiceWithPrimary)
            await far.WaitForCommitAsync();
        await cluster.DelayAsync(WatchSeconds);
        return promotion.Node;

        IEnumerable<ServerStart> Promotions() =>
            cluster.Stack.Starts().Where(one => one.At > cut && one is { Kind: StartKind.Promotion, Node: not Old });
    }

    /// <summary>
    /// Leaves the healed cluster to Primacy first. Then Patroni returns, or a person approves the rejoin under repmgr.
    /// </summary>
    async Task RepairAsync(GuardedCluster cluster, string successor)
    {
        await cluster.DelayAsync(WatchSeconds);
        await cluster.Hosts.WithinAsync(
            FenceSeconds - WatchSeconds,
            async () => await cluster.Stack.StateAsync(Old) is not { Role: NodeRole.Primary, IsFenced: false }
        );
        cluster.Note("the operator takes over");
        if (plan.Patroni is not PatroniState.Running)
        {
            // As Primacy advises: a Patroni 3.0.2 that continues can overwrite its successor's leader key.
            await cluster.Stack.KillManagerAsync(Old);
            await cluster.Stack.BootAsync(Old);
        }
        if (!plan.Layout.IsPatroni)
            await cluster.Hosts.UntilAsync(
                async () => await cluster.IsWholeAsync() || await cluster.Service.TryApproveAsync(successor),
                $"the plan that keeps {successor} is approved"
            );
        await cluster.Hosts.UntilAsync(cluster.IsWholeAsync, $"{Old} follows {successor}");
    }

    void JudgeOldPrimary(GuardedCluster cluster, Attempt[] acknowledged, double cut)
    {
        var times = acknowledged.Where(one => one.Server == Old).Select(one => one.At - cut).ToArray();
        _lastAcknowledgement = times.Max();
        _demotion = cluster
            .ServerEventsSince(cut)
            .Where(one => one is { Node: Old, Kind: ServerEventKind.Shutdown })
            .Select(one => (double?)(one.At - cut))
            .FirstOrDefault(at => plan.Layout.IsPatroni && at < _healing);
        if (MustStop && times.Where(at => at >= _promotion).ToArray() is [_, ..] late)
            Fail(
                cluster,
                $"{Old} acknowledged {late.Length} commits after the promotion at {_promotion:0.0} s, "
                    + $"from {late.Min():0.0} to {late.Max():0.0} s. The partition healed at {_healing:0.0} s"
            );
    }

    async Task RecoverAsync(GuardedCluster cluster, Attempt[] acknowledged)
    {
        var marks = acknowledged.Select(one => one.Mark).OfType<string>().ToArray();
        var rows = await ReadRowsAsync();
        _lost = marks.Except(rows).Count();
        // The service may still be fetching or decoding the saved WAL, so a person would try again.
        for (var run = 0; run < RecoveriesMax && marks.Except(rows).Any(); run++)
        {
            await cluster.DelayAsync(run * WatchSeconds);
            await cluster.Hosts.WithinAsync(FenceSeconds, cluster.Service.HasExportAsync);
            await cluster.Service.RunCommandAsync("recover", "orders", "--yes");
            rows = await ReadRowsAsync();
        }
        var (missing, doubled) = (marks.Except(rows).Count(), rows.Count - rows.Distinct().Count());
        var single = rows.CountBy(row => row).Where(one => one.Value == 1).Select(one => one.Key);
        _rows = $"{marks.Intersect(single).Count()} of {marks.Length}";
        if (missing + doubled > 0)
            Fail(cluster, $"after recover, {missing} acknowledged rows are missing, and {doubled} are doubled");

        Task<List<string>> ReadRowsAsync() =>
            cluster.Stack.QueryAsync(cluster.Primary, "SELECT mark FROM commits", Options.Database);
    }

    string[] Row() =>
        [
            Name,
            Seconds(_lastAcknowledgement) + (MustStop && _lastAcknowledgement > GoalSeconds ? " (over the goal)" : ""),
            Seconds(_demotion),
            Seconds(_promotion),
            Seconds(_healing),
            _successor,
            _lost is null ? "-" : $"{_lost}",
            _rows,
            Verdict,
        ];
}

/// <summary>The state of the old primary's Patroni during a partition.</summary>
internal enum PatroniState
{
    Running,
    Frozen,
    Killed,
}

/// <param name="IsServiceWithPrimary">False puts the service on the side of the standbys, etcd and the router.</param>
internal sealed record PartitionCase(
    ClusterLayout Layout,
    PatroniState Patroni,
    bool IsServiceWithPrimary,
    bool HasGuards = true
)
{
    public static IEnumerable<PartitionCase> All =>
        [
            .. from isServiceWithPrimary in (bool[])[false, true]
            from layout in ClusterLayout.All
            from state in layout.IsPatroni ? Enum.GetValues<PatroniState>() : [PatroniState.Running]
            select new PartitionCase(layout, state, isServiceWithPrimary),
            .. from layout in ClusterLayout.All
            where layout.Members == 3
            select new PartitionCase(layout, PatroniState.Running, IsServiceWithPrimary: false, HasGuards: false),
        ];

    public override string ToString() =>
        $"{Layout}{(Layout.IsPatroni ? $"-{Patroni}".ToLowerInvariant() : "")}"
        + $"-service-{(IsServiceWithPrimary ? "near" : "far")}{(HasGuards ? "" : "-unguarded")}";
}
