using Primacy.Repair;
using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;
using Primacy.Simulation.Monitoring;
using Primacy.Topology;

namespace Primacy.Simulation.Protection;

/// <summary>A simulated cluster with its application, its router or manager, and its configuration.</summary>
sealed class ProtectedCluster : ISimulatedManager
{
    readonly ProtectionHistory _history;

    public ProtectedCluster(ProtectionHistory history, string name, int? members = null)
    {
        var scheduler = history.Scheduler;
        (_history, Name) = (history, name);
        Model = new(scheduler, members ?? scheduler.Random.Next(2, 5)) { HasReplicationRight = true, Activity = 0.02 };
        Leader = Target = Model.Servers[0];
        foreach (var server in Model.Servers)
            (server.Sessions, server.Delay, server.Upstream) = (0, null, server == Leader ? null : Leader);
        Stack = (SimulatedStack)Math.Max(0, scheduler.Random.Next(-1, 3));
        (CanClose, HasStopCommand) = (scheduler.Chance(0.6), scheduler.Chance(0.7));
        (HasHeartbeat, HasPool) = (scheduler.Chance(0.25), scheduler.Chance(0.6));
        RepairOptions options = new()
        {
            IsShadow = scheduler.Chance(0.04),
            VetoTime = TimeSpan.FromSeconds(scheduler.Random.Next(4)),
            RouterTime = TimeSpan.FromSeconds(4),
            MaxLostTransactions = scheduler.Chance(0.7) ? 1000 : 0,
            SequenceGap = scheduler.Chance(0.1) ? 1000 : 0,
        };
        Configuration = new(scheduler.Chance(0.05) ? RepairMode.Observe : RepairMode.Protect, options)
        {
            IsDisabled = scheduler.Chance(0.04),
            Managers = new(true, Stack is SimulatedStack.Quorum ? HaManagers.Patroni : HaManagers.None, Managers.Count),
        };
        Trace($"{Model.Servers.Count} members, {Stack}, heartbeat {HasHeartbeat}, pool {HasPool}, closes {CanClose}");
        scheduler.Every(250, RunClients);
        scheduler.Every(2000, RunHeartbeat);
    }

    /// <summary>Creates pods that take their role from their partners, behind a pgpool that is often late.</summary>
    public static ProtectedCluster InPods(ProtectionHistory history) =>
        new(history, "orders")
        {
            Stack = SimulatedStack.Pods,
            HasHeartbeat = false,
            Configuration = new(RepairMode.Protect, new() { RouterTime = TimeSpan.FromSeconds(4) })
            {
                Managers = new(true, HaManagers.Repmgr, 1) { InPods = true },
            },
        };

    /// <summary>Creates hosts behind a pgpool that Primacy may change.</summary>
    public static ProtectedCluster BehindPgpool(ProtectionHistory history) =>
        new(history, "orders")
        {
            Stack = SimulatedStack.Pgpool,
            HasHeartbeat = false,
            Configuration = new(RepairMode.Protect, new()) { Managers = new(true, HaManagers.None, 1) },
        };

    /// <summary>Creates a cluster whose losers stay fenced, because it has no manager and may lose no commit.</summary>
    public static ProtectedCluster WithoutRejoins(ProtectionHistory history) =>
        new(history, "orders", history.Scheduler.Random.Next(3, 6))
        {
            Stack = SimulatedStack.Plain,
            HasHeartbeat = false,
            Configuration = new(
                RepairMode.Protect,
                new() { MaxLostTransactions = 0, RouterTime = TimeSpan.FromSeconds(4) }
            )
            {
                Managers = new(true, HaManagers.None),
            },
        };

