using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>
/// Cuts the primary off for some seconds, and kills its guard or its server around the hold or the release. Afterwards,
/// each member must have the user's <c>synchronous_standby_names</c>.
/// </summary>
internal sealed class KillTrial(ClusterLayout layout, StandbyNames names, int rounds, Random random)
    : Trial($"kill-{layout}-{names.Name}", layout.Options with { IsSynchronous = names == StandbyNames.OfPatroni })
{
    public const double CleanSeconds = 30;

    /// <summary>The time after a cut or a healing in which the guard acts.</summary>
    const double StepSeconds = 4;

    /// <summary>A client without an acknowledgement for this long is held.</summary>
    const double HeldSeconds = 1.5;

    /// <summary>ALTER SYSTEM creates, writes and renames a file. After that, only the reload is left.</summary>
    static readonly int?[] Moments = [null, null, 1, 2, 3, 3, 3];

    readonly List<Round> _rounds = [];

    public static IEnumerable<(ClusterLayout Layout, StandbyNames Names)> Cases =>
        [
            (new(PeerKind.Patroni, 2), StandbyNames.None),
            (new(PeerKind.Patroni, 3), StandbyNames.OfPatroni),
            (new(PeerKind.Patroni, 2), StandbyNames.ReceiverInAutoFile),
            (new(PeerKind.Repmgr, 3), StandbyNames.None),
            (new(PeerKind.Repmgr, 2), StandbyNames.MembersInMainFile),
            (new(PeerKind.Repmgr, 2), StandbyNames.MembersInAutoFile),
            (new(PeerKind.Repmgr, 2), StandbyNames.ReceiverInMainFile),
            (new(PeerKind.Repmgr, 2), StandbyNames.ReceiverInAutoFile),
        ];

    public static string Report(IEnumerable<KillTrial> trials) =>
        Table(
            [
                "case",
                "kills of the guard",
                "kills of the server",
                "kills at a change of a file",
                "rounds with a hold",
                "rounds that left a setting behind",
                "gates",
            ],
            trials.Select(trial =>
                (string[])
                    [
                        trial.Name,
                        $"{trial._rounds.Count(one => one.KillsGuard)}",
                        $"{trial._rounds.Count(one => !one.KillsGuard)}",
                        $"{trial._rounds.Count(one => one.WasAtChange)}",
                        $"{trial._rounds.Count(one => one.WasHeld)}",
                        $"{trial._rounds.Count(one => one.HasLeftSetting)}",
                        trial.Verdict,
                    ]
            )
        );

    public override async Task RunAsync(GuardedCluster cluster)
    {
        await names.ApplyAsync(cluster.Stack);
        var client = await cluster.StartPatientClientAsync();
        for (var number = 0; number < rounds; number++)
        {
            var round = new Round(
                number + 1,
                KillsGuard: number % 2 == 0,
                IsAtHold: number / 2 % 2 == 0,
                Changes: Moments[random.Next(Moments.Length)],
                Seconds: Draw(random, 0, StepSeconds),
                Linger: Draw(random, HeldSeconds, StepSeconds)
            );
            await cluster.Guards.WaitForSessionAsync(cluster.Primary);
            cluster.Note($"{round}, with the primary {cluster.Primary}");
            var start = Timeline.Now;
            await PlayAsync(cluster, client, round);
            round.WasHeld |= cluster.ServerEventsSince(start).Any(one => one.Kind is ServerEventKind.Hold);
            _rounds.Add(round);
            await cluster.SettleAsync();
            await JudgeSettingsAsync(cluster, round);
            await client.WaitForCommitAsync();
        }
    }

    async Task PlayAsync(GuardedCluster cluster, LoggingClient client, Round round)
    {
        var cut = Timeline.Now;
        await (round.IsAtHold ? KillAsync(cluster, round, Cut) : Cut());
        // The time for which a killed server was down is not a hold.
        var back = Timeline.Now;
        var isHeld = await cluster.Hosts.WithinAsync(
            CleanSeconds,
            () => Task.FromResult(Math.Max(back, client.Acknowledged.Last().At) < Timeline.Now - HeldSeconds)
        );
        if (!isHeld)
            Fail(cluster, $"{round}: the primary still acknowledges commits after {CleanSeconds} s");
        await cluster.DelayAsync(round.Linger);
        var hold = Array.Find(cluster.ServerEventsSince(cut), one => one.Kind is ServerEventKind.Hold);
        if (client.Acknowledged.Count(one => one.At > hold?.At + HeldSeconds) is > 0 and var passed)
            Fail(cluster, $"{round}: {passed} commits were acknowledged between the hold and the healing");
        await (round.IsAtHold ? cluster.HealAsync() : KillAsync(cluster, round, cluster.HealAsync));

        Task Cut() => cluster.IsolateAsync(cluster.Primary);
    }

    /// <summary>Takes a step, kills the round's victim at its moment, and restarts a server as systemd would.</summary>
    async Task KillAsync(GuardedCluster cluster, Round round, Func<Task> step)
    {
        var (hosts, primary) = (cluster.Hosts, cluster.Primary);
        // Listing them later would take longer than a step of the guard.
        var victims = await (
            round.KillsGuard ? cluster.Guards.ProcessesAsync(primary) : hosts.ProcessesAsync(primary, "postgres")
        );
        var data = Path.Combine(hosts.Home(primary), "data");
        using (
            var trigger = new FileTrigger(
                data,
                round.Changes,
                () => Array.ForEach(victims, id => _ = LibC.Kill(id, (int)HostSignal.Kill))
            )
        )
        {
            await step();
            var change = await trigger.FireWithinAsync(round.Changes is null ? round.Seconds : StepSeconds);
            round.WasAtChange = change is not null;
            cluster.Note($"killed {victims.Length} processes at {change ?? "the drawn time"}");
        }
        round.WasHeld = hosts
            .Read(primary, "data/postgresql.auto.conf")
            .Contains(ServerLog.HoldMark, StringComparison.Ordinal);
        if (round.KillsGuard)
            return;
        await hosts.KillAsync(primary, "postgres");
        // Patroni restarts its server in its next loop.
        if (layout.IsPatroni)
            return;
        await cluster.DelayAsync(1);
        await cluster.Stack.StartServerAsync(primary);
    }

    async Task JudgeSettingsAsync(GuardedCluster cluster, Round round)
    {
        foreach (var node in cluster.Stack.Nodes)
        {
            string[] differences = ["the server does not respond"];
            if (
                await cluster.Hosts.WithinAsync(
                    CleanSeconds,
                    async () => (differences = await names.FindDifferencesAsync(cluster.Stack, node)) is []
                )
            )
                continue;
            round.HasLeftSetting = true;
            Fail(cluster, $"{round}: {node} has {string.Join("; ", differences)}");
        }
    }

    /// <param name="IsAtHold">True kills after the cut, and false after the healing.</param>
    /// <param name="Changes">The change of a file that the kill follows; null kills after the seconds.</param>
    /// <param name="Linger">The time for which the partition lasts once the commits have stopped.</param>
    sealed record Round(int Number, bool KillsGuard, bool IsAtHold, int? Changes, double Seconds, double Linger)
    {
        public bool WasAtChange { get; set; }

        public bool WasHeld { get; set; }

        public bool HasLeftSetting { get; set; }

        public override string ToString() =>
            $"round {Number}, the {(KillsGuard ? "guard" : "server")} is killed "
            + $"{(Changes is null ? $"{Seconds:0.0} s" : $"{Changes} changes")} "
            + $"after the {(IsAtHold ? "cut" : "healing")}";
    }
}
