using System.Net.Http.Json;
using System.Text;
using System.Text.Json;
using Primacy.Lab;

namespace Primacy.Peers.Stacks;

/// <summary>Patroni with a short ttl, one etcd, and HAProxy with Patroni's checks.</summary>
internal class PatroniStack(StackHosts hosts, StackOptions options) : ManagedStack(hosts, options)
{
    public const int ApiPort = 8008;

    static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    int RetrySeconds => Math.Min(Options.TimeoutSeconds, 9);

    string[] Times =>
        Options.HasDefaultManagerTimes
            ? []
            : [$"ttl: {1 + (2 * RetrySeconds)}", "loop_wait: 1", $"retry_timeout: {RetrySeconds}"];

    /// <summary>The settings that Patroni takes only from its dynamic configuration.</summary>
    Dictionary<string, string> SharedSettings =>
        Options.KeepsWal
            ? new() { ["wal_keep_size"] = "1GB" }
            : Settings.Where(one => one.Key is "wal_level" or "wal_keep_size").ToDictionary();

    public override string ManagersSetting(string cluster) =>
        $"{{ patroni: {JsonSerializer.Serialize(MembersOf(cluster).Select(Url))} }}";

    public override void Configure(string node)
    {
        WriteConfiguration(node);
        WriteControl(node, "");
    }

    public override async Task StartAsync()
    {
        var (client, peer) = ($"http://{Hosts.Address(StackHosts.Etcd)}:2379", "http://127.0.0.1:2380");
        await Hosts.StartAsync(
            StackHosts.Etcd,
            "etcd",
            $"etcd --data-dir data --unsafe-no-fsync --listen-client-urls {client} --advertise-client-urls {client} "
                + $"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster default={peer}"
        );
        // Patroni 3.0.2 exits if it connects earlier.
        await Hosts.UntilAsync(
            () => Hosts.Read(StackHosts.Etcd, "etcd.log").Contains("enabled capabilities", StringComparison.Ordinal),
            "etcd serves"
        );
        foreach (var node in Nodes)
            Configure(node);
        await BootAsync("db1");
        await Hosts.UntilAsync(() => PassesAsync("db1", "primary"), "db1 is the leader");
        await CreateSchemaAsync();
        foreach (var node in Nodes.Skip(1))
            await BootAsync(node);
        await PrepareAsync("db1");
    }

    public override async Task PrepareAsync(string primary)
    {
        await WaitForReplicasAsync(primary);
        if (!Options.IsSynchronous || await Hosts.WithinAsync(Options.ReactionSeconds, HasSynchronousStandbyAsync))
            return;
        // A woken Patroni 3.0.2 that has taken the leader key back leaves the key of the synchronous standby to its
        // successor. Only the end of the synchronous mode deletes that key.
        await SendAsync(HttpMethod.Patch, primary, "config", new { synchronous_mode = false });
        await Hosts.UntilAsync(
            () =>
                Hosts
                    .Read(primary, "server.log")
                    .Contains("Disabled synchronous replication", StringComparison.Ordinal),
            "the synchronous mode has ended"
        );
        await SendAsync(HttpMethod.Patch, primary, "config", new { synchronous_mode = true });
        await Hosts.UntilAsync(HasSynchronousStandbyAsync, "a standby is synchronous");

        async Task<bool> HasSynchronousStandbyAsync() =>
            (await Task.WhenAll(Nodes.Select(node => PassesAsync(node, "sync")))).Contains(true);
    }

    /// <summary>
    /// Starts HAProxy as in Patroni's example, but with a check every second instead of every three. It does not retry
    /// a stopped server, which would add a client's whole timeout to an outage, by chance.
    /// </summary>
    protected override Task LaunchRouterAsync(string primary)
    {
        Hosts.Write(
            StackHosts.Router,
            "patroni.cfg",
            $"""
            global
                maxconn 100
                nbthread 1
            defaults
                mode tcp
                retries 0
                timeout connect 4s
                timeout check {Options.TimeoutSeconds}s
                timeout client 30m
                timeout server 30m
            listen primary
                bind *:{RouterPort}
                option httpchk OPTIONS /primary
                default-server check port {ApiPort} inter 1s fall 3 rise 2 on-marked-down shutdown-sessions
            {string.Concat(
                MembersOf(ClusterOf(primary)).Select(node => $"    server {node} {Hosts.Address(node)}:{Port}\n")
            )}
            """
        );
        return Hosts.StartAsync(StackHosts.Router, "haproxy", "haproxy -db -f patroni.cfg");
    }

    public override Task BootAsync(string node)
    {
        Hosts.PowerOn(node);
        return Hosts.StartAsync(node, "server", $"{PeerPrograms.Patroni} patroni.yml");
    }

    public override async Task<string?> LeaderAsync()
    {
        foreach (var node in Nodes)
        {
            if (await PassesAsync(node, "leader"))
                return node;
        }
        return null;
    }

    /// <summary>Asks etcd, because a Patroni that has just woken may answer from its memory.</summary>
    public async Task<bool> HoldsKeyAsync(string node) => await ReadLeaderKeyAsync(ClusterOf(node)) == node;

