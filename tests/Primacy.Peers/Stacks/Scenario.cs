using static Primacy.Peers.Stacks.ClientKind;

namespace Primacy.Peers.Stacks;

/// <summary>A stack and the faults that are injected into it.</summary>
internal sealed record Scenario(string Name, StackOptions Options, Func<StackRun, Task> Script)
{
    /// <summary>True if the run with Primacy must end without a person.</summary>
    public bool EndsUnattended { get; init; }

    /// <summary>True if Primacy must neither act nor page.</summary>
    public bool IsRoutine { get; init; }

    /// <summary>Returns the scenarios that run in both arms. The seed selects the details of second faults.</summary>
    public static IEnumerable<Scenario> All(int seed) => [.. WithRepmgr(), .. WithPatroni(), .. WithSecondFaults(seed)];

    /// <summary>Returns a former primary under repmgr that a client still uses, with random details.</summary>
    public static Scenario Return(int seed, int number)
    {
        var random = new Random((seed * 1000) + number);
        var options = Vary(Repmgr(Routed, Old), random) with { Nodes = random.Next(2, 4) };
        var (kind, seconds) = (random.GetItems(Enum.GetValues<ReturnKind>(), 1)[0], 1 + (4 * random.NextDouble()));
        return new($"return-{number}", options, run => RepmgrFaults.ReturnAsync(run, kind, seconds))
        {
            EndsUnattended = true,
        };
    }

    static StackOptions Repmgr(params ClientKind[] clients) => new(PeerKind.Repmgr, clients);

    static StackOptions Patroni(params ClientKind[] clients) => new(PeerKind.Patroni, clients);

    static Scenario Returning(string name, StackOptions options, ReturnKind kind) =>
        new(name, options, run => RepmgrFaults.ReturnAsync(run, kind)) { EndsUnattended = true };

    static Scenario[] WithRepmgr() =>
        [
            new("repmgr-partition", Repmgr(Old, New, Routed, Checked), RepmgrFaults.PartitionAsync),
            new(
                "repmgr-partition-pgpool",
                Repmgr(Routed) with
                {
                    RepmgrDatabase = "meta",
                },
                RepmgrFaults.PartitionAsync
            ),
            Returning("repmgr-freeze", Repmgr(Routed, Checked), ReturnKind.Freeze),
            Returning(
                "repmgr-crash",
                Repmgr(Routed, Checked, MultiHost) with
                {
                    Database = "postgres",
                },
                ReturnKind.Crash
            ),
            Returning(
                "repmgr-reboot",
                Repmgr(Routed, Checked, MultiHost) with
                {
                    RepmgrDatabase = "meta",
                },
                ReturnKind.Reboot
            ),
            Returning(
                "repmgr-crash-without-repmgrd",
                Repmgr(Routed, Checked, MultiHost) with
                {
                    MayAlterSystem = false,
                },
                ReturnKind.RebootWithoutDaemon
            ),
            Returning("repmgr-crash-direct", Repmgr(Routed, Old), ReturnKind.Crash),
            Returning("two-repmgr-crash", Repmgr(Checked) with { Nodes = 2 }, ReturnKind.Crash),
            new("two-repmgr-partition", Repmgr(Checked) with { Nodes = 2 }, RepmgrFaults.PartitionAsync),
        ];

    static Scenario[] WithPatroni() =>
        [
            new("patroni-kill", Patroni(Old, New, Routed), PatroniFaults.KillAsync),
            new(
                "patroni-kill-default-limit",
                Patroni(Old, New, Routed) with
                {
                    MaxLostTransactions = 0,
                    Database = "postgres",
                },
                PatroniFaults.KillAsync
            ),
            new("patroni-kill-haproxy", Patroni(Checked) with { MayAlterSystem = false }, PatroniFaults.KillAsync),
            new("patroni-freeze", Patroni(Old, New, Routed), PatroniFaults.FreezeAsync),
            new(
                "patroni-own-database",
                Patroni(Old, New, Routed) with
                {
                    Database = "postgres",
                    PrimacyDatabase = "primacy",
                },
                PatroniFaults.FreezeAsync
            ),
            new(
                "patroni-fenced-wins",
                Patroni(Old, New, Routed),
                run => PatroniFaults.SecondFaultAsync(run, new(SecondFaultKind.FencedWins, 5))
            ),
            new(
                "patroni-unlisted",
                Patroni(Checked, MultiHost) with
                {
                    ListsManager = false,
                },
                PatroniFaults.KillWithoutThirdAsync
            ),
            new("patroni-synchronous", Patroni(Old, Routed) with { IsSynchronous = true }, PatroniFaults.KillAsync),
            new("patroni-routine", Patroni(MultiHost, Routed, Checked), PatroniFaults.RoutineAsync)
            {
                IsRoutine = true,
            },
            new("two-patroni-kill", Patroni(Old, New, Routed) with { Nodes = 2 }, PatroniFaults.KillAsync),
        ];

    static IEnumerable<Scenario> WithSecondFaults(int seed)
    {
        var random = new Random(seed);
        (SecondFaultKind, string)[] kinds =
        [
            (SecondFaultKind.FencedWins, "fenced-wins"),
            (SecondFaultKind.KeptDies, "kept-dies"),
            (SecondFaultKind.PrimacyDies, "primacy-dies"),
        ];
        foreach (var (kind, name) in kinds)
        {
            var (first, second) = (
                new SecondFault(kind, 3 * random.NextDouble()),
                new SecondFault(kind, 3 * random.NextDouble())
            );
            yield return new(
                $"repmgr-then-{name}",
                Vary(Repmgr(Routed, Old), random),
                run => RepmgrFaults.SecondFaultAsync(run, first)
            );
            yield return new(
                $"patroni-then-{name}",
                Vary(Patroni(Routed, Old), random),
                run => PatroniFaults.SecondFaultAsync(run, second)
            );
        }
    }

    static StackOptions Vary(StackOptions options, Random random) =>
        options with
        {
            Database = random.Next(3) == 0 ? "postgres" : "orders",
            RepmgrDatabase = random.Next(3) == 0 ? "meta" : "repmgr",
        };
}
