using Npgsql;

namespace Primacy.Lab.Cli;

/// <summary>A shop with so few orders that a demonstration can show all of them.</summary>
internal sealed class DemoShop(Demo demo)
{
    readonly HashSet<(string Customer, string Item)> _acknowledged = [];

    public static async Task PrepareAsync(LabCluster lab, int primary, CancellationToken cancellation)
    {
        await lab.CreateShopAsync(primary, cancellation);
        await using var connection = await OpenAsync(lab, primary, cancellation);
        await using var create = new NpgsqlCommand(
            "CREATE TABLE orders (id serial PRIMARY KEY, customer text, item text)",
            connection
        );
        await create.ExecuteNonQueryAsync(cancellation);
    }

    public async Task OrderAsync(int server, string customer, string item)
    {
        await using var connection = await OpenAsync(demo.Lab, server, demo.Cancellation);
        await using var insert = new NpgsqlCommand("INSERT INTO orders (customer, item) VALUES ($1, $2)", connection);
        insert.Parameters.Add(new NpgsqlParameter<string> { TypedValue = customer });
        insert.Parameters.Add(new NpgsqlParameter<string> { TypedValue = item });
        await insert.ExecuteNonQueryAsync(demo.Cancellation);
        _acknowledged.Add((customer, item));
    }

    /// <summary>Returns the last value of the sequence if it has skipped numbers; otherwise null.</summary>
    public async Task<string?> FindGapAsync(int server, CancellationToken cancellation)
    {
        await using var connection = await OpenAsync(demo.Lab, server, cancellation);
        const string Sql = "SELECT last_value::text FROM orders_id_seq WHERE last_value > 100";
        await using var select = new NpgsqlCommand(Sql, connection);
        return (string?)await select.ExecuteScalarAsync(cancellation);
    }

    /// <summary>Prints the orders of a server, and returns whether it has each acknowledged one exactly once.</summary>
    public async Task<bool> ShowAsync(int server)
    {
        await using var connection = await OpenAsync(demo.Lab, server, demo.Cancellation);
        await using var select = new NpgsqlCommand("SELECT id, customer, item FROM orders ORDER BY id", connection);
        await using var reader = await select.ExecuteReaderAsync(demo.Cancellation);
        List<(string, string)> orders = [];
        demo.Output.WriteVerbatim($"{"ID", 7}  {"CUSTOMER", -8}  ITEM");
        while (await reader.ReadAsync(demo.Cancellation))
        {
            var (customer, item) = (reader.GetString(1), reader.GetString(2));
            demo.Output.WriteVerbatim($"{reader.GetInt32(0), 7}  {customer, -8}  {item}");
            orders.Add((customer, item));
        }
        return orders.Count == _acknowledged.Count && _acknowledged.SetEquals(orders);
    }

    static async Task<NpgsqlConnection> OpenAsync(LabCluster lab, int server, CancellationToken cancellation)
    {
        var connection = new NpgsqlConnection(
            $"{lab.ConnectionString(server, LabCluster.ShopRole, LabCluster.ShopDatabase)};Pooling=false"
        );
        await connection.OpenAsync(cancellation);
        return connection;
    }
}
