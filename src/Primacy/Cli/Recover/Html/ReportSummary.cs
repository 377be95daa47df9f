using Primacy.Merge;
using Primacy.Saving.Copies;

namespace Primacy.Cli.Recover.Html;

/// <summary>The top of the report: what has happened, and what the report lacks.</summary>
internal sealed class ReportSummary(RecoveryReport report)
{
    const int Bars = 48;

    public MergeResult[] Databases => field ??= [.. Copies.SelectMany(copy => copy.Databases)];

    public bool IsSettled => Count(Fates.Waiting) + Count(Fates.Ready) == 0 && !ListWarnings().Any();

    /// <summary>The last copy of a loss has the transactions of its other copies, too.</summary>
    IEnumerable<CopyReport> Copies =>
        report.Copies.Where(copy => copy.Error is null).GroupBy(copy => copy.Loss, (_, copies) => copies.Last());

    IEnumerable<LostTransaction> Transactions => Databases.SelectMany(one => one.Transactions);

    DateTimeOffset? First => Transactions.Min(one => one.Committed);

    DateTimeOffset? Last => Transactions.Max(one => one.Committed);

    public string[] ListSentences() =>
        Transactions.Any() ? [DescribeLoss(), DescribeFates(), DescribeRest()]
        : ListWarnings().Any() ? ["This report is incomplete, and cannot list what was lost."]
        : ["This report lists no lost transactions."];

    public IEnumerable<string> ListWarnings()
    {
        foreach (var copy in report.Copies.Where(one => one.Error is not null))
            yield return $"Transactions of the loss {copy.Loss} are missing in this report: {copy.Error}";
        foreach (var result in report.Databases.Where(one => one.Error is not null))
            yield return $"Transactions of the database {result.Database} are missing in this report: {result.Error}";
        foreach (var gap in Copies.SelectMany(copy => copy.Gaps))
            yield return $"More may have been lost: {gap}";
        foreach (var change in Copies.SelectMany(copy => copy.NotApplied))
            yield return $"Primacy cannot bring this change back: {change}";
        foreach (var result in Databases.Where(one => one.Omitted is not null))
            yield return $"Omitted in {result.Database} by a decision: {result.Omitted}";
        foreach (var omission in report.Omissions)
            yield return omission;
        foreach (var loss in report.OpenLosses ?? [])
            yield return loss.State.Headline;
    }

    public ReportChart DrawChart()
    {
        var (first, last) = (First, Last);
        var width = ((last - first)?.Ticks / Bars) + 1;
        var bars = Transactions.ToLookup(one => (one.Committed - first)?.Ticks / width);
        return new(first, last, ByFate(Transactions), [.. Enumerable.Range(0, Bars).Select(bar => ByFate(bars[bar]))]);

        static Dictionary<string, int> ByFate(IEnumerable<LostTransaction> some) =>
            some.CountBy(one => one.Fate).ToDictionary();
    }

    string DescribeLoss()
    {
        var names = Copies.Select(copy => copy.Side is null or CopyCatalog.UnnamedSide ? "its old server" : copy.Side);
        var sides = string.Join(" and ", names.Distinct());
        var lost = Transactions.Count() is > 1 and var count ? $"{count:N0} transactions" : "1 transaction";
        return $"The database lost {lost} that {sides} had confirmed{DescribePeriod()}.";
    }

    string DescribePeriod()
    {
        if (First?.UtcDateTime is not { } first || Last?.UtcDateTime is not { } last)
            return "";
        var start = $"{first:HH:mm:ss}";
        var end = first.Date == last.Date ? $"{last:HH:mm:ss}" : $"{last:yyyy-MM-dd HH:mm:ss}";
        return $" on {first:yyyy-MM-dd} {(start == end ? "at" : $"from {start} to")} {end} UTC";
    }

    string DescribeFates()
    {
        string?[] all =
        [
            Describe(Fates.Applied, "is back", "are back"),
            Describe(Fates.Ready, "can be brought back now", "can be brought back now"),
            Describe(Fates.Repeated, "was entered again by a user", "were entered again by users"),
            Describe(Fates.Skipped, "is skipped by a decision", "are skipped by a decision"),
        ];
        return all.OfType<string>().ToArray() switch
        {
            [] => "Nothing is back yet.",
            [var only] => $"{only}.",
            [.. var others, var last] => $"{string.Join(", ", others)}, and {last}.",
        };
    }

    string DescribeRest() =>
        Describe(Fates.Waiting, "waits for a decision.", "wait for a decision.")
        ?? (ListWarnings().Any() ? "None of these waits, but more may be missing." : "Nothing waits for a decision.");

    string? Describe(string fate, string singular, string plural) =>
        Count(fate) is > 0 and var count ? $"{count:N0} {(count == 1 ? singular : plural)}" : null;

    int Count(string fate) => Transactions.Count(one => one.Fate == fate);
}
