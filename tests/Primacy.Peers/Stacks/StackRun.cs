using System.Collections.Concurrent;

namespace Primacy.Peers.Stacks;

/// <summary>
/// One run of a scenario: a stack, its clients, its operator, and Primacy unless the manager is alone.
/// </summary>
internal sealed class StackRun : IAsyncDisposable
{
    const double SampleSeconds = 1;

    /// <summary>Three times wal_writer_delay, and a margin.</summary>
    const double UnwrittenSeconds = 1;

    readonly List<Task> _background = [];
    readonly List<EventResult> _events = [];
    readonly List<(string Node, double At)> _crashes = [];
    readonly ConcurrentQueue<StackSample> _samples = new();

    StackRun(StackOptions options, string? executable, CancellationToken cancellation)
    {
        Hosts = new StackHosts(cancellation) { DeadlineSeconds = Math.Min(180, 20 * options.TimeoutSeconds) };
        Stack = options.Manager switch
        {
            PeerKind.Repmgr => new RepmgrStack(Hosts, options),
            PeerKind.Patroni when options.HasSites => new PatroniSiteStack(Hosts, options),
            PeerKind.Patroni => new PatroniStack(Hosts, options),
            _ => new ManualStack(Hosts, options),
        };
        Primacy = executable is null ? null : new PrimacyService(Path.GetFullPath(executable), Stack, Timeline);
        Operator = new ScriptedOperator(this);
    }

    public Timeline Timeline { get; } = new();

    public StackHosts Hosts { get; }

    public ManagedStack Stack { get; }

    public PrimacyService? Primacy { get; }

    public ScriptedOperator Operator { get; }

    public ConcurrentQueue<Acknowledgement> Commits { get; } = new();

    /// <summary>The time at which each mark was sent, whether or not its commit was acknowledged.</summary>
    public ConcurrentDictionary<string, double> Attempts { get; } = new();

    public EventResult CurrentEvent => _events[^1];

    /// <summary>The primary with which the cluster last settled.</summary>
    public string Primary { get; set; } = "db1";

    /// <summary>True while the clients stay away.</summary>
    public bool IsQuiet { get; set; }

    public bool HasEnded { get; private set; }

    /// <summary>Returns the reason why a stack cannot run on this machine, or null.</summary>
    public static string? Obstacle(PeerKind manager)
    {
        string[] missing =
        [
            .. PeerPrograms.MissingFor(manager),
            .. manager is PeerKind.Repmgr ? PeerPrograms.MissingFor(PeerKind.Pgpool) : [],
            .. ((string[])["haproxy", "pgbouncer"]).Where(name => !File.Exists($"/usr/sbin/{name}")),
            .. Directory.Exists(PeerPrograms.PostgresDirectory) ? [] : (string[])["postgresql-15"],
        ];
        if (missing is not [])
            return $"not installed (Debian): {string.Join(", ", missing.Distinct())}";
        return StackHosts.AreSupported ? null : "network namespaces need root, iproute2, nftables and util-linux";
    }

    /// <summary>Runs a scenario on a new stack. A failure of the stack or a script is part of the result.</summary>
    /// <param name="executable">The path of <c>primacy</c>, or null for the manager alone.</param>
    public static async Task<RunResult> ExecuteAsync(
        Scenario scenario,
        string? executable,
        CancellationToken cancellation
    )
    {
        await using var run = new StackRun(scenario.Options, executable, cancellation);
        var origin = Timeline.Now;
        run.Note($"at {origin:0.000}: {scenario}");
        RunResult result;
        try
        {
            await run.StartAsync();
            foreach (var next in scenario.Events)
                await run.PlayAsync(next);
            result = await run.FinishAsync();
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            run.Note($"the run failed: {e}");
            result = new RunResult { Error = e.Message.Split('\n')[0] };
        }
        var starts = run.Stack.Starts().Select(one => new TimelineEvent(one.At, one.Node, $"ready ({one.Kind})"));
        return result with { Timeline = run.Timeline.Format(origin, starts), Logs = run.Hosts.Logs() };
    }

    public void Note(string text) => Timeline.Add("LAB", text);

    public Task CrashAsync(string node)
    {
        Note($"the host {node} fails");
        _crashes.Add((node, Timeline.Now));
        return Hosts.PowerOffAsync(node);
    }

    public bool RoutesTo(string server, double since) =>
        Commits.Any(one => one.IsRouted && one.Server == server && one.SentAt >= since);

    public bool WasSentAfter(string mark, double time) => Attempts.GetValueOrDefault(mark) > time;

    public Task<List<string>> ReadMarksAsync() =>
        Stack.QueryAsync(Primary, "SELECT mark FROM commits", Stack.Options.Database);

    public async Task WaitForClientsAsync()
    {
        var since = Timeline.Now + 1;
        await Hosts.UntilAsync(
            () => Commits.Where(one => one.At > since && one.Server == Primary).CountBy(one => one.Client).Count() == 2,
            $"both clients commit on {Primary}"
        );
    }

    /// <summary>Returns the addresses that a client tries, in their order.</summary>
    public IEnumerable<(string Host, int Port)> Targets(ClientRoute route) =>
        route switch
        {
            ClientRoute.Fixed => [(Hosts.Address(Primary), ManagedStack.Port)],
            ClientRoute.MultiHost => Stack
                .Nodes.OrderBy(node => node != Primary)
                .Select(node => (Hosts.Address(node), ManagedStack.Port)),
            _ => [(Hosts.Address(StackHosts.Router), ManagedStack.RouterPort)],
        };

