using System.Globalization;
using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using Primacy.Lab;
using Primacy.Lab.Networking;

namespace Primacy.Peers;

/// <summary>Three members managed by Patroni, with an etcd or Kubernetes for the leader key.</summary>
internal sealed class PatroniCluster : IManagedCluster
{
    const string Scope = "heads";
    const int Members = 3;

    readonly PeerEnvironment _environment;
    readonly HttpClient _http = new();
    readonly int[] _ports;
    readonly int[] _apiPorts;
    readonly EtcdServer _etcd;
    readonly EtcdServer _otherEtcd;
    readonly int _proxiedEtcdPort;
    readonly ProxyLink _etcdProxy;
    readonly int[] _managers = new int[Members];
    string _programs = PeerPrograms.PostgresDirectory;

    PatroniCluster(PeerEnvironment environment)
    {
        _environment = environment;
        var ports = PeerEnvironment.Ports((2 * Members) + 5);
        _ports = [.. ports.Take(Members)];
        _apiPorts = [.. ports.Skip(Members).Take(Members)];
        _etcd = new EtcdServer(environment, "etcd", ports[^5], ports[^4]);
        _otherEtcd = new EtcdServer(environment, "other-etcd", ports[^3], ports[^2]);
        _proxiedEtcdPort = ports[^1];
        _etcdProxy = new ProxyLink(_proxiedEtcdPort);
    }

    public string Conninfo =>
        $"host={string.Join(',', _ports.Select(_ => "127.0.0.1"))} port={string.Join(',', _ports)} user={PeerEnvironment.MonitorRole}";

    public string Password => PeerEnvironment.Password;

    public IReadOnlyList<int> Ports => _ports;

    /// <summary>The REST API address of each member.</summary>
    public IReadOnlyList<Uri> Urls =>
        [
            .. _apiPorts.Select(port => new Uri(
                string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{port}/")
            )),
        ];

    /// <summary>Another line of the section restapi.</summary>
    string RestApi { get; init; } = "";

    KubernetesStore? Store { get; init; }

    public static async Task<PatroniCluster> StartAsync(
        CancellationToken cancellation,
        int major = PeerPrograms.PostgresMajor,
        string restApi = "",
        KubernetesStore? store = null
    )
    {
        var patroni = new PatroniCluster(PeerEnvironment.Create()) { RestApi = restApi, Store = store };
        try
        {
            patroni._programs = await PatroniPostgres.DirectoryAsync(patroni._environment, major, cancellation);
            await patroni.InitializeAsync(cancellation);
            return patroni;
        }
        catch (Exception)
        {
            await patroni.DisposeAsync();
            throw;
        }
    }

    public static string NameOf(int number) => $"node-{number}";

    public async Task<int> PrimaryAsync(CancellationToken cancellation)
    {
        for (var number = 1; number <= Members; number++)
        {
            using var answer = await _http.GetAsync(new Uri(Urls[number - 1], "leader"), cancellation);
            if (answer.StatusCode is HttpStatusCode.OK)
                return number;
        }
        throw new LabException("No member holds the leader key.");
    }

    public async Task SwitchOverAsync(int to, CancellationToken cancellation)
    {
        // Patroni accepts the request but does nothing if the candidate is not ready.
        var from = await PrimaryAsync(cancellation);
        await _environment.WaitForStandbysAsync(_ports[from - 1], Members - 1, cancellation);
        await ControlAsync(
            ["switchover", "--leader", NameOf(from), "--candidate", NameOf(to), "--force"],
            cancellation
        );
        await _environment.WaitForStandbysAsync(_ports[to - 1], Members - 1, cancellation);
    }

    /// <summary>Runs patronictl; the cluster name is inserted after the command.</summary>
    public Task<string> ControlAsync(IReadOnlyList<string> words, CancellationToken cancellation) =>
        _environment.RunAsync(
            PeerPrograms.PatroniControl,
            ["-c", _environment["node-1.yml"], words[0], Scope, .. words.Skip(1)],
            cancellation
        );

    public Task PromoteWithoutManagerAsync(int number, CancellationToken cancellation) =>
        PeerEnvironment.ScalarAsync<bool>(_ports[number - 1], "SELECT pg_promote()", cancellation);

    public Task CrashAsync(int number, CancellationToken cancellation) =>
        _environment.CrashServerAsync($"data-{number}", cancellation);

    /// <summary>Starts the server of a member without Patroni.</summary>
    public Task StartWithoutManagerAsync(int number, CancellationToken cancellation) =>
        _environment.RunAsync(
            $"{_programs}/pg_ctl",
            ["-s", "-w", "-D", _environment[$"data-{number}"], "-l", _environment[$"by-hand-{number}.log"], "start"],
            cancellation
        );

