using System.Diagnostics;
using System.Globalization;
using Primacy.Lab;

namespace Primacy.Bench.SplitBrain;

/// <summary>
/// Compares Primacy with its default settings to Prometheus with its fastest ones, on the same servers and
/// promotions.
/// </summary>
internal sealed class SplitBrainBench(
    SplitBrainOptions options,
    Peers peers,
    LabCluster lab,
    WebhookReceiver receiver,
    Contenders contenders
)
{
    static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);
    static readonly TimeSpan AlertMax = TimeSpan.FromSeconds(1);

    /// <summary>Primacy warns of a possible loss 30 seconds after the end of a split.</summary>
    static readonly TimeSpan LateAlertTime = TimeSpan.FromSeconds(35);

    public static async Task<int> RunAsync(SplitBrainOptions options)
    {
        BenchSettings.PrintLimit($"each alert within {AlertMax.TotalSeconds} s, and no other notification");
        var directory = Directory.CreateTempSubdirectory("primacy-bench-").FullName;
        try
        {
            var peers = await Peers.FindAsync();
            var progress = new Progress<string>(step => Console.Error.WriteLine($"  {step} …"));
            await using var lab = await LabCluster.StartAsync(new LabOptions { Name = "bench" }, progress);
            await using var receiver = await WebhookReceiver.StartAsync();
            using var contenders = Contenders.Start(peers, lab, receiver, directory);
            return await new SplitBrainBench(options, peers, lab, receiver, contenders).RunAsync();
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    async Task<int> RunAsync()
    {
        await contenders.ReadyAsync(Deadline);
        var (primacy, prometheus) = await contenders.MeasureAsync(TimeSpan.FromSeconds(options.WindowSeconds));
        var quiet = receiver.Arrivals.Count;
        var rounds = new List<Round>();
        for (var number = 1; number <= options.Rounds; number++)
        {
            rounds.Add(await RunRoundAsync(number));
            Console.Error.WriteLine(Report.Line(rounds[^1]));
        }
        await Task.Delay(LateAlertTime, TimeProvider.System);
        Report.Print([$"PostgreSQL {lab.PostgresVersion}", .. peers.Versions], rounds, primacy, prometheus, contenders);
        var unexpected =
            quiet + receiver.Arrivals.Count(a => a.AlertName is not ("MultiplePrimaries" or "TwoPrimaries"));
        if (unexpected > 0)
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{unexpected} unexpected notifications"));
        foreach (var (name, count) in receiver.Arrivals.CountBy(a => a.AlertName))
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{count} notifications of {name}"));
        return unexpected == 0 && rounds.TrueForAll(r => r.Primacy < AlertMax) ? 0 : 1;
    }

    async Task<Round> RunRoundAsync(int number)
    {
        var standby = 2 + (number % 2);
        // The time of a promotion must be independent of the poll cycles.
        await Task.Delay(TimeSpan.FromSeconds(options.PauseSeconds + Random.Shared.NextDouble()), TimeProvider.System);
        var began = Stopwatch.GetTimestamp();
        await lab.PromoteAsync(standby);
        var promoted = Stopwatch.GetTimestamp();
        var primacy = await receiver.WaitAsync(Contenders.PrimacyPath, "firing", began, Deadline);
        var prometheus = await receiver.WaitAsync(Contenders.PrometheusPath, "firing", began, Deadline);
        // A rejoin deletes the server's WAL. Only a recording up to its shutdown proves that no commit was lost.
        await contenders.RecordingAsync(lab.Instances[standby - 1], Deadline);
        await lab.StopAsync(standby);
        await lab.RejoinAsync(standby, primaryNumber: 1);
        await receiver.WaitAsync(Contenders.PrimacyPath, "resolved", promoted, Deadline);
        await receiver.WaitAsync(Contenders.PrometheusPath, "resolved", promoted, Deadline);
        contenders.ThrowIfAnyIsGone();
        return new Round(number, standby, Since(primacy), Since(prometheus));

        TimeSpan Since(Arrival arrival) =>
            TimeSpan.FromSeconds((arrival.Timestamp - promoted) / (double)Stopwatch.Frequency);
    }
}
