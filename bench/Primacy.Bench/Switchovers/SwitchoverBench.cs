using System.Diagnostics;
using System.Globalization;
using Primacy.Bench.SplitBrain;
using Primacy.Peers;

namespace Primacy.Bench.Switchovers;

/// <summary>
/// Performs planned switchovers, which must not cause notifications with default settings. Counts notifications and
/// verdicts.
/// </summary>
internal sealed class SwitchoverBench(
    PeerKind kind,
    IManagedCluster cluster,
    WebhookReceiver receiver,
    string directory
)
{
    static readonly TimeSpan Deadline = TimeSpan.FromSeconds(120);
    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    public static async Task<int> RunAsync(SwitchoverOptions options)
    {
        BenchSettings.PrintLimit("no notification");
        var notifications = 0;
        foreach (var kind in options.Kinds)
        {
            var directory = Directory.CreateTempSubdirectory("primacy-bench-").FullName;
            try
            {
                await using var cluster = await ManagedClusters.StartAsync(kind, CancellationToken.None);
                await using var receiver = await WebhookReceiver.StartAsync();
                notifications += await new SwitchoverBench(kind, cluster, receiver, directory).RunAsync(options.Rounds);
            }
            finally
            {
                Directory.Delete(directory, recursive: true);
            }
        }
        return notifications == 0 ? 0 : 1;
    }

    async Task<int> RunAsync(int rounds)
    {
        var listen = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{FreePort.Take()}");
        using var primacy = StartWatcher(listen);
        await using var verdicts = new VerdictCounter(new Uri($"http://{listen}/"));
        verdicts.Start();
        await WaitUntilHealthyAsync(primacy, verdicts);
        var times = new List<TimeSpan>();
        for (var round = 1; round <= rounds; round++)
        {
            // The time of a switchover must be independent of the poll cycle.
            await Task.Delay(TimeSpan.FromMilliseconds(Random.Shared.Next(1000)), TimeProvider.System);
            var from = await cluster.PrimaryAsync(CancellationToken.None);
            var to = ((from + Random.Shared.Next(ManagedClusters.Members - 1)) % ManagedClusters.Members) + 1;
            var began = Stopwatch.GetTimestamp();
            await cluster.SwitchOverAsync(to, CancellationToken.None);
            times.Add(Stopwatch.GetElapsedTime(began));
            await WaitUntilHealthyAsync(primacy, verdicts);
            Console.Error.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"  {SwitchoverOptions.NameOf(kind)}, round {round}: node {from} to {to} in {times[^1].TotalSeconds:0.0} s, {Notifications} notifications so far"
                )
            );
        }
        Print(times, verdicts);
        return Notifications;
    }

    int Notifications => receiver.Arrivals.Count(arrival => arrival.Status == "firing");

    ChildProcess StartWatcher(string listen)
    {
        var file = Path.Combine(directory, "primacy.yaml");
        File.WriteAllText(
            file,
            $"""
            listen: {listen}
            state: {Path.Combine(directory, "state")}
            notify: [{"{"} webhook: {receiver.UrlFor("primacy")} {"}"}]
            clusters:
              - name: bench
                connection: {cluster.Conninfo}
                managers: {ManagedClusters.Yaml(cluster)}

            """
        );
        var environment = new Dictionary<string, string> { ["PGPASSWORD"] = cluster.Password };
        return new ChildProcess("primacy", Executable, ["watch", "--config", file], environment);
    }

    static async Task WaitUntilHealthyAsync(ChildProcess primacy, VerdictCounter verdicts)
    {
        var (began, now) = (Stopwatch.GetTimestamp(), TimeProvider.System.GetUtcNow());
        while (!verdicts.IsHealthySince(now))
        {
            primacy.ThrowIfGone();
            if (Stopwatch.GetElapsedTime(began) > Deadline)
                throw new TimeoutException($"The cluster was not healthy within {Deadline.TotalSeconds} s.");
            await Task.Delay(Pause, TimeProvider.System);
        }
    }

    void Print(List<TimeSpan> times, VerdictCounter verdicts)
    {
        var sorted = times.Order().ToArray();
        Console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{SwitchoverOptions.NameOf(kind)}: {times.Count} switchovers, {Notifications} notifications; a switchover took {sorted[sorted.Length / 2].TotalSeconds:0.0} s (median), {sorted[^1].TotalSeconds:0.0} s (maximum)"
            )
        );
        foreach (var (verdict, polls) in verdicts.Polls.OrderByDescending(seen => seen.Value))
            Console.WriteLine($"  {verdict}: {polls} polls");
        foreach (var notification in receiver.Arrivals.Where(arrival => arrival.Status == "firing"))
            Console.WriteLine($"  notification: {notification.AlertName}");
    }

    static string Executable =>
        Environment.GetEnvironmentVariable("PRIMACY_BENCH_EXECUTABLE")
        ?? throw new InvalidOperationException("Run bench/switchovers, which builds Primacy first.");
}
