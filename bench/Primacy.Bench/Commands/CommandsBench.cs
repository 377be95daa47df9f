using Primacy.Analysis;
using Primacy.Lab;
using Primacy.Peers;

namespace Primacy.Bench.Commands;

/// <summary>Times commands and pages with many clusters, a year's journal, and many tables.</summary>
internal static class CommandsBench
{
    const int LostTransactions = 20;

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (program, clusters, tables, showsOutput) = BenchSettings.Read(
            arguments,
            settings =>
                (
                    Path.GetFullPath(settings.Text("--program", "primacy")),
                    settings.Numbers("--clusters", "1,100").Where(count => count > 0).ToArray(),
                    settings.Number("--tables", 10_000),
                    settings.IsYes("--show")
                )
        );
        BenchSettings.PrintLimit("every command ends with an exit code that is expected for it");
        var directory = Directory.CreateTempSubdirectory("primacy-bench-");
        try
        {
            var times = new TimeTable(program, directory.FullName, showsOutput);
            if (clusters.Length > 0)
                await ServiceTimes.MeasureAsync(times, clusters, directory);
            if (tables > 0)
                await MeasureTablesAsync(times, tables, Path.Combine(directory.FullName, "export"));
            times.Print();
            return times.HasFailed ? 1 : 0;
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    static async Task MeasureTablesAsync(TimeTable times, int tables, string export)
    {
        await using var lab = await LabCluster.StartAsync(new LabOptions { Name = "bench-tables", Instances = 2 });
        // The standby falls behind while the tables are created.
        await lab.KeepWalAsync();
        times.Begin(HumanReadable.Count(tables, "table"), lab.PasswordFile);
        await CreateTablesAsync(lab, tables);

        var file = Path.Combine(lab.Directory, "init", "primacy.yaml");
        await times.TimeAsync("`init --apply`, first run (once)", InitAsync, runs: 1);
        await times.TimeAsync("`init --apply`, second run", InitAsync);
        await times.RunAsync("`config check --connect`", ["config", "check", "--connect", file], 0);
        await times.RunAsync("`check`", ["check", "--config", file], 0);

        await WaitForStandbyAsync(lab);
        await lab.PromoteAsync(2);
        for (var i = 0; i < LostTransactions; i++)
            await lab.ExecuteAsync(1, $"INSERT INTO orders_{1 + (i % Math.Min(tables, 3))} (amount) VALUES ({i})");
        await lab.ExecuteAsync(2, "INSERT INTO orders_1 (amount) VALUES (-1)");
        string[] divergence = ["divergence", "lab", "--config", file];
        await times.RunAsync("`divergence`", divergence, 0);
        await times.TimeAsync(
            "`divergence --export` (once)",
            () => times.ExecuteAsync([.. divergence, "--export", export], 0),
            runs: 1
        );

        await lab.KillAsync(1);
        var (old, primary) = (lab.Instances[0], LabPsql.ConnectionOf(lab.Instances[1], "postgres"));
        var side = $"{old.Host}:{old.Port}";
        // Both sides have used one key, so a transaction is held back, which gives the exit code 3.
        string[] recover = ["recover", "--dry-run", "--primary", primary, "--from"];
        await times.RunAsync("`recover --dry-run`, from an export", [.. recover, export, "--side", side], 3);
        await times.RunAsync("`recover --dry-run`, from WAL", [.. recover, $"{old.DataDirectory}/pg_wal"], 3);

        Task InitAsync() => lab.RunInitAsync([times.Program], LabCluster.RepairRole, CancellationToken.None);
    }

    /// <summary>Creates the tables in batches, because each needs several locks until its commit.</summary>
    static async Task CreateTablesAsync(LabCluster lab, int tables)
    {
        foreach (var batch in Enumerable.Range(1, tables).Chunk(100))
            await lab.ExecuteAsync(
                1,
                string.Concat(batch.Select(n => $"CREATE TABLE orders_{n} (id serial PRIMARY KEY, amount int);"))
            );
        // Autovacuum would do this during the measurement.
        await lab.ExecuteAsync(1, "VACUUM ANALYZE pg_class, pg_attribute, pg_attrdef, pg_constraint, pg_depend");
        await lab.ExecuteAsync(1, "VACUUM ANALYZE pg_index, pg_sequence, pg_type");
        await lab.ExecuteAsync(1, "CHECKPOINT");
        await WaitForStandbyAsync(lab);
    }

    static async Task WaitForStandbyAsync(LabCluster lab)
    {
        const string HasReplayed = "SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication";
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        while (!await lab.QueryScalarAsync<bool>(1, HasReplayed))
            await Task.Delay(TimeSpan.FromMilliseconds(100), TimeProvider.System, deadline.Token);
    }
}
