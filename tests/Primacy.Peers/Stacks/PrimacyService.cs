using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Primacy.Peers.Stacks;

/// <summary><c>primacy watch</c> with <c>repair: protect</c> on a host of its own, and its webhook receiver.</summary>
internal sealed partial class PrimacyService(string executable, ManagedStack stack, Timeline timeline) : IDisposable
{
    const int Port = 9432;
    const string LogSource = "primacy";
    const string Clusters = "api/v1/clusters";

    readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(30) };
    readonly AlertReceiver _receiver = new(timeline);
    readonly List<Process> _processes = [];
    readonly List<WatchedProcess> _services = [];

    /// <summary>The members that are left out of the configuration.</summary>
    string[] _retired = [];

    /// <summary>True gives the service and its commands the heap and the budget of the chart's pod.</summary>
    public bool HasLimitsOfChart { get; init; }

    /// <summary>Receives each line of the service and its commands.</summary>
    public Action<string>? Logged { get; init; }

    public string StateDirectory => Path.Combine(Home, "state");

    public IEnumerable<TimelineEvent> Notifications => timeline.Events.Where(one => one.Source == AlertReceiver.Source);

    public ConcurrentQueue<ReceivedAlert> Alerts => _receiver.Alerts;

    /// <summary>The lines of the log about actions of repairs, such as <c>repair.fence</c>.</summary>
    public IEnumerable<TimelineEvent> Actions =>
        timeline.Events.Where(line => line.Source == LogSource && Action().IsMatch(line.Text));

    StackHosts Hosts => stack.Hosts;

    /// <summary>The path of the only cluster, or of the first site.</summary>
    string Cluster => $"{Clusters}/{stack.Clusters.First()}";

    string Home => Hosts.Home(StackHosts.Monitor);

    public string Url => $"http://{Hosts.Address(StackHosts.Monitor)}:{Port}";

    public ReceivedAlert[] Firing => _receiver.Firing;

    public bool HasLogged(string action, double since) =>
        Actions.Any(one => one.At > since && one.Text.Contains(action, StringComparison.Ordinal));

    public async Task StartAsync()
    {
        _receiver.Start(Hosts.Outside);
        foreach (var role in (string[])["primacy", "primacy_repair", "pcp"])
            Hosts.Write(StackHosts.Monitor, $"{role}.password", ManagedStack.PasswordOf(role));
        var token = Guid.NewGuid().ToString("N");
        _http.DefaultRequestHeaders.Authorization = new("Bearer", token);
        Hosts.Write(StackHosts.Monitor, "operator.token", token);
        Hosts.Write(StackHosts.Monitor, "primacy.yaml", Configuration());
        var members = string.Join(',', stack.Nodes.Select(Hosts.Address));
        var login = $"host={members} user=postgres password={ManagedStack.PasswordOf("postgres")}";
        var router = $"{Hosts.Address(StackHosts.Router)}:{ManagedStack.RouterPort}";
        string[] choices = stack.Options.HasChoicesOfInit
            ? ["--repair", "protect", "--sequences", "gap", "--address", router]
            : [];
        // The checklist may have open points, so the exit code is ignored. Without the roles, the wait below fails.
        await Run(["init", login, "--apply", "--yes", "--dir", Home, .. choices]).WaitForExitAsync(Hosts.Cancellation);
        await LaunchAsync();
        await Hosts.UntilAsync(() => HasSettledAsync("db1"), "Primacy reports db1 as the primary");
    }

    /// <summary>Starts HAProxy with the shipped configuration, without its port for standbys.</summary>
    public async Task StartRouterAsync()
    {
        using var shipped = new StreamReader(typeof(PrimacyService).Assembly.GetManifestResourceStream("haproxy.cfg")!);
        var lines = (await shipped.ReadToEndAsync())
            .Replace("global\n", "global\n    nbthread 1\n", StringComparison.Ordinal)
            .Replace("addr 127.0.0.1", $"addr {Hosts.Address(StackHosts.Monitor)}", StringComparison.Ordinal)
            .Replace("bind 127.0.0.1", "bind *", StringComparison.Ordinal)
            .Split('\n')
            .TakeWhile(line => line != "listen replicas")
            .Where(line => !line.StartsWith("    server ", StringComparison.Ordinal))
            .Concat(stack.Nodes.Select(node => $"    server {node} {Hosts.Address(node)}:{ManagedStack.Port}"));
        Hosts.Write(StackHosts.Router, "primacy.cfg", string.Concat(lines.Select(line => $"{line}\n")));
        await Hosts.StartAsync(StackHosts.Router, "haproxy-primacy", "haproxy -db -f primacy.cfg");
    }

    /// <summary>Starts the service, and waits until it has observed a primary.</summary>
    public Task LaunchAsync()
    {
        var service = new WatchedProcess("primacy", StartOf(["watch", "--config", $"{Home}/primacy.yaml"], []), Log);
        _services.Add(service);
        var process = service.Process;
        return Hosts.UntilAsync(
            async () =>
                process.HasExited
                    ? throw new Lab.LabException($"Primacy exited with {process.ExitCode}.")
                    : (await ListInClustersAsync("primaries")).Count > 0,
            "Primacy has observed a primary"
        );
    }

    /// <summary>Kills the service and all other processes on its host.</summary>
    public Task KillAsync()
    {
        _services.ForEach(service => service.Kill(entireProcessTree: false));
        return Hosts.KillAsync(StackHosts.Monitor);
    }

    /// <summary>Stops the service as systemd does, and waits for its end.</summary>
    public Task StopAsync() => _services[^1].TerminateAsync();

    /// <summary>Declares all members but these, and reloads the configuration if that is a change.</summary>
    public Task RetireAsync(params string[] nodes)
    {
        if (_retired.SequenceEqual(nodes))
            return Task.CompletedTask;
        _retired = nodes;
        Hosts.Write(StackHosts.Monitor, "primacy.yaml", Configuration());
        return Hosts.SignalAsync(StackHosts.Monitor, HostSignal.Hangup, "primacy");
    }

    /// <summary>Returns the answer that a load balancer gets; null if the service is down.</summary>
    public async Task<bool?> RoutesToAsync(string node) =>
        (await GetAsync($"clusters/{stack.ClusterOf(node)}/primary/{node}"))?.IsOk;

    public async Task<string[]> FencedAsync() =>
        [
            .. (await ListInClustersAsync("instances"))
                .Where(one => (bool?)one["fenced"] is true)
                .Select(one => $"{one["name"]}"),
        ];

    /// <summary>Checks that the primary is routed to, and that the end of the last split has been notified.</summary>
    public async Task<bool> HasSettledAsync(string primary) =>
        await RoutesToAsync(primary) is true
        && !Firing.Any(one => one.IsSplit)
        && Items(await GetJsonAsync("api/v1/incidents"))
            .All(one => $"{one["verdict"]}" is not ("multiple-primaries" or "unexpected-primary"));

    /// <summary>Checks whether a plan runs, and has not reached its last step, which only waits.</summary>
    public async Task<bool> IsRepairingAsync() =>
        await GetJsonAsync($"{Cluster}/repair") is { } repair
        && $"{repair["state"]}" == "running"
        && $"{Items(repair["steps"]).Last()["state"]}" != "begun";

    /// <summary>Checks whether the veto time of an announced repair is running.</summary>
    public async Task<bool> OffersVetoAsync() =>
        $"{(await GetJsonAsync(Cluster))?["state"]?["command"]}".Contains("--veto", StringComparison.Ordinal);

    /// <summary>Approves the plan that keeps a server, if there is one.</summary>
    public async Task<bool> TryApproveAsync(string keep) =>
        (await GetJsonAsync($"{Cluster}/plan?keep={keep}"))?["hash"] is { } hash
        && await PostAsync(
            "plan",
            new
            {
                hash,
                keep,
                reason = "paged",
            }
        );

    public Task ReopenAsync(string keep) =>
        PostAsync("repair/reopen", new { instance = keep, reason = "it is the only primary" });

    /// <summary>Returns the keys of the open losses, also of those that are not notified yet.</summary>
    public async Task<string[]> OpenLossesAsync() =>
        [.. Items(await GetJsonAsync("api/v1/losses")).Select(one => $"{one["key"]}")];

    /// <summary>Returns the number of transactions of all open losses; null if there is no such loss.</summary>
    public async Task<StatedLoss?> StatedLossAsync() =>
        Items(await GetJsonAsync("api/v1/losses")).ToArray() is [_, ..] losses
            ? new(losses.Sum(one => (long?)one["commits"] ?? 0), losses.All(one => (bool?)one["exact"] is true))
            : null;

    /// <summary>Returns the keys of the open losses whose known commits are all back.</summary>
    public async Task<string[]> MergedLossesAsync() =>
        [
            .. from one in Items(await GetJsonAsync("api/v1/losses"))
            where $"{one["merged"]}" == "true"
            select $"{one["key"]}",
        ];

    /// <summary>Checks whether the service has rows of an open loss.</summary>
    public async Task<bool> HasExportAsync() =>
        Items(await GetJsonAsync("api/v1/losses")).Any(one => one["exportPath"] is not null);

    /// <summary>Returns the state of protection, as JSON.</summary>
    public async Task<string?> NextStepAsync() => (await GetJsonAsync(Cluster))?["state"]?["next"]?.ToString();

    public async Task<string> ProtectionAsync() => (await GetJsonAsync(Cluster))?["protection"]?.ToJsonString() ?? "";

    /// <summary>Checks whether the rows of WAL that was fetched from a member are decoded.</summary>
    public bool HasDecodedFetchedWal() =>
        timeline.Events.Any(line => line.Source == LogSource && Decoded().IsMatch(line.Text));

    /// <summary>Checks whether rows were exported by queries on a running server.</summary>
    public bool HasExportedFromServer() =>
        timeline.Events.Any(line =>
            line.Source == LogSource && line.Text.Contains("the changed rows are in", StringComparison.Ordinal)
        );

    /// <summary>Runs a command on the service's host, without a token, and returns its exit code.</summary>
    public async Task<int> RunCommandAsync(params string[] arguments)
    {
        timeline.Add("OPERATOR", $"primacy {string.Join(' ', arguments)}");
        var command = Run(
            arguments,
            new()
            {
                ["STATE_DIRECTORY"] = StateDirectory,
                ["PGUSER"] = "postgres",
                ["PGPASSWORD"] = ManagedStack.PasswordOf("postgres"),
            }
        );
        await command.WaitForExitAsync(Hosts.Cancellation).WaitAsync(TimeSpan.FromSeconds(Hosts.DeadlineSeconds));
        timeline.Add("OPERATOR", $"the command exits with {command.ExitCode}");
        return command.ExitCode;
    }

    /// <summary>Installs the hook that saves a member's commits before its manager rewinds it.</summary>
    public Task InstallHookAsync(string node) =>
        Hosts.RunAsync(node, $"{executable} hooks install --yes >hooks.log 2>&1");

    /// <summary>Allows catching up, and gives a member its file <c>member.token</c>.</summary>
    public async Task AllowCatchUpAsync(string node)
    {
        var address = Hosts.Address(StackHosts.Monitor);
        await RunCommandAsync("hooks", "allow-catch-up", "orders", "-c", $"{Home}/primacy.yaml", "--host", address);
        Hosts.Write(node, "member.token", Hosts.Read(StackHosts.Monitor, "orders-catch-up.token"));
    }

    /// <summary>Sets up catching up for a member, as the manual does.</summary>
    public async Task InstallCatchUpAsync(string node, string options)
    {
        await AllowCatchUpAsync(node);
        await Hosts.RunAsync(
            node,
            $"{executable} hooks install --catch-up --token-file member.token {options} >install.log"
        );
    }

    /// <summary>Returns the marks of the rows in all finished exports.</summary>
    public HashSet<string> ExportedMarks() =>
        [
            .. from file in Directory.GetFiles(StateDirectory, "public.commits.*db?.jsonl", SearchOption.AllDirectories)
            where !file.Contains(".partial/", StringComparison.Ordinal)
            from line in File.ReadAllLines(file)
            select $"{JsonNode.Parse(line)?["new"]?["mark"]}",
        ];

    /// <summary>Call it before the hosts are removed, which would count as a crash of the service.</summary>
    public void Dispose()
    {
        _services.ForEach(service => service.Dispose());
        _processes.ForEach(process => process.Dispose());
        _receiver.Dispose();
        _http.Dispose();
    }

    void Log(string? text)
    {
        if (text is null)
            return;
        timeline.Add(LogSource, text);
        Logged?.Invoke(text);
    }

    static IEnumerable<JsonNode> Items(JsonNode? array) => array?.AsArray().OfType<JsonNode>() ?? [];

    async Task<List<JsonNode>> ListInClustersAsync(string name)
    {
        List<JsonNode> items = [];
        foreach (var cluster in stack.Clusters)
            items.AddRange(Items((await GetJsonAsync($"{Clusters}/{cluster}"))?[name]));
        return items;
    }

    Process Run(params string[] arguments) => Run(arguments, []);

    Process Run(string[] arguments, Dictionary<string, string> variables)
    {
        var process = new Process { StartInfo = StartOf(arguments, variables) };
        _processes.Add(process);
        process.OutputDataReceived += (_, line) => Log(line.Data);
        process.ErrorDataReceived += (_, line) => Log(line.Data);
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }

    ProcessStartInfo StartOf(string[] arguments, Dictionary<string, string> variables)
    {
        // As a service, it has a session of its own, and does not share processor time with the clients.
        var start = new ProcessStartInfo(
            "setsid",
            ["nsenter", Hosts.Entrance(StackHosts.Monitor), executable, .. arguments]
        )
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var name in start.Environment.Keys.Where(name => Overriding().IsMatch(name)).ToList())
            start.Environment.Remove(name);
        // .NET takes three quarters of a container's limit, which is 512 MiB.
        if (HasLimitsOfChart)
            start.Environment["DOTNET_GCHeapHardLimit"] = $"{384 << 20:X}";
        foreach (var (name, value) in variables)
            start.Environment[name] = value;
        return start;
    }

    async Task<bool> PostAsync(string path, object body)
    {
        using var answer = await _http.PostAsJsonAsync($"{Url}/{Cluster}/{path}", body, Hosts.Cancellation);
        if (!answer.IsSuccessStatusCode)
            timeline.Add("OPERATOR", $"{path} is refused: {await answer.Content.ReadAsStringAsync()}");
        return answer.IsSuccessStatusCode;
    }

    async Task<JsonNode?> GetJsonAsync(string path) =>
        await GetAsync(path) is (true, var body) ? JsonNode.Parse(body) : null;

    async Task<(bool IsOk, string Body)?> GetAsync(string path)
    {
        try
        {
            using var answer = await _http.GetAsync($"{Url}/{path}", Hosts.Cancellation);
            return (answer.IsSuccessStatusCode, await answer.Content.ReadAsStringAsync(Hosts.Cancellation));
        }
        catch (Exception e) when (StackHosts.IsConnectionError(e))
        {
            return null;
        }
    }

    IEnumerable<string> Commands =>
        stack.Options.Rejoin switch
        {
            RejoinSetup.Working => stack.CommandSettings(executable),
            RejoinSetup.Failing => ["rejoinCommand: [/bin/false, '{host}', '{primaryHost}']"],
            _ => [],
        };

    string Configuration() =>
        $$"""
            listen: 0.0.0.0:{{Port}}
            state: {{StateDirectory}}
            {{(HasLimitsOfChart ? "splits: { maxMiB: 256 }" : "")}}
            web: { tokens: [{ name: operator, file: operator.token }] }
            notify: [{ webhook: "{{_receiver.Url}}" }]
            clusters:
            {{string.Concat(stack.Clusters.Select(ClusterSettings))}}
            """;

    string ShortTime(string key, int seconds) => stack.Options.HasDefaultTimes ? "" : $"{key}: {seconds}s";

    string ClusterSettings(string cluster) =>
        $$"""
              - name: {{cluster}}
                instances: [{{string.Join(
                ", ",
                stack.MembersOf(cluster).Except(_retired).Select(node => $"{{ name: {node}, host: {Hosts.Address(node)} }}")
            )}}]
                {{ShortTime("keepFiringFor", 1)}}
                user: primacy
                passwordFile: primacy.password
                managers: {{stack.ManagersSetting(cluster)}}
                repair:
                  mode: protect
                  user: primacy_repair
                  passwordFile: primacy_repair.password
                  {{ShortTime("vetoTime", 1)}}
                  {{ShortTime("routerTime", stack.Options.TimeoutSeconds)}}
                  maxLostTransactions: {{stack.Options.MaxLostTransactions}}
                  {{string.Join("\n      ", Commands)}}

            """;

    [GeneratedRegex(@"\brepair\.[a-z]+\b")]
    private static partial Regex Action();

    [GeneratedRegex("the last changes of .*-fetched-")]
    private static partial Regex Decoded();

    /// <summary>Variables that would change the configuration, or send requests elsewhere.</summary>
    [GeneratedRegex("^PG|^PRIMACY_|_proxy$", RegexOptions.IgnoreCase)]
    private static partial Regex Overriding();
}
