using System.Globalization;
using Primacy.Lab;

namespace Primacy.Bench.ScrapeCost;

/// <summary>
/// A primary and two standbys, each with many loopback addresses. For monitoring, each address is a server of its own;
/// fifty real servers would distort the measurement on a small machine.
/// </summary>
internal sealed class ScrapedServers : IAsyncDisposable
{
    public const int ServersOfCluster = 3;

    readonly LabCluster _lab;

    ScrapedServers(LabCluster lab, int instances) =>
        (_lab, Addresses) = (
            lab,
            [
                .. Enumerable
                    .Range(0, instances)
                    .Select(i => (Host(i / ServersOfCluster), lab.Instances[i % ServersOfCluster].RealPort)),
            ]
        );

    public IReadOnlyList<(string Host, int Port)> Addresses { get; }

    public string Version => _lab.PostgresVersion;

    public string Password => _lab.Password;

    /// <summary>Connection strings for other client sessions, one for each real server.</summary>
    public IEnumerable<string> ClientConnections =>
        _lab.Instances.Select(one => _lab.ConnectionString(one.Number) + ";Pooling=false");

    public static string User => LabCluster.MonitorRole;

    public static async Task<ScrapedServers> StartAsync(
        ScrapeOptions options,
        IProgress<string> progress,
        int otherSessions = 0
    )
    {
        var lab = await LabCluster.StartAsync(
            new LabOptions { Name = "bench-scrape", Instances = ServersOfCluster },
            progress
        );
        try
        {
            var clusters = (options.Instances + ServersOfCluster - 1) / ServersOfCluster;
            var hosts = string.Join(',', Enumerable.Range(0, clusters).Select(Host));
            foreach (var number in lab.Instances.Select(instance => instance.Number))
            {
                await lab.ExecuteAsync(number, $"ALTER SYSTEM SET listen_addresses = '{hosts}'");
                await lab.ExecuteAsync(
                    number,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"ALTER SYSTEM SET max_connections = {300 + otherSessions}"
                    )
                );
                // Its workers would count as ended sessions.
                await lab.ExecuteAsync(number, "ALTER SYSTEM SET autovacuum = off");
                await lab.StopAsync(number);
                await lab.StartAsync(number);
            }
            for (var i = 0; i < options.Tables; i++)
                await lab.ExecuteAsync(
                    1,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"CREATE TABLE orders_{i} AS SELECT n AS id FROM generate_series(1, 1000) AS n; "
                    ) + string.Create(CultureInfo.InvariantCulture, $"CREATE INDEX ON orders_{i} (id)")
                );
            return new ScrapedServers(lab, options.Instances);
        }
        catch (Exception)
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    /// <summary>Creates the roles of <c>init</c>, and returns the settings of a cluster that uses them.</summary>
    public async Task<string> ProtectAsync(string executable)
    {
        await _lab.RunInitAsync([executable], LabCluster.RepairRole, CancellationToken.None);
        var login = $"user: {LabCluster.RepairRole}, passwordFile: {LabInit.PasswordFileOf(_lab)}";
        return $"    managers: none\n    repair: {{ mode: protect, {login} }}\n";
    }

    public string DataSource((string Host, int Port) server) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"postgresql://{User}:{Password}@{server.Host}:{server.Port}/postgres?sslmode=disable"
        );

    /// <summary>Returns the result of a query on each real server.</summary>
    public async Task<IReadOnlyList<string>> AskAllAsync(string sql)
    {
        var answers = new List<string>();
        foreach (var instance in _lab.Instances)
            answers.Add(await _lab.QueryScalarAsync<string>(instance.Number, sql) ?? "");
        return answers;
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    static string Host(int cluster) => string.Create(CultureInfo.InvariantCulture, $"127.0.0.{cluster + 1}");
}
