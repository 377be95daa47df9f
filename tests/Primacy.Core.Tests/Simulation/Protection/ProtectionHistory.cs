using Primacy.Repair;
using Primacy.Simulation.Checks;

namespace Primacy.Simulation.Protection;

/// <summary>
/// One simulated history of <c>repair: protect</c>: one or two clusters with their applications, and one or two
/// services whose effects change the servers. It is completely determined by its seed.
/// </summary>
sealed class ProtectionHistory : ISimulationResult
{
    const int Episodes = 2;

    readonly List<string> _trace = [];

    /// <summary>The step of Primacy's clock between the first failover and the return of the old primary.</summary>
    long _clockStepMilliseconds;

    ProtectionHistory(int seed)
    {
        Scheduler = new(seed);
        _clockStepMilliseconds = (seed % 5) switch
        {
            0 => -300_000,
            1 => 300_000,
            _ => 0,
        };
    }

    public EventScheduler Scheduler { get; }

    public List<SimulatedService> Services { get; } = [];

    public HashSet<LoserPhase> Phases { get; } = [];

    /// <summary>The effects that were carried out.</summary>
    public HashSet<RepairAction> Actions { get; } = [];

    public int Fired { get; set; }

    public int Splits { get; set; }

    public bool HasActed => Actions.Count > 0;

    public static ProtectionHistory Run(int seed)
    {
        var history = new ProtectionHistory(seed);
        history.Schedule();
        return Run(history, Episodes * ClusterEpisodes.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="PartitionEpisode"/>.</summary>
    public static ProtectionHistory RunPartition(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.InPods(history);
        history.Services.Add(new(history, "first", [cluster]));
        new PartitionEpisode(history, cluster).Begin();
        return Run(history, PartitionEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="PlanEpisode"/>.</summary>
    public static ProtectionHistory RunPlan(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = PlanEpisode.IsInPods(seed)
            ? ProtectedCluster.InPods(history)
            : ProtectedCluster.WithoutManager(history);
        history.Services.Add(new(history, "first", [cluster]));
        new PlanEpisode(history, cluster).Begin(seed);
        return Run(history, PlanEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="TrafficEpisode"/>.</summary>
    public static ProtectionHistory RunTraffic(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.InPods(history);
        history.Services.Add(new(history, "first", [cluster]));
        new TrafficEpisode(history, cluster).Begin();
        return Run(history, TrafficEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="RouterEpisode"/>.</summary>
    public static ProtectionHistory RunRouter(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.InPods(history);
        cluster.Pgpool = new(history.Scheduler, cluster);
        history.Services.Add(new(history, "first", [cluster]));
        new RouterEpisode(history, cluster, cluster.Pgpool).Begin(seed);
        return Run(history, RouterEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="SilentStandbyEpisode"/>.</summary>
    public static ProtectionHistory RunSilentStandby(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.BehindPgpool(history);
        var pgpool = cluster.Pgpool = new(history.Scheduler, cluster) { Source = "address" };
        cluster.Address = () => new(pgpool.AcceptsClients ? cluster.Target : null);
        history.Services.Add(new(history, "first", [cluster]));
        new SilentStandbyEpisode(history, cluster, pgpool).Begin(seed);
        return Run(history, SilentStandbyEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="SecondFailureEpisode"/>.</summary>
    public static ProtectionHistory RunSecondFailure(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.WithoutRejoins(history);
        history.Services.Add(new(history, "first", [cluster]));
        new SecondFailureEpisode(history, cluster).Begin();
        return Run(history, SecondFailureEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="AddressEpisode"/>.</summary>
    public static ProtectionHistory RunAddress(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.WithoutManager(history);
        var episode = new AddressEpisode(history, cluster);
        cluster.Address = () => new(episode.Route());
        history.Services.Add(new(history, "first", [cluster]));
        episode.Begin();
        return Run(history, AddressEpisode.LengthMilliseconds);
    }

    /// <summary>Runs one <see cref="OutageEpisode"/>.</summary>
    public static ProtectionHistory RunOutage(int seed)
    {
        var history = new ProtectionHistory(seed);
        var cluster = ProtectedCluster.WithoutRejoins(history);
        var episode = new OutageEpisode(history, cluster);
        cluster.Address = episode.Route;
        history.Services.Add(new(history, "first", [cluster]));
        episode.Begin(seed);
        return Run(history, OutageEpisode.LengthMilliseconds);
    }

    static ProtectionHistory Run(ProtectionHistory history, long milliseconds)
    {
        try
        {
            history.Scheduler.Run(milliseconds);
            return history;
        }
        catch (InvariantViolationException failure)
        {
            throw new InvariantViolationException(
                $"At {history.Scheduler.NowMilliseconds} ms: {failure.Message}.\n{string.Join('\n', history._trace)}"
            );
        }
    }

    public void StepClocks()
    {
        // A step makes the reports of managers stale for a moment, which the checks of another split do not expect.
        if (_clockStepMilliseconds == 0 || Services[0].Workers.Length > 1)
            return;
        Trace($"the clock steps by {_clockStepMilliseconds} ms");
        foreach (var worker in Services.SelectMany(service => service.Workers))
            worker.StepClock(_clockStepMilliseconds);
        _clockStepMilliseconds = 0;
    }

    public void Trace(string text) => _trace.Add($"{Scheduler.NowMilliseconds, 8} {text}");

    void Schedule()
    {
        string[] names = Scheduler.Chance(0.3) ? ["orders", "stock"] : ["orders"];
        ProtectedCluster[] clusters = [.. names.Select(name => new ProtectedCluster(this, name))];
        Services.Add(new(this, "first", clusters));
        if (Scheduler.Chance(0.3))
            Services.Add(new(this, "second", clusters) { IsLeader = Scheduler.Chance(0.4) });
        for (
            var start = 0L;
            start < Episodes * ClusterEpisodes.LengthMilliseconds;
            start += ClusterEpisodes.LengthMilliseconds
        )
        {
            foreach (var cluster in clusters)
                Scheduler.After(start, new ClusterEpisodes(this, cluster).Begin);
            if (Scheduler.Chance(0.3))
                Scheduler.Within(start + 5000, start + 35_000, () => Scheduler.Any(Services)?.Restart(0));
            if (Services is [var one, { IsLeader: false } other])
                Scheduler.Within(start + 5000, start + 25_000, () => ChangeLeader(one, other));
        }
    }

    void ChangeLeader(SimulatedService one, SimulatedService other)
    {
        var next = one.IsLeader ? other : one;
        Trace("the lease expires");
        (one.IsLeader, other.IsLeader) = (false, false);
        Scheduler.Within(0, 5000, () => next.IsLeader = true);
    }
}

/// <summary>A process of Primacy with its own journal. Two are replicas with one leader, or independent.</summary>
sealed class SimulatedService
{
    readonly ProtectionHistory _history;

    public SimulatedService(ProtectionHistory history, string name, ProtectedCluster[] clusters)
    {
        (_history, Name) = (history, name);
        Workers = [.. clusters.Select(cluster => new SimulatedWorker(history, this, cluster))];
    }

    public string Name { get; }

    public SimulatedWorker[] Workers { get; }

    public bool IsLeader { get; set; } = true;

    public void Restart(long downMilliseconds)
    {
        _history.Trace($"{Name} is killed for {downMilliseconds} ms");
        foreach (var worker in Workers)
            worker.Watcher.Restart(downMilliseconds);
    }
}
