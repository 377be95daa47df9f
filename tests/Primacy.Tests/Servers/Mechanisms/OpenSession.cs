using Npgsql;
using Primacy.Lab;

namespace Primacy.Tests.Mechanisms;

/// <summary>A client session that stays open during a shutdown.</summary>
internal sealed class OpenSession : IAsyncDisposable
{
    readonly NpgsqlConnection _connection;

    OpenSession(NpgsqlConnection connection) => _connection = connection;

    public static async Task<OpenSession> OnAsync(LabCluster lab, int number)
    {
        var settings = new NpgsqlConnectionStringBuilder(lab.ConnectionString(number, LabCluster.SuperuserRole))
        {
            Pooling = false,
            ApplicationName = "orders",
        };
        var session = new OpenSession(new NpgsqlConnection(settings.ConnectionString));
        await session._connection.OpenAsync(MonitoredCluster.Cancellation);
        return session;
    }

    /// <summary>Inserts a row; throws if the session has ended.</summary>
    public async Task InsertOrderAsync()
    {
        await using var order = new NpgsqlCommand("INSERT INTO orders (placed) VALUES ('late')", _connection);
        await order.ExecuteNonQueryAsync(MonitoredCluster.Cancellation);
    }

    public ValueTask DisposeAsync() => _connection.DisposeAsync();
}
