using Primacy.Peers.Stacks;

namespace Primacy.Bench.Repairs;

/// <summary>A scenario of <see cref="ManagerCampaign"/> with the results of its arms.</summary>
/// <param name="Scenario">The scenario.</param>
/// <param name="IsCompared">False for the series of returns, which runs only with Primacy and shares one line.</param>
internal sealed record CampaignRow(Scenario Scenario, bool IsCompared)
{
    public RunResult? Alone { get; init; }

    public RunResult? Protect { get; init; }

    public IReadOnlyList<string> Failures =>
        (Alone, Protect) switch
        {
            ({ } alone, { } protect) =>
            [
                .. RunChecks.Protection(Scenario, protect),
                .. RunChecks.NeverWorse(alone, protect),
            ],
            (null, { } protect) => [.. RunChecks.Protection(Scenario, protect)],
            ({ Error: { } error }, null) => [error],
            _ => [],
        };

    public static string Table(IReadOnlyList<CampaignRow> rows)
    {
        var returns = rows.Where(row => !row.IsCompared).ToList();
        string[] lines =
        [
            "| scenario | commits missing | not exported | longest outage, s | last commit on db1, s | actions of a person | result |",
            "| --- | --- | --- | --- | --- | --- | --- |",
            .. rows.Where(row => row.IsCompared || row.Failures is not []).Select(row => row.Line()),
            .. returns is [] ? [] : (string[])[Summary(returns)],
            "",
            "Pairs are: the manager alone → with `protect`. Commits and outages are counted from the promotion, and in",
            "brackets from the fault if that differs.",
        ];
        return string.Join('\n', lines);
    }

    static string Summary(List<CampaignRow> returns)
    {
        var runs = returns.Select(row => row.Protect!).ToList();
        return $"| {runs.Count} returns under repmgr | {runs.Sum(run => run.Missing.Count)} "
            + $"| {runs.Sum(run => run.Unexported)} | at most {runs.Max(run => run.OutageAfterPromotion):0.0} "
            + $"| at most {runs.Max(run => run.SecondsToLastCommit):0.0} | {runs.Sum(run => run.OperatorActions.Count)} "
            + $"| {returns.Count(row => row.Failures is [])} of {runs.Count} passed |";
    }

    static string WithTotal(string part, string total) => part == total ? part : $"{part} ({total})";

    string Line()
    {
        string[] cells =
        [
            Scenario.Name,
            Pair(run => WithTotal($"{run.MissingAfterPromotion.Count}", $"{run.Missing.Count}")),
            Protect is { Survivor: not null } ? $"{Protect.Unexported}" : "–",
            Pair(run => WithTotal($"{run.OutageAfterPromotion:0.0}", $"{run.Outage:0.0}")),
            Pair(run => run.SecondsToLastCommit is { } seconds ? $"{seconds:0.0}" : "–"),
            Pair(run => $"{run.OperatorActions.Count}"),
            Failures is [] ? "passed" : $"**{string.Join("; ", Failures)}**",
        ];
        return $"| {string.Join(" | ", cells)} |";
    }

    /// <summary>Formats a value of each arm that ran. A run that did not settle has no values.</summary>
    string Pair(Func<RunResult, string> value) =>
        string.Join(
            " → ",
            new[] { Alone, Protect }.OfType<RunResult>().Select(run => run.Survivor is null ? "?" : value(run))
        );
}
