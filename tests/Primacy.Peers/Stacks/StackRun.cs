using Primacy.Lab;

namespace Primacy.Peers.Stacks;

/// <summary>
/// One run of a scenario: a stack, its clients, and Primacy unless the manager is alone. A scenario injects its faults
/// through this class, which records their times for <see cref="RunResult"/>.
/// </summary>
internal sealed class StackRun : IAsyncDisposable
{
    readonly List<StackClient> _clients = [];
    readonly ScriptedOperator _operator;

    StackRun(StackOptions options, string? executable, CancellationToken cancellation)
    {
        Hosts = new StackHosts(cancellation);
        Stack = options.Manager is PeerKind.Repmgr ? new RepmgrStack(Hosts, options) : new PatroniStack(Hosts, options);
        Primacy = executable is null ? null : new PrimacyService(Path.GetFullPath(executable), Stack, Timeline);
        _operator = new ScriptedOperator(this);
    }

    public Timeline Timeline { get; } = new();

    public StackHosts Hosts { get; }

    public ManagedStack Stack { get; }

    public PrimacyService? Primacy { get; }

    public IReadOnlyList<StackClient> Clients => _clients;

    /// <summary>The times of the faults that the manager has to answer.</summary>
    public List<double> Faults { get; } = [];

    /// <summary>The moment from which db1 could be known as returned or passed over; null if it never was.</summary>
    public double? SupersededAt { get; set; }

    /// <summary>The moment from which the manager or a person may make db1 the primary again.</summary>
    public double EligibleAt { get; set; } = double.MaxValue;

    /// <summary>
    /// The moment from which the cluster is without a primary for so long that pages about it are right.
    /// </summary>
    public double OutageAt { get; set; } = double.MaxValue;

    /// <summary>The primary with which the cluster last settled.</summary>
    public string? Survivor { get; private set; }

    /// <summary>Overrides <see cref="Survivor"/> in the result, for a scenario that ends with a switchover.</summary>
    public string? SurvivorOfSplit { get; set; }

    /// <summary>Returns the reason why a stack cannot run on this machine, or null.</summary>
    public static string? Obstacle(PeerKind manager)
    {
        string[] missing =
        [
            .. PeerPrograms.MissingFor(manager),
            .. manager is PeerKind.Repmgr ? PeerPrograms.MissingFor(PeerKind.Pgpool) : [],
            .. File.Exists("/usr/sbin/haproxy") ? [] : (string[])["haproxy"],
        ];
        if (missing is not [])
            return $"not installed (Debian): {string.Join(", ", missing)}";
        return StackHosts.AreSupported ? null : "network namespaces need root, iproute2, nftables and util-linux";
    }

    /// <summary>Runs a scenario on a new stack. A failure of the stack or the script is part of the result.</summary>
    /// <param name="options">The stack.</param>
    /// <param name="executable">The path of <c>primacy</c>, or null for the manager alone.</param>
    /// <param name="script">The faults.</param>
    /// <param name="cancellation">Ends the run.</param>
    public static async Task<RunResult> ExecuteAsync(
        StackOptions options,
        string? executable,
        Func<StackRun, Task> script,
        CancellationToken cancellation
    )
    {
        await using var run = new StackRun(options, executable, cancellation);
        RunResult result;
        try
        {
            await run.StartAsync();
            await script(run);
            result = await run.FinishAsync();
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            run.Note($"the run failed: {e}");
            result = new RunResult { Error = e.Message.Split('\n')[0] };
        }
        var starts = run.Stack.Starts().Select(one => new TimelineEvent(one.At, one.Node, $"ready ({one.Kind})"));
        return result with
        {
            OperatorActions = run._operator.Actions,
            Timeline = run.Timeline.Format(run.Faults.FirstOrDefault(Timeline.Now), starts),
            Acknowledgements = [.. run._clients.SelectMany(client => client.Acknowledgements).OrderBy(one => one.At)],
            Logs = run.Hosts.Logs(),
        };
    }

    public void Note(string text) => Timeline.Add("LAB", text);

    public void Fault(string text)
    {
        Faults.Add(Timeline.Now);
        Note(text);
    }

    /// <summary>Kills PostgreSQL on a node, or the whole host.</summary>
    public async Task CrashAsync(string node, bool isWholeHost)
    {
        Fault(isWholeHost ? $"the host {node} fails" : $"PostgreSQL on {node} is killed");
        await (isWholeHost ? Hosts.PowerOffAsync(node) : Hosts.KillAsync(node, "postgres"));
    }

    /// <summary>Returns the first promotion since the last fault, if there is one.</summary>
    public ServerStart? Promotion() =>
        Stack.Starts().FirstOrDefault(start => start.Kind is StartKind.Promotion && start.At > Faults[^1]);

