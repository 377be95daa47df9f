using System.Globalization;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Saving.Copies;

namespace Primacy.Bench.SplitBrain;

/// <summary>Both sides of the comparison.</summary>
internal sealed class Contenders : IDisposable
{
    public const string PrimacyPath = "primacy";

    public const string PrometheusPath = "prometheus";

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    readonly HttpClient _http = new();
    readonly Uri _primacyPage;
    readonly string _state;
    readonly ChildProcess _primacy;
    readonly PrometheusSetup _prometheus;

    Contenders(Uri primacyPage, string state, ChildProcess primacy, PrometheusSetup prometheus) =>
        (_primacyPage, _state, _primacy, _prometheus) = (primacyPage, state, primacy, prometheus);

    public long PrimacyBytes => _primacy.ResidentBytes;

    public long PrometheusBytes => _prometheus.ResidentBytes;

    public static Contenders Start(Peers peers, LabCluster lab, WebhookReceiver receiver, string directory)
    {
        var (port, state) = (FreePort.Take(), Path.Combine(directory, "state"));
        string[] arguments =
        [
            "watch",
            lab.Conninfo(),
            "--name",
            "bench",
            "--state",
            state,
            "--webhook",
            receiver.UrlFor(PrimacyPath).ToString(),
            "--listen",
            string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{port}"),
        ];
        var environment = new Dictionary<string, string> { ["PGPASSWORD"] = lab.Password };
        var primacy = new ChildProcess("primacy", Executable(), arguments, environment);
        var prometheus = PrometheusSetup.Start(
            peers,
            directory,
            lab.Instances.Select(i => DataSource(lab, i)),
            receiver.UrlFor(PrometheusPath)
        );
        return new(
            new Uri(string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{port}")),
            state,
            primacy,
            prometheus
        );
    }

    /// <summary>Waits until both sides monitor all instances.</summary>
    public async Task ReadyAsync(TimeSpan deadline)
    {
        var started = TimeProvider.System.GetTimestamp();
        while (!await IsReadyAsync())
        {
            ThrowIfAnyIsGone();
            if (TimeProvider.System.GetElapsedTime(started) > deadline)
                throw new TimeoutException("The two sides did not monitor all instances in time.");
            await Task.Delay(Pause, TimeProvider.System);
        }
    }

    /// <summary>Waits until Primacy records the WAL of a server, which begins some time after the alert.</summary>
    public async Task RecordingAsync(LabInstance server, TimeSpan deadline)
    {
        var name = string.Create(CultureInfo.InvariantCulture, $"{server.Host}:{server.Port}");
        if (!await Polling.UntilAsync(IsRecorded, deadline, TimeProvider.System, CancellationToken.None))
            throw new TimeoutException($"Primacy did not record the WAL of {server.Name} in time.");

        bool IsRecorded() =>
            Directory
                .EnumerateDirectories(_state, "*", SearchOption.AllDirectories)
                .Select(BranchDirectory.ReadManifest)
                .Any(one => one is { State: BranchManifest.Recording } && one.Instance == name);
    }

    /// <summary>Measures the CPU time per probe and per scrape without any events.</summary>
    public async Task<(Cost Primacy, Cost Prometheus)> MeasureAsync(TimeSpan window)
    {
        // Excludes just-in-time compilation and the first garbage collection, which do not matter for a long-running
        // process.
        await Task.Delay(TimeSpan.FromSeconds(90), TimeProvider.System);
        var (probes, scrapes) = (await ProbesAsync(), await ScrapesAsync());
        var (primacy, exporters) = (_primacy.Cpu, _prometheus.ExportersCpu);
        await Task.Delay(window, TimeProvider.System);
        (primacy, exporters) = (_primacy.Cpu - primacy, _prometheus.ExportersCpu - exporters);
        // Reading the number of scrapes causes a scrape itself, the last one after the measurement.
        scrapes += _prometheus.Exporters.Count;
        return (new(primacy, await ProbesAsync() - probes), new(exporters, await ScrapesAsync() - scrapes));
    }

    public void ThrowIfAnyIsGone()
    {
        _primacy.ThrowIfGone();
        _prometheus.ThrowIfAnyIsGone();
    }

    public void Dispose()
    {
        _primacy.Dispose();
        _prometheus.Dispose();
        _http.Dispose();
    }

    async Task<bool> IsReadyAsync()
    {
        try
        {
            (await _http.GetAsync(new Uri(_primacyPage, "/readyz"))).EnsureSuccessStatusCode();
            await ScrapesAsync();
            return true;
        }
        catch (Exception e) when (e is HttpRequestException or InvalidOperationException)
        {
            return false;
        }
    }

    /// <summary>Returns the number of probes: poll cycles times instances.</summary>
    async Task<double> ProbesAsync() =>
        await MetricsPage.SumAsync(_http, new Uri(_primacyPage, "/metrics"), "primacy_cycles_total")
        * _prometheus.Exporters.Count;

    async Task<double> ScrapesAsync()
    {
        var sums = _prometheus.ExporterMetrics.Select(page =>
            MetricsPage.SumAsync(_http, page, "pg_exporter_scrapes_total")
        );
        return (await Task.WhenAll(sums)).Sum();
    }

    static string DataSource(LabCluster lab, LabInstance instance) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"postgresql://{LabCluster.MonitorRole}:{lab.Password}@{instance.Host}:{instance.Port}/postgres?sslmode=disable"
        );

    static string Executable() =>
        Environment.GetEnvironmentVariable("PRIMACY_BENCH_EXECUTABLE")
        ?? throw new InvalidOperationException("Run bench/split-brain, which builds Primacy first.");
}
