using System.Diagnostics;
using CliWrap;
using Npgsql;
using Primacy.Archive;
using Primacy.Bench.Repairs;
using Primacy.Export;
using Primacy.Export.Writing;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Bench.WalReading;

/// <summary>Lets real servers write WAL, and measures how fast it is read.</summary>
internal sealed class WalBench(LabCluster lab)
{
    const ulong SegmentBytes = 16 << 20;
    const int Clients = 4;
    const int ReportRounds = 3;

    /// <summary>The tables of pgbench at scale 10.</summary>
    const string BankSchema = """
        CREATE TABLE accounts AS SELECT id, 1 AS branch, 0 AS balance, ''::char(84) FROM generate_series(1, 1000000) id;
        CREATE TABLE tellers AS SELECT id, 1 AS branch, 0 AS balance FROM generate_series(1, 100) id;
        CREATE TABLE branches AS SELECT id, 0 AS balance FROM generate_series(1, 10) id;
        CREATE TABLE history (teller int, branch int, account int, delta int, at timestamp);
        ALTER TABLE accounts ADD PRIMARY KEY (id);
        ALTER TABLE tellers ADD PRIMARY KEY (id);
        ALTER TABLE branches ADD PRIMARY KEY (id);
        """;

    /// <summary>The transactions of pgbench, without its round trips.</summary>
    const string BankTransactions = """
        DO $$ DECLARE a int; t int; b int; BEGIN
        FOR n IN 1..50000 LOOP
            a := 1 + floor(random() * 1000000); t := 1 + floor(random() * 100); b := 1 + floor(random() * 10);
            UPDATE accounts SET balance = balance + n % 100 WHERE id = a;
            UPDATE tellers SET balance = balance + n % 100 WHERE id = t;
            UPDATE branches SET balance = balance + n % 100 WHERE id = b;
            INSERT INTO history VALUES (t, b, a, n % 100, now());
            COMMIT;
        END LOOP; END $$
        """;

    const string OrdersSchema = """
        CREATE TABLE orders (id int PRIMARY KEY, note text);
        ALTER TABLE orders ALTER note SET STORAGE PLAIN;
        INSERT INTO orders SELECT generate_series(0, 299999), 'open';
        """;

    const string ShopSchema = """
        CREATE TABLE orders (id bigserial PRIMARY KEY, placed timestamptz DEFAULT now(), note text);
        CREATE TABLE items (id bigserial PRIMARY KEY, orders int8 REFERENCES orders, price numeric, note text);
        CREATE INDEX ON items (orders);
        """;

    const string StockSchema = """
        CREATE TABLE stock (id int PRIMARY KEY, count int, updated_at timestamptz, note text);
        INSERT INTO stock VALUES (1, 50000, now(), repeat('x', 200))
        """;

    const string CountDown = """
        DO $$ BEGIN
        FOR n IN 1..50000 LOOP UPDATE stock SET count = count - 1, updated_at = now(); COMMIT; END LOOP; END $$
        """;

    const string WideLoad = "INSERT INTO load SELECT repeat('x', 1900) FROM generate_series(1, 5000)";
    const string NarrowLoad = "INSERT INTO load SELECT generate_series(1, 3000000)";
    const string HugeValue = "INSERT INTO load VALUES (repeat(repeat('x', 1024), 150 << 10))";

    const string MatchingItems =
        "SELECT count(*) FROM items AS i JOIN orders AS o ON (o.id, o.note) = (orders, i.note)";

