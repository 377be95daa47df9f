using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Merge;

namespace Primacy.Cli.Recover;

/// <summary>Prints the first screen: what can be applied now, what waits, and what Primacy suggests.</summary>
internal sealed partial class SummaryOutput(CommandCall call)
{
    const int CausesShown = 4;
    const int CountWidth = 9;
    const int CauseWidth = 15;
    const int TablesShown = 3;

    readonly ConsoleOutput _screen = RecoverOptions.ScreenOf(call);

    public void Write(MergeResult result)
    {
        var tables = result.Tables.Select(one => (one.Table, one.Inserted + one.Updated + one.Deleted));
        var deleted = result.Tables.Sum(one => one.Deleted);
        WriteCount(
            result.Applied,
            $"can be applied now{(deleted > 0 ? $", deleting {HumanReadable.Count(deleted, "row")}" : "")}"
                + (result.Tables is [] ? "" : $", in {ListLargest(tables, (name, _) => name)}")
        );
        WriteCount(result.Earlier, "came back with an earlier merge");
        WriteCount(result.Skipped, "will be skipped (entered again, or by your choice)");
        WriteCount(result.Held, "will be held back until you decide:");
        WriteWaiting(result);
        _screen.Section(
            call.GetValue(RecoverOptions.Auto)
                ? "With --auto, Primacy adds both changes:"
                : "Primacy suggests adding both changes, which 'decide' or --auto can accept:",
            [.. result.Proposals.Select(one => Shorten($"{one.Subject}, where {one.Evidence}"))]
        );
    }

    public void WriteOverwrites(MergeResult result) =>
        _screen.Section(
            "By your decisions, lost values overwrite newer ones:",
            [.. result.Overwritten.Select(one => $"{one.Name} in {HumanReadable.Count(one.Rows, "row")}")]
        );

    /// <summary>Joins the reasons that differ only by the transaction which they name.</summary>
    public static IEnumerable<HeldTransactions> GroupByCause(IEnumerable<HeldTransactions> held) =>
        held.GroupBy(one => OtherTransaction().Replace(one.Reason, "a transaction that"))
            .Select(cause =>
                cause.ToArray() is [var only] ? only : new(cause.Key, [.. cause.SelectMany(one => one.Transactions)])
            );

    void WriteWaiting(MergeResult result)
    {
        var causes = GroupByCause(result.HeldBack).OrderByDescending(one => one.Transactions.Count).ToArray();
        foreach (var cause in causes.Take(CausesShown))
            WriteCount(
                cause.Transactions.Count,
                cause.ArePairs ? DescribePairs(cause, result.Questions) : Shorten(cause.Reason),
                CauseWidth
            );
        WriteCount(
            causes.Skip(CausesShown).Sum(one => one.Transactions.Count),
            "for other reasons, which --show prints",
            CauseWidth
        );
    }

    /// <summary>Counts each transaction once, in the first table that asks about it.</summary>
    static string DescribePairs(HeldTransactions cause, IEnumerable<MergeQuestion> questions)
    {
        var asked =
            from question in questions
            where question.Table is not null
            from id in question.Items.SelectMany(item => item.Transactions)
            select (Id: id, Table: question.Table!);
        var found = asked.IntersectBy(cause.Transactions, one => one.Id).ToArray();
        if (found is [])
            return cause.Reason;
        var counts = found.CountBy(one => one.Table).Select(one => (one.Key, (long)one.Value));
        // Pairs that only an earlier run has found are not listed by table.
        var earlier = cause.Transactions.Count - found.Length;
        return $"{cause.Reason}: {ListLargest(counts, (name, count) => $"{name} {count}")}"
            + (earlier > 0 ? $"; an earlier run found {earlier} more" : "");
    }

    void WriteCount(long count, string text, int width = CountWidth)
    {
        if (count > 0)
            _screen.Paragraph(text, $"{count}  ".PadLeft(width));
    }

    static string ListLargest(IEnumerable<(string Name, long Count)> tables, Func<string, long, string> describe)
    {
        string[] all =
        [
            .. tables.OrderByDescending(one => one.Count).Select(one => describe(Shorten(one.Name), one.Count)),
        ];
        return string.Join(", ", all.Take(TablesShown))
            + (all.Length > TablesShown ? $" and {HumanReadable.Count(all.Length - TablesShown, "more table")}" : "");
    }

    public static string Shorten(string names) => DefaultSchema().Replace(names, "");

    [GeneratedRegex(@"(?<=^| )public\.")]
    private static partial Regex DefaultSchema();

    [GeneratedRegex(@"transaction \d+, which")]
    private static partial Regex OtherTransaction();
}