    /// <summary>Waits until a member streams from another one.</summary>
    public Task WaitUntilFollowingAsync(int number, int of, CancellationToken cancellation) =>
        _environment.UntilAsync(
            () =>
                PeerEnvironment.ScalarAsync<bool>(
                    _ports[of - 1],
                    $"SELECT EXISTS (SELECT FROM pg_stat_replication WHERE application_name = '{NameOf(number)}')",
                    cancellation
                ),
            $"{NameOf(number)} streams from {NameOf(of)}",
            cancellation
        );

    /// <summary>Freezes the Patroni process of a member; its server continues.</summary>
    public Task FreezeManagerAsync(int number, CancellationToken cancellation) =>
        _environment.SignalAsync("STOP", _managers[number - 1], cancellation);

    public Task ThawManagerAsync(int number, CancellationToken cancellation) =>
        _environment.SignalAsync("CONT", _managers[number - 1], cancellation);

    /// <summary>Kills the Patroni process of a member, and starts a new one beside its running server.</summary>
    public async Task ReplaceManagerAsync(int number, CancellationToken cancellation)
    {
        await _environment.StopProcessAsync("KILL", _managers[number - 1], cancellation);
        StartManager(number, _etcd.Port);
    }

    /// <summary>Disconnects the Patroni of the last member from etcd, so that it continues with stale data.</summary>
    public void DisconnectLastFromEtcd() => _etcdProxy.Route(_etcd.Port, isCutOff: true);

    /// <summary>Waits until another member has become the primary, and returns its number.</summary>
    public async Task<int> WaitForFailoverAsync(int from, CancellationToken cancellation)
    {
        var to = 0;
        await _environment.UntilAsync(HasNewPrimaryAsync, $"{NameOf(from)} is no longer the leader", cancellation);
        return to;

        async Task<bool> HasNewPrimaryAsync()
        {
            foreach (var number in Enumerable.Range(1, Members).Where(number => number != from))
            {
                if (
                    !await PeerEnvironment.ScalarAsync<bool>(
                        _ports[number - 1],
                        "SELECT pg_is_in_recovery()",
                        cancellation
                    )
                )
                    to = number;
            }
            return to > 0;
        }
    }

    public Task KillEtcdAsync(CancellationToken cancellation) => _etcd.KillAsync(cancellation);

    /// <summary>
    /// Adds a member to etcd that is down, so that the first one has no quorum, but still serves reads.
    /// </summary>
    public Task EndEtcdQuorumAsync(CancellationToken cancellation) => _otherEtcd.JoinAsync(_etcd, cancellation);

    public Task RestoreEtcdQuorumAsync(CancellationToken cancellation) => _otherEtcd.StartAsync(cancellation);

    public Task StartEtcdAsync(CancellationToken cancellation) => _etcd.StartAsync(cancellation);

    /// <summary>
    /// Reconfigures a member to use another, empty etcd and restarts its Patroni. The server stays a standby until
    /// <paramref name="beforePromotion"/> has completed, which must wait for the restart of the server.
    /// </summary>
    public async Task MoveToAnotherStoreAsync(int number, Func<Task> beforePromotion, CancellationToken cancellation)
    {
        await _otherEtcd.StartAsync(cancellation);
        // Patroni stops its server on exit and starts it again.
        await _environment.StopProcessAsync("TERM", _managers[number - 1], cancellation);
        StartManager(number, _otherEtcd.Port, "tags: { nofailover: true }");
        await beforePromotion();
        _environment.Write($"{NameOf(number)}.yml", Configuration(number, _otherEtcd.Port));
        await _environment.SignalAsync("HUP", _managers[number - 1], cancellation);
    }

    /// <summary>
    /// Restores one leader with all others streaming. Patroni does not recover a member on an abandoned timeline, so
    /// members that do not stream are reinitialized.
    /// </summary>
    public Task RecoverAsync(CancellationToken cancellation)
    {
        return _environment.UntilAsync(
            IsRecoveredAsync,
            "one member leads and all others stream from it",
            cancellation
        );

        async Task<bool> IsRecoveredAsync()
        {
            const string Streaming =
                "SELECT string_agg(application_name, ',') FROM pg_stat_replication WHERE state = 'streaming'";
            var primary = await PrimaryAsync(cancellation);
            var streaming =
                await PeerEnvironment.ScalarAsync<string>(_ports[primary - 1], Streaming, cancellation) ?? "";
            var lost = Enumerable.Range(1, Members).Where(IsLost).ToArray();
            foreach (var number in lost)
            {
                // Refused while a copy is in progress.
                var url = new Uri(Urls[number - 1], "reinitialize");
                using var answer = await _http.PostAsync(url, content: null, cancellation);
            }
            return lost.Length == 0;

            bool IsLost(int number) => number != primary && !streaming.Split(',').Contains(NameOf(number));
        }
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _environment.DisposeAsync();
        await _etcdProxy.DisposeAsync();
    }

