using System.Diagnostics;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;
using Primacy.Lab;
using Primacy.Peers;

namespace Primacy.Bench.Scale;

/// <summary>
/// Starts Primacy with many instances, and measures its costs and the time that it takes to report a split.
/// </summary>
internal sealed class ScaleBench(
    ScaleOptions options,
    Fleet fleet,
    IReadOnlyList<LabCluster> labs,
    WebhookReceiver receiver,
    HttpClient http
)
{
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(3);

    readonly Uri _service = new($"http://127.0.0.1:{FreePort.Take()}/");

    public static async Task<int> RunAsync(ScaleOptions options)
    {
        BenchSettings.PrintLimit("no notification about a cluster without a fault");
        if (options.IntervalMilliseconds != ScaleOptions.DefaultIntervalMilliseconds)
            BenchSettings.PrintDeviation($"interval: {options.IntervalMilliseconds}ms");
        var progress = new Progress<string>(step => Console.Error.WriteLine($"  {step} …"));
        await using var real = await ScrapedServers.StartAsync(new(Fleet.RealInstances, 0, 0, IsJson: false), progress);
        await using var receiver = await WebhookReceiver.StartAsync();
        using var fleet = new Fleet(real);
        using var http = new HttpClient();
        var labs = new List<LabCluster>();
        var directory = Directory.CreateTempSubdirectory("primacy-bench-");
        try
        {
            for (var i = 0; i < options.Splits; i++)
                labs.Add(await LabCluster.StartAsync(new LabOptions { Name = $"bench-split-{i}", Instances = 2 }));
            var bench = new ScaleBench(options, fleet, labs, receiver, http);
            foreach (var instances in options.Instances.Select(Fleet.RoundUp))
            {
                await bench.MeasureAsync(instances, directory.CreateSubdirectory($"{instances}").FullName);
                foreach (var lab in labs)
                    await lab.RejoinAsync(2, primaryNumber: 1);
            }
            var falseAlerts = receiver
                .Arrivals.Where(arrival => arrival.Cluster.StartsWith("whole", StringComparison.Ordinal))
                .ToArray();
            Console.WriteLine($"{falseAlerts.Length} notifications about clusters without a fault");
            return falseAlerts.Length == 0 ? 0 : 1;
        }
        finally
        {
            foreach (var lab in labs)
                await lab.DisposeAsync();
            directory.Delete(recursive: true);
        }
    }

    async Task MeasureAsync(int instances, string directory)
    {
        var all = instances + (2 * labs.Count);
        var clusters = (instances / ScrapedServers.ServersOfCluster) + labs.Count;
        using var primacy = Start(instances, directory);
        var started = Stopwatch.GetTimestamp();
        await WaitUntilSeenAsync(primacy, all - Fleet.CountDown(instances));
        Console.WriteLine($"{all} instances, every {options.IntervalMilliseconds} ms");
        Print("all seen after", $"{Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s");

        var before = (Cycles: await SumAsync("primacy_cycles_total"), primacy.Cpu, At: Stopwatch.GetTimestamp());
        await Task.Delay(TimeSpan.FromSeconds(options.WindowSeconds), TimeProvider.System);
        var checks = (await SumAsync("primacy_cycles_total") - before.Cycles) / clusters;
        var (cpu, elapsed) = (primacy.Cpu - before.Cpu, Stopwatch.GetElapsedTime(before.At));
        Print("probes of each per second", $"{checks / elapsed.TotalSeconds:0.00}");
        Print("processor time per probe", $"{cpu.TotalMicroseconds / checks / all:0} µs, {cpu / elapsed:0.00} cores");
        Print("/metrics", await TimePageAsync("metrics"));
        Print("overview", await TimePageAsync(""));
        Print("resident memory", $"{primacy.ResidentBytes / 1e6:0} MB, {primacy.ResidentBytes / 1e3 / all:0} kB each");
        Print("without pages of files", $"{primacy.AnonymousBytes / 1e6:0} MB");
        Print("threads", $"{primacy.Threads}");

        var delays = new List<double>();
        foreach (var lab in labs)
            delays.Add(await TimeSplitAsync(lab));
        delays.Sort();
        if (delays.Count > 0)
            Print("webhook after pg_promote", $"{delays[delays.Count / 2]:0} ms median, {delays[^1]:0} ms worst");
    }

    ChildProcess Start(int instances, string directory)
    {
        var file = Path.Combine(directory, "primacy.yaml");
        File.WriteAllLines(
            file,
            [
                $"listen: {_service.Authority}",
                "state: state",
                $"defaults: {{ user: {ScrapedServers.User}, sslmode: disable, interval: {options.IntervalMilliseconds}ms }}",
                $"notify: [{{ webhook: '{receiver.UrlFor("primacy")}' }}]",
                "clusters:",
                .. fleet.Configure(instances),
                .. labs.Select(lab =>
                    Fleet.Configure(lab.Name, lab.Password, lab.Instances.Select(i => (i.Host, i.RealPort)))
                ),
            ]
        );
        // In a session of its own, as a service is. Linux divides processor time between sessions.
        return new(
            "primacy",
            "setsid",
            [ScrapeSides.Executable(), "watch", "--config", file],
            // bench/scale sets this for the replayed servers only.
            new Dictionary<string, string> { ["DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS"] = "0" }
        );
    }

    async Task WaitUntilSeenAsync(ChildProcess primacy, int reachable)
    {
        using var deadline = new CancellationTokenSource(Deadline);
        var seen = new HashSet<string>();
        while (seen.Count < reachable)
        {
            primacy.ThrowIfGone();
            await Task.Delay(TimeSpan.FromSeconds(1), TimeProvider.System, deadline.Token);
            if (await IsReadyAsync())
                seen.UnionWith((await http.GetStringAsync(new Uri(_service, "metrics"))).Split('\n').Where(IsUp));
        }

        static bool IsUp(string line) =>
            line.StartsWith("primacy_instance_up{", StringComparison.Ordinal) && line[^1] is '1';
    }

    async Task<bool> IsReadyAsync()
    {
        try
        {
            using var response = await http.GetAsync(new Uri(_service, "readyz"));
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    async Task<double> TimeSplitAsync(LabCluster lab)
    {
        // The time of a promotion must be independent of the probes.
        await Task.Delay(TimeSpan.FromSeconds(options.PauseSeconds, Random.Shared.Next(1000)), TimeProvider.System);
        var began = Stopwatch.GetTimestamp();
        await lab.PromoteAsync(2);
        var promoted = Stopwatch.GetTimestamp();
        var arrival = await receiver.WaitAsync(one => one.Cluster == lab.Name && one.Timestamp >= began, Deadline);
        return Stopwatch.GetElapsedTime(promoted, arrival.Timestamp).TotalMilliseconds;
    }

    async Task<string> TimePageAsync(string path)
    {
        var started = Stopwatch.GetTimestamp();
        var page = await http.GetByteArrayAsync(new Uri(_service, path));
        return $"{Stopwatch.GetElapsedTime(started).TotalMilliseconds:0} ms, {page.Length / 1e3:0} kB";
    }

    Task<double> SumAsync(string metric) => MetricsPage.SumAsync(http, new Uri(_service, "metrics"), metric);

    static void Print(string what, string value) => Console.WriteLine($"  {what, -28}{value}");
}
