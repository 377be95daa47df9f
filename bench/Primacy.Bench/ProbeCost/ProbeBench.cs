using System.Globalization;
using Primacy.Bench.ScrapeCost;

namespace Primacy.Bench.ProbeCost;

/// <summary>
/// Measures the processor time of a probe, in Primacy and on the server, and of a default scrape by postgres_exporter.
/// </summary>
internal static class ProbeBench
{
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(1);

    /// <summary>Servers end a session shortly after the client has closed it.</summary>
    static readonly TimeSpan SettleTime = TimeSpan.FromMilliseconds(200);

    public static async Task<int> RunAsync(ProbeOptions options)
    {
        foreach (var instances in options.Instances)
            await RunAsync(options, instances);
        return 0;
    }

    static async Task RunAsync(ProbeOptions options, int instances)
    {
        var directory = Directory.CreateTempSubdirectory("primacy-bench-").FullName;
        try
        {
            var progress = new Progress<string>(step => Console.Error.WriteLine($"  {step} …"));
            await using var servers = await ScrapedServers.StartAsync(
                new ScrapeOptions(instances, options.Scrapes, 20, IsJson: false),
                progress,
                options.Sessions
            );
            await using var clients = await IdleClients.OpenAsync(servers, options.Sessions);
            var processes = new ServerProcesses(servers);
            var settings = options.Protects ? await servers.ProtectAsync(ScrapeSides.Executable()) : "";
            var builds = new Dictionary<string, string> { ["primacy"] = ScrapeSides.Executable() };
            if (options.Other is { } other)
                builds["other"] = other;
            Console.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{instances} instances, {options.Sessions} other sessions, PostgreSQL {servers.Version}"
                )
            );
            Console.WriteLine("processor time, ms             process     server      total");
            // One after the other, because a postmaster does not record whose connections have ended.
            foreach (var (name, executable) in builds)
            {
                using var side = await ProbeSide.StartAsync(name, executable, servers, settings, directory);
                await Task.Delay(TimeSpan.FromSeconds(options.WarmUpSeconds), TimeProvider.System);
                var cost = await side.MeasureAsync(processes, instances, TimeSpan.FromSeconds(options.WindowSeconds));
                Print($"one probe by {name}", cost.Own, cost.Sessions + cost.Connections);
                Console.WriteLine(
                    string.Create(CultureInfo.InvariantCulture, $"  of it new connections {cost.Connections, 25:0.00}")
                );
                Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  threads {side.Threads, 28}"));
            }
            if (options.Scrapes > 0)
            {
                var (process, server) = await ScrapeAsync(options, servers, processes);
                Print("one scrape by postgres_exporter", process, server);
            }
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>Scrapes a postgres_exporter for each server.</summary>
    static async Task<(double Process, double Server)> ScrapeAsync(
        ProbeOptions options,
        ScrapedServers servers,
        ServerProcesses processes
    )
    {
        var postmasters = await processes.PostmastersAsync();
        using var exporters = ScrapeSides.Exporters(servers, ScrapedServers.ServersOfCluster);
        await exporters.ReadyAsync(ScrapedServers.ServersOfCluster, Deadline);
        await Task.Delay(SettleTime, TimeProvider.System);
        var sessions = await processes.SessionsAsync();
        var before = ServerProcesses.CpuOf(sessions) + ServerProcesses.ConnectionCpuOf(postmasters);
        for (var i = 0; i < options.Scrapes; i++)
            await exporters.ScrapeAsync(isMeasured: true);
        await Task.Delay(SettleTime, TimeProvider.System);
        var server = ServerProcesses.CpuOf(sessions) + ServerProcesses.ConnectionCpuOf(postmasters) - before;
        var scrapes = options.Scrapes * ScrapedServers.ServersOfCluster;
        return (exporters.ScrapeCpu.TotalMilliseconds / scrapes, server.TotalMilliseconds / scrapes);
    }

    static void Print(string what, double process, double server) =>
        Console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{what, -32} {process, 5:0.00} {server, 10:0.00} {process + server, 10:0.00}"
            )
        );
}