    /// <summary>Creates a cluster without a quorum or a router that Primacy could ask.</summary>
    public static ProtectedCluster WithoutManager(ProtectionHistory history) =>
        new(history, "orders", history.Scheduler.Random.Next(2, 6))
        {
            Stack = SimulatedStack.Plain,
            HasHeartbeat = false,
            Configuration = new(RepairMode.Protect, new() { RouterTime = TimeSpan.FromSeconds(4) })
            {
                Managers = new(true, HaManagers.None),
            },
        };

    public string Name { get; }

    public SimulatedCluster Model { get; }

    public SimulatedStack Stack { get; private init; }

    public IReadOnlyList<ISimulatedManager> Managers => Stack is SimulatedStack.Plain ? [] : [this];

    public RepairContext Configuration { get; set; }

    /// <summary>True if the role for repairs may close databases.</summary>
    public bool CanClose { get; }

    public bool HasStopCommand { get; }

    /// <summary>True if the pcp port of a pgpool in a pod is open.</summary>
    public bool HasPcp { get; set; }

    /// <summary>The pgpool; null if only its choice of a primary is simulated.</summary>
    public SimulatedPgpool? Pgpool { get; set; }

    public bool HasPgpoolPod => Pgpool is not null && Stack is SimulatedStack.Pods;

    /// <summary>Logs in at the application's address; null if none is configured.</summary>
    public Func<SimulatedLogin>? Address { get; set; }

    /// <summary>True if a job commits on every primary, in a table that is not listed as bookkeeping.</summary>
    public bool HasHeartbeat { get; private init; }

    /// <summary>True if the application keeps its sessions between transactions.</summary>
    public bool HasPool { get; }

    /// <summary>The primary that the operator, or the manager with a quorum, has chosen.</summary>
    public SimulatedServer Leader { get; set; }

    /// <summary>The server to which the router sends the application.</summary>
    public SimulatedServer Target { get; set; }

    /// <summary>The current fault. Each new one is an event.</summary>
    public Episode Episode
    {
        get;
        set
        {
            field = value;
            Model.Events++;
        }
    } = new();

    /// <summary>The last time at which each server was a primary without a fence.</summary>
    public Dictionary<SimulatedServer, long> OpenAt { get; } = [];

    /// <summary>The time since which a client commits behind a fence; null while none does.</summary>
    public long? LeakingSince { get; private set; }

    public SimulatedServer this[InstanceId id] => Model.Servers.First(server => server.Name == id.Name);

    public void Trace(string text) => _history.Trace($"{Name}: {text}");

    public ManagerReport Report()
    {
        if (Pgpool is not null)
            return Pgpool.Report();
        var (isPgpool, primary) = Stack is SimulatedStack.Pgpool or SimulatedStack.Pods
            ? (true, Target)
            : (false, Leader);
        ReportedMember[] attached =
            Stack is SimulatedStack.Pods && Target != Leader
                ? [new(Leader.Name, Leader.Name, 5432, ServerRole.Standby, "up")]
                : [];
        return new()
        {
            Manager = isPgpool ? "pgpool" : "Patroni",
            Source = "manager",
            At = default,
            IsRouter = isPgpool,
            CanBeMoved = Stack is SimulatedStack.Pgpool || HasPcp,
            Error = Stack is SimulatedStack.Pods && _history.Scheduler.Chance(0.3) ? "did not respond in time" : null,
            CanHaveQuorum = !isPgpool,
            HasQuorum = !isPgpool && primary.Mode is ServerMode.Primary,
            Members = [new(primary.Name, primary.Name, 5432, ServerRole.Primary, "up"), .. attached],
        };
    }

    /// <summary>
    /// Overwrites a server. Like a rejoin that keeps the configuration, it leaves a fence by settings.
    /// </summary>
    public void Rebuild(SimulatedServer server, SimulatedServer source)
    {
        Episode.LostCommits += server.IsPrimaryOnDisk ? server.CountCommitsNotIn(source) : 0;
        server.CloneFrom(source);
        server.Fence = server.Fence is SimulatedFence.None ? SimulatedFence.None : SimulatedFence.Settings;
        (server.HasDelaySetting, server.IsFenceChosen, server.HasReplayedFence) = (false, false, false);
        new PlannedOperations(_history.Scheduler, Model).Start(server, afterCrash: false);
    }

