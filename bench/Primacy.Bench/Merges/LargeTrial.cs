using System.Text.Json;
using CliWrap.Buffered;
using Npgsql;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;

namespace Primacy.Bench.Merges;

/// <summary>A failover loses 5,000 actions of a shop. Users repeat a tenth of them among 50,000 later ones.</summary>
internal sealed class LargeTrial(LabCluster lab, FailoverRoute route, string output)
{
    const int Loser = 1;
    const int Kept = 2;

    const string Fingerprint = """
        SELECT string_agg(query_to_xml(query, true, true, '')::text, '' ORDER BY tablename)
          FROM pg_tables, format('SELECT sum(hashtext(t::text)) FROM %I AS t', tablename) AS query
         WHERE schemaname = 'public'
        """;

    CommittedAction[] _lost = [];
    HashSet<CommittedAction> _repeated = [];

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (seed, output) = BenchSettings.Read(
            arguments,
            settings =>
                (settings.Number("--seed", 1), Path.GetFullPath(settings.Text("--output", "artifacts/merge/large")))
        );
        BenchSettings.PrintLimit("at most 2 % of the repeated actions exist twice");
        BenchSettings.PrintLimit("no action is discarded, no sum is wrong, and the undo restores all rows");
        Directory.CreateDirectory(output);
        File.Delete($"{output}/service.log");
        await using var lab = await LabCluster.StartAsync(
            new() { Name = $"large-{Environment.ProcessId}", Instances = 2 }
        );
        using var route = new FailoverRoute(lab, output);
        var trial = new LargeTrial(lab, route, output);
        await trial.LoseActionsAsync(seed);
        return await trial.JudgeAsync() ? 0 : 1;
    }

    async Task LoseActionsAsync(int seed)
    {
        var (shop, random) = (new ForumShop(seed), new Random(seed));
        await lab.CreateShopAsync(Loser, CancellationToken.None);
        // No service saves the lost WAL, so it is read from pg_wal.
        await lab.KeepWalAsync();
        await QueryAsync(Loser, ForumShop.Schema);
        await ForumShop.RunAsync(lab.Instances[Loser - 1], shop.Plan(30_000));
        await QueryAsync(Loser, "VACUUM ANALYZE");
        await route.ProtectAsync();
        await route.StopReplicationAsync();
        _lost = await ForumShop.RunAsync(lab.Instances[Loser - 1], shop.Plan(5_040));
        await route.FailOverAsync();
        await route.LeaveGapAsync();
        _repeated = [.. _lost.OrderBy(_ => random.Next()).Take(_lost.Length / 10)];
        ShopAction[] soon = [.. shop.Plan(10_000), .. _repeated.Select(one => one.Action)];
        random.Shuffle(soon);
        var later = await ForumShop.RunAsync(lab.Instances[Kept - 1], [.. soon, .. shop.Plan(40_000)]);
        var unique = later.Select(one => one.Action).Where(one => one.IsUnique).ToHashSet();
        _repeated.UnionWith(_lost.Where(one => unique.Contains(one.Action)));
        await route.RewindAsync();
    }

    async Task<bool> JudgeAsync()
    {
        var before = await QueryAsync(Kept, Fingerprint);
        var plain = JsonElement.Parse((await RecoverAsync("--dry-run", "--output", "json")).StandardOutput);
        var screen = await RecoverAsync("--dry-run", "--auto");
        Console.WriteLine(screen.StandardOutput);
        await using var session = await ShopSessions.OpenAsync(lab.Instances[Kept - 1]);
        // It waits like any write, but changes no row that the undo has to restore.
        await using var write = new NpgsqlCommand("UPDATE members SET credit = 0 WHERE id = 0", session);
        var merge = RecoverAsync("--yes", "--auto", "--output", "json");
        var wait = await WaitBench.MeasureLongestAsync(write, merge);
        var isRight = await CountActionsAsync(JsonElement.Parse((await merge).StandardOutput));
        var wrong = await QueryAsync(Kept, ForumShop.WrongSums);
        await RecoverAsync("--undo", "--yes");
        var isRestored = Equals(before, await QueryAsync(Kept, Fingerprint));
        // The confirmation, after an empty line, takes the place of the dry run's last words.
        var lines = screen.StandardOutput.Split("\nDry run:")[0].TrimStart().Split('\n').Length + 1;
        var load = (await File.ReadAllTextAsync("/proc/loadavg")).Split(' ')[0];
        Console.WriteLine($"wrong sums: {wrong}; the undo restores all rows: {isRestored}");
        Console.WriteLine($"without --auto, {plain.GetProperty("applied")} transactions would be applied");
        Console.WriteLine($"first screen: {lines} lines after {screen.RunTime.TotalSeconds:0.0} s");
        Console.WriteLine($"a writer waited {wait:0.0} s, at a load of {load}");
        return isRight && wrong is 0L && isRestored;
    }

    /// <summary>Because of the gap, a lost row keeps its key.</summary>
    async Task<bool> CountActionsAsync(JsonElement merge)
    {
        var copy = merge.GetProperty("copies").EnumerateArray().Last();
        HashSet<long> held =
        [
            .. from database in copy.GetProperty("databases").EnumerateArray()
            from cause in database.GetProperty("heldBack").EnumerateArray()
            from id in cause.GetProperty("transactions").EnumerateArray()
            select id.GetInt64(),
        ];
        HashSet<CommittedAction> present = [];
        foreach (var table in _lost.GroupBy(one => one.Action.Table))
        {
            var keys = (long[])(await QueryAsync(Kept, $"SELECT array_agg(id) FROM {table.Key}"))!;
            present.UnionWith(table.IntersectBy(keys, one => one.Id));
        }
        CommittedAction[] missing = [.. _lost.Except(_repeated)];
        var (back, twice) = (missing.Count(present.Contains), _repeated.Count(present.Contains));
        var discarded = missing.Except(present).Count(one => !held.Contains(one.Transaction));
        Console.WriteLine(
            $"back: {back} of {missing.Length}; discarded: {discarded}; twice: {twice} of {_repeated.Count}"
        );
        return twice <= 0.02 * _repeated.Count && discarded == 0;
    }

    async Task<BufferedCommandResult> RecoverAsync(params string[] options)
    {
        var result = await ExternalProgram
            .Command(CampaignService.Executable, ["recover", .. route.Cluster, .. options])
            .WithEnvironmentVariables(variables =>
                variables.Set("PGUSER", LabCluster.SuperuserRole).Set("PGPASSWORD", lab.Password)
            )
            .ExecuteBufferedAsync();
        await File.WriteAllTextAsync($"{output}/recover{string.Concat(options)}.log", result.StandardOutput);
        return result.ExitCode is 0 or 3
            ? result
            : throw new LabException($"'primacy recover' has failed: {result.StandardError}");
    }

    async Task<object?> QueryAsync(int server, string sql)
    {
        await using var session = await ShopSessions.OpenAsync(lab.Instances[server - 1]);
        await using var command = new NpgsqlCommand(sql, session);
        return await command.ExecuteScalarAsync();
    }
}
