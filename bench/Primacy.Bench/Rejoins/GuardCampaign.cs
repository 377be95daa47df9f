using System.Collections.Concurrent;
using Primacy.Bench.Repairs;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rejoins;

/// <summary>Restarts a killed primary around a failover by repmgrd, with and without <c>primacy guard</c>.</summary>
internal static class GuardCampaign
{
    /// <summary>repmgrd gives up after two attempts, 3 s apart. The restarts fall on both sides of that.</summary>
    const double DelaySecondsMax = 10;

    /// <summary>Longer than a failover, also on a busy machine.</summary>
    const int FailoverSeconds = 20;

    static readonly string?[] Arms = [null, "", $"--wait {FailoverSeconds}s --rejoin"];

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (rounds, jobs, seed) = BenchSettings.Read(
            arguments,
            settings =>
                (settings.Number("--rounds", 50), settings.Number("--jobs", 4, least: 1), settings.Number("--seed", 1))
        );
        BenchSettings.PrintLimit($"with {NameOf(Arms[^1])}, the server is a standby after every failover");
        if (StackRun.Obstacle(PeerKind.Repmgr) is { } obstacle)
        {
            await Console.Error.WriteLineAsync(obstacle);
            return 1;
        }
        var random = new Random(seed);
        var delays = Enumerable.Range(0, rounds).Select(_ => random.NextDouble() * DelaySecondsMax);
        var results = new ConcurrentBag<(string? Arm, Outcome Outcome)>();
        await Parallel.ForEachAsync(
            delays.SelectMany(delay => Arms.Select(arm => (Arm: arm, Delay: delay))).ToArray(),
            new ParallelOptions { MaxDegreeOfParallelism = jobs },
            async (round, cancellation) =>
            {
                var outcome = await RunRoundAsync(round.Arm, round.Delay, cancellation);
                results.Add((round.Arm, outcome));
                await Console.Error.WriteLineAsync($"{NameOf(round.Arm)}, restart after {round.Delay:F1} s: {outcome}");
            }
        );
        Console.WriteLine("| before the start | two primaries | no failover | stays down | is a standby | other |");
        Console.WriteLine("| --- | --- | --- | --- | --- | --- |");
        foreach (var arm in Arms)
            Console.WriteLine(
                $"| {NameOf(arm)} | {string.Join(" | ", Enum.GetValues<Outcome>().Select(one => results.Count(result => result == (arm, one))))} |"
            );
        return results.All(one => one.Arm != Arms[^1] || one.Outcome is Outcome.Standby or Outcome.NoFailover) ? 0 : 1;
    }

    static string NameOf(string? arm) => arm is null ? "nothing" : $"`{$"guard {arm}".Trim()}`";

    static async Task<Outcome> RunRoundAsync(string? arm, double delay, CancellationToken cancellation)
    {
        await using var hosts = new StackHosts(cancellation);
        var stack = new RepmgrStack(hosts, new StackOptions(PeerKind.Repmgr));
        await hosts.CreateAsync();
        await stack.StartAsync();
        await hosts.PowerOffAsync("db1");
        var killedAt = Timeline.Now;
        await hosts.DelayUntilAsync(killedAt + delay);
        hosts.PowerOn("db1");
        // Unlike after a reboot, the killed process may still be in the table.
        await hosts.RunAsync("db1", "rm -f data/postmaster.pid .s.PGSQL.*");
        var members = $"host={string.Join(',', stack.Nodes.Select(hosts.Address))} user=repmgr";
        if (arm is not null)
            await hosts.RunAsync(
                "db1",
                $"{CampaignService.Executable} guard -D data '{members}' {arm} >guard.log 2>&1 || touch refused"
            );
        if (!File.Exists(Path.Combine(hosts.Home("db1"), "refused")))
            await stack.StartServerAsync("db1");
        await hosts.WithinAsync(
            killedAt + FailoverSeconds - Timeline.Now,
            () => Task.FromResult(stack.Starts().Any(start => start.Kind is StartKind.Promotion))
        );
        var servers = await stack.StatesAsync();
        var primaries = servers
            .Where(server => server.Role is NodeRole.Primary)
            .Select(server => server.Node)
            .ToArray();
        if (primaries is not [var primary])
            return primaries is [] ? Outcome.Other : Outcome.Split;
        if (servers[0].Role is not NodeRole.Standby)
            return primary is "db1" ? Outcome.NoFailover : Outcome.Down;
        await stack.QueryAsync(primary, "INSERT INTO commits VALUES ('after') RETURNING mark", stack.Options.Database);
        var hasRow = await hosts.WithinAsync(
            FailoverSeconds,
            async () => await stack.QueryAsync("db1", "SELECT mark FROM commits", stack.Options.Database) is ["after"]
        );
        return hasRow ? Outcome.Standby : Outcome.Other;
    }

    enum Outcome
    {
        Split,
        NoFailover,
        Down,
        Standby,
        Other,
    }
}
