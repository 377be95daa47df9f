using Primacy.Peers.Merges;

namespace Primacy.Bench.Merges;

/// <param name="Unanswered">The questions for which the operator knew no right choice.</param>
internal sealed record MergeOutcome(
    string Application,
    MergeArm Arm,
    MergeVerdict Verdict,
    int Questions,
    int Unanswered
)
{
    public const string Heading =
        "| application | back | held | discarded | twice | wrong | warnings | questions: median, most | unanswered "
        + "| false pairs |\n| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |";

    /// <summary>True for the result of --yes --auto, before any answer about the rows.</summary>
    public bool IsAuto { get; init; }

    /// <summary>True if the questions about the schema were answered before.</summary>
    public bool HasSchema { get; init; }

    public string Stage =>
        HasSchema ? "with the schema"
        : IsAuto ? "--yes --auto"
        : "in the end";

    public int Pairs { get; init; }

    /// <summary>The offered pairs whose lost transaction belongs to an action that nobody has repeated.</summary>
    public int FalsePairs { get; init; }

    /// <summary>Returns a row of the table, with the sums of some rounds.</summary>
    public static string Format(string name, MergeOutcome[] rounds)
    {
        int[] questions = [.. rounds.Select(one => one.Questions).Order()];
        var median = (questions[(questions.Length - 1) / 2] + questions[questions.Length / 2]) / 2.0;
        return $"| {name} | {Sum(MergeFinding.Back)} of {rounds.Sum(one => one.Verdict.Missing)} "
            + $"| {Sum(MergeFinding.Held)} | {Sum(MergeFinding.Discarded)} "
            + $"| {Sum(MergeFinding.Twice)} of {rounds.Sum(one => one.Verdict.Repeated)} "
            + $"| {Sum(MergeFinding.Wrong)} | {Sum(MergeFinding.Warning)} "
            + $"| {median}, {questions[^1]} | {rounds.Sum(one => one.Unanswered)} "
            + $"| {rounds.Sum(one => one.FalsePairs)} of {rounds.Sum(one => one.Pairs)} |";

        int Sum(MergeFinding kind) => rounds.Sum(one => one.Verdict.Count(kind));
    }
}
