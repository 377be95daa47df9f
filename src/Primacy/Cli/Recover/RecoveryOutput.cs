using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Merge;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Prints the results of a recovery for people, and nothing if the output is JSON.</summary>
internal sealed class RecoveryOutput(CommandCall call)
{
    const int LinesShown = 5;
    const int DateLength = 11;
    const int TransactionsShown = 3;

    readonly ConsoleOutput _screen = RecoverOptions.ScreenOf(call);

    /// <summary>For the service's texts, which have commands and no rows.</summary>
    readonly ConsoleOutput _advice = RecoverOptions.ScreenOf(call, showsValues: false);

    bool ShowsAll => call.GetValue(RecoverOptions.Show);

    public void WriteSentence(string text)
    {
        _advice.Line();
        _advice.Paragraph(text);
    }

    public void WriteHeading(MergeResult result)
    {
        var period = result is { FirstCommit: { } first, LastCommit: { } last }
            ? $", {HumanReadable.Utc(first)} to {HumanReadable.Utc(last)[(first.Date == last.Date ? DateLength : 0)..]}"
            : "";
        WriteSentence($"Database {result.Database}: {Transactions(result.Total)}{period}.");
    }

    public void WriteKeptAnswers(IReadOnlyList<string> lines) =>
        WriteList("Your earlier decisions (--forget TABLE.COLUMN removes one):", lines);

    public void WriteChangedResult(MergeResult result)
    {
        WriteSentence($"Clients have changed {result.Database} since the dry run. The result is now:");
        WriteResult(result);
    }

    public void WriteResult(MergeResult result)
    {
        WriteList(
            "Rows that both sides changed:",
            [
                .. result.Overlaps.Select(row =>
                    $"{row.Table} {row.Key}: lost: {row.Lost}; on the primary: {row.Kept}; result: {row.Result}"
                ),
            ]
        );
        if (result.Tables.Count > 0)
        {
            _screen.Line();
            _screen.Table(
                ["TABLE", "INSERT", "UPDATE", "DELETE", "NEW KEYS"],
                result.Tables.Select(one =>
                    (string[])[one.Table, $"{one.Inserted}", $"{one.Updated}", $"{one.Deleted}", $"{one.NewKeys}"]
                )
            );
        }
        var held = ShowsAll ? result.HeldBack : SummaryOutput.GroupByCause(result.HeldBack);
        _screen.Section("Held back:", [.. held.Select(one => Describe(one.Transactions, one.Reason))]);
        WriteWarnings(result);
    }

    /// <summary>Prints what a person has to know before the confirmation, however short the screen is.</summary>
    public void WriteWarnings(MergeResult result)
    {
        if (result.Tables.Any(one => one.NewKeys > 0))
            WriteSentence(
                "Some lost rows get a new ID, the highest in their table. If your application takes the highest "
                    + "ID for the latest state, it will prefer these old rows to newer ones."
            );
        if (result.Omitted is { } omitted)
            WriteSentence($"Omitted by a decision: {omitted}");
        _screen.Section("Check afterwards:", [.. result.Caveats.Select(one => Describe(one.Transactions, one.Text))]);
    }

    /// <summary>States what the rule of the merge cannot see.</summary>
    public void WriteBlindSpot(IReadOnlyList<MergeResult> results)
    {
        string[] tables = [.. results.SelectMany(one => one.PartlyCompared)];
        var partly = ShowsAll || tables.Length <= 2 ? string.Join(", ", tables) : $"{tables.Length} tables";
        WriteSentence(
            "Primacy cannot see what a transaction has only read, work that was repeated with other content, or "
                + "newer rows that were deleted again."
                + (tables is [] ? "" : $" It has searched only a part of {partly} for similar work.")
        );
    }

    public void WriteExpectedWait(MergeResult result)
    {
        if (result is { ExpectedWaitSeconds: > 1, Tables.Count: > 0 })
            _screen.Paragraph(
                $"Writes to these tables in {result.Database} will wait about "
                    + $"{HumanReadable.Count((long)Math.Ceiling(result.ExpectedWaitSeconds), "second")}. "
                    + "If it takes much longer, Primacy rolls back and changes nothing."
            );
    }

