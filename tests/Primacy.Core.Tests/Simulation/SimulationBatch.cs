using Primacy.Simulation.Checks;

namespace Primacy.Simulation;

/// <summary>The counts of a simulation that has violated no invariant.</summary>
interface ISimulationResult
{
    int Fired { get; }

    int Splits { get; }

    bool HasActed { get; }
}

/// <summary>Runs many simulations in parallel. The first failed one is repeated to record it.</summary>
/// <param name="run">Runs the simulation of a seed.</param>
/// <param name="kind">The kind of the simulations.</param>
sealed class SimulationBatch(Func<int, HistoryRecorder?, ISimulationResult> run, string kind)
{
    const int MessagesMax = 100;

    int _fired;
    int _splits;
    int _repairs;
    int _completed;

    /// <summary>
    /// Creates a batch of a kind: wild, storm, split, quiet, protect, partition, second, address, outage, isolation,
    /// advice or synchronous.
    /// </summary>
    public static SimulationBatch Of(
        string kind,
        string directory,
        bool continuesAfterFailure = false,
        Action<int>? onFailure = null
    ) =>
        new(
            kind switch
            {
                "quiet" => SimulatedHistory.Quiet,
                "storm" => SimulatedHistory.Storm,
                "split" => SimulatedHistory.Split,
                "protect" => (seed, _) => Protection.ProtectionHistory.Run(seed),
                "partition" => (seed, _) => Protection.ProtectionHistory.RunPartition(seed),
                "traffic" => (seed, _) => Protection.ProtectionHistory.RunTraffic(seed),
                "plan" => (seed, _) => Protection.ProtectionHistory.RunPlan(seed),
                "silent-standby" => (seed, _) => Protection.ProtectionHistory.RunSilentStandby(seed),
                "router" => (seed, _) => Protection.ProtectionHistory.RunRouter(seed),
                "address" => (seed, _) => Protection.ProtectionHistory.RunAddress(seed),
                "outage" => (seed, _) => Protection.ProtectionHistory.RunOutage(seed),
                "second" => (seed, _) => Protection.ProtectionHistory.RunSecondFailure(seed),
                "isolation" => (seed, _) => Isolation.IsolationHistory.Run(seed),
                "advice" or "synchronous" => (seed, _) => Advice.AdviceHistory.Run(seed, kind is "synchronous"),
                _ => SimulatedHistory.Wild,
            },
            kind
        )
        {
            Directory = directory,
            ContinuesAfterFailure = continuesAfterFailure,
            OnFailure = onFailure,
        };

    /// <summary>The directory for scenarios of failed simulations.</summary>
    public required string Directory { get; init; }

    public int Fired => _fired;

    public int Splits => _splits;

    /// <summary>The number of simulations in which an automatic repair was due.</summary>
    public int Repairs => _repairs;

    /// <summary>The number of completed simulations; can be read while the batch runs.</summary>
    public int Completed => Volatile.Read(ref _completed);

    /// <summary>True to continue after a failure.</summary>
    public bool ContinuesAfterFailure { get; init; }

    /// <summary>Called immediately with the seed of a failed simulation.</summary>
    public Action<int>? OnFailure { get; init; }

    /// <summary>Messages of the failures, smallest seed first, so that runs can be compared.</summary>
    public IReadOnlyList<string> Failures { get; private set; } = [];

    /// <summary>Runs the simulations in order, so that an interrupted run has covered a known range of seeds.</summary>
    public void Run(int seed, int count, int jobs)
    {
        var failed = new SortedSet<int>();
        var (newest, end) = (seed - 1, seed + count);
        Parallel.For(
            0,
            jobs,
            new ParallelOptions { MaxDegreeOfParallelism = jobs },
            _ =>
            {
                while (Interlocked.Increment(ref newest) is var next && next < end)
                {
                    if (Holds(next))
                        continue;
                    lock (failed)
                        failed.Add(next);
                    OnFailure?.Invoke(next);
                    if (!ContinuesAfterFailure)
                        Volatile.Write(ref newest, end);
                }
            }
        );
        Failures = [.. failed.Take(ContinuesAfterFailure ? MessagesMax : 1).Select(DescribeFailure)];
    }

    bool Holds(int seed)
    {
        try
        {
            AddCounts(run(seed, null));
            return true;
        }
        catch (InvariantViolationException)
        {
            return false;
        }
    }

    void AddCounts(ISimulationResult checker)
    {
        Interlocked.Add(ref _fired, checker.Fired);
        Interlocked.Add(ref _splits, checker.Splits);
        Interlocked.Add(ref _repairs, checker.HasActed ? 1 : 0);
        Interlocked.Increment(ref _completed);
    }

    string DescribeFailure(int seed)
    {
        var recorder = new HistoryRecorder();
        try
        {
            run(seed, recorder);
            return $"Seed {seed}, {kind}: failed, but not when it was repeated. The simulation is not deterministic.";
        }
        catch (InvariantViolationException failure)
        {
            if (kind is "protect" or "partition" or "traffic" or "router" or "isolation" or "advice" or "synchronous")
                return $"Seed {seed}, {kind}: {failure.Message}";
            var path = Path.Combine(Directory, $"primacy-{kind}-{seed}.txt");
            File.WriteAllText(path, recorder.Scenario);
            return $"Seed {seed}, {kind}: {failure.Message} Scenario: {path}";
        }
    }
}
