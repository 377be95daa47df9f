using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>The hosts, the cluster and its neighbours, on which the steps of a year work.</summary>
internal sealed class Site : IAsyncDisposable
{
    public const string Watcher = StackHosts.Monitor;

    /// <summary>The host of the subscriber, the dumps and the restored backup.</summary>
    public const string Warehouse = "warehouse";
    public const string Pooler = "pooler";
    public const string Spare = "db4";
    public const string Database = "orders";

    static readonly Dictionary<string, string> Settings = new()
    {
        ["archive_mode"] = "on",
        ["archive_command"] = "pgbackrest --stanza=orders archive-push %p",
        ["wal_level"] = "logical",
        // The manual asks for this, so that a member can be rewound.
        ["wal_keep_size"] = "256MB",
        ["max_wal_size"] = "384MB",
        ["hot_standby_feedback"] = "on",
        ["wal_retrieve_retry_interval"] = "2s",
        ["jit"] = "off",
    };

    public Site(YearOptions options, int seed)
    {
        (Options, Random) = (options, new(seed));
        Hosts = new(CancellationToken.None) { FurtherHosts = [Spare, Warehouse, Pooler], DeadlineSeconds = 240 };
        Systems = new(Hosts, Timeline);
        var watcher = $"{Hosts.Address(Watcher)}/32";
        var stack = new StackOptions(options.Manager)
        {
            Settings = Settings,
            TimeoutSeconds = 9,
            // The watcher has only the line of the manual.
            FirstAccessRules =
            [
                $"host all postgres,primacy,primacy_repair {watcher} scram-sha-256",
                $"host all,replication all {watcher} reject",
            ],
        };
        Manager = options.Manager is PeerKind.Patroni ? new Patroni(this, stack) : new Repmgr(this, stack);
        (Receiver, Installation, Shop, Reports) = (new(Timeline), new(this), new(this), new(this));
        (Backups, Subscriber, OnCall, Judge, Alerts) = (new(this), new(this), new(this), new(this), new(this));
        Outages = new(this);
        Routers = [.. options.Routers.Select(kind => kind.Create(this))];
    }

    public YearOptions Options { get; }

    public Random Random { get; }

    public Timeline Timeline { get; } = new();

    public StackHosts Hosts { get; }

    public HostSystems Systems { get; }

    public ClusterManager Manager { get; }

    public IReadOnlyList<Router> Routers { get; }

    public bool HasEnded { get; private set; }

    public AlertReceiver Receiver { get; }

    public Installation Installation { get; }

    public Shop Shop { get; }

    public Reports Reports { get; }

    public Backups Backups { get; }

    public Subscriber Subscriber { get; }

    public OnCall OnCall { get; }

    public YearJudge Judge { get; }

    public AlertJudge Alerts { get; }

    public OutageJudge Outages { get; }

    public ManagedStack Stack => Manager.Stack;

    /// <summary>The primary with which the cluster last settled.</summary>
    public string Primary { get; set; } = "db1";

    public string[] Standbys => [.. Stack.Nodes.Where(node => node != Primary)];

    /// <summary>The name of the current step.</summary>
    public string Step { get; private set; } = "";

    public int Version { get; set; } = PeerPrograms.PostgresMajor;

    /// <summary>The name of the data directory in each member's home.</summary>
    public string Data { get; set; } = "data";

    public string SuperuserPassword { get; set; } = ManagedStack.PasswordOf("postgres");

    public static string ProgramsOf(int version) => $"/usr/lib/postgresql/{version}/bin";

    public Router? FindRouter(RouterKind kind) => Routers.FirstOrDefault(one => one.Kind == kind);

    public string DrawStandby() => Standbys[Random.Next(Standbys.Length)];

    public void Note(string text) => Timeline.Add("LAB", text);

    public void Begin(string step) => Note($"STEP {Step = step} at {Timeline.Now:0.0}, with the primary {Primary}");

    public Task DelayAsync(double seconds) => Hosts.DelayUntilAsync(Timeline.Now + seconds);

    /// <summary>Runs statements as a superuser in the shop's database, and returns the first column.</summary>
    public Task<List<string>> QueryAsync(string sql) => Stack.QueryAsync(Primary, sql, Database);

    /// <summary>Creates the cluster and its neighbours, still without Primacy.</summary>
    public async Task CreateAsync()
    {
        await Hosts.CreateAsync();
        await Systems.CreateAsync(Options.System);
        Receiver.Start(Hosts.Outside);
        foreach (var node in Stack.Nodes)
            await PrepareHostAsync(node);
        await UseVersionAsync(Warehouse, MajorUpgrade.NewVersion);
        await Manager.CreateAsync();
        foreach (var router in Routers)
            await router.CreateAsync();
        await Backups.CreateAsync();
        await Shop.CreateAsync();
        await Subscriber.CreateAsync();
        Reports.Start();
    }

    /// <summary>Sets up all that a member has beside its server and Primacy.</summary>
    public async Task PrepareHostAsync(string node)
    {
        await UseVersionAsync(node, Version);
        Backups.Configure(node);
        await Manager.PrepareHostAsync(node);
    }

    /// <summary>Puts the programs of a version first in the search path of a host.</summary>
    public Task UseVersionAsync(string host, int version) =>
        Systems.RunQuietlyAsync(host, $"ln -sf {ProgramsOf(version)}/* /usr/local/bin");

    /// <summary>Checks for a writable primary that all other members follow, and notes it.</summary>
    public async Task<bool> IsWholeAsync()
    {
        var servers = await Stack.StatesAsync();
        if (
            servers.Where(one => one.Role is NodeRole.Primary).ToArray() is not [{ IsFenced: false } primary]
            || primary.Standbys.Count < Stack.Nodes.Count - 1
            || servers.Any(one => one.Role is NodeRole.Down)
        )
            return false;
        Primary = primary.Node;
        return true;
    }

    /// <summary>Waits until the cluster is whole, and its manager is ready for a failover.</summary>
    public async Task WaitUntilWholeAsync()
    {
        await Hosts.UntilAsync(IsWholeAsync, "all members follow one primary");
        await Manager.WaitUntilReadyAsync();
    }

    /// <summary>Clones the stopped standbys of a restored primary, and starts the manager and the clients.</summary>
    public async Task ReturnToServiceAsync()
    {
        foreach (var node in Standbys)
            await Manager.ReinitializeAsync(node);
        await Hosts.UntilAsync(IsWholeAsync, "the standbys are cloned");
        await Manager.ResumeAsync();
        Shop.Open();
        await WaitUntilWholeAsync();
        await Subscriber.SubscribeAsync();
    }

    /// <summary>Saves the timeline and the logs of all hosts.</summary>
    public void Save(string directory, double origin) =>
        new RunResult { Timeline = Timeline.Format(origin, []), Logs = Hosts.Logs() }.Save(directory);

    public async ValueTask DisposeAsync()
    {
        HasEnded = true;
        Shop.Dispose();
        Reports.Dispose();
        await Systems.DisposeAsync();
        await Hosts.DisposeAsync();
        Receiver.Dispose();
    }
}
