using System.Data.Common;
using Npgsql;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Promises;

/// <summary>Real servers, the members that Primacy is given, and the commits that a client has had confirmed.</summary>
internal sealed class PromiseCluster(ProbeLab servers) : IAsyncDisposable
{
    readonly List<NpgsqlConnection> _sessions = [];
    int _rows;

    public ProbeLab Servers => servers;

    public LabCluster Lab => servers.Lab;

    public int Primary { get; set; } = 1;

    public List<int> Members { get; } = [.. servers.Lab.Instances.Select(instance => instance.Number)];

    public IEnumerable<int> Standbys => Members.Where(number => number != Primary);

    /// <summary>The standbys that are delayed by design, or that accept no sessions.</summary>
    public HashSet<int> Unread { get; } = [];

    /// <summary>The standbys that stream from another standby, and need no change after a failover.</summary>
    public HashSet<int> Cascaded { get; } = [];

    /// <summary>The acknowledged rows, each with a position before its commit.</summary>
    public List<(int Id, Lsn At)> Acknowledged { get; } = [];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static async Task<PromiseCluster> StartAsync(int? major, int instances)
    {
        var cluster = new PromiseCluster(await ProbeLab.StartAsync(major, instances));
        // Removed WAL is a fault of its own, which the other faults must not cause by chance.
        await cluster.Lab.KeepWalAsync();
        await cluster.RunAsync(1, "CREATE TABLE orders (id int); CREATE TABLE reports (id int)");
        foreach (var standby in cluster.Standbys)
            await cluster.ReplayedAsync(standby);
        return cluster;
    }

    public async Task<ClusterSnapshot> CheckAsync()
    {
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances =
            [
                .. from number in Members
                let settings = servers.Settings(number)
                select new InstanceOptions(
                    new(new(LabInstance.NameOf(number)), settings.Host, settings.Port),
                    settings
                ),
            ],
            Timeout = ProbeExtensions.GenerousTimeout,
        };
        return await new SingleCheck().RunAsync(cluster, TimeProvider.System, Cancellation);
    }

    public int NumberOf(InstanceId id) => Members.Single(number => LabInstance.NameOf(number) == id.Name);

    /// <summary>Runs statements that no setting of the cluster may hold up.</summary>
    public Task RunAsync(int number, string sql) => servers.RunAsync(number, $"SET synchronous_commit = local; {sql}");

    /// <summary>Changes a setting, and waits until new sessions have it unless it needs a restart.</summary>
    public async Task SetAsync(int number, string name, string value)
    {
        const string Loaded = "SELECT pg_conf_load_time()::text";
        var before = await servers.QueryAsync(number, Loaded);
        await servers.RunAsync(number, $"ALTER SYSTEM SET {name} = {SqlLiteral.Of(value)}");
        await servers.RunAsync(number, "SELECT pg_reload_conf()");
        await Eventually.Holds(async () => await servers.QueryAsync(number, Loaded) != before, $"{name} is loaded");
    }

    /// <summary>Returns the value of a condition; null if the server does not respond.</summary>
    public async Task<bool?> AskAsync(int number, string condition)
    {
        try
        {
            return await Lab.QueryScalarAsync<bool>(number, $"SELECT {condition}", Cancellation);
        }
        catch (DbException e) when (e is not PostgresException { SqlState: ['4', '2', ..] })
        {
            return null;
        }
    }

    public Task UntilAsync(int number, string condition) =>
        Eventually.Holds(async () => await AskAsync(number, condition) is true, $"{condition} on node {number}");

    public Task<string> PositionAsync() => servers.QueryAsync(Primary, "SELECT pg_current_wal_flush_lsn()::text");

    public async Task ReplayedAsync(int standby) =>
        await UntilAsync(standby, $"pg_last_wal_replay_lsn() >= '{await PositionAsync()}'");

    public Task StreamingAsync(int standby) =>
        UntilAsync(standby, "EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')");

    /// <summary>Opens a client's session, which stays open.</summary>
    public async Task<NpgsqlConnection> ConnectAsync(int number)
    {
        var text = Lab.ConnectionString(number, LabCluster.SuperuserRole);
        var session = new NpgsqlConnection(
            $"{text};Port={servers.Settings(number).Port};Pooling=false;Command Timeout=0"
        );
        _sessions.Add(session);
        await session.OpenAsync(Cancellation);
        return session;
    }

    /// <summary>Returns the row that a client has committed; null if that fails, or still waits at the limit.</summary>
    public async Task<int?> CommitAsync(TimeSpan limit)
    {
        var id = ++_rows;
        try
        {
            var sql = $"INSERT INTO orders VALUES ({id}) RETURNING pg_current_wal_insert_lsn()::text";
            await using var command = new NpgsqlCommand(sql, await ConnectAsync(Primary));
            // A cancelled wait for standbys would end as a success.
            var at = await command.ExecuteScalarAsync(CancellationToken.None).WaitAsync(limit, TimeProvider.System);
            Acknowledged.Add((id, Lsn.Parse((string)at!)));
            return id;
        }
        catch (Exception e) when (e is TimeoutException or PostgresException)
        {
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await servers.DisposeAsync();
        foreach (var session in _sessions)
            await session.DisposeAsync();
    }
}
