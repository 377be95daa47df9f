using System.Diagnostics;
using System.Net;
using System.Text.Json;
using System.Text.RegularExpressions;
using CliWrap;
using CliWrap.Buffered;

namespace Primacy.Peers.Stacks;

/// <summary><c>primacy watch</c> with <c>repair: protect</c> on a host of its own, and its webhook receiver.</summary>
internal sealed partial class PrimacyService(string executable, ManagedStack stack, Timeline timeline) : IDisposable
{
    /// <summary>The port of the primary in the shipped configuration of HAProxy.</summary>
    public const int RouterPort = 5000;

    const int Port = 9432;
    const string LogSource = "primacy";
    const string PageSource = "page";

    readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(30) };
    readonly HttpListener _receiver = new();
    Process? _process;

    public string StateDirectory => Path.Combine(Home, "state");

    /// <summary>The firing notifications with a severity above info.</summary>
    public IEnumerable<TimelineEvent> Pages => timeline.Events.Where(one => one.Source == PageSource);

    /// <summary>The actions of repairs in the log, such as <c>repair.fence</c>.</summary>
    public IEnumerable<TimelineEvent> Actions =>
        from line in timeline.Events
        where line.Source == LogSource
        let action = Action().Match(line.Text)
        where action.Success
        select line with
        {
            Text = action.Value,
        };

    StackHosts Hosts => stack.Hosts;

    string Home => Hosts.Home(StackHosts.Monitor);

    string Url => $"http://{Hosts.Address(StackHosts.Monitor)}:{Port}";

    public bool HasLogged(string action) => Actions.Any(one => one.Text == action);

    public async Task StartAsync()
    {
        var webhook = $"http://{Hosts.Outside}:{PeerEnvironment.Ports(1)[0]}/";
        _receiver.Prefixes.Add(webhook);
        _receiver.Start();
        _ = ReceiveAsync();
        foreach (var role in (string[])["primacy", "primacy_repair", "pcp"])
            Hosts.Write(StackHosts.Monitor, $"{role}.password", ManagedStack.PasswordOf(role));
        Hosts.Write(StackHosts.Monitor, "operator.token", Guid.NewGuid().ToString("N"));
        Hosts.Write(StackHosts.Monitor, "primacy.yaml", Configuration(webhook));
        Launch();
        await Hosts.UntilAsync(
            async () =>
                _process!.HasExited
                    ? throw new Lab.LabException($"Primacy exited with {_process.ExitCode}.")
                    : await GetAsync("clusters/orders/primary/db1") is not null,
            "Primacy reports db1 as the primary"
        );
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

    public void Launch()
    {
        var start = new ProcessStartInfo(
            "nsenter",
            [Hosts.Entrance(StackHosts.Monitor), executable, "watch", "--config", $"{Home}/primacy.yaml"]
        )
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var name in start.Environment.Keys.Where(name => Overriding().IsMatch(name)).ToList())
            start.Environment.Remove(name);
        _process?.Dispose();
        _process = Process.Start(start)!;
        _process.OutputDataReceived += Log;
        _process.ErrorDataReceived += Log;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary>Sends SIGKILL. Commands that it has started on other hosts continue.</summary>
    public Task KillAsync() => Hosts.KillAsync(StackHosts.Monitor);

    /// <summary>Returns a field of a document below <c>/api/v1/clusters/orders</c>, or null.</summary>
    public async Task<string?> FieldAsync(string path, string field)
    {
        using var document = JsonDocument.Parse(await GetAsync($"api/v1/clusters/orders{path}") ?? "{}");
        return document.RootElement.TryGetProperty(field, out var value) ? value.GetString() : null;
    }

    /// <summary>Runs <c>primacy plan orders</c> with the operator's token, and returns its output.</summary>
    public async Task<string> PlanAsync(params string[] words)
    {
        var result = await Cli.Wrap("nsenter")
            .WithArguments([
                Hosts.Entrance(StackHosts.Monitor),
                executable,
                "plan",
                "orders",
                .. words,
                "--url",
                $"http://127.0.0.1:{Port}",
            ])
            .WithEnvironmentVariables(variables => variables.Set("PRIMACY_TOKEN_FILE", $"{Home}/operator.token"))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(Hosts.Cancellation);
        var output = result.StandardOutput + result.StandardError;
        timeline.Add("cli", $"primacy plan orders {string.Join(' ', words)}\n{output.TrimEnd()}");
        return output;
    }

    /// <summary>Returns the marks of the inserted rows in all finished exports.</summary>
    public HashSet<string> ExportedMarks() =>
        [
            .. from file in Directory.GetFiles(StateDirectory, "public.commits.db?.jsonl", SearchOption.AllDirectories)
            where !file.Contains(".partial/", StringComparison.Ordinal)
            from line in File.ReadAllLines(file)
            select JsonSerializer.Deserialize<JsonElement>(line).GetProperty("new").GetProperty("mark").GetString()!,
        ];

    public void Dispose()
    {
        _process?.Dispose();
        _receiver.Close();
        _http.Dispose();
    }

    void Log(object sender, DataReceivedEventArgs line)
    {
        if (line.Data is { } text)
            timeline.Add(LogSource, text);
    }

    async Task<string?> GetAsync(string path)
    {
        try
        {
            using var answer = await _http.GetAsync($"{Url}/{path}", Hosts.Cancellation);
            return answer.IsSuccessStatusCode ? await answer.Content.ReadAsStringAsync(Hosts.Cancellation) : null;
        }
        catch (Exception e) when (StackHosts.IsConnectionError(e))
        {
            return null;
        }
    }

    async Task ReceiveAsync()
    {
        while (_receiver.IsListening)
        {
            try
            {
                var call = await _receiver.GetContextAsync();
                using var body = await JsonDocument.ParseAsync(call.Request.InputStream);
                foreach (var alert in body.RootElement.GetProperty("alerts").EnumerateArray())
                    Record(alert);
                call.Response.Close();
            }
            catch (Exception e)
                when (e is HttpListenerException or ObjectDisposedException or IOException or JsonException)
            {
                // The receiver was closed, or Primacy was killed during a request.
            }
        }
    }

    void Record(JsonElement alert)
    {
        var (status, severity) = ($"{alert.GetProperty("status")}", Text("labels", "severity"));
        timeline.Add(
            status == "firing" && severity != "info" ? PageSource : "notification",
            $"{status} {severity} {Text("labels", "alertname")}: {Text("annotations", "summary")} {Text("annotations", "repair")}"
        );

        string Text(string group, string name) =>
            alert.GetProperty(group).TryGetProperty(name, out var value) ? $"{value}" : "";
    }

    string Configuration(string webhook) =>
        $$"""
            listen: 0.0.0.0:{{Port}}
            state: {{StateDirectory}}
            web: { tokens: [{ name: operator, file: operator.token }] }
            notify: [{ webhook: "{{webhook}}" }]
            clusters:
              - name: orders
                instances: [{{string.Join(
                ", ",
                stack.Nodes.Select(node => $"{{ name: {node}, host: {Hosts.Address(node)} }}")
            )}}]
                database: {{stack.Options.PrimacyDatabase}}
                user: primacy
                passwordFile: primacy.password
                {{(stack.Options.ListsManager ? $"managers: {stack.ManagersSetting}" : "")}}
                repair:
                  mode: protect
                  user: primacy_repair
                  passwordFile: primacy_repair.password
                  vetoTime: 2s
                  routerTime: 5s
                  maxLostTransactions: {{stack.Options.MaxLostTransactions}}
                  {{string.Join("\n      ", stack.CommandSettings)}}

            """;

    [GeneratedRegex(@"\brepair\.(fence|rows|announce|decline|reopen|approve|step|end|interrupted|order|stop)\b")]
    private static partial Regex Action();

    /// <summary>Variables that would change the configuration, or send requests elsewhere.</summary>
    [GeneratedRegex("^PG|^PRIMACY_|_proxy$", RegexOptions.IgnoreCase)]
    private static partial Regex Overriding();
}
