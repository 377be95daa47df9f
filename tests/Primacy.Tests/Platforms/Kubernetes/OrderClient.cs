using Npgsql;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>An application with one lasting session, which knows the orders that were acknowledged.</summary>
sealed class OrderClient(int port, string password) : IAsyncDisposable
{
    readonly NpgsqlConnection _session = Connect(port, password);
    int _acknowledged;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async Task StartAsync()
    {
        await _session.OpenAsync(Cancellation);
        await WalEvidenceLab.RunAsync(_session, "CREATE TABLE orders (id int PRIMARY KEY)");
    }

    /// <summary>Places an order after a pause; false if the server refuses it.</summary>
    public async Task<bool> OrderAsync()
    {
        try
        {
            await WalEvidenceLab.RunAsync(
                _session,
                $"INSERT INTO orders SELECT {_acknowledged + 1} FROM pg_sleep(0.1)"
            );
            _acknowledged++;
            return true;
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }

    public async Task<long> CountMissingAsync(int primaryPort)
    {
        await using var primary = Connect(primaryPort, password);
        await primary.OpenAsync(Cancellation);
        await using var count = new NpgsqlCommand($"SELECT count(*) FROM orders WHERE id <= {_acknowledged}", primary);
        return _acknowledged - Assert.IsType<long>(await count.ExecuteScalarAsync(Cancellation));
    }

    public ValueTask DisposeAsync() => _session.DisposeAsync();

    static NpgsqlConnection Connect(int port, string password) =>
        new($"Host=127.0.0.1;Port={port};Username=shop;Password={password};Database=shop;Pooling=false");
}
