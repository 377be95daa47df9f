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
    long _rows;

    LabClients(string connectionString, int count, TimeProvider time) =>
        _work = Task.WhenAll(
            Enumerable.Range(0, count).Select(_ => Task.Run(() => WriteAsync(connectionString, time)))
        );

    public long Rows => Interlocked.Read(ref _rows);

    /// <summary>Creates the clients' database with its table on the primary.</summary>
    public static async Task PrepareAsync(LabCluster lab, int primary, CancellationToken cancellationToken)
    {
        await lab.CreateShopAsync(primary, cancellationToken);
        await using var connection = new NpgsqlConnection(ConnectionString(lab, primary));
        await connection.OpenAsync(cancellationToken);
        await using var create = new NpgsqlCommand(
            "CREATE TABLE IF NOT EXISTS orders "
                + "(id bigserial PRIMARY KEY, placed timestamptz DEFAULT now(), port int DEFAULT inet_server_port())",
            connection
        );
        await create.ExecuteNonQueryAsync(cancellationToken);
    }

    /// <summary>Counts the orders on a server that clients have placed on another one.</summary>
    public static async Task<long> CountAsync(LabCluster lab, int number, int placedOn, CancellationToken cancellation)
    {
        await using var connection = new NpgsqlConnection(ConnectionString(lab, number));
        await connection.OpenAsync(cancellation);
        await using var count = new NpgsqlCommand("SELECT count(*) FROM orders WHERE port = $1", connection);
        count.Parameters.Add(new NpgsqlParameter<int> { TypedValue = lab.Instances[placedOn - 1].RealPort });
        return (long)(await count.ExecuteScalarAsync(cancellation))!;
    }

    public static LabClients Start(LabCluster lab, int number, int count, TimeProvider time) =>
        new(ConnectionString(lab, number), count, time);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _work;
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
                await using var insert = new NpgsqlCommand("INSERT INTO orders DEFAULT VALUES", connection);
                while (true)
                {
                    await insert.ExecuteNonQueryAsync(_stop.Token);
                    Interlocked.Increment(ref _rows);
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
