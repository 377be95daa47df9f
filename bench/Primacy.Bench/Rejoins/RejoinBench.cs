using System.Diagnostics;
using System.Globalization;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;

namespace Primacy.Bench.Rejoins;

/// <summary>Rejoins copies of one diverged server, by pg_rewind and by Primacy.</summary>
internal sealed class RejoinBench(LabCluster lab)
{
    /// <summary>The rows of pgbench's accounts that take one MB, with their index.</summary>
    const int RowsPerMegabyte = 6400;

    const int RatioMax = 2;

    const string Digest = "SELECT count(*) || ' ' || sum(hashtext(accounts::text)) FROM accounts";

    readonly ServerAccount _account = ServerAccount.Choose();

    string Data => lab.Instances[0].DataDirectory;

    string Primary =>
        $"host=127.0.0.1 port={lab.Instances[1].RealPort} user=postgres dbname=postgres password={lab.Password} sslmode=disable";

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (sizes, rounds) = BenchSettings.Read(
            arguments,
            settings => (settings.Numbers("--sizes", "150,1500"), settings.Number("--rounds", 3, least: 1))
        );
        BenchSettings.PrintLimit($"at most {RatioMax} times the bytes and the time of pg_rewind");
        Console.WriteLine("| database | loser | pg_rewind: MiB written | s | primacy rejoin: MiB written | s |");
        Console.WriteLine("| --- | --- | --- | --- | --- | --- |");
        var isMet = true;
        foreach (var size in sizes)
        {
            await using var lab = await LabCluster.StartAsync(
                new LabOptions { Name = $"rejoin-{Environment.ProcessId}", Instances = 2 }
            );
            var bench = new RejoinBench(lab);
            await bench.SplitAsync(size * RowsPerMegabyte);
            foreach (var isCrashed in (bool[])[false, true])
                isMet &= await bench.CompareAsync(isCrashed, rounds);
        }
        Console.WriteLine(isMet ? "Primacy is within the limit." : "FAILED: Primacy exceeds the limit.");
        return isMet ? 0 : 1;
    }

    public static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    /// <summary>Leaves the crashed loser in a template. Each side has changed 1,000 rows in as many blocks.</summary>
    async Task SplitAsync(int rows)
    {
        // Plain pg_rewind needs the WAL before the fork, and copies all that is retained.
        string[] settings =
        [
            "wal_keep_size = '48MB'",
            "max_wal_size = '64MB'",
            "min_wal_size = '32MB'",
            "autovacuum = off",
        ];
        foreach (var number in (int[])[1, 2])
            await SqlAsync(number, [.. settings.Select(one => $"ALTER SYSTEM SET {one}"), "SELECT pg_reload_conf()"]);
        await SqlAsync(1, "SELECT pg_create_physical_replication_slot('load', true)");
        await ShellAsync(
            $"""
            {lab.PostgresDirectory}/psql -Xq -v ON_ERROR_STOP=1 -h {lab.Instances[0].SocketDirectory} -p {lab.Instances[
                0
            ].RealPort} -U postgres \
                -c "CREATE TABLE accounts AS SELECT id, 1 AS branch, 0 AS balance, ''::char(84) FROM generate_series(1, {rows}) id" \
                -c "ALTER TABLE accounts ADD PRIMARY KEY (id)" -c "VACUUM FREEZE accounts"
            """
        );
        await WaitForReplayAsync(2, 1);
        await SqlAsync(1, "SELECT pg_drop_replication_slot('load')");
        for (var round = 0; round < 6; round++)
        {
            await SqlAsync(1, "SELECT pg_switch_wal()", "CHECKPOINT");
            await WaitForReplayAsync(2, 1);
            await SqlAsync(2, "CHECKPOINT");
        }
        await lab.PromoteAsync(2);
        foreach (var number in (int[])[1, 2])
            await SqlAsync(
                number,
                $"UPDATE accounts SET balance = {number} WHERE id IN (SELECT g * {rows / 1000} - {number} FROM generate_series(1, 1000) g)"
            );
        await SqlAsync(2, "CHECKPOINT");
        await lab.KillAsync(1);
        await ShellAsync($"rm {Data}/postmaster.pid && mv {Data} {Data}-template");
    }

    async Task<bool> CompareAsync(bool isCrashed, int rounds)
    {
        var rewind = $"""
            {lab.PostgresDirectory}/pg_rewind -D {Data} --source-server='{Primary}' -R 2>&1
            cp {Data}-template/postgresql.conf {Data}
            {lab.PostgresDirectory}/pg_ctl start -w -D {Data} -l {Data}.log
            """;
        var rejoin = $"{CampaignService.Executable} rejoin --no-copy -D {Data} --primary '{Primary}'";
        List<(double Mebibytes, double Seconds)>[] results =
        [
            [],
            [],
        ];
        for (var round = 0; round < rounds; round++)
        {
            results[0].Add(await MeasureAsync(rewind, isCrashed));
            results[1].Add(await MeasureAsync(rejoin, isCrashed));
        }
        var (theirs, ours) = (Median(results[0]), Median(results[1]));
        var size = await lab.QueryScalarAsync<string>(2, "SELECT pg_size_pretty(pg_database_size('postgres'))");
        Console.WriteLine(
            $"| {size} | {(isCrashed ? "killed" : "stopped")} | {theirs.Mebibytes:F0} | {theirs.Seconds:F2} | {ours.Mebibytes:F0} | {ours.Seconds:F2} |"
        );
        return ours.Mebibytes <= RatioMax * theirs.Mebibytes && ours.Seconds <= RatioMax * theirs.Seconds;

        static (double Mebibytes, double Seconds) Median(List<(double Mebibytes, double Seconds)> all) =>
            (
                all.Select(one => one.Mebibytes).Order().ElementAt(all.Count / 2),
                all.Select(one => one.Seconds).Order().ElementAt(all.Count / 2)
            );
    }

    /// <summary>Returns what a command and its children write, and the time until the standby has caught up.</summary>
    async Task<(double Mebibytes, double Seconds)> MeasureAsync(string command, bool isCrashed)
    {
        // The killed server of the last round may still be in the process table, and hold its socket.
        await ShellAsync($"rm -f {lab.Instances[0].SocketDirectory}/.s.PGSQL.{lab.Instances[0].RealPort}.lock");
        await ShellAsync($"cp -a {Data}-template {Data}");
        if (!isCrashed)
        {
            await lab.StartAsync(1);
            await lab.StopAsync(1);
        }
        await ShellAsync($"{lab.PostgresDirectory}/initdb --sync-only -D {Data}");
        var clock = Stopwatch.StartNew();
        var output = await ShellAsync($"{command}\ngrep wchar /proc/$$/io");
        await SqlAsync(2, "UPDATE accounts SET balance = balance + 1 WHERE id = 1");
        await WaitForReplayAsync(1, 2);
        var seconds = clock.Elapsed.TotalSeconds;
        if (await lab.QueryScalarAsync<string>(1, Digest) != await lab.QueryScalarAsync<string>(2, Digest))
            throw new LabException($"The standby has other rows than the primary after:\n{output}");
        await lab.KillAsync(1);
        Directory.Delete(Data, recursive: true);
        return (long.Parse(output.Split("wchar:")[^1], CultureInfo.InvariantCulture) / (double)(1 << 20), seconds);
    }

    async Task SqlAsync(int number, params string[] statements)
    {
        foreach (var sql in statements)
            await lab.ExecuteAsync(number, sql);
    }

    async Task WaitForReplayAsync(int number, int primary)
    {
        var position = await lab.QueryScalarAsync<string>(primary, "SELECT pg_current_wal_lsn()::text");
        var isReached = await Polling.UntilAsync(
            async () => await lab.QueryScalarAsync<bool>(number, $"SELECT pg_last_wal_replay_lsn() >= '{position}'"),
            TimeSpan.FromMinutes(10),
            TimeProvider.System,
            default
        );
        if (!isReached)
            throw new LabException($"Server {number} has not replayed {position}.");
    }

    async Task<string> ShellAsync(string command)
    {
        var result = await _account.Command("sh", ["-ec", command], lab.Directory).ExecuteBufferedAsync();
        return result.ExitCode == 0
            ? result.StandardOutput
            : throw new LabException($"'{command}' failed:\n{result.StandardOutput}{result.StandardError}");
    }
}