    async Task PrepareStoreAsync(CancellationToken cancellation)
    {
        if (Store is { } store)
        {
            _environment.Write("kubeconfig", await File.ReadAllTextAsync(store.Kubeconfig, cancellation));
            await Task.WhenAll(_ports.Select((port, index) => store.CreatePod(NameOf(index + 1), port)));
            return;
        }
        await StartEtcdAsync(cancellation);
        _etcdProxy.Route(_etcd.Port, isCutOff: false);
        await _etcdProxy.MirrorAsync([_etcd.Port]);
    }

    async Task InitializeAsync(CancellationToken cancellation)
    {
        await PrepareStoreAsync(cancellation);
        for (var number = 1; number <= Members; number++)
        {
            StartManager(number, number == Members ? _proxiedEtcdPort : _etcd.Port);
            // The first member initializes the cluster and becomes the primary.
            if (number == 1)
                await _environment.WaitForStandbysAsync(_ports[0], 0, cancellation);
        }
        await _environment.WaitForStandbysAsync(_ports[0], Members - 1, cancellation);
        var role = $"CREATE ROLE {PeerEnvironment.MonitorRole} LOGIN PASSWORD '{Password}' IN ROLE pg_monitor";
        await PeerEnvironment.ScalarAsync<object>(_ports[0], role, cancellation);
        await _environment.UntilAsync(AreAllRunningAsync, "Patroni knows all members as running", cancellation);

        async Task<bool> AreAllRunningAsync()
        {
            var cluster = await _http.GetFromJsonAsync<JsonElement>(new Uri(Urls[0], "cluster"), cancellation);
            return cluster.GetProperty("members").EnumerateArray().Count(IsRunning) == Members;
        }

        static bool IsRunning(JsonElement member) =>
            member.GetProperty("state").GetString() is "running" or "streaming" && member.TryGetProperty("host", out _);
    }

    void StartManager(int number, int etcdPort, string settings = "")
    {
        _environment.Write($"{NameOf(number)}.yml", Configuration(number, etcdPort) + settings);
        _managers[number - 1] = _environment.Start(
            NameOf(number),
            "env",
            // Inside a pod, Patroni would prefer the Kubernetes of that pod.
            "--unset=KUBERNETES_SERVICE_HOST",
            $"KUBECONFIG={_environment["kubeconfig"]}",
            PeerPrograms.Patroni,
            _environment[$"{NameOf(number)}.yml"]
        );
    }

    /// <summary>Patroni's defaults, with a shorter loop for faster switchovers.</summary>
    string Configuration(int number, int etcdPort) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"""
            scope: {Scope}
            name: {NameOf(number)}
            restapi:
              listen: 127.0.0.1:{_apiPorts[number - 1]}
              connect_address: 127.0.0.1:{_apiPorts[number - 1]}
              {RestApi}
            {Store?.Section ?? $"etcd3: {{ host: '127.0.0.1:{etcdPort}', use_proxies: true }}"}
            bootstrap:
              dcs:
                ttl: 30
                loop_wait: 2
                retry_timeout: 10
                postgresql:
                  use_pg_rewind: true
                  use_slots: true
              initdb:
                - encoding: UTF8
                - locale: C
                - data-checksums
                - no-sync
            postgresql:
              listen: 127.0.0.1:{_ports[number - 1]}
              connect_address: 127.0.0.1:{_ports[number - 1]}
              data_dir: {_environment[$"data-{number}"]}
              bin_dir: {_programs}
              pgpass: {_environment[$"pgpass-{number}"]}
              authentication:
                superuser: {"{"} username: postgres, password: {Password} {"}"}
                replication: {"{"} username: replicator, password: {Password} {"}"}
              basebackup:
                checkpoint: fast
              parameters:
                unix_socket_directories: {_environment.Directory}
                shared_buffers: 16MB
                fsync: 'off'
              pg_hba:
                - local all all trust
                - host all all 127.0.0.1/32 md5
                - host replication all 127.0.0.1/32 md5

            """
        );
}

/// <summary>An API server as the store of Patroni.</summary>
/// <param name="Section">The section "kubernetes" of Patroni's configuration.</param>
/// <param name="CreatePod">Creates the pod of a member, given its name and the port of its server.</param>
internal sealed record KubernetesStore(string Kubeconfig, string Section, Func<string, int, Task> CreatePod);
