using Primacy.Peers.Stacks;

namespace Primacy.Bench.Repairs;

/// <summary>The results of one seed.</summary>
/// <param name="Alone">The run without Primacy; null if it was left out.</param>
internal sealed record CampaignRow(int Seed, Scenario Scenario, RunResult Protect, RunResult? Alone)
{
    public SeedOutcome Outcome =>
        Pairs.SelectMany(Violations).Any() ? SeedOutcome.Broken
        : (Protect.Error ?? Alone?.Error) is null ? SeedOutcome.Passed
        : SeedOutcome.Unfinished;

    IEnumerable<(EventResult Protect, EventResult? Alone)> Pairs =>
        Protect.Events.Select((one, index) => (one, Alone?.Events.ElementAtOrDefault(index)));

    public static string Summary(CampaignRow[] rows)
    {
        var pairs = rows.SelectMany(row => row.Pairs).ToArray();
        var outcomes = rows.GroupBy(row => row.Outcome, row => row.Seed)
            .Select(seeds => $"{seeds.Key}: {seeds.Count()} of {rows.Length} seeds ({string.Join(',', seeds)})");
        return $"""

            {string.Join('\n', outcomes)}

            | {pairs.Length} events | without Primacy | with `protect` |
            | --- | --- | --- |
            {Line("commits missing after splits", all => all.Where(one => !IsOrdinary(one)).Sum(Missing))}
            {Line("of them not exported", all => all.Where(one => !IsOrdinary(one)).Sum(Unsaved))}
            {Line("commits missing after failovers without a split", all => all.Where(IsOrdinary).Sum(Missing))}
            {Line("of them not exported", all => all.Where(IsOrdinary).Sum(Unsaved))}
            {Line("commits back after the advised command", all => all.Sum(Recovered))}
            {Line("known losers", all => all.Count(one => one.LoserAt is not null))}
            {Line("of them with a later commit", all => all.Count(one => one.StopSeconds is not null))}
            {Line("their last commit: median, worst", StopTimes)}
            """;

        string Line(string name, Func<IEnumerable<EventResult>, object> measure) =>
            $"| {name} | {measure(pairs.Select(pair => pair.Alone).OfType<EventResult>())} "
            + $"| {measure(pairs.Select(pair => pair.Protect))} |";

        static bool IsOrdinary(EventResult one) => one.IsOrdinaryFailover;
    }

    public override string ToString()
    {
        List<string> lines = [$"{Scenario}"];
        if (Protect.Error is not null)
            lines.Add($"! with protect: {Protect.Error}");
        if (Alone?.Error is not null)
            lines.Add($"! without Primacy: {Alone.Error}");
        foreach (var pair in Pairs)
        {
            var alone = pair.Alone is null ? "" : $" (alone: {Describe(pair.Alone)})";
            lines.Add($"{pair.Protect.Event}: {Describe(pair.Protect)}{alone}");
            lines.AddRange(Violations(pair).Select(violation => $"! {violation}"));
        }
        return string.Join("\n  ", lines);
    }

    static int Missing(EventResult one) => one.Missing.Count();

    static int Recovered(EventResult one) =>
        one.Missing.Count(commit => one.FollowUp?.Returned.Contains(commit.Mark) is true);

    static int Unsaved(EventResult one) => one.Unsaved.Count();

    static string Describe(EventResult one) =>
        $"{Missing(one)} missing, {Unsaved(one)} not exported, outage {one.OutageSeconds:0.0} s"
        + (one.StopSeconds is { } seconds ? $", last commit {seconds:0.00} s" : "")
        + (one.FollowUp is null ? "" : $", {Recovered(one)} back, {one.Alerts.Count} notifications")
        + (one.FollowUp?.LaterWarnings.Count is > 0 and var count ? $", {count} warnings after the merge" : "");

    static string StopTimes(IEnumerable<EventResult> events) =>
        events.Select(one => one.StopSeconds).OfType<double>().Order().ToArray() is [.., var worst] times
            ? $"{times[times.Length / 2]:0.00} s, {worst:0.00} s"
            : "–";

    IEnumerable<string> Violations((EventResult Protect, EventResult? Alone) pair) =>
        new Judge(Scenario.Options, pair.Protect).Violations(pair.Alone);
}

internal enum SeedOutcome
{
    Passed,

    /// <summary>An invariant does not hold.</summary>
    Broken,

    /// <summary>An arm did not end with a whole cluster. Its logs show whether Primacy was the cause.</summary>
    Unfinished,
}
