using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Export.Decoding;
using Primacy.Export.RowComparison;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Saving.Copies;

namespace Primacy.Cli.Recover;

/// <summary>Merges a saved copy, after a dry run in each database and one confirmation.</summary>
internal sealed class CopyMerge(
    CommandCall call,
    RecoveryDialog dialog,
    PrimaryLogin primary,
    MergeRunner runner,
    DecisionKeeper answers
)
{
    readonly RecoveryOutput _output = new(call);
    readonly TransactionOutput _transactions = new(call);
    readonly SummaryOutput _summary = new(call);

    /// <summary>The choice for the copy that is being merged; null if none was stated.</summary>
    MergeSkips? _skips;

    /// <summary>False once a database has failed, because the list would lack its transactions.</summary>
    bool _mayAskAgain = true;

    /// <summary>Merges the copies of one branch in turn. The last one has all of its transactions.</summary>
    public async IAsyncEnumerable<CopyReport> RunAsync(ExportedCopy[] copies, TransactionChoice? choice)
    {
        if (choice?.FindUnknown(TransactionChoice.ReadIds(SelectDatabases(copies[^1]))) is [_, ..] unknown)
            throw new RecoveryException(
                $"--skip: the copy has no transaction {string.Join(", ", unknown)}; --dry-run lists them"
            );
        answers.Select(copies[^1].ReadDatabases(), cancelsSkips: choice is { Replaces: true });
        // The report lists each transaction once.
        foreach (var (index, copy) in (RecoverOptions.IsHtml(call) ? [copies[^1]] : copies).Index())
        {
            if (index > 0)
                _output.WriteSentence(
                    "A longer copy follows, which may add later transactions. A dry run counts the others again."
                );
            CopyReport report;
            try
            {
                report = await RunAsync(copy, choice);
            }
            finally
            {
                await runner.CloseAsync();
            }
            yield return report;
            if (report.Declined)
                break;
        }
    }

    async Task<CopyReport> RunAsync(ExportedCopy copy, TransactionChoice? choice)
    {
        var databases = SelectDatabases(copy);
        if (copy.Staleness is { } reason)
            dialog.Warn($"{copy.Directory} is stale: {reason}");
        _skips = choice?.Select(TransactionChoice.ReadIds(databases));
        var merges = await PrepareAllAsync(databases);
        var report = new CopyReport
        {
            IsOpenEnded = copy is { Wal: not null, IsProvenComplete: false } && RecoverOptions.HasFrom(call),
            Side = copy.Side,
            Gaps = copy.IsProvenComplete ? [] : ExportedCopy.ReadGaps(copy.Directory),
            HasLackedRoom = RecordedBranch.HasLackedRoom(copy.Directory),
            HasOnlyUnknownEnd = copy.Saved.Gaps is [{ Kind: GapKind.UnknownEnd }],
            // A file that was copied alone has only its own list.
            NotApplied = copy.ListUnapplied(call.GetValue(RecoverOptions.Database)) is [_, ..] listed
                ? listed
                : [.. merges.SelectMany(one => one.Result.NotApplied)],
        };
        WriteResults(report, merges);
        var isDryRun = RecoverOptions.IsDryRun(call);
        // Without anything to confirm, only an answer can help.
        if (
            dialog.MayAsk
            && merges.Exists(one => one.HasChoices)
            && (isDryRun ? await dialog.ConfirmAsync("Answer the open questions now?") : ChangesNothing(merges))
        )
            await DecideAsync(report, merges);
        var isDeclined = !isDryRun && !(await ConfirmAsync(report, merges) && await ApplyAsync(merges));
        if (isDryRun || isDeclined)
            merges.ForEach(one => one.WriteUnkeptAnswers());
        else if (
            merges.Exists(one => one.HasAnswers) && await dialog.ConfirmAsync("Keep your decisions for the next run?")
        )
        {
            foreach (var merge in merges)
                await merge.KeepAnswersAsync();
        }
        return report.WithResults(merges.ConvertAll(one => one.Result), _skips?.Transactions ?? []) with
        {
            Declined = isDeclined,
        };
    }

    /// <summary>Returns false if the operator has declined a result that has changed since the dry run.</summary>
    async Task<bool> ApplyAsync(List<DatabaseMerge> merges)
    {
        // If the merge of one database is interrupted, the next run must know the decisions in the others.
        foreach (var merge in merges)
            await merge.KeepBeforeMergeAsync();
        foreach (var merge in merges)
        {
            if (!IsWorthApplying(merge.Result))
                continue;
            await merge.ApplyAsync(primary.Name);
            if (merge.Result.Committed)
                await merge.KeepAnswersAsync();
            else if (merge.Result.Error is null)
                return false;
        }
        return true;
    }

    /// <summary>A merge without new transactions records that its copy is covered, which can close the loss.</summary>
    static bool IsWorthApplying(MergeResult dryRun) =>
        dryRun.Error is null && (dryRun.Applied > 0 || dryRun.Held == 0 || dryRun.ChangesChoice);

    /// <summary>After a restore, the choice of the transactions that stay out precedes all other questions.</summary>
    async Task<List<DatabaseMerge>> PrepareAllAsync(ExportedDatabase[] databases)
    {
        List<DatabaseMerge> merges =
        [
            .. databases.Select(exported => new DatabaseMerge(call, dialog, runner, answers, exported, _skips)),
        ];
        foreach (var merge in merges)
            await merge.DryRunAsync();
        var results = merges.ConvertAll(one => one.Result);
        if (!results.Exists(AwaitsChoice))
            return merges;
        if (
            results.Exists(one => one.Error is not null) && results.Exists(one => AwaitsChoice(one) && !one.NeedsChoice)
        )
        {
            _mayAskAgain = false;
            return await PrepareAllAsync(databases);
        }
        _transactions.WriteRestore(primary.Name, results);
        // The list lacks the transactions of a database that has failed, and the mistake may be among them.
        if (!dialog.MayAsk || results.Exists(one => one.Error is not null))
            return merges;
        if (call.GetValue(RecoverOptions.Show))
            results.ForEach(_output.WriteRows);
        var missing = TransactionOutput.ListMissing(results);
        var skipped = Array.FindAll(missing, one => one.State is LostTransaction.Skipped);
        // A choice whose merge was undone may have been the reason for the undo.
        var isAfresh = results.TrueForAll(one => one.Earlier == 0);
        var earlier = string.Join(',', skipped.Select(one => one.Id));
        if (skipped is not [] && isAfresh)
            _output.WriteSentence($"Your decision replaces your earlier one, which was {earlier}.");
        var proposal =
            skipped is [] ? $"{new RestoreSuspects(missing).Mistake?.Id}"
            : isAfresh ? ""
            : earlier;
        HashSet<long> ids = [.. missing.Select(one => one.Id)];
        var choice = await dialog.AskSkippedAsync(proposal, ids);
        _skips = (isAfresh ? choice with { Replaces = true } : choice).Select(ids);
        return await PrepareAllAsync(databases);
    }

    /// <summary>In a terminal, a restore's choice is asked for again as long as none of its work is back.</summary>
    bool AwaitsChoice(MergeResult result) =>
        result.NeedsChoice
        || (
            dialog.MayAsk && _skips is null && _mayAskAgain && result is { Restore: not null, Earlier: 0, Applied: > 0 }
        );

    ExportedDatabase[] SelectDatabases(ExportedCopy copy)
    {
        var (all, only) = (copy.ReadDatabases(), call.GetValue(RecoverOptions.Database));
        var selected = all.Where(exported => only is null || exported.Database == only).ToArray();
        return selected is []
            ? throw new RecoveryException(
                $"the copy has no database '{only}', only {string.Join(", ", all.Select(exported => exported.Database))}"
            )
            : selected;
    }

    void WriteResults(CopyReport report, List<DatabaseMerge> merges)
    {
        var results = merges.ConvertAll(one => one.Result);
        var showsAll = call.GetValue(RecoverOptions.Show);
        var isBrief =
            call.GetValue(RecoverOptions.Auto)
            || RecoverOptions.IsHtml(call)
            || (dialog.MayAsk && !RecoverOptions.IsDryRun(call));
        foreach (var result in results.Where(one => one.Error is null && (showsAll || !one.NeedsChoice)))
        {
            _output.WriteHeading(result);
            _summary.Write(result);
            if (answers.File is null)
                _output.WriteKeptAnswers(answers.Current.List(result.Database, result.Fork));
            if (showsAll || !isBrief)
                WriteDetails(result);
            else
                _output.WriteWarnings(result);
            _summary.WriteOverwrites(result);
        }
        _output.WriteMissing(report.WithResults(results, _skips?.Transactions ?? []));
        if (results.Exists(one => one.Tables is not []))
            _output.WriteBlindSpot(results);
        results.ForEach(_output.WriteExpectedWait);
    }

    void WriteDetails(MergeResult result)
    {
        var showsAll = call.GetValue(RecoverOptions.Show);
        if ((showsAll || call.GetValue(RecoverOptions.DryRun)) && !RecoverOptions.IsCsv(call) && !result.NeedsChoice)
            _transactions.WriteList(result);
        _output.WriteResult(result);
        if (!dialog.MayAsk && !RecoverOptions.IsDraft(call))
            new QuestionOutput(call).WriteOpenQuestions(result);
        if (!showsAll)
            return;
        _output.WriteRows(result);
        _transactions.WriteAppliedRows(result);
    }

    async Task DecideAsync(CopyReport report, List<DatabaseMerge> merges)
    {
        foreach (var merge in merges.Where(one => one.HasChoices))
        {
            if (merges.Count > 1)
                _output.WriteHeading(merge.Result);
            await merge.DecideAsync();
        }
        WriteResults(report, merges);
    }

    static bool ChangesNothing(List<DatabaseMerge> merges) =>
        merges.TrueForAll(one => one.Result is { Applied: 0, Tables: [], ChangesChoice: false });

    async Task<bool> ConfirmAsync(CopyReport report, List<DatabaseMerge> merges)
    {
        while (!ChangesNothing(merges))
        {
            var results = merges.ConvertAll(one => one.Result);
            var (ready, skipped) = (results.Sum(one => one.Applied), results.Sum(one => one.Skipped));
            var all = HumanReadable.Count(ready + skipped + results.Sum(one => one.Held), "transaction");
            var answer = await dialog.ChooseAsync(
                $"Apply {ready} of {all} to {primary.Name}{(skipped > 0 ? $", and skip {skipped}" : "")}?",
                merges.Exists(one => one.HasChoices) ? ["show", "decide"] : ["show"]
            );
            switch (answer)
            {
                case "decide":
                    await DecideAsync(report, merges);
                    break;
                case "show":
                    results.ForEach(_output.WriteResult);
                    results.ForEach(_output.WriteRows);
                    _output.WriteSentence(
                        $"These are at most {DatabaseMerge.RowsShown} rows of each table. --show prints all."
                    );
                    break;
                default:
                    return answer is "y";
            }
        }
        return true;
    }
}
