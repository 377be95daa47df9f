using System.Globalization;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;
using Primacy.Peers;

namespace Primacy.Bench.ProbeCost;

/// <summary>A running build of Primacy that monitors all instances.</summary>
internal sealed class ProbeSide : IDisposable
{
    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(3);

    readonly HttpClient _http = new();
    readonly ChildProcess _process;
    readonly Uri _page;

    ProbeSide(string name, ChildProcess process, Uri page) => (Name, _process, _page) = (name, process, page);

    public string Name { get; }

    public int Threads => _process.Threads;

    /// <summary>Starts Primacy, and waits until all instances are reachable and fast polling has ended.</summary>
    public static async Task<ProbeSide> StartAsync(
        string name,
        string executable,
        ScrapedServers servers,
        string clusterSettings,
        string directory
    )
    {
        var port = FreePort.Take();
        Directory.CreateDirectory(Path.Combine(directory, name));
        var file = Path.Combine(directory, name, "primacy.yaml");
        await File.WriteAllTextAsync(
            file,
            $$"""
            listen: 127.0.0.1:{{port}}
            state: {{Path.Combine(directory, name, "state")}}
            defaults: { user: {{ScrapedServers.User}}, sslmode: disable }
            clusters:
            {{ScrapeSides.Clusters(servers, clusterSettings)}}
            """
        );
        var environment = new Dictionary<string, string> { ["PGPASSWORD"] = servers.Password };
        var process = new ChildProcess(name, executable, ["watch", "--config", file], environment);
        var page = new Uri(string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{port}/metrics"));
        var side = new ProbeSide(name, process, page);
        await side.ReadyAsync(servers.Addresses.Count);
        return side;
    }

    /// <summary>Divides all processor time during a window, also that of other checks, by its probes.</summary>
    public async Task<CostOfProbe> MeasureAsync(ServerProcesses processes, int instances, TimeSpan window)
    {
        var postmasters = await processes.PostmastersAsync();
        var sessions = await processes.LastingSessionsAsync();
        var cyclesBefore = await SumAsync("primacy_cycles_total");
        var before = Read();
        await Task.Delay(window, TimeProvider.System);
        var after = Read();
        var clusters = Math.Ceiling(instances / (double)ScrapedServers.ServersOfCluster);
        var probes = (await SumAsync("primacy_cycles_total") - cyclesBefore) / clusters * instances;
        return new(
            (after.Own - before.Own) / probes,
            (after.Sessions - before.Sessions) / probes,
            (after.Connections - before.Connections) / probes
        );

        CostOfProbe Read() =>
            new(
                _process.Cpu.TotalMilliseconds,
                ServerProcesses.CpuOf(sessions).TotalMilliseconds,
                ServerProcesses.ConnectionCpuOf(postmasters).TotalMilliseconds
            );
    }

    public void Dispose()
    {
        _process.Dispose();
        _http.Dispose();
    }

    async Task ReadyAsync(int instances)
    {
        var started = TimeProvider.System.GetTimestamp();
        while (!await IsReadyAsync(instances))
        {
            _process.ThrowIfGone();
            if (TimeProvider.System.GetElapsedTime(started) > Deadline)
                throw new TimeoutException($"{Name} did not reach all instances in time.");
            await Task.Delay(Pause, TimeProvider.System);
        }
    }

    async Task<bool> IsReadyAsync(int instances)
    {
        try
        {
            return await SumAsync("primacy_instance_up") >= instances
                && await SumAsync("primacy_cluster_attention") == 0;
        }
        catch (Exception e) when (e is HttpRequestException or InvalidOperationException)
        {
            return false;
        }
    }

    Task<double> SumAsync(string metric) => MetricsPage.SumAsync(_http, _page, metric);
}

/// <summary>Processor time in milliseconds.</summary>
/// <param name="Own">That of Primacy.</param>
/// <param name="Sessions">That of its lasting sessions on the servers.</param>
/// <param name="Connections">That of the checks for a smart shutdown and of the protection, on the servers.</param>
internal sealed record CostOfProbe(double Own, double Sessions, double Connections);
