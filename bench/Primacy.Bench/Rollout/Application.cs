using System.Collections.Concurrent;
using Npgsql;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rollout;

/// <summary>
/// The clients of one cluster, and their log. Each member has a client that writes whenever that member accepts it,
/// so both sides of a split get work.
/// </summary>
internal sealed class Application(Fleet fleet, FleetCluster cluster) : IAsyncDisposable
{
    public const string Database = "shop";

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    /// <summary>A member that rejects writes is asked less often.</summary>
    static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);

    readonly CancellationTokenSource _stop = new();

    /// <summary>The amounts differ, because a person would have to decide about two orders with the same one.</summary>
    int _cents;

    Task _clients = Task.CompletedTask;

    public FleetCluster Cluster => cluster;

    /// <summary>The orders whose commit was acknowledged.</summary>
    public ConcurrentQueue<(Guid Mark, string Member, double At)> Orders { get; } = new();

    public static string SchemaOf(FleetCluster cluster) =>
        $"""
            CREATE USER shop PASSWORD 'shop';
            CREATE DATABASE {Database} OWNER shop;
            \connect {Database}
            SET ROLE shop;
            SELECT format('CREATE SCHEMA %I
                CREATE TABLE orders (id bigserial PRIMARY KEY, mark uuid NOT NULL, cents int NOT NULL)
                CREATE TABLE items (id bigserial PRIMARY KEY, order_id bigint NOT NULL REFERENCES orders, cents int)',
                'tenant_' || n) FROM generate_series(1, {cluster.Tenants}) AS n \gexec
            """;

    public void Start() => _clients = Task.WhenAll(cluster.Members.Select(WriteAsync));

    public Task WaitForCommitsAsync(int count, Func<string, bool> isMember)
    {
        var since = Timeline.Now;
        return Fleet.UntilAsync(
            () => Orders.Count(one => one.At > since && isMember(one.Member)) >= count,
            $"the clients of {cluster.Name} commit"
        );
    }

    /// <summary>Counts the acknowledged orders that a member lacks, and those that it has twice or in part.</summary>
    public async Task<(int Missing, int Wrong)> CompareAsync(string member)
    {
        var acknowledged = Orders.ToArray();
        var tenants = Enumerable
            .Range(1, cluster.Tenants)
            .Select(number =>
                $"SELECT mark, cents = (SELECT sum(cents) FROM tenant_{number}.items WHERE order_id = o.id) "
                + $"FROM tenant_{number}.orders AS o"
            );
        var rows = (await Fleet.SqlAsync(member, string.Join(" UNION ALL ", tenants), Database))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => line.Split('|'))
            .ToLookup(row => Guid.Parse(row[0]), row => row[1]);
        return (acknowledged.Count(one => !rows.Contains(one.Mark)), rows.Count(same => same.ToArray() is not ["t"]));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _clients;
        _stop.Dispose();
    }

    async Task WriteAsync(string member)
    {
        await using var source = NpgsqlDataSource.Create(
            $"Host={fleet.AddressOf(member)};Username=shop;Password=shop;Database={Database};SSL Mode=Require;"
                + "Timeout=3;Command Timeout=5;Cancellation Timeout=-1;GSS Encryption Mode=Disable"
        );
        while (!_stop.IsCancellationRequested)
        {
            var (mark, tenant) = (Guid.NewGuid(), Random.Shared.Next(cluster.Tenants) + 1);
            var pause = Pause;
            try
            {
                await using var command = source.CreateCommand(
                    $"""
                    WITH o AS (INSERT INTO tenant_{tenant}.orders (mark, cents) VALUES ($1, $2) RETURNING *)
                    INSERT INTO tenant_{tenant}.items (order_id, cents) SELECT id, cents FROM o
                    """
                );
                command.Parameters.AddWithValue(mark);
                command.Parameters.AddWithValue(Interlocked.Increment(ref _cents));
                await command.ExecuteNonQueryAsync(CancellationToken.None);
                Orders.Enqueue((mark, member, Timeline.Now));
            }
            catch (Exception fault) when (StackHosts.IsConnectionError(fault))
            {
                pause = RetryPause;
            }
            await Task.Delay(pause, TimeProvider.System, CancellationToken.None);
        }
    }
}
