using System.Globalization;
using System.Net.Http.Json;

namespace Primacy.Peers;

/// <summary>An etcd that forms a cluster by itself, or joins another one.</summary>
internal sealed class EtcdServer(PeerEnvironment environment, string name, int port, int peerPort)
{
    int _process;
    int _starts;

    /// <summary>The first member of the cluster that this one joins; null if it forms its own.</summary>
    EtcdServer? _first;

    public int Port => port;

    string Member => $"{name}={Url(peerPort)}";

    /// <summary>
    /// Makes this server a member of another one's cluster, which has no quorum until this one starts.
    /// </summary>
    public async Task JoinAsync(EtcdServer first, CancellationToken cancellation)
    {
        _first = first;
        using var http = new HttpClient();
        using var answer = await http.PostAsJsonAsync(
            new Uri($"{Url(first.Port)}/v3/cluster/member/add"),
            new Dictionary<string, string[]> { ["peerURLs"] = [Url(peerPort)] },
            cancellation
        );
        answer.EnsureSuccessStatusCode();
    }

    /// <summary>Starts etcd and waits until it is ready. Patroni 3.0.2 exits if it connects earlier.</summary>
    public async Task StartAsync(CancellationToken cancellation)
    {
        _starts++;
        var client = Url(port);
        var peer = Url(peerPort);
        _process = environment.Start(
            name,
            PeerPrograms.Etcd,
            "--data-dir",
            environment[name],
            "--unsafe-no-fsync",
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            _first is null ? Member : $"{_first.Member},{Member}",
            "--initial-cluster-state",
            _first is null ? "new" : "existing",
            "--name",
            name
        );
        await environment.UntilAsync(() => Task.FromResult(IsReady), $"{name} serves", cancellation);
    }

    public Task KillAsync(CancellationToken cancellation) => environment.SignalAsync("KILL", _process, cancellation);

    bool IsReady =>
        File.Exists(environment[$"{name}.log"])
        && File.ReadAllText(environment[$"{name}.log"]).Split("enabled capabilities for version").Length > _starts;

    static string Url(int at) => string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{at}");
}
