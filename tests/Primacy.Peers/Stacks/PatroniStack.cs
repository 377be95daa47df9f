using System.Text.Json;
using Primacy.Lab;

namespace Primacy.Peers.Stacks;

/// <summary>Patroni with the shortest ttl that it supports, one etcd, and HAProxy with Patroni's checks.</summary>
internal sealed class PatroniStack(StackHosts hosts, StackOptions options) : ManagedStack(hosts, options)
{
    public const int TtlSeconds = 20;

    const int ApiPort = 8008;

    static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    public override int RouterPort => 5432;

    public override string ManagersSetting => $"{{ patroni: {JsonSerializer.Serialize(Nodes.Select(Url))} }}";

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
            Hosts.Write(node, "patroni.yml", Configuration(node));
        await BootAsync("db1");
        await Hosts.UntilAsync(() => PassesAsync("db1", "primary"), "db1 is the leader");
        await CreateSchemaAsync();
        foreach (var node in Nodes.Skip(1))
            await BootAsync(node);
        await WaitForReplicasAsync("db1");
        if (Options.IsSynchronous)
            await Hosts.UntilAsync(
                async () => (await Task.WhenAll(Nodes.Select(node => PassesAsync(node, "sync")))).Contains(true),
                "a standby is synchronous"
            );
    }

    /// <summary>Starts HAProxy as in Patroni's example, but with a check every second instead of every three.</summary>
    public override Task StartRouterAsync()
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
                timeout connect 4s
                timeout check {Options.TimeoutSeconds}s
                timeout client 30m
                timeout server 30m
            listen primary
                bind *:{RouterPort}
                option httpchk GET /primary
                default-server check port {ApiPort} inter 1s fall 3 rise 2 on-marked-down shutdown-sessions
            {string.Concat(Nodes.Select(node => $"    server {node} {Hosts.Address(node)}:{Port}\n"))}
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

    /// <summary>Waits until all other members stream, and Patroni reports them as replicas.</summary>
    public async Task WaitForReplicasAsync(string leader)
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
                    == Nodes.Count;
            },
            "Patroni reports all members as running"
        );
    }

    public async Task SwitchOverAsync(string leader, string candidate)
    {
        await PostAsync(leader, "switchover", new { leader, candidate });
        await WaitForReplicasAsync(candidate);
    }

    public override Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers) =>
        servers.FirstOrDefault(server => server.Role is NodeRole.Standby) is { Node: var candidate }
            ? PostAsync(candidate, "failover", new { candidate })
            : Task.CompletedTask;

    /// <summary>Patroni stops the server when it reinitializes it.</summary>
    public override Task StopAsync(string node) => Task.CompletedTask;

    public override Task RejoinAsync(string node, string primary) =>
        PostAsync(node, "reinitialize", new { force = true });

    string Url(string node) => $"http://{Hosts.Address(node)}:{ApiPort}";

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

    async Task PostAsync(string node, string path, object body)
    {
        // Patroni needs a Content-Length, which PostAsJsonAsync does not send.
        using var content = new StringContent(JsonSerializer.Serialize(body));
        using var answer = await Http.PostAsync($"{Url(node)}/{path}", content, Hosts.Cancellation);
        if (!answer.IsSuccessStatusCode)
            throw new LabException($"Patroni on {node} refused {path}: {await answer.Content.ReadAsStringAsync()}");
    }

    string Configuration(string node) =>
        $$"""
            scope: orders
            name: {{node}}
            restapi: { listen: "{{Hosts.Address(node)}}:{{ApiPort}}", connect_address: "{{Hosts.Address(
                node
            )}}:{{ApiPort}}" }
            etcd3: { host: "{{Hosts.Address(StackHosts.Etcd)}}:2379" }
            bootstrap:
              dcs:
                ttl: {{TtlSeconds}}
                loop_wait: 2
                retry_timeout: 8
                synchronous_mode: {{(Options.IsSynchronous ? "true" : "false")}}
                postgresql: { use_pg_rewind: true, parameters: { wal_keep_size: 128MB } }
              initdb: [{ encoding: UTF8 }, { locale: C }, { wal-segsize: "1" }, data-checksums, no-sync]
            postgresql:
              listen: {{Hosts.Address(node)}}:{{Port}}
              connect_address: {{Hosts.Address(node)}}:{{Port}}
              data_dir: {{Hosts.Home(node)}}/data
              bin_dir: {{PeerPrograms.PostgresDirectory}}
              pgpass: {{Hosts.Home(node)}}/.pgpass
              authentication:
                superuser: { username: postgres, password: {{PasswordOf("postgres")}} }
                replication: { username: replicator, password: {{PasswordOf("replicator")}} }
              basebackup: [{ checkpoint: fast }, no-sync]
              parameters: {{JsonSerializer.Serialize(
                new Dictionary<string, string>(Settings) { ["unix_socket_directories"] = Hosts.Home(node) }
            )}}
              pg_hba: {{JsonSerializer.Serialize(AccessRules)}}

            """;
}
