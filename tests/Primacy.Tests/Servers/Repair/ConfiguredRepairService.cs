using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Lab;
using Primacy.Repair;
using Primacy.Tests.Cli;
using Primacy.Tests.Configuration;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The service as an operator uses it for repairs: by a file, the command line, pages and a webhook.</summary>
sealed class ConfiguredRepairService(IEnumerable<int> ports, string password, RecordingReceiver receiver)
    : IAsyncDisposable
{
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(3);

    readonly TemporaryDirectory _directory = new();
    readonly HttpClient _http = new() { DefaultRequestHeaders = { Authorization = new("Bearer", WatchProcess.Token) } };
    WatchOptions _options = null!;
    WatchHost? _host;

    public string Cluster { get; private init; } = "orders";

    public RecordingReceiver Receiver => receiver;

    public string ConfigFile => _directory["primacy.yaml"];

    public Uri? Address => _host?.Address;

    public IServiceProvider Services => _host!.Services;

    public RepairRun? Run => _host!.Repairs.GetLatestRun(Cluster);

    /// <summary>The cluster's 'timeout' in the next <see cref="Configure"/>.</summary>
    public string Timeout { get; set; } = "20s";

    /// <summary>The number of checks so far.</summary>
    public long Cycle => _host!.Feed.Newest[Cluster].Cycle;

    public string[] Primaries =>
        [.. _host?.Feed.Newest.GetValueOrDefault("orders")?.View.Primaries.Select(one => one.Id.Name) ?? []];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static Task<ConfiguredRepairService> StartAsync(LabCluster lab, string repair) =>
        StartAsync(lab.Instances.Select(one => one.Port), lab.Password, repair);

    public static async Task<ConfiguredRepairService> StartAsync(
        IEnumerable<int> ports,
        string password,
        string repair,
        string more = ""
    )
    {
        var service = new ConfiguredRepairService(ports, password, await RecordingReceiver.Start());
        service.Configure(repair, more);
        await service.RestartAsync();
        await service.HealthyAsync();
        return service;
    }

    /// <summary>Protects the cluster "orders" of a namespace as the superuser, as the chart does.</summary>
    public static async Task<ConfiguredRepairService> DiscoverAsync(string kubeconfig, string ns, string password)
    {
        var service = new ConfiguredRepairService([], password, await RecordingReceiver.Start())
        {
            Cluster = $"{ns}.orders",
        };
        service.Load(
            $"""
            kubernetes:
              kubeconfig: {kubeconfig}
              namespaces: [{ns}]
              user: postgres
              password: "{password}"
              timeout: 20s
              repair: protect
            """
        );
        await service.RestartAsync();
        await service.HealthyAsync();
        return service;
    }

    /// <summary>Writes the file, and applies it to a running service.</summary>
    /// <param name="repair">The content of the mapping 'repair'.</param>
    /// <param name="more">Another setting of the cluster.</param>
    public void Configure(string repair, string more = "")
    {
        var instances = ports.Select((port, index) => $"{{ name: node-{index + 1}, host: 127.0.0.1, port: {port} }}");
        Load(
            $$"""
            clusters:
              - name: orders
                instances: [{{string.Join(", ", instances)}}]
                user: primacy
                password: "{{password}}"
                timeout: {{Timeout}}
                keepFiringFor: 1s
                repair: { {{repair}} }
                {{more}}
            """
        );
    }

    /// <summary>Writes the file with a section that selects the clusters, and applies it.</summary>
    public void Load(string clusters)
    {
        File.WriteAllText(_directory["token"], WatchProcess.Token);
        File.WriteAllText(
            ConfigFile,
            $$"""
            listen: 127.0.0.1:0
            state: state
            notify: [{ webhook: "{{receiver.Url}}" }]
            web: { tokens: [{ name: anna, file: token, may: approve }] }
            {{clusters}}
            """
        );
        using var errors = new StringWriter();
        var loaded = new ConfigurationSource(
            new CommandLineSettings { ConfigFile = ConfigFile },
            TestEnvironment.Nothing
        ).Load();
        _options = ConfigurationMessages.Print(loaded, errors) ?? throw new InvalidOperationException($"{errors}");
        _host?.Apply(_options);
    }

    public Task RestartAsync() => RestartAsync(_ => { });

    public async Task RestartAsync(Action<IServiceCollection> configure)
    {
        await StopAsync();
        var generous = new RepairTimeouts
        {
            Availability = TimeSpan.FromSeconds(30),
            Observation = TimeSpan.FromMinutes(1),
        };
        _host = await TestService.StartAsync(_options, services => configure(services.AddSingleton(generous)));
    }

    public Task<CliRun> PlanAsync(params string[] arguments) => CommandAsync("plan", arguments);

    public Task<CliRun> CommandAsync(string command, params string[] arguments) =>
        RunAsync([command, Cluster], arguments);

    public Task<CliRun> RunAsync(string[] command, params string[] options) =>
        CliRun.Of([.. command, "--url", $"{_host!.Address}", "--token-file", _directory["token"], .. options]);

    /// <summary>Repeats <c>primacy plan</c> until its output contains a text.</summary>
    public Task PlanShowsAsync(string text, params string[] arguments) =>
        UntilAsync(text, async () => await PlanAsync(arguments) is var run ? Unwrapped(run.Out + run.Error) : "");

    /// <summary>Joins indented lines, so that a sentence is found wherever it is wrapped.</summary>
    static string Unwrapped(string output) => string.Join(' ', output.Split('\n').Select(line => line.Trim()));

    public Task PageShowsAsync(string path, string text) => UntilAsync(text, () => GetAsync(path));

    /// <summary>Waits for a text in the report of the open split.</summary>
    public Task ReportShowsAsync(string text) =>
        PageShowsAsync(
            $"/api/v1/incidents/{Uri.EscapeDataString(_host!.Feed.Newest[Cluster].FindSplit()!.Key)}/report.md",
            text
        );

    public Task NotifiedAsync(string text) =>
        UntilAsync(text, () => Task.FromResult(string.Join('\n', receiver.Bodies)));

    public Task HealthyAsync() =>
        UntilAsync(
            "settled",
            () =>
                Task.FromResult(
                    _host!.Feed.Newest.GetValueOrDefault(Cluster)
                        is { IsComplete: true, Incidents: [], Assessment.Headline.Code: VerdictCode.Healthy }
                        ? "settled"
                        : ""
                )
        );

    /// <summary>Approves the first plan that contains a text, and requires that it is verified.</summary>
    public async Task RepairAsync(string text)
    {
        await UntilAsync(
            "approved by anna",
            async () =>
            {
                var shown = await PlanAsync("--output", "json");
                if (shown.Exit != 0 || !shown.Out.Contains(text, StringComparison.Ordinal))
                    return shown.Out;
                var hash = JsonElement.Parse(shown.Out).GetProperty("hash").GetString()!;
                return (await PlanAsync("--execute", hash, "--reason", "test").WaitAsync(Deadline, Cancellation)).Out;
            }
        );
        Assert.True(Run!.State is RepairRunState.Verified, Run.Outcome);
    }

    public Task<string> GetAsync(string path) => _http.GetStringAsync(new Uri(_host!.Address!, path), Cancellation);

    /// <summary>Returns for each open loss whether it is merged, and so only a warning about later commits.</summary>
    public async Task<bool[]> ReadMergedAsync() =>
        [
            .. JsonElement
                .Parse(await GetAsync("/api/v1/losses"))
                .EnumerateArray()
                .Select(loss => loss.GetProperty("merged").GetBoolean()),
        ];

    public async Task<int> PostAsync(string path, string json)
    {
        using var content = new StringContent(json, null, "application/json");
        using var response = await _http.PostAsync(new Uri(_host!.Address!, path), content, Cancellation);
        return (int)response.StatusCode;
    }

    public async Task<bool> RoutesAsync(string check)
    {
        using var response = await _http.GetAsync(
            new Uri(_host!.Address!, $"/clusters/{Cluster}/{check}"),
            Cancellation
        );
        return response.IsSuccessStatusCode;
    }

    public bool HasRecorded(string segment) =>
        Directory.Exists(_directory["state/splits"])
        && Directory.GetFiles(
            _directory["state/splits"],
            segment.All(char.IsAsciiHexDigit) ? $"{segment}.zst" : segment,
            new EnumerationOptions { RecurseSubdirectories = true }
        )
            is not [];

    /// <summary>Waits until a finished export has a text in one of its files.</summary>
    public Task ExportsAsync(string name, string text, string folder = "state/rows") =>
        Eventually.Holds(
            () =>
            {
                try
                {
                    return Directory
                        .GetFiles(_directory[folder], name, SearchOption.AllDirectories)
                        .Where(file => !file.Contains(".partial/", StringComparison.Ordinal))
                        .Any(file => File.ReadAllText(file).Contains(text, StringComparison.Ordinal));
                }
                catch (IOException)
                {
                    // The first export has not begun, or one is being replaced.
                    return false;
                }
            },
            $"{name} is exported with '{text}'"
        );

    /// <summary>Opens a form, and submits it with a reason.</summary>
    public async Task SubmitAsync(string path, string reason)
    {
        var seal = (await GetAsync(path)).Split("name=\"seal\" value=\"")[1].Split('"')[0];
        using var form = new FormUrlEncodedContent([new("seal", seal), new("reason", reason)]);
        using var response = await _http.PostAsync(new Uri(_host!.Address!, path), form, Cancellation);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync(Cancellation));
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await receiver.DisposeAsync();
        _http.Dispose();
        _directory.Dispose();
    }

    public async Task StopAsync()
    {
        if (_host is null)
            return;
        await _host.StopAsync();
        await _host.DisposeAsync();
        _host = null;
    }

    async Task UntilAsync(string text, Func<Task<string>> read)
    {
        var started = TimeProvider.System.GetTimestamp();
        while (await read() is var last && !last.Contains(text, StringComparison.Ordinal))
        {
            if (TimeProvider.System.GetElapsedTime(started) > Deadline)
                Assert.Fail($"No '{text}' in:\n{last[Math.Max(0, last.Length - 2500)..]}\n{await PlanAsync()}");
            await Task.Delay(TimeSpan.FromMilliseconds(200), TimeProvider.System, Cancellation);
        }
    }
}
