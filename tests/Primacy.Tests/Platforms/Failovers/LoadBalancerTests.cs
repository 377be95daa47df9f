using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>Runs the examples for HAProxy and PgBouncer through a real split.</summary>
public sealed class LoadBalancerTests
{
    const string HAProxy = "/usr/sbin/haproxy";
    const string PgBouncer = "/usr/sbin/pgbouncer";
    const string Insert = "INSERT INTO writes DEFAULT VALUES RETURNING server";

    [Fact]
    public async Task Clients_DuringSplit_MoveToThePrimaryToKeep()
    {
        Assert.SkipUnless(File.Exists(HAProxy) && File.Exists(PgBouncer), "needs haproxy and pgbouncer");
        await using var lab = await WatchedLab.StartAsync(instances: 3);
        var (servers, cancellation) = (lab.Servers, TestContext.Current.CancellationToken);
        await servers.RunAsync(
            1,
            "CREATE TABLE writes (server text DEFAULT current_setting('cluster_name'), at timestamptz DEFAULT now())"
        );
        // db3 stays with db2, which gives that side the majority.
        await servers.Lab.FollowAsync(3, 2, cancellation);
        await servers.CaughtUpAsync(3);
        using var watcher = lab.Watch();
        await watcher.ReadyAsync();
        var (pooler, replicas) = await StartProxiesAsync(lab, watcher.Address!.Port);
        await using var writer = Connect(servers.Lab, pooler);
        await using var direct = Connect(servers.Lab, servers.Lab.Instances[1].RealPort);
        await using var reader = Connect(servers.Lab, replicas);
        await Eventually.Holds(async () => await TryAsync(writer, Insert) == "node-1", "writes reach db1");

        var moving = Eventually.Holds(async () => await TryAsync(writer, Insert) == "node-2", "writes reach db2");
        Assert.Equal("true", await TryAsync(direct, "SELECT pg_promote()::text"));
        var promoted = await TryAsync(direct, "INSERT INTO writes VALUES ('direct') RETURNING at::text");
        await moving;

        await Eventually.Holds(async () => await TryAsync(reader, "SHOW cluster_name") == "node-3", "reads reach db3");
        Assert.Equal("false", await servers.QueryAsync(1, "SELECT pg_is_in_recovery()::text"));
        await Eventually.Holds(
            async () => await watcher.GetAsync("/clusters/orders/primary/db1") is null,
            "db1 fails its check"
        );
        var last = await servers.QueryAsync(1, $"SELECT (max(at) - '{promoted}')::text FROM writes");
        var first = await servers.QueryAsync(
            2,
            $"SELECT (min(at) - '{promoted}')::text FROM writes WHERE server = 'node-2'"
        );
        if (Environment.GetEnvironmentVariable("PRIMACY_ROUTING_REPORT") is { } report)
            await File.AppendAllTextAsync(report, $"| {last} | {first} |\n", cancellation);
    }

    static async Task<(int Pooler, int Replicas)> StartProxiesAsync(WatchedLab lab, int primacy)
    {
        var ports = PortPicker.Pick(3, []);
        var haproxy = lab.Example(
            "haproxy.cfg",
            [
                (":5000\n", $":{ports[0]}\n"),
                (":5001\n", $":{ports[1]}\n"),
                ("port 9432", $"port {primacy}"),
                .. lab.Servers.Lab.Instances.Select(one => ($"10.0.0.{one.Number}:5432", $"127.0.0.1:{one.RealPort}")),
            ]
        );
        lab.Start(HAProxy, "-db", "-f", haproxy);
        await File.WriteAllTextAsync(lab.Files["userlist.txt"], $"\"postgres\" \"{lab.Servers.Lab.Password}\"\n");
        var pgbouncer = lab.Example(
            "pgbouncer.ini",
            ("=5000", $"={ports[0]}"),
            ("= 6432", $"= {ports[2]}"),
            ("/etc/pgbouncer", lab.Files.Path)
        );
        // PgBouncer does not run as root.
        await lab.RunAsync("chmod", "-R", "a+rX", lab.Files.Path);
        lab.Start(PgBouncer, Environment.IsPrivilegedProcess ? ["-u", "nobody", pgbouncer] : [pgbouncer]);
        return (ports[2], ports[1]);
    }

    static NpgsqlDataSource Connect(LabCluster lab, int port) =>
        NpgsqlDataSource.Create(
            $"Host=127.0.0.1;Port={port};Username=postgres;Password={lab.Password};No Reset On Close=true;GSS Encryption Mode=Disable"
        );

    static async Task<string?> TryAsync(NpgsqlDataSource source, string sql)
    {
        try
        {
            await using var command = source.CreateCommand(sql);
            return (string?)await command.ExecuteScalarAsync();
        }
        catch (NpgsqlException)
        {
            return null;
        }
    }
}
