using Npgsql;
using Primacy.Bench.ScrapeCost;

namespace Primacy.Bench.ProbeCost;

/// <summary>Idle client sessions on each server, like those of a connection pool.</summary>
internal sealed class IdleClients : IAsyncDisposable
{
    readonly List<NpgsqlConnection> _connections = [];

    public static async Task<IdleClients> OpenAsync(ScrapedServers servers, int count)
    {
        var clients = new IdleClients();
        foreach (var server in servers.ClientConnections.SelectMany(one => Enumerable.Repeat(one, count)))
        {
            var connection = new NpgsqlConnection(server);
            clients._connections.Add(connection);
            await connection.OpenAsync();
        }
        return clients;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var connection in _connections)
            await connection.DisposeAsync();
    }
}