    public static async Task<int> RunAsync(string[] arguments)
    {
        string[] known = ["parser", "report", "merge", "decode", "versions", "restore"];
        var (parts, transactions) = BenchSettings.Read(
            arguments is [[not '-', ..], ..] ? ["--parts", .. arguments] : arguments,
            settings =>
                (
                    settings.Choices("--parts", "parser,report,merge", known),
                    settings.Number("--transactions", 200_000, least: 2)
                )
        );
        BenchSettings.PrintLimit($"a heap of {GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 20} MiB");
        if (parts.Contains("parser"))
            await RunAsync(1, bench => bench.MeasureParserAsync());
        if (parts.Contains("report"))
            await RunAsync(2, bench => bench.MeasureReportAsync());
        if (parts.Contains("merge"))
            await RunAsync(2, bench => bench.MeasureMergeAsync());
        if (parts.Contains("decode"))
        {
            await RunAsync(2, bench => bench.MeasureDecodingAsync([]));
            await RunAsync(2, bench => bench.MeasureDecodingAsync([PlaceOrders(50_000), NarrowLoad, HugeValue]));
        }
        if (parts.Contains("decode") || parts.Contains("versions"))
            await RunAsync(2, bench => bench.MeasureDecodingAsync([CountDown]));
        if (parts.Contains("restore"))
            await RunAsync(3, bench => bench.MeasureRestoreAsync(transactions));
        return 0;
    }

    static async Task RunAsync(int instances, Func<WalBench, Task> measure)
    {
        await using var lab = await LabCluster.StartAsync(new LabOptions { Name = "bench-wal", Instances = instances });
        // The standby falls behind while the tables are loaded.
        await lab.KeepWalAsync();
        Console.WriteLine($"PostgreSQL {lab.PostgresVersion}");
        var bench = new WalBench(lab);
        foreach (var instance in lab.Instances)
            await bench.ExecuteAsync(
                instance.Number,
                "ALTER SYSTEM SET max_wal_size = '8GB'",
                "ALTER SYSTEM SET checkpoint_timeout = '1h'",
                "ALTER SYSTEM SET synchronous_commit = off",
                "SELECT pg_reload_conf()"
            );
        await measure(bench);
    }

    Task MeasureRestoreAsync(int transactions) => new RestoreBench(lab, ExecuteAsync).RunAsync(transactions);

