using System.ComponentModel;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Peers.Stacks;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Bench.ProbeCost;

/// <summary>
/// Measures the processor time that a login at the application's address costs the servers and a pooler.
/// </summary>
internal static class AddressBench
{
    const double PauseSeconds = 0.1;

    /// <summary>Enough for each process of pgpool to have served one.</summary>
    const int WarmUpLogins = 50;

    public static async Task<int> RunAsync(string[] arguments)
    {
        var logins = BenchSettings.Read(arguments, settings => settings.Number("--logins", 300, least: 1));
        BenchSettings.PrintDeviation($"a pause of {PauseSeconds} s between two logins");
        if (StackRun.Obstacle(PeerKind.Repmgr) is { } obstacle)
            throw new BenchUsageException(obstacle);
        Console.WriteLine("processor time of one login, ms    primary   standbys     router");
        await using (var hosts = new StackHosts(CancellationToken.None))
        {
            var stack = await StartAsync(new ManualStack(hosts, new(PeerKind.ByHand)));
            await MeasureAsync("directly", stack, "db1", ManagedStack.Port, logins);
            await MeasureAsync("through PgBouncer", stack, StackHosts.Router, ManagedStack.RouterPort, logins);
        }
        await using (var hosts = new StackHosts(CancellationToken.None))
        {
            var stack = await StartAsync(new RepmgrStack(hosts, new(PeerKind.Repmgr) { TimeoutSeconds = 9 }));
            await MeasureAsync("through pgpool", stack, StackHosts.Router, ManagedStack.RouterPort, logins);
        }
        return 0;
    }

    static async Task<ManagedStack> StartAsync(ManagedStack stack)
    {
        await stack.Hosts.CreateAsync();
        await stack.StartAsync();
        await stack.QueryAsync("db1", $"CREATE ROLE primacy LOGIN PASSWORD '{ManagedStack.PasswordOf("primacy")}'");
        await stack.StartRouterAsync();
        return stack;
    }

    /// <summary>Subtracts what the hosts use in the same time without logins, such as for health checks.</summary>
    static async Task MeasureAsync(string name, ManagedStack stack, string host, int port, int logins)
    {
        var hosts = stack.Hosts;
        var login = new ConnectionSettings
        {
            Host = hosts.Address(host),
            Port = port,
            User = "primacy",
            Password = ManagedStack.PasswordOf("primacy"),
        };
        var probe = new AddressProbe(
            new(login, AddressOrigin.Configured),
            TimeSpan.FromSeconds(30),
            TimeProvider.System,
            null
        );
        await hosts.UntilAsync(ReachesPrimaryAsync, $"a login {name} works");
        await LogInAsync(WarmUpLogins);
        var (before, start) = (await ReadAsync(), Timeline.Now);
        await LogInAsync(logins);
        var (after, end) = (await ReadAsync(), Timeline.Now);
        await hosts.DelayUntilAsync(end + (end - start));
        var idle = await ReadAsync();
        var costs = before.Select((first, i) => (after[i] - first - (idle[i] - after[i])) / logins);
        Console.WriteLine($"{name, -31}{string.Concat(costs.Select(one => $"{one, 11:0.00}"))}");

        async Task<bool> ReachesPrimaryAsync() =>
            (await probe.AskAsync(hosts.Cancellation)).Server is { IsInRecovery: false };

        async Task LogInAsync(int count)
        {
            for (; count > 0; count--)
            {
                if (!await ReachesPrimaryAsync())
                    throw new LabException($"A login {name} has failed.");
                await hosts.DelayUntilAsync(Timeline.Now + PauseSeconds);
            }
        }

        async Task<double[]> ReadAsync() =>
            [
                await CpuOfAsync(hosts, "db1"),
                await CpuOfAsync(hosts, "db2") + await CpuOfAsync(hosts, "db3"),
                await CpuOfAsync(hosts, StackHosts.Router),
            ];
    }

    /// <summary>Returns the milliseconds of all processes of a host, and of their ended children.</summary>
    static async Task<double> CpuOfAsync(StackHosts hosts, string host)
    {
        while (true)
        {
            try
            {
                return ServerProcesses.ConnectionCpuOf(await hosts.ProcessesAsync(host)).TotalMilliseconds;
            }
            catch (Exception e) when (e is Win32Exception or IOException)
            {
                // A process has just ended, and the next reading finds its time at its parent.
            }
        }
    }
}
