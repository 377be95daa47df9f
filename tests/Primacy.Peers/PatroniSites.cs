using System.Globalization;

namespace Primacy.Peers;

/// <summary>Two Patroni clusters with one member each, both named db. The second is a standby cluster.</summary>
internal sealed class PatroniSites : IAsyncDisposable
{
    readonly PeerEnvironment _environment = PeerEnvironment.Create();
    readonly IReadOnlyList<int> _ports = PeerEnvironment.Ports(6);
    readonly int[] _managers = new int[2];

    public static async Task<PatroniSites> StartAsync(CancellationToken cancellation)
    {
        var sites = new PatroniSites();
        try
        {
            await new EtcdServer(sites._environment, "etcd", sites._ports[4], sites._ports[5]).StartAsync(cancellation);
            sites.Boot(0);
            await sites.WaitForPrimaryAsync(0, cancellation);
            sites.Boot(1);
            await sites._environment.WaitForStandbysAsync(sites.PortOf(0), 1, cancellation);
            return sites;
        }
        catch (Exception)
        {
            await sites.DisposeAsync();
            throw;
        }
    }

    public int PortOf(int site) => _ports[site];

    public string UrlOf(int site) =>
        string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{_ports[2 + site]}");

    public void Boot(int site)
    {
        _environment.Write($"site-{site}.yml", Configuration(site));
        _managers[site] = _environment.Start($"site-{site}", PeerPrograms.Patroni, _environment[$"site-{site}.yml"]);
    }

    public async Task CrashAsync(int site, CancellationToken cancellation)
    {
        await _environment.StopProcessAsync("KILL", _managers[site], cancellation);
        await _environment.CrashServerAsync($"data-{site}", cancellation);
    }

    /// <summary>Stops Patroni, which shuts its server down.</summary>
    public Task StopAsync(int site, CancellationToken cancellation) =>
        _environment.StopProcessAsync("TERM", _managers[site], cancellation);

    /// <summary>Removes standby_cluster, as Patroni's manual advises.</summary>
    public async Task PromoteAsync(int site, CancellationToken cancellation)
    {
        await _environment.RunAsync(
            PeerPrograms.PatroniControl,
            ["-c", _environment[$"site-{site}.yml"], "edit-config", "--force", "--set", "standby_cluster=null"],
            cancellation
        );
        await WaitForPrimaryAsync(site, cancellation);
    }

    public Task WaitForPrimaryAsync(int site, CancellationToken cancellation) =>
        _environment.UntilAsync(
            () => PeerEnvironment.ScalarAsync<bool>(PortOf(site), "SELECT NOT pg_is_in_recovery()", cancellation),
            $"site {site} has a primary",
            cancellation
        );

    public ValueTask DisposeAsync() => _environment.DisposeAsync();

    string Configuration(int site) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $$"""
            scope: site-{{site}}
            name: db
            restapi: { listen: "127.0.0.1:{{_ports[2 + site]}}", connect_address: "127.0.0.1:{{_ports[2 + site]}}" }
            etcd3: { host: "127.0.0.1:{{_ports[4]}}", use_proxies: true }
            bootstrap:
              dcs:
                ttl: 60
                loop_wait: 1
                retry_timeout: 25
                {{(site == 0 ? "" : $"standby_cluster: {{ host: 127.0.0.1, port: {PortOf(0)} }}")}}
              initdb: [{ encoding: UTF8 }, { locale: C }, data-checksums, no-sync]
            postgresql:
              listen: 127.0.0.1:{{PortOf(site)}}
              connect_address: 127.0.0.1:{{PortOf(site)}}
              data_dir: {{_environment[$"data-{site}"]}}
              bin_dir: {{PeerPrograms.PostgresDirectory}}
              pgpass: {{_environment[$"pgpass-{site}"]}}
              authentication:
                superuser: { username: postgres, password: {{PeerEnvironment.Password}} }
                replication: { username: replicator, password: {{PeerEnvironment.Password}} }
              basebackup: [{ checkpoint: fast }, no-sync]
              parameters: { unix_socket_directories: {{_environment.Directory}}, shared_buffers: 16MB, fsync: 'off' }
              pg_hba: [local all all trust, host all all 127.0.0.1/32 md5, host replication all 127.0.0.1/32 md5]

            """
        );
}