    public void WriteRows(MergeResult result)
    {
        foreach (var table in result.Rows.GroupBy(row => row.Table))
            _screen.Commands(
                $"{table.Key} in {result.Database}:",
                [.. table.Select(row => $"{row.Transaction} {row.Change}{Mark(row)}: {row.Values}")]
            );

        static string Mark(ChangedRow row) =>
            row.Skipped ? " (skipped)"
            : row.Held ? " (held back)"
            : "";
    }

    public void WriteMissing(CopyReport copy)
    {
        var warning = copy.Databases.Any(one => one.Skipped > 0 || one.NeedsChoice)
            ? ", except those of skipped transactions"
            : "";
        _screen.Section(
            RecoverOptions.ReadMergeOptions(call).AreDefinitionsApplied
                ? $"Primacy assumes that you have repeated these changes{warning}:"
                : $"These changes cannot be applied. Repeat those that you need{warning}:",
            copy.NotApplied
        );
        _advice.Section("The copy may be incomplete:", copy.Gaps);
    }

    public void WriteOutcome(RecoveryReport report)
    {
        if (report.Copies is [])
        {
            _screen.Line(
                report.Undo ? $"{report.Primary} has no merge that can be undone."
                : report.RestoreTargets is not null ? "No rows to merge were found."
                : report.OpenLosses is [_, ..] ? "There is nothing more to merge."
                : $"{call.GetValue(RecoverOptions.Cluster)} has no open loss."
            );
            WriteOpenLosses(report.OpenLosses ?? []);
            return;
        }
        foreach (var result in report.Databases.Where(one => one.Committed))
            WriteKeys(result);
        WriteSentence(string.Join(' ', Summarize(report).Concat(DescribeEndOfWal(report))));
        WriteOpenLosses(report.OpenLosses ?? []);
        if (!report.Undo)
            WriteNextSteps(report);
        else if (report.OpenLosses?.Any(loss => !loss.Merged) is true)
            _screen.Line($"To merge again: {FurtherCommands.Merge(call)}");
    }

    void WriteOpenLosses(IReadOnlyList<LossReport> losses)
    {
        _screen.Section("Open losses:", [.. losses.Where(loss => !loss.Merged).Select(loss => loss.State.Headline)]);
        foreach (var state in losses.Where(HasBetterCopy).Select(loss => loss.State))
        {
            _advice.Section("Another copy may bring more back:", [$"{state.Detail}", $"{state.Next}."]);
            _screen.Line($"    {state.Command}");
        }
        foreach (var loss in losses.Where(loss => loss.Merged))
        {
            var state = loss.State;
            _advice.Section("A warning remains:", [state.Headline, $"{state.Next}."]);
            if (state.Command is { } command)
                _screen.Line($"    {command}");
            if (loss.Step is not (LossReport.Rescue or LossReport.Wait))
                continue;
            _screen.Line("  If that disk is lost, or all of its rows are merged, close the warning.");
            _screen.Line($"    primacy dismiss {loss.Key} --comment TEXT");
        }
    }

    /// <summary>With --from, the export on a member's host is the copy that was just merged.</summary>
    bool HasBetterCopy(LossReport loss) =>
        loss is { Merged: false, Step: LossReport.Rescue }
        && (loss.ExportHost is null || !RecoverOptions.HasFrom(call));

    /// <summary>Keys are final only after the commit, since clients draw from the same sequences.</summary>
    void WriteKeys(MergeResult result)
    {
        if (result.Keys is not [var first, ..])
            return;
        WriteSentence(
            $"{HumanReadable.Count(result.Keys.Count, "row")} in {result.Database} got a new key, for example "
                + $"{first.Table}.{first.Column} {first.New} instead of {first.Old}. To correct references outside of "
                + "the database, read the table primacy_merge.keys."
        );
    }

