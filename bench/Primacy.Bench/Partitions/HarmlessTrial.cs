using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>
/// Plays harmless events, and judges the log of a client that no network fault separates from the primary. So an error
/// is caused by the event only if the primary was shut down before it, which the guard never does.
/// </summary>
internal sealed class HarmlessTrial(ClusterLayout layout, HarmlessKind[] kinds, int count, Random random)
    : Trial($"harmless-{layout}", layout.Options)
{
    public const double ExtraWaitSeconds = 2;

    /// <summary>The time after an event in which a late hold or fence still counts.</summary>
    const double AfterSeconds = 4;

    readonly List<Outcome> _outcomes = [];

    public static string Report(IEnumerable<HarmlessTrial> trials)
    {
        var all = trials.SelectMany(one => one._outcomes).ToArray();
        return Table(
            [
                "event",
                "events",
                "holds",
                "fences",
                "sessions ended by a shutdown",
                "other errors",
                "longest wait in s",
                "longest wait minus the interruption",
                "failed events",
            ],
            all.GroupBy(one => one.Kind)
                .OrderBy(group => group.Key)
                .Select(group => Row($"{group.Key}", [.. group]))
                .Concat(all is [] ? [] : [Row("all", all)])
        );

        static string[] Row(string name, Outcome[] outcomes) =>
            [
                name,
                $"{outcomes.Length}",
                $"{outcomes.Sum(one => one.Holds)}",
                $"{outcomes.Count(one => one.IsFenced)}",
                $"{outcomes.Count(one => one.HasEndedSession)}",
                $"{outcomes.Sum(one => one.Errors.Length)}",
                Seconds(outcomes.Max(one => one.Wait)),
                Seconds(outcomes.Max(one => one.Wait - one.Interruption)),
                $"{outcomes.Count(one => one.Faults.Any())}",
            ];
    }

    public override async Task RunAsync(GuardedCluster cluster)
    {
        var client = await cluster.StartPatientClientAsync();
        foreach (var kind in DrawKinds().Take(count))
        {
            var (least, most) = HarmlessEvents.SecondsOf(kind);
            var (seconds, start, primary) = (Draw(random, least, most), Timeline.Now, cluster.Primary);
            var title = $"event {_outcomes.Count + 1}, {kind} for {seconds:0.0} s";
            cluster.Note($"{title}, with the primary {primary}");
            var interruption = await new HarmlessEvents(cluster).PlayAsync(kind, seconds);
            await cluster.DelayAsync(AfterSeconds);
            await cluster.SettleAsync();
            await client.WaitForCommitAsync();
            var outcome = new Outcome(
                kind,
                interruption,
                [.. client.Log.Where(one => one.At >= start)],
                [.. cluster.ServerEventsSince(start)],
                primary
            );
            _outcomes.Add(outcome);
            cluster.Note(
                $"{outcome.Holds} holds, a wait of {outcome.Wait:0.00} s, an interruption of {interruption:0.00} s"
            );
            foreach (var fault in outcome.Faults)
                Fail(cluster, $"{title}, at {start:0}: {fault}");
        }
    }

    /// <summary>Returns shuffled rounds of all kinds. The cuts, which should cause holds, are there twice.</summary>
    IEnumerable<HarmlessKind> DrawKinds()
    {
        HarmlessKind[] round =
        [
            .. kinds,
            .. kinds.Intersect([HarmlessKind.CutFromAll, HarmlessKind.CutFromStandbysAndService]),
        ];
        while (true)
        {
            random.Shuffle(round);
            foreach (var kind in round)
                yield return kind;
        }
    }

    /// <param name="Primary">The primary before the event.</param>
    sealed record Outcome(HarmlessKind Kind, double Interruption, Attempt[] Log, ServerEvent[] Servers, string Primary)
    {
        public int Holds => Servers.Count(one => one.Kind is ServerEventKind.Hold);

        public bool IsFenced => Servers.Any(one => one.Kind is ServerEventKind.Fence);

        public double Wait => Log.Where(one => one.Mark is not null).Max(one => one.Wait);

        public bool HasEndedSession => Log.Any(one => one.Error is not null && one.At >= Shutdown);

        public Attempt[] Errors => [.. Log.Where(one => one.Error is not null && one.At < Shutdown)];

        public IEnumerable<string> Faults
        {
            get
            {
                if (IsFenced)
                    yield return "a server was fenced";
                if (Errors is [var first, ..])
                    yield return $"{Errors.Length} errors without a shutdown, first: {first.Outcome}";
                if (Wait > Interruption + ExtraWaitSeconds)
                    yield return $"a commit waited for {Wait:0.0} s, with an interruption of {Interruption:0.0} s "
                        + $"and {Holds} holds";
            }
        }

        double Shutdown =>
            Array.Find(Servers, one => one.Node == Primary && one.Kind is ServerEventKind.Shutdown)?.At
            ?? double.MaxValue;
    }
}
