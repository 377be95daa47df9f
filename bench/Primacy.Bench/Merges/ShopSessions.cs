using Npgsql;
using Primacy.Lab;

namespace Primacy.Bench.Merges;

internal static class ShopSessions
{
    /// <summary>Connects to the application's database as the superuser, past the lab's proxy.</summary>
    public static async Task<NpgsqlConnection> OpenAsync(LabInstance server)
    {
        var connection = new NpgsqlConnection(
            $"Host={server.SocketDirectory};Port={server.RealPort};Username={LabCluster.SuperuserRole};"
                + $"Database={LabCluster.ShopDatabase};Command Timeout=0;Pooling=false"
        );
        await connection.OpenAsync();
        return connection;
    }
}
