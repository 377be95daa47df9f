using System.Collections.Concurrent;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>Runs lossy failovers under real managers, and counts the commits that do not come back.</summary>
internal static class RescueBench
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var (cases, options) = BenchSettings.Read(arguments, settings => (ReadCases(settings), Options.Read(settings)));
        if (cases.Select(one => StackRun.Obstacle(one.Manager)).FirstOrDefault(one => one is not null) is { } obstacle)
        {
            await Console.Error.WriteLineAsync(obstacle);
            return 1;
        }
        var arms = cases.ToLookup(one => one.Arm is RescueArm.CatchUp);
        var isMet = !arms.Contains(false) || await RunAllAsync([.. arms[false]], options);
        if (arms[true].Select(one => one.Manager).Distinct().ToArray() is [_, ..] managers)
            isMet &= await CatchUpRound.RunAllAsync(managers, options.TimeoutSeconds, options.Output);
        return isMet ? 0 : 1;
    }

    static async Task<bool> RunAllAsync(RescueCase[] cases, Options options)
    {
        BenchSettings.PrintLimit("each loss is notified, and with a hook no commit stays missing");
        BenchSettings.PrintLimit(
            $"a service that reaches the primary misses at most {RescueOutcome.MissingSecondsMax} s"
        );
        Console.WriteLine(RescueOutcome.Heading);
        var failed = new ConcurrentQueue<RescueCase>();
        await Parallel.ForEachAsync(
            cases,
            new ParallelOptions { MaxDegreeOfParallelism = options.Jobs },
            async (one, cancellation) =>
            {
                if (!await RunAsync(one, options, cancellation))
                    failed.Enqueue(one);
            }
        );
        Console.WriteLine($"{failed.Count} of {cases.Length} runs failed. The logs are in {options.Output}.");
        return failed.IsEmpty;
    }

    static async Task<bool> RunAsync(RescueCase one, Options options, CancellationToken cancellation)
    {
        await using var round = new RescueRound(one, options.TimeoutSeconds, cancellation);
        try
        {
            var outcome = await round.RunAsync();
            Console.WriteLine(outcome);
            return outcome.Failure is null;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            Console.WriteLine($"{one} did not finish: {fault.Message}");
            return false;
        }
        finally
        {
            round.SaveLogs(Path.Combine(options.Output, $"{one}"));
        }
    }

    static RescueCase[] ReadCases(BenchSettings settings)
    {
        var managers = settings.Choices("--managers", "patroni,repmgr", [PeerKind.Patroni, PeerKind.Repmgr]);
        var faults = settings.Choices("--faults", "crash,cut-off,far-side,demotion", Enum.GetValues<RescueFault>());
        var loads = settings.Choices("--loads", "idle,pgbench", Enum.GetValues<RescueLoad>());
        var sizes = settings.Numbers("--sizes", "15");
        var arms = settings.Choices("--arms", "alone,service,archive,hook", Enum.GetValues<RescueArm>());
        return
        [
            .. from manager in managers
            from fault in faults
            from load in loads
            from size in sizes
            from arm in arms
            select new RescueCase(manager, fault, load, size, arm),
        ];
    }

    /// <param name="TimeoutSeconds">The timeout of the managers.</param>
    sealed record Options(int Jobs, int TimeoutSeconds, string Output)
    {
        public static Options Read(BenchSettings settings) =>
            new(
                settings.Number("--jobs", 4, least: 1),
                settings.Number("--timeout", 3, least: 1),
                settings.Text("--output", "artifacts/rescue")
            );
    }
}

internal sealed record RescueCase(PeerKind Manager, RescueFault Fault, RescueLoad Load, int Megabytes, RescueArm Arm)
{
    public override string ToString() => $"{Manager}-{Fault}-{Load}-{Megabytes}-{Arm}";
}

internal enum RescueFault
{
    /// <summary>The standby falls behind, and then the primary's host fails.</summary>
    Crash,

    /// <summary>The primary is cut off from the rest of the cluster, but not from its clients and Primacy.</summary>
    CutOff,

    /// <summary>It is cut off from Primacy, too.</summary>
    FarSide,

    /// <summary>The standby is promoted beside the primary, which is demoted and rewound right afterwards.</summary>
    Demotion,
}

internal enum RescueLoad
{
    /// <summary>One client inserts ten rows a second.</summary>
    Idle,

    /// <summary>Four clients run 200 of pgbench's transactions a second.</summary>
    Pgbench,
}

internal enum RescueArm
{
    Alone,
    Service,

    /// <summary>Nothing is merged. It has its own cases and table: see <see cref="CatchUpRound"/>.</summary>
    CatchUp,

    /// <summary>Nothing is installed on the hosts, but archive_mode is on. It ends with primacy recover.</summary>
    Archive,

    /// <summary>Each member has run primacy hooks install. It ends with primacy recover.</summary>
    Hook,
}

/// <param name="Lost">The acknowledged commits that the new primary lacked before the merge.</param>
/// <param name="Missing">Those that it lacks afterwards.</param>
/// <param name="MissingSeconds">The time from the first missing commit to the last lost one.</param>
internal sealed record RescueOutcome(RescueCase Case, int Lost, int Missing, double MissingSeconds)
{
    public const double MissingSecondsMax = 1;

    public const string Heading = """
        | run | lost | missing after the merge | of the last, s | notified | failover, s | rejoin, s | result |
        | --- | --- | --- | --- | --- | --- | --- | --- |
        """;

    public required bool IsNotified { get; init; }

    public required bool IsBalanced { get; init; }

    /// <summary>True if the last commit before the rejoin is in the WAL segment of the fork.</summary>
    public bool EndsInForkSegment { get; init; }

    public required double FailoverSeconds { get; init; }

    public required double RejoinSeconds { get; init; }

    /// <summary>The goal that the run has missed; null if there is none.</summary>
    public string? Failure =>
        Case switch
        {
            _ when !IsBalanced => "the sums of pgbench differ",
            { Arm: RescueArm.Alone } => Lost == 0 ? "the fault has lost nothing" : null,
            { Arm: RescueArm.Hook } when Missing > 0 => "commits are missing",
            { Arm: RescueArm.Archive, Fault: RescueFault.FarSide } when Missing > 0 && EndsInForkSegment =>
                "commits in the segment of the fork are missing",
            { Fault: not RescueFault.FarSide } when MissingSeconds > MissingSecondsMax =>
                $"more than the last {MissingSecondsMax} s is missing",
            _ when Lost > 0 && !IsNotified => "the loss was not notified",
            _ => null,
        };

    public override string ToString() =>
        $"| {Case} | {Lost} | {Missing} | {MissingSeconds:F1} | {(IsNotified ? "yes" : "no")} | {FailoverSeconds:F1} "
        + $"| {RejoinSeconds:F1} "
        + $"| {Failure ?? (Case.Arm is RescueArm.Archive && !EndsInForkSegment ? "ok, several segments" : "ok")} |";
}
