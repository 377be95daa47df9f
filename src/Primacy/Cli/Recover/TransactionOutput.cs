using System.Globalization;
using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Merge;

namespace Primacy.Cli.Recover;

/// <summary>Prints lists of lost transactions.</summary>
internal sealed class TransactionOutput(CommandCall call)
{
    const int TransactionsShown = 50;
    const int ValueLengthMax = 60;

    readonly ConsoleOutput _screen = RecoverOptions.ScreenOf(call);

    /// <summary>Returns the transactions that no merge has applied, the oldest first.</summary>
    public static LostTransaction[] ListMissing(IEnumerable<MergeResult> results) =>
        [
            .. results
                .SelectMany(result => result.Transactions)
                .Where(one => one.State is not LostTransaction.Earlier)
                .OrderBy(one => one.Committed),
        ];

    /// <summary>Lists the transactions that are missing, and on request also those that are back.</summary>
    public void WriteList(MergeResult result)
    {
        var showsAll = call.GetValue(RecoverOptions.Show) || call.GetValue(RecoverOptions.Loss) is not null;
        Write(
            showsAll ? [.. result.Transactions] : ListMissing([result]),
            one => DescribeChanges(one, database: null),
            hasResults: true
        );
    }

    /// <summary>Prints the rows that earlier merges have applied.</summary>
    public void WriteAppliedRows(MergeResult result)
    {
        HashSet<long> applied = [.. result.Transactions.Where(one => one.Fate is Fates.Applied).Select(one => one.Id)];
        foreach (
            var table in result.MaskedRows.Where(row => applied.Contains(row.Transaction)).GroupBy(row => row.Table)
        )
            _screen.Commands($"Back in {table.Key} of {result.Database}:", [.. table.Select(Describe)]);

        static string Describe(MaskedRow row)
        {
            var values = (row.After ?? row.Before ?? []).Select(one => $"{one.Key}={Shorten(one.Value ?? "NULL")}");
            var keys = row.Keys is [] ? "" : $" ({DescribeKeys(row.Keys)})";
            return ConsoleOutput.Sanitize($"{row.Transaction} {row.Change}{keys}: {string.Join(", ", values)}");
        }

        static string Shorten(string value) => value.Length > ValueLengthMax ? $"{value[..ValueLengthMax]}..." : value;
    }

    public static string DescribeKeys(IEnumerable<NewKey> keys) =>
        string.Join(", ", keys.Select(key => $"{key.Column} {key.Old} -> {key.New}"));

    /// <summary>The mistake that led to a restore may be in any database, so they share one list.</summary>
    public void WriteRestore(string primary, IReadOnlyList<MergeResult> results)
    {
        var missing = ListMissing(results);
        var stopped = results.Select(one => one.Restore).OfType<string>().First();
        var suspects = new RestoreSuspects(missing);
        var hint = suspects switch
        {
            _ when missing is [_] => "",
            { Mistake: not null } => ", of which the first is probably the reason",
            { Suspects: [] } => ", of which none stands out as the reason",
            _ => ". DDL and the largest changes are listed first",
        };
        _screen.Line();
        _screen.Paragraph(
            $"{primary} was restored to an earlier point ({stopped}). "
                + $"That left out {HumanReadable.Count(missing.Length, "transaction")}{hint}:"
        );
        var databases = results
            .SelectMany(result => result.Transactions.Select(one => (one.Id, result.Database)))
            .ToLookup(one => one.Id, one => one.Database);
        Write(
            [.. suspects.Suspects.Union(missing)],
            one => DescribeChanges(one, results.Count > 1 ? databases[one.Id].First() : null),
            false
        );
    }

    public void WriteTargets(RestoreTargetList found)
    {
        if (found.Period is not { } period)
            return;
        _screen.Line();
        if (found.Targets is [])
        {
            _screen.Paragraph($"No transaction of the primary's history from {period} stands out as destructive.");
            return;
        }
        var shown = call.GetValue(RecoverOptions.Show) ? found.Targets : [.. found.Targets.Take(TransactionsShown)];
        _screen.Paragraph($"The most destructive transactions of the primary's history from {period}, newest first:");
        _screen.Line();
        _screen.Table(
            ["ID", "COMMITTED", "CHANGES"],
            shown
                .OrderByDescending(one => one.Committed, StringComparer.Ordinal)
                .Select(one =>
                    (string[])[$"{one.Id}", one.Committed, ConsoleOutput.Sanitize(string.Join(", ", one.Changes))]
                )
        );
        if (found.Targets.Count > shown.Count)
            _screen.Line($"and {found.Targets.Count - shown.Count} more, which --show prints");
        _screen.Commands(
            "Restore a backup that ended before the mistake. To stop just before it, set:",
            [
                "recovery_target_xid = 'ID'",
                "recovery_target_inclusive = off",
                $"recovery_target_timeline = '{shown[0].Timeline}'",
            ]
        );
        _screen.Line();
    }

    void Write(LostTransaction[] all, Func<LostTransaction, string> describe, bool hasResults)
    {
        if (all is [])
            return;
        var shown = call.GetValue(RecoverOptions.Show) ? all : [.. all.Take(TransactionsShown)];
        string[] titles = ["ID", "TIME (UTC)", "ROWS (+ inserted, ~ updated, - deleted)", "RESULT"];
        var columns = hasResults ? titles.Length : titles.Length - 1;
        _screen.Line();
        _screen.Table(titles[..columns], shown.Select(one => CellsOf(one)[..columns]));
        if (all.Length > shown.Length)
            _screen.Line($"and {all.Length - shown.Length} more, which --show or --output csv prints");

        string[] CellsOf(LostTransaction one) =>
            [$"{one.Id}", FormatTime(one), ConsoleOutput.Sanitize(describe(one)), DescribeResult(one)];
    }

    public static string FormatTime(LostTransaction transaction) =>
        transaction.Committed?.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture) ?? "";

    static string DescribeResult(LostTransaction transaction) =>
        ConsoleOutput.Sanitize(
            transaction switch
            {
                { Fate: Fates.Waiting } => $"held back: {transaction.Reason}",
                { Fate: Fates.Repeated } => "skipped: entered again",
                { Fate: Fates.Skipped, DecidedBy: { } user } => $"skipped: decided by {user}",
                { Fate: Fates.Skipped } => "skipped",
                _ => transaction.Fate,
            }
        );

    static string DescribeChanges(LostTransaction transaction, string? database)
    {
        var tables = transaction.Tables.Select(one =>
            $"{one.Table}{Count('+', one.Inserted)}{Count('~', one.Updated)}{Count('-', one.Deleted)}"
        );
        if (transaction.LacksRows)
            tables = tables.Append("rows that were not exported");
        var all = string.Join(", ", transaction.ChangesDefinitions ? tables.Prepend("DDL or TRUNCATE") : tables);
        return (database is null ? "" : $"{database}: ") + (all is "" ? "no rows of its own" : all);

        static string Count(char sign, long rows) => rows > 0 ? $" {sign}{rows}" : "";
    }
}
