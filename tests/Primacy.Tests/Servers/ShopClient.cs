using Npgsql;
using Primacy.Lab;
using Xunit;

namespace Primacy.Tests;

/// <summary>The application of a lab, with a new session for each statement.</summary>
internal static class ShopClient
{
    public static async Task<object?> RunAsClientAsync(this LabCluster lab, int number, string sql)
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var client = new NpgsqlConnection(
            lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase) + ";Pooling=false"
        );
        await client.OpenAsync(cancellation);
        await using var command = new NpgsqlCommand(sql, client);
        return await command.ExecuteScalarAsync(cancellation);
    }
}
