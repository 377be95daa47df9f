using System.Diagnostics;
using CliWrap.Buffered;
using Npgsql;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;

namespace Primacy.Bench.Merges;

/// <summary>Measures how long a writer waits for the merge of 300 orders, and for its undo.</summary>
internal sealed class WaitBench(LabCluster lab)
{
    const int Loser = 1;
    const int Kept = 2;
    const int Orders = 300;
    const int Rounds = 3;
    const double GoalSeconds = 1;

    /// <summary>The foreign key of the items has no index, as by default in PostgreSQL.</summary>
    const string Schema = """
        SET ROLE shop;
        CREATE TABLE products AS SELECT generate_series(1, 100) AS id, 1000000 AS stock;
        CREATE TABLE orders (id bigserial, note text);
        CREATE TABLE items (id bigserial, order_id int8, product_id int);
        INSERT INTO orders SELECT generate_series(1, {0}), 'old';
        INSERT INTO items SELECT id, id, id % 100 + 1 FROM orders;
        ALTER TABLE products ADD PRIMARY KEY (id);
        ALTER TABLE orders ADD PRIMARY KEY (id);
        ALTER TABLE items ADD PRIMARY KEY (id), ADD FOREIGN KEY (order_id) REFERENCES orders,
                          ADD FOREIGN KEY (product_id) REFERENCES products;
        SELECT setval('orders_id_seq', {0}), setval('items_id_seq', {0});
        """;

    const string Order = """
        WITH o AS (INSERT INTO orders (note) VALUES ('{0}') RETURNING id),
             p AS (UPDATE products SET stock = stock - 1 WHERE id = (SELECT id % 100 + 1 FROM o) RETURNING id)
        INSERT INTO items (order_id, product_id) SELECT o.id, p.id FROM o, p
        """;

    string Primary => LabPsql.ConnectionOf(lab.Instances[Kept - 1], "postgres");

    string Export => $"{lab.Directory}/rescued";

    public static async Task<int> RunAsync(string[] arguments)
    {
        var sizes = BenchSettings.Read(arguments, settings => settings.Numbers("--rows", "400000,4000000"));
        BenchSettings.PrintLimit($"a writer waits at most {GoalSeconds} s");
        var isMet = true;
        foreach (var rows in sizes)
        {
            await using var lab = await LabCluster.StartAsync(
                new LabOptions { Name = $"bench-wait-{Environment.ProcessId}", Instances = 2 }
            );
            var bench = new WaitBench(lab);
            await bench.LoseOrdersAsync(rows);
            Console.WriteLine($"{Orders} lost orders, {rows} orders and as many items; the longest wait of a writer:");
            for (var round = 0; round < Rounds; round++)
            {
                var merge = await bench.MeasureAsync(Orders, "--from", bench.Export, "--decisions", "decisions.txt");
                var undo = await bench.MeasureAsync(0, "--undo");
                var load = (await File.ReadAllTextAsync("/proc/loadavg")).Split(' ')[0];
                Console.WriteLine($"  merge {merge:0.00} s, undo {undo:0.00} s, at a load of {load}");
                isMet &= Math.Max(merge, undo) <= GoalSeconds;
            }
        }
        return isMet ? 0 : 1;
    }

    /// <summary>Both sides give out the same keys, so that the merge also has to renumber.</summary>
    async Task LoseOrdersAsync(int rows)
    {
        await lab.StopAsync(Kept);
        await lab.CreateShopAsync(Loser, CancellationToken.None);
        await ExecuteAsync(Loser, [Fill(Schema, $"{rows}"), "VACUUM ANALYZE", "RESET ROLE", "CHECKPOINT"]);
        await lab.RejoinAsync(Kept);
        // No service saves the lost WAL, so it is read from pg_wal.
        await lab.KeepWalAsync();
        await lab.PromoteAsync(Kept);
        await ExecuteAsync(Loser, Enumerable.Repeat(Fill(Order, "lost"), Orders));
        await ExecuteAsync(Kept, Enumerable.Repeat(Fill(Order, "kept"), Orders));
        await lab.KillAsync(Loser);
        var rescue = await ServerAccount
            .Choose()
            .Command(
                CampaignService.Executable,
                ["rescue", "-D", lab.Instances[Loser - 1].DataDirectory, "--primary", Primary, "--export", Export],
                lab.Directory
            )
            .ExecuteBufferedAsync();
        if (!rescue.IsSuccess)
            throw new LabException($"The rescue has failed: {rescue.StandardOutput}{rescue.StandardError}");
        await File.WriteAllTextAsync($"{lab.Directory}/decisions.txt", "add products.stock");
    }

    /// <summary>Places orders during a run of <c>primacy recover</c>. Returns the seconds of the slowest one.</summary>
    /// <param name="expected">The number of lost orders that the server must have afterwards.</param>
    async Task<double> MeasureAsync(long expected, params string[] options)
    {
        await using var connection = await OpenAsync(Kept);
        await using var order = new NpgsqlCommand(Fill(Order, "kept"), connection);
        await order.ExecuteNonQueryAsync();
        var run = ExternalProgram
            .Command(CampaignService.Executable, ["recover", .. options, "--primary", Primary, "--yes"])
            .WithWorkingDirectory(lab.Directory)
            .ExecuteBufferedAsync();
        var longest = await MeasureLongestAsync(order, run);
        var result = await run;
        await using var count = new NpgsqlCommand("SELECT count(*) FROM orders WHERE note = 'lost'", connection);
        return result.IsSuccess && expected.Equals(await count.ExecuteScalarAsync())
            ? longest
            : throw new LabException($"'primacy recover' has failed: {result.StandardOutput}{result.StandardError}");
    }

    /// <summary>Repeats a write until a run has ended, and returns the seconds of the slowest one.</summary>
    public static async Task<double> MeasureLongestAsync(NpgsqlCommand write, Task run)
    {
        var longest = 0.0;
        while (!run.IsCompleted)
        {
            var began = Stopwatch.GetTimestamp();
            await write.ExecuteNonQueryAsync();
            longest = Math.Max(longest, Stopwatch.GetElapsedTime(began).TotalSeconds);
            await Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        }
        return longest;
    }

    async Task ExecuteAsync(int server, IEnumerable<string> statements)
    {
        await using var connection = await OpenAsync(server);
        foreach (var statement in statements)
        {
            await using var command = new NpgsqlCommand(statement, connection);
            await command.ExecuteNonQueryAsync();
        }
    }

    Task<NpgsqlConnection> OpenAsync(int server) => ShopSessions.OpenAsync(lab.Instances[server - 1]);

    static string Fill(string sql, string value) => sql.Replace("{0}", value, StringComparison.Ordinal);
}