    async Task MeasureParserAsync()
    {
        await ExecuteAsync(1, BankSchema, "VACUUM ANALYZE accounts");
        var start = await SwitchSegmentAsync();
        await Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => ExecuteAsync(1, BankTransactions)));
        var end = await SwitchSegmentAsync();
        var programs = await lab.QueryScalarAsync<string>(1, "SELECT setting FROM pg_config WHERE name = 'BINDIR'");
        await lab.KillAsync(1);
        var files = new List<string>();
        for (var at = start; at < end; at = new Lsn(at.Value + SegmentBytes))
            files.Add(
                Path.Combine(
                    lab.Instances[0].DataDirectory,
                    "pg_wal",
                    WalSegmentWriter.GetFileName(new TimelineId(1), at, SegmentBytes)
                )
            );
        new ParserBench(Path.Combine(programs!, "pg_waldump"), [.. files], start).Run();
    }

    async Task MeasureReportAsync()
    {
        await SplitAsync(OrdersSchema);
        await Task.WhenAll(lab.Instances.Select(side => ExecuteAsync(side.Number, ChangeOrders(side.Number))));
        var reader = new DivergenceReader(TimeProvider.System, TimeSpan.FromMinutes(1));
        for (var round = 0; round < ReportRounds; round++)
        {
            var (started, used) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
            var result = await reader.ReadAsync([.. lab.Instances.Select(Connect)], null, CancellationToken.None);
            var (elapsed, processor) = (Stopwatch.GetElapsedTime(started), Environment.CpuUsage.TotalTime - used);
            if (result is not { IsComplete: true, Tables: [{ Conflicts: 50_000, ClashingKeys: 125_000 } table] })
                throw new InvalidOperationException($"The report is wrong: {result}");
            Console.WriteLine(
                $"{table.Sides.Sum(side => side.Inserted + side.Updated + side.Deleted)} rows in "
                    + $"{result.Sides.Sum(side => (long)side.To.BytesSince(side.Fork)) >> 20} MiB of WAL: "
                    + $"{elapsed.TotalSeconds:F1} s, {processor.TotalSeconds:F1} s of processor time in Primacy, "
                    + $"{Environment.WorkingSet >> 20} MiB resident"
            );
        }
    }

    /// <summary>Loads of wide rows fill the WAL up, after some other work.</summary>
    async Task MeasureDecodingAsync(string[] work)
    {
        const long WalBytes = 700_000_000;
        await SplitAsync(ShopSchema, StockSchema, "CREATE TABLE load (line text)");
        var start = await lab.QueryScalarAsync<string>(1, "SELECT pg_current_wal_lsn()::text");
        await ExecuteAsync(1, work);
        while (await lab.QueryScalarAsync<bool>(1, $"SELECT pg_current_wal_insert_lsn() - '{start}' < {WalBytes}"))
            await ExecuteAsync(1, WideLoad);
        await SwitchSegmentAsync();
        await lab.KillAsync(1);
        var (rows, used) = (Path.Combine(lab.Directory, "rows"), Environment.CpuUsage.TotalTime);
        var wal = new WalDirectory(Path.Combine(lab.Instances[0].DataDirectory, "pg_wal"));
        var timelines = await wal.ExportAsync(
            Connect(lab.Instances[1]).Item2,
            () => rows,
            TimeProvider.System,
            CancellationToken.None
        );
        var result = timelines.Single().Export!;
        var script = TransactionFile.FindAll(new(rows)).Single().FullName;
        var updates = File.ReadLines(script).Count(line => line.Contains("\tu\t{", StringComparison.Ordinal));
        using var process = Process.GetCurrentProcess();
        Console.WriteLine(
            $"{result.Sides[0].Commits} transactions in "
                + $"{result.Sides[0].To.BytesSince(result.Sides[0].Fork) / 1_000_000} MB: "
                + $"{result.Tables.Sum(table => table.Sides[0].Inserted)} inserts and {updates} updates in the script, "
                + $"{(Environment.CpuUsage.TotalTime - used).TotalSeconds:F0} s of processor time, "
                + $"at most {process.PeakWorkingSet64 >> 20} MiB resident so far. {string.Join(' ', result.Gaps)}"
        );
    }

    /// <summary>The tables are empty at the fork, so that a dump has the same rows as the export.</summary>
    async Task MeasureMergeAsync()
    {
        await SplitAsync(ShopSchema, "CREATE DATABASE restored");
        await ExecuteAsync(1, PlaceOrders(100_000));
        await ExecuteAsync(2, PlaceOrders(10_000));
        var directory = Directory.CreateTempSubdirectory("primacy-bench-");
        try
        {
            var (dump, rows) = (Path.Combine(directory.FullName, "dump.sql"), Path.Combine(directory.FullName, "rows"));
            var source = lab.Instances[0];
            var dumped = await TimeAsync(() =>
                new Command(Path.Combine(lab.PostgresDirectory, "pg_dump"))
                    .WithArguments(["--file", dump, LabPsql.ConnectionOf(source, "postgres")])
                    .ExecuteAsync()
            );
            var peak = 0L;
            var written = await TimeAsync(async () => peak = await ExportAsync(directory.FullName, rows));
            var restored = await TimeAsync(() => RestoreAsync(dump));
            var primary = LabPsql.ConnectionOf(lab.Instances[1], "postgres");
            var applied = await TimeAsync(() =>
                new Command(CampaignService.Executable)
                    .WithArguments(["recover", "--from", rows, "--side", source.Name, "--primary", primary, "--yes"])
                    .WithEnvironmentVariables(variables => variables.Set("XDG_STATE_HOME", directory.FullName))
                    .ExecuteAsync()
            );
            if (await lab.QueryScalarAsync<long>(2, MatchingItems) != 4 * 110_000)
                throw new InvalidOperationException("The merge is wrong.");
            Console.WriteLine(
                $"500000 rows: pg_dump {dumped:F1} s, restore {restored:F1} s; export {written:F1} s "
                    + $"({written / (dumped + restored):F1} times both), at most {peak >> 20} MiB "
                    + $"resident; merge {applied:F1} s ({applied / (dumped + restored):F1} times both)"
            );
        }
        finally
        {
            directory.Delete(recursive: true);
        }

        async Task RestoreAsync(string dump)
        {
            var result = await LabPsql.RunAsync(lab, 2, "restored", dump, [], CancellationToken.None);
            if (result.StandardError.Length > 0)
                throw new InvalidOperationException(result.StandardError);
        }

        static async Task<double> TimeAsync(Func<Task> run)
        {
            var started = Stopwatch.GetTimestamp();
            await run();
            return Stopwatch.GetElapsedTime(started).TotalSeconds;
        }
    }

    /// <summary>Runs the released program, and returns its peak of resident memory.</summary>
    async Task<long> ExportAsync(string directory, string rows)
    {
        var (file, peak) = (Path.Combine(directory, "primacy.yaml"), 0L);
        var members = lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.RealPort} }}");
        await File.WriteAllTextAsync(
            file,
            $"clusters: [{{ name: shop, user: {LabCluster.MonitorRole}, instances: [{string.Join(", ", members)}] }}]"
        );
        var run = new Command(CampaignService.Executable)
            .WithArguments(["divergence", "shop", "--config", file, "--export", rows])
            .WithEnvironmentVariables(variables => variables.Set("PGPASSWORD", lab.Password))
            .WithValidation(CommandResultValidation.None)
            .ExecuteAsync();
        using var process = Process.GetProcessById(run.ProcessId);
        while (await Task.WhenAny(run.Task, Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System)) != run.Task)
        {
            try
            {
                process.Refresh();
                peak = Math.Max(peak, process.PeakWorkingSet64);
            }
            catch (InvalidOperationException)
            {
                // It has just ended.
            }
        }
        return peak;
    }

    async Task SplitAsync(params string[] statements)
    {
        await ExecuteAsync(1, [.. statements, "CHECKPOINT"]);
        while (
            !await lab.QueryScalarAsync<bool>(1, "SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication")
        )
            await Task.Delay(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        await lab.PromoteAsync(2);
    }

    /// <summary>Each transaction inserts an order with four items.</summary>
    static string PlaceOrders(int count) =>
        $"""
            DO $$ DECLARE mark text; BEGIN
            FOR n IN 1..{count} LOOP
                mark := md5(random()::text);
                INSERT INTO orders (note) VALUES (mark);
                INSERT INTO items (orders, price, note) SELECT currval('orders_id_seq'), 9.99, mark FROM generate_series(1, 4);
                COMMIT;
            END LOOP; END $$
            """;

    /// <summary>Each side inserts 125,000 rows with the same keys, updates 100,000 and deletes 25,000.</summary>
    static string ChangeOrders(int side) =>
        $"""
            DO $$ BEGIN
            FOR n IN 0..24999 LOOP
                INSERT INTO orders SELECT 300000 + 5 * n + generate_series(0, 4), repeat('written on side {side}', 202);
                UPDATE orders SET note = repeat('changed on side {side}', 202)
                 WHERE id BETWEEN 12 * n + 2 * {side} AND 12 * n + 2 * {side} + 3;
                DELETE FROM orders WHERE id = 12 * n + 9 + {side};
                COMMIT;
            END LOOP; END $$
            """;

    (InstanceId, ConnectionSettings) Connect(LabInstance instance) =>
        (
            new InstanceId(instance.Name),
            new ConnectionSettings
            {
                Host = instance.Host,
                Port = instance.RealPort,
                User = LabCluster.MonitorRole,
                Password = lab.Password,
            }
        );

    /// <summary>Returns the start of the new segment.</summary>
    async Task<Lsn> SwitchSegmentAsync()
    {
        var end = Lsn.Parse(await lab.QueryScalarAsync<string>(1, "SELECT pg_switch_wal()::text"));
        return new Lsn((end.Value + SegmentBytes - 1) / SegmentBytes * SegmentBytes);
    }

    /// <summary>Runs statements without a time limit.</summary>
    async Task ExecuteAsync(int number, params string[] statements)
    {
        await using var connection = new NpgsqlConnection(lab.ConnectionString(number, LabCluster.SuperuserRole));
        await connection.OpenAsync();
        foreach (var statement in statements)
        {
            await using var command = new NpgsqlCommand(statement, connection) { CommandTimeout = 0 };
            await command.ExecuteNonQueryAsync();
        }
    }
}