    /// <summary>Restarts a container that finds no other primary. Its script writes the configuration again.</summary>
    public void RestartAsPrimary(SimulatedServer server)
    {
        Trace($"{server.Name} restarts, and loses its fence");
        Model.Events++;
        server.Mode = ServerMode.Down;
        server.Fence = SimulatedFence.None;
        new PlannedOperations(_history.Scheduler, Model).Start(server, afterCrash: true);
    }

    void RunClients()
    {
        var now = _history.Scheduler.NowMilliseconds;
        var isRouted = Pgpool?.CarriesCommits ?? true;
        foreach (var server in Model.Servers)
        {
            server.Sessions = server == Target && HasPool && isRouted ? 3 : 0;
            if (server is { Mode: ServerMode.Primary, Fence: SimulatedFence.None })
                OpenAt[server] = now;
        }
        if (Episode.IsBusy && isRouted)
            Target.TryCommit();
        var leaks = Episode.StrayClient is { } stray && stray.TryCommit(Episode.Overrides) && stray.Fence > 0;
        LeakingSince = leaks ? LeakingSince ?? now : null;
    }

    void RunHeartbeat()
    {
        foreach (var server in HasHeartbeat ? Model.Servers : [])
            server.TryCommit();
    }
}

enum SimulatedStack
{
    /// <summary>No manager, and a router that Primacy does not know.</summary>
    Plain,
    Quorum,

    /// <summary>A pgpool that Primacy may move.</summary>
    Pgpool,

    /// <summary>Pods behind a pgpool, whose pcp port may be closed.</summary>
    Pods,
}

/// <summary>The truth about the current fault of a cluster, which only the checks use.</summary>
sealed class Episode
{
    public bool IsBusy { get; set; }

    /// <summary>The server that one client keeps using, whatever the router does.</summary>
    public SimulatedServer? StrayClient { get; set; }

    /// <summary>True if that client overrides a fence by settings.</summary>
    public bool Overrides { get; init; }

    /// <summary>
    /// The primary that was in service during a promotion, and must not be fenced: nothing has left it, or it has
    /// commits of its own, and keeps the majority or the application's address.
    /// </summary>
    public SimulatedServer? Incumbent { get; set; }

    /// <summary>True if the incumbent has been up and reachable all the time.</summary>
    public bool IsUninterrupted { get; set; }

    /// <summary>
    /// The primary that was down during the promotion of the leader, or that the quorum has passed over.
    /// </summary>
    public SimulatedServer? Superseded { get; set; }

    /// <summary>True if there is no second primary.</summary>
    public bool IsHarmless { get; set; }

    /// <summary>The acknowledged commits that were overwritten.</summary>
    public int LostCommits { get; set; }

    /// <summary>The number of commits in the last complete export of each server.</summary>
    public Dictionary<SimulatedServer, int> SavedCommits { get; } = [];

    /// <summary>The exports that the simulation has made fail.</summary>
    public int FailedExports { get; set; }

    /// <summary>True while the loser cannot reach the primary to keep.</summary>
    public bool IsPartitioned { get; set; }

    /// <summary>The number of veto times that have begun.</summary>
    public int Announcements { get; set; }

    /// <summary>The number of times that a person was asked to help with pgpool.</summary>
    public int RouterAlerts { get; set; }

    /// <summary>The plans that will still fail for a passing reason; null if any may.</summary>
    public int? FailingPlans { get; set; }

    /// <summary>The fault that follows a fence before the next probe; null if none does.</summary>
    public Action<SimulatedServer>? AfterFence { get; set; }

    /// <summary>The attempts to fence that will still fail.</summary>
    public int FailingFences { get; set; }
}