    public async ValueTask DisposeAsync()
    {
        await StopBackgroundAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Primacy?.Dispose();
        await Hosts.DisposeAsync();
    }

    Task StopBackgroundAsync()
    {
        HasEnded = true;
        return Task.WhenAll(_background);
    }

    async Task StartAsync()
    {
        await Hosts.CreateAsync();
        if (Stack.Options.HasHooks)
            await Hosts.LinkProgramsAsync();
        await Stack.StartAsync();
        await (
            Primacy is not null && Stack.Options.RoutedClient.Route is ClientRoute.Checked
                ? Primacy.StartRouterAsync()
                : Stack.StartRouterAsync()
        );
        if (Primacy is not null)
        {
            await Primacy.StartAsync();
            // One after the other, because the hosts share a directory of programs.
            foreach (var node in Stack.Options.HasHooks ? Stack.Nodes : [])
                await Primacy.InstallHookAsync(node);
            _background.Add(SampleAsync(Primacy));
        }
        _background.Add(new StackClient(Stack.Options.RoutedClient, this).RunAsync());
        _background.Add(new StackClient(Stack.Options.DirectClient, this).RunAsync());
    }

    async Task PlayAsync(StackEvent next)
    {
        if (_events is not [])
            await Stack.PrepareAsync(Primary);
        await WaitForClientsAsync();
        Note($"EVENT {next}, with the primary {Primary}");
        _events.Add(new(next, Primary, Timeline.Now));
        var sites = next.IsBetweenSites ? new SiteScript(this, (PatroniSiteStack)Stack, CurrentEvent) : null;
        await (sites?.RunAsync() ?? new EventScript(this, CurrentEvent).RunAsync());
        if (Primacy is not null)
            await Hosts.UntilAsync(() => Primacy.HasSettledAsync(Primary), $"Primacy accepts {Primary} as the primary");
        // Time for a late step that would disturb the cluster.
        await Hosts.DelayUntilAsync(Timeline.Now + 1);
        (CurrentEvent.End, CurrentEvent.Survivor) = (Timeline.Now, Primary);
        CurrentEvent.TakeOver();
        if (Primacy is not null && Stack.Options.FollowsUpLosses)
            CurrentEvent.FollowUp = await new LossFollowUp(this, Primacy).RunAsync();
        if (sites is not null)
            await sites.RestoreStoppedSiteAsync();
    }

    async Task SampleAsync(PrimacyService primacy)
    {
        for (var last = ""; !HasEnded; await Hosts.DelayUntilAsync(Timeline.Now + SampleSeconds))
        {
            var servers = await Stack.StatesAsync();
            var (isRouted, fenced) = (await primacy.RoutesToAsync(Primary), await primacy.FencedAsync());
            var sample = new StackSample(Timeline.Now, servers)
            {
                ReportedFenced = fenced,
                RefusesRoute = isRouted is false,
            };
            _samples.Enqueue(sample);
            if (last != $"{sample}")
                Timeline.Add("sample", last = $"{sample}");
        }
    }

    async Task<RunResult> FinishAsync()
    {
        await Operator.SettleAsync();
        await StopBackgroundAsync();
        await Hosts.UntilAsync(IsReplicatedAsync, "no server is fenced, and all have the same rows");
        await (Primacy?.KillAsync() ?? Task.CompletedTask);
        var returned = _events
            .Select(one => one.FollowUp)
            .OfType<FollowUpResult>()
            .SelectMany(one => one.Returned)
            .ToList();
        var rows = (await ReadMarksAsync()).Except(returned).ToHashSet();
        HashSet<string> exported = [.. Primacy?.ExportedMarks() ?? [], .. returned];
        var commits = Commits.Select(one => one with { Fate = FateOf(one) }).ToList();
        return new([.. _events.Select(Complete)]);

        CommitFate FateOf(Acknowledgement commit) =>
            rows.Contains(commit.Mark) ? CommitFate.Kept
            : exported.Contains(commit.Mark) ? CommitFate.Exported
            : MayBeUnwritten(commit) ? CommitFate.Unwritten
            : CommitFate.Lost;

        EventResult Complete(EventResult result, int index)
        {
            // An event can also lose the commits of the quiet time before it.
            var from = index == 0 ? 0 : _events[index - 1].End;
            var to = index == _events.Count - 1 ? double.MaxValue : result.End;
            var next = _events.ElementAtOrDefault(index + 1)?.Start ?? double.MaxValue;
            bool Follows(double at) => at >= result.Start && at < next;
            return result with
            {
                Commits = commits.FindAll(one => one.At >= from && one.At < to),
                Samples = [.. _samples.Where(one => Follows(one.At))],
                Actions = [.. Primacy?.Actions.Where(one => Follows(one.At)) ?? []],
                Alerts = [.. Primacy?.Alerts.Where(one => Follows(one.At)) ?? []],
                Notifications = [.. Primacy?.Notifications.Where(one => Follows(one.At)).Select(one => one.Text) ?? []],
            };
        }
    }

    bool MayBeUnwritten(Acknowledgement commit) =>
        commit.Client.Style is CommitStyle.Asynchronous
        && _crashes
            .Where(crash => crash.Node == commit.Server)
            .Select(crash => crash.At)
            .Concat(Stack.ImmediateShutdowns(commit.Server))
            .Any(at => Math.Abs(at - commit.At) < UnwrittenSeconds);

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
