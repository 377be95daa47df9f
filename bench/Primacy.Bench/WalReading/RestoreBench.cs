using System.Diagnostics;
using System.Globalization;
using CliWrap;
using Primacy.Bench.Repairs;
using Primacy.Lab;

namespace Primacy.Bench.WalReading;

/// <summary>Measures the merge after a restore past a wrong UPDATE, beside PostgreSQL's replay of that WAL.</summary>
/// <remarks>Two stopped standbys serve as backups, and the WAL of the stopped primary as the archive.</remarks>
/// <param name="execute">Runs statements on an instance, without a time limit.</param>
internal sealed class RestoreBench(LabCluster lab, Func<int, string[], Task> execute)
{
    const int Original = 1;
    const int Restored = 2;
    const int Replayed = 3;

    const string Schema = """
        CREATE TABLE customers (id int PRIMARY KEY, status text, visits int, address text);
        INSERT INTO customers SELECT n, 'open', 0, repeat(md5(n::text), 4) FROM generate_series(0, 199999) AS n;
        CREATE TABLE orders (
            id bigserial PRIMARY KEY, customer int REFERENCES customers, placed timestamptz DEFAULT now(), note text)
        """;

    const string Mistake = "SELECT txid_current(); UPDATE customers SET status = 'closed' WHERE id < 5000";

    const string Content = """
        SELECT concat_ws(' ', (SELECT md5(string_agg(c::text, '' ORDER BY id)) FROM customers AS c),
                         (SELECT md5(string_agg(o::text, '' ORDER BY id)) FROM orders AS o))
        """;

    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    string Archive => Path.Combine(lab.Instances[Original - 1].DataDirectory, "pg_wal");

    public async Task RunAsync(int transactions)
    {
        await execute(
            Original,
            [
                // The files in pg_wal stand in for an archive.
                "ALTER SYSTEM SET wal_keep_size = '1TB'",
                "SELECT pg_reload_conf()",
                Schema,
                "VACUUM ANALYZE",
                "CHECKPOINT",
            ]
        );
        var start = await lab.QueryScalarAsync<string>(Original, "SELECT pg_current_wal_lsn()::text");
        foreach (var backup in (int[])[Restored, Replayed])
        {
            await UntilAsync(backup, $"SELECT pg_last_wal_replay_lsn() >= '{start}'");
            await lab.StopAsync(backup);
        }
        var mistake = await lab.QueryScalarAsync<long>(Original, Mistake);
        await execute(Original, [Work(transactions), "SELECT pg_create_restore_point('end')"]);
        var bytes = await lab.QueryScalarAsync<decimal>(Original, $"SELECT pg_current_wal_insert_lsn() - '{start}'");
        await lab.StopAsync(Original);

        var replay = await RestoreAsync(Replayed, "recovery_target_name = 'end'");
        await execute(Replayed, ["UPDATE customers SET status = 'open' WHERE status = 'closed'"]);
        var expected = await lab.QueryScalarAsync<string>(Replayed, Content);
        await lab.StopAsync(Replayed);
        await RestoreAsync(Restored, $"recovery_target_xid = {mistake}\nrecovery_target_inclusive = off");

        var before = ReadServerSeconds(Restored);
        var (wall, client, peak) = await RecoverAsync(mistake);
        // The time of a session counts only after its process has ended.
        await Task.Delay(TimeSpan.FromSeconds(2), TimeProvider.System);
        var server = ReadServerSeconds(Restored) - before;
        if (await lab.QueryScalarAsync<string>(Restored, Content) != expected)
            throw new InvalidOperationException("The rows differ from those without the mistake.");
        Console.WriteLine(
            $"""
            {transactions} transactions in {bytes / 1_000_000:F0} MB of WAL; all rows are right
            replay:  {replay.Wall:F1} s, {replay.Processor:F1} s of processor time
            recover: {wall:F1} s, {client:F1} s of processor time in Primacy and {server:F1} s in its sessions
            memory:  at most {peak >> 20} MiB resident in Primacy
            ratio:   {wall / replay.Wall:F1} by the clock, {(client + server) / replay.Processor:F1} by processor time
            """
        );
    }

