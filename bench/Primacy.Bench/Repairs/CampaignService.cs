using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Web.Api;

namespace Primacy.Bench.Repairs;

/// <summary><c>primacy watch</c> in a process of its own, used through its API.</summary>
internal sealed class CampaignService : IDisposable
{
    const string Cluster = "api/v1/clusters/orders";

    public const string QuickResolution = "keepFiringFor: 1s";
    public const string NoVeto = "vetoTime: 0s";
    public const string NoRouterTime = "routerTime: 0s";

    readonly ConcurrentQueue<string> _log = new();
    readonly HttpClient _http;
    readonly string _configuration;
    WatchedProcess _service = null!;

    public CampaignService(LabCluster lab, string[] rejoinCommand)
    {
        var port = PeerEnvironment.Ports(1)[0];
        var instances = lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.Port} }}");
        File.WriteAllText(Path.Combine(lab.Directory, "token"), lab.Password);
        File.WriteAllText(
            _configuration = Path.Combine(lab.Directory, "primacy.yaml"),
            $$"""
            listen: 127.0.0.1:{{port}}
            state: state
            web: { tokens: [{ name: operator, file: token, may: approve }] }
            clusters:
              - name: orders
                instances: [{{string.Join(", ", instances)}}]
                user: {{LabCluster.MonitorRole}}
                passFile: {{lab.PasswordFile}}
                {{QuickResolution}}
                managers: none
                repair:
                  mode: protect
                  user: {{LabCluster.RepairRole}}
                  passwordFile: {{LabInit.PasswordFileOf(lab)}}
                  {{NoVeto}}
                  {{NoRouterTime}}
                  rejoinCommand: {{JsonSerializer.Serialize(rejoinCommand)}}
            """
        );
        _http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{port}/") };
        _http.DefaultRequestHeaders.Authorization = new("Bearer", lab.Password);
        Start();
    }

    public static string Executable => Environment.GetEnvironmentVariable("PRIMACY_BENCH_EXECUTABLE")!;

    /// <summary>Receives each line of the log, which reports a step before it is taken.</summary>
    public Action<string> OnLine { get; set; } = _ => { };

    public string Log => string.Join('\n', _log.TakeLast(40));

    public async Task KillAndRestartAsync()
    {
        _service.Kill(entireProcessTree: false);
        await CampaignLab.UntilAsync(() => Task.FromResult(_service.Process.HasExited), "Primacy has ended");
        _service.Dispose();
        Start();
    }

    public async Task SignalAsync(string signal)
    {
        using var kill = Process.Start("kill", [$"-{signal}", $"{_service.Process.Id}"]);
        await kill.WaitForExitAsync();
    }

    public Task<PlanReport?> GetPlanAsync() => _http.GetFromJsonAsync($"{Cluster}/plan", ApiJson.Compact.PlanReport);

    public async Task<bool> IsRepairingAsync()
    {
        using var response = await _http.GetAsync($"{Cluster}/repair");
        return response.IsSuccessStatusCode
            && await response.Content.ReadFromJsonAsync(ApiJson.Compact.RunReport) is { State: "running" };
    }

    public Task<IReadOnlyList<AuditReport>?> GetAuditAsync() =>
        _http.GetFromJsonAsync("api/v1/audit?limit=100", ApiJson.Compact.IReadOnlyListAuditReport);

    public Task<ClusterReport?> GetClusterAsync() => _http.GetFromJsonAsync(Cluster, ApiJson.Compact.ClusterReport);

    public Task<IReadOnlyList<IncidentReport>?> GetOpenIncidentsAsync() =>
        _http.GetFromJsonAsync("api/v1/incidents", ApiJson.Compact.IReadOnlyListIncidentReport);

    public async Task<bool> PostAsync(string path, object body)
    {
        using var response = await _http.PostAsJsonAsync($"{Cluster}/{path}", body);
        return response.IsSuccessStatusCode;
    }

    public void Dispose()
    {
        _service.Dispose();
        _http.Dispose();
    }

    void Start() => _service = new("primacy", new(Executable, ["watch", "--config", _configuration]), Remember);

    void Remember(string line)
    {
        _log.Enqueue(line);
        OnLine(line);
    }
}
