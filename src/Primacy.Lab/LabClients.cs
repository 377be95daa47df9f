using System.Collections.Concurrent;
using Npgsql;

namespace Primacy.Lab;

/// <summary>
/// Simulated application clients. Each inserts rows over a connection to one instance and reconnects after errors.
/// </summary>
internal sealed class LabClients : IAsyncDisposable
{
    static readonly TimeSpan InsertInterval = TimeSpan.FromMilliseconds(20);

    readonly CancellationTokenSource _stop = new();
    readonly Task _work;
    readonly ConcurrentQueue<Guid> _acknowledged = new();

    LabClients(string connectionString, int count, TimeProvider time) =>
        _work = Task.WhenAll(
            Enumerable.Range(0, count).Select(_ => Task.Run(() => WriteAsync(connectionString, time)))
        );

    public int Rows => _acknowledged.Count;

    /// <summary>Creates the clients' database with its table on the primary.</summary>
    public static async Task PrepareAsync(LabCluster lab, int primary, CancellationToken cancellationToken)
    {
        await lab.CreateShopAsync(primary, cancellationToken);
        await using var connection = new NpgsqlConnection(ConnectionString(lab, primary));
        await connection.OpenAsync(cancellationToken);
        await using var create = new NpgsqlCommand(
            "CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, "
                + "placed timestamptz DEFAULT now(), receipt uuid DEFAULT gen_random_uuid())",
            connection
        );
        await create.ExecuteNonQueryAsync(cancellationToken);
    }

    /// <summary>Counts the orders that were acknowledged to these clients, and that a server does not have.</summary>
    public async Task<int> CountMissingAsync(LabCluster lab, int number, CancellationToken cancellation)
    {
        var missing = _acknowledged.ToHashSet();
        await using var connection = new NpgsqlConnection(ConnectionString(lab, number));
        await connection.OpenAsync(cancellation);
        await using var select = new NpgsqlCommand("SELECT receipt FROM orders", connection);
        await using var reader = await select.ExecuteReaderAsync(cancellation);
        while (await reader.ReadAsync(cancellation))
            missing.Remove(reader.GetGuid(0));
        return missing.Count;
    }

    public static LabClients Start(LabCluster lab, int number, int count, TimeProvider time) =>
        new(ConnectionString(lab, number), count, time);

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _work;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    static string ConnectionString(LabCluster lab, int number) =>
        new NpgsqlConnectionStringBuilder(lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase))
        {
            ApplicationName = "orders",
            Pooling = false,
        }.ConnectionString;

    async Task WriteAsync(string connectionString, TimeProvider time)
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await using var connection = new NpgsqlConnection(connectionString);
                await connection.OpenAsync(_stop.Token);
                await using var insert = new NpgsqlCommand(
                    "INSERT INTO orders DEFAULT VALUES RETURNING receipt",
                    connection
                );
                while (true)
                {
                    if (await insert.ExecuteScalarAsync(_stop.Token) is Guid receipt)
                        _acknowledged.Enqueue(receipt);
                    await Task.Delay(InsertInterval, time, _stop.Token);
                }
            }
            catch (Exception fault) when (fault is NpgsqlException or OperationCanceledException)
            {
                // The client reconnects after a delay.
                await Task.Delay(InsertInterval, time, CancellationToken.None);
            }
        }
    }
}