    /// <summary>Inserts and updates alternate. Most of the WAL is page images, which follow each checkpoint.</summary>
    static string Work(int transactions) =>
        $"""
            DO $$ DECLARE chosen int; BEGIN
            FOR n IN 1..{transactions} LOOP
                chosen := abs(hashint4(n) % 200000);
                IF n % 2 = 0 THEN INSERT INTO orders (customer, note) VALUES (chosen, md5(n::text));
                ELSE UPDATE customers SET visits = visits + 1 WHERE id = chosen; END IF;
                COMMIT;
                IF n % 4000 = 0 THEN CHECKPOINT; END IF;
            END LOOP; END $$
            """;

    async Task<(double Wall, double Processor)> RestoreAsync(int number, string target)
    {
        await File.AppendAllLinesAsync(
            Path.Combine(lab.Instances[number - 1].DataDirectory, "postgresql.auto.conf"),
            [$"restore_command = 'cp {Archive}/%f %p'", target, "recovery_target_action = promote"]
        );
        // The stop has ended the pooled connections.
        Npgsql.NpgsqlConnection.ClearAllPools();
        var started = Stopwatch.GetTimestamp();
        await lab.StartAsync(number);
        // New connections would add to the processor time, and a long query would hold the replay up.
        while (File.Exists(Path.Combine(lab.Instances[number - 1].DataDirectory, "standby.signal")))
            await Task.Delay(Interval, TimeProvider.System);
        var wall = Stopwatch.GetElapsedTime(started).TotalSeconds;
        await UntilAsync(number, "SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type = 'startup'");
        await execute(number, ["CHECKPOINT"]);
        return (wall, ReadServerSeconds(number));
    }

    async Task<(double Wall, double Processor, long Peak)> RecoverAsync(long mistake)
    {
        var instance = lab.Instances[Restored - 1];
        var primary = $"host={instance.Host} port={instance.RealPort} user={LabCluster.SuperuserRole}";
        var (started, processor, peak) = (Stopwatch.GetTimestamp(), TimeSpan.Zero, 0L);
        var run = new Command(CampaignService.Executable)
            .WithArguments(["recover", "--from", Archive, "--primary", primary, "--skip", $"{mistake}", "--yes"])
            .WithEnvironmentVariables(all => all.Set("PGPASSWORD", lab.Password).Set("XDG_STATE_HOME", lab.Directory))
            .WithStandardErrorPipe(PipeTarget.ToDelegate(line => Console.Error.WriteLine(line)))
            .WithValidation(CommandResultValidation.None)
            .ExecuteAsync();
        using var process = Process.GetProcessById(run.ProcessId);
        while (await Task.WhenAny(run.Task, Task.Delay(Interval, TimeProvider.System)) != run.Task)
        {
            try
            {
                process.Refresh();
                (processor, peak) = (process.TotalProcessorTime, Math.Max(peak, process.PeakWorkingSet64));
            }
            catch (Exception fault) when (fault is InvalidOperationException or System.ComponentModel.Win32Exception)
            {
                // It has just ended.
            }
        }
        return (Stopwatch.GetElapsedTime(started).TotalSeconds, processor.TotalSeconds, peak);
    }

    /// <summary>Returns the processor time of the ended processes: the replay, and the sessions.</summary>
    double ReadServerSeconds(int number)
    {
        var id = File.ReadLines(Path.Combine(lab.Instances[number - 1].DataDirectory, "postmaster.pid")).First();
        return ProbeCost.ServerProcesses.ConnectionCpuOf([int.Parse(id, CultureInfo.InvariantCulture)]).TotalSeconds;
    }

    async Task UntilAsync(int number, string condition)
    {
        while (!await lab.QueryScalarAsync<bool>(number, condition))
            await Task.Delay(Interval, TimeProvider.System);
    }
}