    static IEnumerable<string> Summarize(RecoveryReport report)
    {
        var failed = report.Databases.Where(one => one.Error is not null).Select(one => one.Database).ToArray();
        if (report.Copies.All(copy => copy.IsSettled))
            yield return "There is nothing more to merge.";
        else if (report.DryRun)
            yield return $"Dry run: {Transactions(report.Applied)} would be "
                + $"{(report.Undo ? "undone" : "applied")} on {report.Primary}.";
        else if (report.Applied > 0)
            yield return $"{TransactionsAre(report.Applied)} {(report.Undo ? "undone" : "back")} on {report.Primary}.";
        else if (failed is [])
            yield return "No rows were changed.";
        if (report.Earlier > 0 && !report.Undo)
            yield return $"An earlier merge has applied {Transactions(report.Earlier)}.";
        if (report.Held > 0)
            yield return $"{TransactionsAre(report.Held)} {(report.Undo ? "not undone" : "held back")}.";
        if (report.Skipped > 0 && report.Databases.Any(one => one is { Committed: false, ChangesChoice: true }))
            yield return $"{Transactions(report.Skipped)} would be skipped.";
        else if (report.Skipped > 0)
            yield return $"{TransactionsAre(report.Skipped)} skipped.";
        foreach (var database in failed)
            yield return $"The run in the database {database} failed.";
        if (report is { Undo: false, DryRun: false, OpenLosses: { } open } && open.All(loss => loss.Merged))
            yield return "The alert is resolved.";
    }

    static IEnumerable<string> DescribeEndOfWal(RecoveryReport report)
    {
        if (report.Copies is [.., { HasLackedRoom: true }])
            yield return "Some transactions are still missing, because there was no room to decode them. Repeat this "
                + $"with more memory or more disk space. {ScratchDirectory.Location}";
        else if (
            report.Copies is [.., { IsOpenEnded: true }]
            && report.Databases.Max(one => one.LastCommit) is { } last
        )
            yield return $"The last commit that was read is from {HumanReadable.Utc(last)}. "
                + "If your application wrote later, add the missing WAL with a further --from.";
        if (report.HasUnusedWal)
            yield return "Some of the WAL was not used, and its transactions may be missing: see the warnings above.";
        if (report.HasOnlyDoubtsAboutCopy)
            yield return "Nothing is held back. The exit code is 3 only because later WAL may exist.";
    }

    void WriteNextSteps(RecoveryReport report)
    {
        if (report.Databases.Any(one => one.NeedsChoice))
            _screen.Paragraph(
                "To get the others back, name the unwanted transactions with --skip ID,... "
                    + "or repeat this in a terminal without --yes."
            );
        else if (RecoverOptions.IsHtml(call) && report.Held > 0)
            _screen.Paragraph("Decide these in the report, and pass the file that it saves with --decisions FILE.");
        else if (report.Databases.Any(one => one.Questions.Count > 0 && one.Held > 0))
            _screen.Paragraph(
                new RecoveryDialog(call).MayAsk
                    ? "To answer the open questions, run this again."
                    : "To answer the open questions, run this again (in a terminal, without --yes)."
            );
        else if (report.Held > 0)
            _screen.Paragraph(
                "To see the rows that are held back, add --dry-run --show, or --output csv. Remove the cause and "
                    + "repeat this, or skip their transactions with --skip ID,..."
            );
        if (!RecoverOptions.WritesFile(call) && (report.Held > 0 || report is { Committed: true, Applied: > 0 }))
            _screen.Line($"To review: {FurtherCommands.Report(call)}");
        if (report is { Committed: true, Applied: > 0 })
            _screen.Line($"To undo: {FurtherCommands.Undo(call)}");
        if (report.Copies.Count(copy => copy.Databases.Any(one => one is { Committed: true, Applied: > 0 })) > 1)
            _screen.Line("Each undo takes back the merge of one loss, the last one first.");
    }

    void WriteList(string title, IReadOnlyList<string> lines) =>
        _screen.Section(
            title,
            ShowsAll || lines.Count <= LinesShown
                ? lines
                : [.. lines.Take(LinesShown), $"and {lines.Count - LinesShown} more, which --show prints"]
        );

    string Describe(IReadOnlyList<long> transactions, string text)
    {
        var shown = ShowsAll ? transactions.Count : TransactionsShown;
        var more = transactions.Count > shown ? ", …" : "";
        return $"{Transactions(transactions.Count)} ({string.Join(", ", transactions.Take(shown))}{more}): {text}";
    }

    static string Transactions(long count) => HumanReadable.Count(count, "transaction");

    static string TransactionsAre(long count) => $"{Transactions(count)} {(count == 1 ? "is" : "are")}";
}
