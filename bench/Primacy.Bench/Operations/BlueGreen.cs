namespace Primacy.Bench.Operations;

/// <summary>
/// A second database moves to a new server by logical replication, as in docs/server.md.
/// </summary>
internal static class BlueGreen
{
    const string Configuration = Installation.Configuration;

    const string Create = """
        for port in 5440 5441; do
            initdb -D wiki$port --no-sync --locale=C -A trust >/dev/null
            echo 'host all,replication all all trust' >>wiki$port/pg_hba.conf
            pg_ctl -s -D wiki$port -l wiki$port.log -o "-p $port -h '*' -k $PWD -c wal_level=logical" start
            psql -Xq -h ~ -p $port -c 'CREATE TABLE pages (id int PRIMARY KEY)'
        done
        psql -Xq -h ~ -p 5440 -c 'CREATE PUBLICATION wiki FOR ALL TABLES'
        psql -Xq -h ~ -p 5441 -c "CREATE SUBSCRIPTION wiki CONNECTION 'host=$PWD port=5440' PUBLICATION wiki"
        """;

    const string CutOver = """
        psql -Xq -h ~ -p 5440 -c 'INSERT INTO pages VALUES (1)'
        timeout 60 sh -c 'until psql -XAt -h ~ -p 5441 -c "TABLE pages" | grep -q 1; do sleep 1; done'
        psql -Xq -h ~ -p 5441 -c 'DROP SUBSCRIPTION wiki'
        pg_ctl -s -D wiki5440 stop
        """;

    /// <summary>Longer than the warning about a possible loss takes.</summary>
    const int QuietSeconds = 40;

    public static async Task RunAsync(Site site)
    {
        await site.Systems.PostgresAsync(Site.Warehouse, Create);
        await WatchAsync(site, "blue", 5440);
        await site.Installation.RunAsync("primacy maintenance add wiki --for 1h --comment cutover");
        await site.Systems.PostgresAsync(Site.Warehouse, CutOver);
        await WatchAsync(site, "green", 5441);
        await site.Installation.RunAsync("primacy maintenance end wiki");
        await site.DelayAsync(QuietSeconds);
        await site.Installation.RunAsync($"sed -i '/name: wiki/d' {Configuration}\nsystemctl reload primacy");
        await site.Systems.PostgresAsync(Site.Warehouse, "pg_ctl -s -D wiki5441 stop\nrm -rf wiki544*");
    }

    static async Task WatchAsync(Site site, string name, int port)
    {
        var member = $"{{ name: {name}, host: {Site.Warehouse}, port: {port} }}";
        await site.Installation.RunAsync(
            $$"""
            sed -i '/name: wiki/d' {{Configuration}}
            sed -i '/^clusters:/a\  - { name: wiki, user: postgres, instances: [{{member}}] }' {{Configuration}}
            systemctl reload primacy
            """
        );
        await site.Hosts.UntilAsync(
            async () =>
                await site.Installation.ReadStatusAsync("wiki") is { } status
                && $"{status["verdict"]}" == "healthy"
                && $"{status["primaries"]?[0]}" == name,
            $"{name} is the primary"
        );
    }
}
