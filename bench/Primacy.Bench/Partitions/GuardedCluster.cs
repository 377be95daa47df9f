using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>A stack with its router, Primacy's service, the hook and a guard on each member, and clients.</summary>
internal sealed class GuardedCluster : IAsyncDisposable
{
    readonly List<LoggingClient> _clients = [];

    public GuardedCluster(StackOptions options, string executable)
    {
        Stack =
            options.Manager is PeerKind.Patroni ? new PatroniStack(Hosts, options) : new RepmgrStack(Hosts, options);
        Service = new(executable, Stack, Timeline);
        Guards = new(executable, Stack);
    }

    public StackHosts Hosts { get; } = new(CancellationToken.None) { DeadlineSeconds = 240 };

    public Timeline Timeline { get; } = new();

    public ManagedStack Stack { get; }

    public PrimacyService Service { get; }

    public GuardProcesses Guards { get; }

    /// <summary>The primary with which the cluster last settled.</summary>
    public string Primary { get; private set; } = "db1";

    public string[] Standbys => [.. Stack.Nodes.Where(node => node != Primary)];

    public async Task StartAsync(bool hasGuards)
    {
        await Hosts.CreateAsync();
        await Hosts.LinkProgramsAsync();
        await Stack.StartAsync();
        await Stack.StartRouterAsync();
        await Service.StartAsync();
        // One after the other, because the hosts share a directory of programs.
        foreach (var node in Stack.Nodes)
            await Service.InstallHookAsync(node);
        if (hasGuards)
            await Task.WhenAll(Stack.Nodes.Select(Guards.StartAsync));
    }

    public void Note(string text) =>
        Timeline.Add("LAB", $"{text} (load {File.ReadAllText("/proc/loadavg").Split(' ')[0]})");

    public Task DelayAsync(double seconds) => Hosts.DelayUntilAsync(Timeline.Now + seconds);

    /// <summary>Starts a client, and waits for its first commit.</summary>
    public async Task<LoggingClient> StartClientAsync(
        string name,
        Func<(string Host, int Port)> target,
        TimeSpan patience
    )
    {
        var client = new LoggingClient(name, Stack, target, patience);
        _clients.Add(client);
        await client.WaitForCommitAsync();
        return client;
    }

    /// <summary>Starts a client with one lasting session on the primary, which no partition affects.</summary>
    public Task<LoggingClient> StartPatientClientAsync() =>
        StartClientAsync("direct", () => (Hosts.Address(Primary), ManagedStack.Port), Timeout.InfiniteTimeSpan);

    /// <summary>Cuts some hosts off from all others.</summary>
    public Task IsolateAsync(params string[] side) => PartitionAsync(side, [.. Hosts.All.Except(side)]);

    public async Task PartitionAsync(string[] side, string[] otherSide)
    {
        await Hosts.PartitionAsync(side, otherSide);
        Note($"cut {string.Join(", ", side)} from {string.Join(", ", otherSide)}");
    }

    public async Task HealAsync()
    {
        await Hosts.EndPartitionAsync();
        Note("healed");
    }

    /// <summary>Starts all programs of a member whose host has failed.</summary>
    public async Task BootAsync(string node)
    {
        await Stack.BootAsync(node);
        await Guards.StartAsync(node);
    }

    /// <summary>Checks for one primary without a fence, which all other members follow, and notes it.</summary>
    public async Task<bool> IsWholeAsync()
    {
        var primaries = (await Stack.StatesAsync()).Where(server => server.Role is NodeRole.Primary).ToArray();
        if (primaries is not [{ IsFenced: false } primary])
            return false;
        if ((await Stack.FollowersAsync(primary)).Count < Stack.Nodes.Count - 1)
            return false;
        Primary = primary.Node;
        return true;
    }

    /// <summary>Waits until the cluster is whole, and its manager, router and service are ready for a fault.</summary>
    public async Task SettleAsync()
    {
        await Hosts.UntilAsync(IsWholeAsync, "all members follow one primary that is not fenced");
        await Stack.PrepareAsync(Primary);
        await Hosts.UntilAsync(() => Service.HasSettledAsync(Primary), $"Primacy accepts {Primary} as the primary");
    }

    /// <summary>Returns what the members' servers have logged since a time, in order.</summary>
    public ServerEvent[] ServerEventsSince(double time) =>
        [
            .. Stack
                .Nodes.SelectMany(node => ServerLog.Parse(node, Hosts.Read(node, "server.log")))
                .Where(one => one.At >= time)
                .OrderBy(one => one.At),
        ];

    /// <summary>Writes the timeline, the clients' logs and the logs of all programs into a directory.</summary>
    public void Save(string directory)
    {
        var others = ServerEventsSince(0)
            .Select(one => new TimelineEvent(one.At, one.Node, $"{one.Kind}"))
            .Concat(Stack.Starts().Select(one => new TimelineEvent(one.At, one.Node, $"ready ({one.Kind})")))
            .Concat(_clients.SelectMany(client => client.Changes()));
        var logs = Hosts.Logs().Concat(_clients.Select(one => KeyValuePair.Create($"{one.Name}.tsv", one.Format())));
        new RunResult { Timeline = Timeline.Format(0, others), Logs = logs.ToDictionary() }.Save(directory);
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Stop());
        Service.Dispose();
        await Hosts.DisposeAsync();
    }
}