    /// <summary>Returns the member that etcd names as the leader; null if there is none.</summary>
    public async Task<string?> ReadLeaderKeyAsync(string cluster)
    {
        var url = $"http://{Hosts.Address(StackHosts.Etcd)}:2379/v3/kv/range";
        var key = Encoding.ASCII.GetBytes($"/service/{cluster}/leader");
        using var answer = await Http.PostAsJsonAsync(url, new { key }, Hosts.Cancellation);
        var range = await answer.Content.ReadFromJsonAsync<JsonElement>(Hosts.Cancellation);
        return range.TryGetProperty("kvs", out var entries)
            ? Encoding.ASCII.GetString(entries[0].GetProperty("value").GetBytesFromBase64())
            : null;
    }

    /// <summary>Waits until all other members stream, and Patroni reports them as replicas.</summary>
    async Task WaitForReplicasAsync(string leader)
    {
        await WaitForStandbysAsync(leader);
        await Hosts.UntilAsync(
            async () =>
            {
                using var cluster = JsonDocument.Parse(
                    await Http.GetStringAsync($"{Url(leader)}/cluster", Hosts.Cancellation)
                );
                var members = cluster.RootElement.GetProperty("members").EnumerateArray();
                return members.Count(member => $"{member.GetProperty("state")}" is "running" or "streaming")
                    == MembersOf(ClusterOf(leader)).Length;
            },
            "Patroni reports all members as running"
        );
    }

    /// <summary>In synchronous mode, only Patroni's own choice is allowed.</summary>
    public override Task SwitchOverAsync(string primary, string candidate) =>
        PostAsync(
            primary,
            "switchover",
            new { leader = primary, candidate = Options.IsSynchronous ? null : candidate }
        );

    public override Task RestartAsync(string primary) => PostAsync(primary, "restart", new { });

    public override Task KillManagerAsync(string node) => Hosts.KillAsync(node, "patroni");

    public override Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers) =>
        servers.FirstOrDefault(server => server.Role is NodeRole.Standby) is { Node: var candidate }
            ? PostAsync(candidate, "failover", new { candidate })
            : Task.CompletedTask;

    public override Task CloneAsync(string node, string primary) => BootAsync(node);

    /// <summary>Returns a further line of the dynamic configuration with which a node begins its cluster.</summary>
    protected virtual string BootstrapSetting(string node) => "";

    protected void WriteConfiguration(string node) => Hosts.Write(node, "patroni.yml", Configuration(node));

    public string Url(string node) => $"http://{Hosts.Address(node)}:{ApiPort}";

    async Task<bool> PassesAsync(string node, string check)
    {
        try
        {
            using var answer = await Http.GetAsync($"{Url(node)}/{check}", Hosts.Cancellation);
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    Task PostAsync(string node, string path, object body) => SendAsync(HttpMethod.Post, node, path, body);

    protected async Task SendAsync(HttpMethod method, string node, string path, object body)
    {
        // Patroni needs a Content-Length, which PostAsJsonAsync does not send.
        using var content = new StringContent(JsonSerializer.Serialize(body));
        using var request = new HttpRequestMessage(method, $"{Url(node)}/{path}") { Content = content };
        using var answer = await Http.SendAsync(request, Hosts.Cancellation);
        if (!answer.IsSuccessStatusCode)
            throw new LabException($"Patroni on {node} refused {path}: {await answer.Content.ReadAsStringAsync()}");
    }

    string Configuration(string node) =>
        $$"""
            scope: {{ClusterOf(node)}}
            name: {{node}}
            restapi: { listen: "{{Hosts.Address(node)}}:{{ApiPort}}", connect_address: "{{Hosts.Address(
                node
            )}}:{{ApiPort}}" }
            etcd3: { host: "{{Hosts.Address(StackHosts.Etcd)}}:2379" }
            bootstrap:
              dcs:
                {{string.Join("\n    ", Times)}}
                {{BootstrapSetting(node)}}
                synchronous_mode: {{(Options.IsSynchronous ? "true" : "false")}}
                postgresql: { use_pg_rewind: true, parameters: {{JsonSerializer.Serialize(SharedSettings)}} }
              initdb: [{ encoding: UTF8 }, { locale: C }, no-sync]
            postgresql:
              listen: {{Hosts.Address(node)}}:{{Port}}
              connect_address: {{Hosts.Address(node)}}:{{Port}}
              data_dir: {{Hosts.Home(node)}}/data
              bin_dir: {{Hosts.ProgramDirectory}}
              pgpass: {{Hosts.Home(node)}}/.pgpass
              authentication:
                superuser: { username: postgres, password: {{PasswordOf("postgres")}} }
                replication: { username: replicator, password: {{PasswordOf("replicator")}} }
              basebackup: [{ checkpoint: fast }, no-sync, no-manifest]
              parameters: {{JsonSerializer.Serialize(
                new Dictionary<string, string>(Settings) { ["unix_socket_directories"] = Hosts.Home(node) }
            )}}
              pg_hba: {{JsonSerializer.Serialize(AccessRules)}}

            """;
}