    public async Task<ServerStart> WaitForPromotionAsync()
    {
        await Hosts.UntilAsync(() => Promotion() is not null, "the manager promotes a standby");
        return Promotion()!;
    }

    public bool RoutesTo(string server, double since) =>
        _clients.Where(client => client.UsesRouter).All(client => client.HasCommitted(server, since));

    /// <summary>
    /// Returns true if there is one primary, it is not fenced, all other running hosts stream from it, and clients
    /// commit on it through each router.
    /// </summary>
    public async Task<bool> IsSettledAsync()
    {
        var since = Timeline.Now - 0.5;
        var servers = await Stack.StatesAsync();
        if (
            servers.Where(server => server.Role is NodeRole.Primary).ToList() is not [{ IsFenced: false } primary]
            || !servers.All(server => server == primary || primary.Standbys.Contains(server.Node))
            || !RoutesTo(primary.Node, since)
        )
            return false;
        Survivor = primary.Node;
        return true;
    }

    /// <summary>Waits until the cluster has settled, with the operator's help if needed, or throws.</summary>
    public async Task SettleAsync()
    {
        if (!await TrySettleAsync(rounds: 5))
            throw new LabException($"The cluster did not settle: {string.Join(", ", await Stack.StatesAsync())}.");
    }

    public async Task<bool> TrySettleAsync(int rounds)
    {
        var isSettled = await _operator.AttendAsync(rounds);
        Note($"{(isSettled ? "settled" : "not settled")}: {string.Join(", ", await Stack.StatesAsync())}");
        return isSettled;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_clients.Select(client => client.StopAsync()))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Hosts.DisposeAsync();
        Primacy?.Dispose();
    }

    async Task StartAsync()
    {
        Note("the stack starts");
        var kinds = Stack.Options.Clients;
        await Hosts.CreateAsync();
        await Stack.StartAsync();
        if (Primacy is null || kinds.Contains(ClientKind.Routed))
            await Stack.StartRouterAsync();
        if (Primacy is not null)
        {
            await Primacy.StartAsync();
            if (kinds.Contains(ClientKind.Checked))
                await Primacy.StartRouterAsync();
        }
        _clients.AddRange(kinds.Select(kind => new StackClient(kind, Targets(kind), Stack, Timeline)));
        // Two seconds of commits show that the routers have completed their first checks.
        await Hosts.UntilAsync(
            () => _clients.All(client => client.Kind is ClientKind.New || client.Acknowledgements.Count() >= 20),
            "the clients commit on db1"
        );
    }

    (string Host, int Port)[] Targets(ClientKind kind) =>
        kind switch
        {
            ClientKind.Checked when Primacy is not null =>
            [
                (Hosts.Address(StackHosts.Router), PrimacyService.RouterPort),
            ],
            ClientKind.Routed or ClientKind.Checked => [(Hosts.Address(StackHosts.Router), Stack.RouterPort)],
            ClientKind.Old => [(Hosts.Address("db1"), ManagedStack.Port)],
            _ =>
            [
                .. Stack
                    .Nodes.Skip(kind is ClientKind.New ? 1 : 0)
                    .Select(node => (Hosts.Address(node), ManagedStack.Port)),
            ],
        };

    async Task<RunResult> FinishAsync()
    {
        // The clients continue for a while, in case that a late step disturbs the settled cluster.
        await Hosts.DelayUntilAsync(Timeline.Now + 3);
        await SettleAsync();
        var (primary, end) = (Survivor!, Timeline.Now);
        await Task.WhenAll(_clients.Select(client => client.StopAsync()));
        var rows = await Stack.QueryAsync(primary, "SELECT mark FROM commits", Stack.Options.Database);
        var isReplicated = await Hosts.WithinAsync(Stack.Options.ReactionSeconds, IsReplicatedAsync);
        if (Primacy is not null)
            Note($"Primacy's verdict is {await Primacy.FieldAsync("", "verdict")}");
        return RunResult.Measure(this, [.. rows], end) with
        {
            Survivor = SurvivorOfSplit ?? primary,
            Error = isReplicated ? null : "a standby is fenced, or has other rows than the primary",
        };
    }

    async Task<bool> IsReplicatedAsync()
    {
        const string Digest = "SELECT md5(string_agg(mark, ',' ORDER BY mark)) FROM commits";
        var servers = await Stack.StatesAsync();
        var digests = await Task.WhenAll(
            servers.Select(server => Stack.QueryAsync(server.Node, Digest, Stack.Options.Database))
        );
        return !servers.Any(server => server.IsFenced) && digests.DistinctBy(digest => digest[0]).Count() == 1;
    }
}
