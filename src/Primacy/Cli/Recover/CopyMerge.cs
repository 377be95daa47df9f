using Primacy.Analysis;
using Primacy.Losses.Copies;
using Primacy.Recovery;
using Primacy.RowComparison;
using Primacy.Rows.Merging;

namespace Primacy.Cli.Recover;

/// <summary>Merges a saved copy, after a dry run and questions for each database and one confirmation.</summary>
/// <remarks>No transaction is open while the operator is asked.</remarks>
internal sealed class CopyMerge(
    CommandCall call,
    RecoveryDialog dialog,
    PrimaryLogin primary,
    MergeRunner runner,
    KeptAnswers answers
)
{
    /// <summary>The rows of each table that the answer "show" prints.</summary>
    const int RowsShown = 20;

    readonly RecoveryOutput _output = new(call);
    readonly TransactionOutput _transactions = new(call);
    readonly MergeOptions _options = RecoverOptions.ReadMergeOptions(call);

    /// <summary>The lines that follow from other decisions. Each applies only to its own transaction.</summary>
    readonly List<string> _implied = [];

    /// <summary>The transactions that answers about conflicts leave out, by database.</summary>
    readonly Dictionary<string, long[]> _leftOut = [];

    /// <summary>The choice for the copy that is being merged; null if none was stated.</summary>
    MergeSkips? _skips;

    /// <summary>False once a database has failed, because the list would lack its transactions.</summary>
    bool _mayAskAgain = true;

    /// <summary>Merges the copies of one branch in turn. The last one has all of its transactions.</summary>
    public async IAsyncEnumerable<CopyReport> RunAsync(ExportedCopy[] copies, TransactionChoice? choice)
    {
        if (choice?.FindUnknown(TransactionChoice.ReadIds(SelectScripts(copies[^1]))) is [_, ..] unknown)
            throw new RecoveryException(
                $"--skip: the copy has no transaction {string.Join(", ", unknown)}; --dry-run lists them"
            );
        foreach (var (index, copy) in copies.Index())
        {
            if (index > 0)
                _output.WriteSentence(
                    "A longer copy follows, which may add later transactions. A dry run counts the others again."
                );
            var report = await RunAsync(copy, choice);
            yield return report;
            if (report.Declined)
                break;
        }
    }

    async Task<CopyReport> RunAsync(ExportedCopy copy, TransactionChoice? choice)
    {
        var scripts = SelectScripts(copy);
        if (copy.Staleness is { } reason)
            dialog.Warn($"{copy.Directory} is stale: {reason}");
        _skips = choice?.Select(TransactionChoice.ReadIds(scripts));
        _leftOut.Clear();
        var results = await PrepareAllAsync(scripts);
        var report = new CopyReport
        {
            Gaps = copy.IsProvenComplete ? [] : ExportedCopy.ReadGaps(copy.Directory),
            HasOnlyUnknownEnd = copy.Saved.Gaps is [{ Kind: GapKind.UnknownEnd }],
            // A script that was copied alone has only its own list.
            NotApplied = copy.ListUnapplied(call.GetValue(RecoverOptions.Database)) is [_, ..] listed
                ? listed
                : [.. results.SelectMany(one => one.NotApplied)],
            Databases = results,
        };
        _output.WriteMissing(report);
        if (results.Exists(one => one.Tables.Any(table => table.Inserted > 0)))
            _output.WriteBlindSpot(results);
        results.ForEach(_output.WriteExpectedWait);
        if (RecoverOptions.IsDryRun(call))
            return report;
        if (!await ConfirmAsync(results))
            return report with { Declined = true };
        foreach (var (index, script) in scripts.Index())
        {
            if (SkipsOf(script.Database) is not null && results[index] is { Error: null, ChangesChoice: true })
                await answers.KeepSkipsAsync(results[index]);
            if (IsWorthApplying(results[index]))
            {
                results[index] = WithPairsOf(results[index], await ApplyAsync(script, results[index]));
                if (results[index] is { Error: null, Committed: false })
                    return report with { Declined = true };
            }
        }
        return report;
    }

    /// <summary>A real run does not search for pairs, because writers would wait for that.</summary>
    static MergeResult WithPairsOf(MergeResult dryRun, MergeResult real) =>
        real with
        {
            Questions = [.. dryRun.Questions.Where(one => one.IsAboutPairs), .. real.Questions],
            PartlyCompared = dryRun.PartlyCompared,
        };

    /// <summary>A merge without new transactions records that its copy is covered, which can close the loss.</summary>
    static bool IsWorthApplying(MergeResult dryRun) =>
        dryRun.Error is null && (dryRun.Applied > 0 || dryRun.Held == 0 || dryRun.ChangesChoice);

    /// <summary>After a restore, the choice of the transactions that stay out precedes all other questions.</summary>
    async Task<List<MergeResult>> PrepareAllAsync(SavedScript[] scripts)
    {
        List<MergeResult> results = [];
        foreach (var script in scripts)
            results.Add(await PrepareAsync(script));
        if (!results.Exists(AwaitsChoice))
            return results;
        if (
            results.Exists(one => one.Error is not null) && results.Exists(one => AwaitsChoice(one) && !one.NeedsChoice)
        )
        {
            _mayAskAgain = false;
            return await PrepareAllAsync(scripts);
        }
        _transactions.WriteRestore(primary.Name, results);
        // The list lacks the transactions of a database that has failed, and the mistake may be among them.
        if (!dialog.MayAsk || results.Exists(one => one.Error is not null))
            return results;
        var missing = TransactionOutput.ListMissing(results);
        var skipped = Array.FindAll(missing, one => one.State is LostTransaction.Skipped);
        // A choice whose merge was undone may have been the reason for the undo.
        var isAfresh = results.TrueForAll(one => one.Earlier == 0);
        var earlier = string.Join(',', skipped.Select(one => one.Id));
        if (skipped is not [] && isAfresh)
            _output.WriteSentence($"Your answer replaces your earlier one, which was {earlier}.");
        var proposal =
            skipped is [] ? $"{new RestoreSuspects(missing).Mistake?.Id}"
            : isAfresh ? ""
            : earlier;
        HashSet<long> ids = [.. missing.Select(one => one.Id)];
        var choice = await dialog.AskSkippedAsync(proposal, ids);
        _skips = (isAfresh ? choice with { Replaces = true } : choice).Select(ids);
        return await PrepareAllAsync(scripts);
    }

    /// <summary>In a terminal, a restore's choice is asked for again as long as none of its work is back.</summary>
    bool AwaitsChoice(MergeResult result) =>
        result.NeedsChoice
        || (
            dialog.MayAsk
            && SkipsOf(result.Database) is null
            && _mayAskAgain
            && result is { Restore: not null, Earlier: 0, Applied: > 0 }
        );

    SavedScript[] SelectScripts(ExportedCopy copy)
    {
        var (all, only) = (copy.ReadScripts(), call.GetValue(RecoverOptions.Database));
        var selected = all.Where(script => only is null || script.Database == only).ToArray();
        return selected is []
            ? throw new RecoveryException(
                $"the copy has no database '{only}', only {string.Join(", ", all.Select(script => script.Database))}"
            )
            : selected;
    }

    async Task<MergeResult> PrepareAsync(SavedScript script)
    {
        var result = await DryRunAsync(script, answers.Current);
        if (result.Error is not null || (AwaitsChoice(result) && !call.GetValue(RecoverOptions.Show)))
            return result;
        _output.WriteHeading(result);
        if (answers.File is null)
            _output.WriteKeptAnswers(answers.Current.List(script.Database));
        if (dialog.MayAsk)
            result = await AskAllAsync(script, result);
        if (Listing is MergeListing.Transactions && !result.NeedsChoice)
            _transactions.WriteList(result);
        _output.WriteResult(result);
        if (!dialog.MayAsk && !RecoverOptions.IsDraft(call))
            new QuestionOutput(call).WriteOpenQuestions(result);
        if (call.GetValue(RecoverOptions.Show))
            _output.WriteRows(result);
        return result;
    }

    /// <summary>Repeats the dry run after each answer, because one answer often settles other questions.</summary>
    async Task<MergeResult> AskAllAsync(SavedScript script, MergeResult result)
    {
        HashSet<string> asked = [];
        while (result.Questions.Where(one => !asked.Contains(one.Subject)).ToArray() is [var question, .. var later])
        {
            if (await dialog.AskAsync(question, later.Length) is not { } line)
            {
                asked.Add(question.Subject);
                continue;
            }
            // Like --skip, this is kept only after the confirmation. The conflict may have further transactions.
            if (new DecisionText(line).ListSkipped().ToArray() is [_, ..] skipped)
            {
                _leftOut[script.Database] = [.. _leftOut.GetValueOrDefault(script.Database, []), .. skipped];
                result = await DryRunAsync(script, answers.Current);
                continue;
            }
            var decided = await DryRunAsync(script, answers.Current.Add(script.Database, line));
            if (decided.Error is not null)
                continue;
            await answers.AddAsync(script.Database, line);
            result = decided;
            // Each answer settles its items, so the same subject can only return with others.
            if (question.Items is [])
                asked.Add(question.Subject);
        }
        return result;
    }

    MergeListing Listing =>
        RecoverOptions.IsCsv(call) ? MergeListing.Rows
        : call.GetValue(RecoverOptions.DryRun) || call.GetValue(RecoverOptions.Show) ? MergeListing.Transactions
        : MergeListing.None;

    async Task<MergeResult> DryRunAsync(SavedScript script, DecisionText decisions)
    {
        var result = await DryRunOnceAsync(script, decisions);
        if (result.ImpliedDecisions is [])
            return result;
        _implied.AddRange(result.ImpliedDecisions);
        _output.WriteSentence(
            $"{HumanReadable.Count(result.ImpliedDecisions.Count, "transaction")} will stay out by the decision "
                + "'repeated': the primary has equal rows with the same unique key."
        );
        return await DryRunOnceAsync(script, decisions);
    }

    Task<MergeResult> DryRunOnceAsync(SavedScript script, DecisionText decisions)
    {
        var onRequest = dialog.MayAsk ? RowsShown : 0;
        var rows = call.GetValue(RecoverOptions.Show) ? int.MaxValue : onRequest;
        return dialog.RunAsync(
            $"Dry run in {script.Database}",
            () => runner.DryRunAsync(script, OptionsFor(script, decisions), rows, Listing)
        );
    }

    async Task<bool> ConfirmAsync(List<MergeResult> results)
    {
        var (ready, skipped) = (results.Sum(one => one.Applied), results.Sum(one => one.Skipped));
        var all = HumanReadable.Count(ready + skipped + results.Sum(one => one.Held), "transaction");
        var changesNothing = ready == 0 && results.TrueForAll(one => one is { Tables: [], ChangesChoice: false });
        return changesNothing
            || await dialog.ConfirmAsync(
                $"Apply {ready} of {all} to {primary.Name}{(skipped > 0 ? $", and leave out {skipped}" : "")}?",
                show: () =>
                {
                    results.ForEach(_output.WriteRows);
                    _output.WriteSentence($"These are at most {RowsShown} rows of each table. --show prints all.");
                }
            );
    }

    /// <summary>Asks again if new rows of clients lead to a decision that the operator has not seen.</summary>
    async Task<MergeResult> ApplyAsync(SavedScript script, MergeResult shown)
    {
        var seen = shown.Inferences.Select(one => one.Line).ToHashSet();
        while (true)
        {
            var result = await dialog.RunAsync(
                $"Applying in {script.Database}",
                () =>
                    runner.ApplyAsync(
                        script,
                        OptionsFor(script, answers.Current),
                        real => call.GetValue(RecoverOptions.Yes) || IsSeen(real)
                    )
            );
            if (result.Error is not null)
                return result;
            var newOverlaps = result.Overlaps.Select(KeyOf).Except(shown.Overlaps.Select(KeyOf));
            if (result.Held != shown.Held || newOverlaps.Any() || !IsSeen(result))
                _output.WriteChangedResult(result);
            if (result.Committed || !await dialog.ConfirmAsync($"Apply this to {primary.Name}?"))
                return result;
            seen.UnionWith(result.Inferences.Select(one => one.Line));
            shown = result;
        }

        static (string, string) KeyOf(OverlappingRow row) => (row.Table, row.Key);

        bool IsSeen(MergeResult real) =>
            real.Applied <= shown.Applied && real.Inferences.All(one => seen.Contains(one.Line));
    }

    /// <summary>Any choice releases the work of a restore, so an answer must not count in another database.</summary>
    MergeSkips? SkipsOf(string database) =>
        _leftOut.TryGetValue(database, out var answered)
            ? new([.. _skips?.Transactions ?? [], .. answered], _skips is { Replaces: true })
            : _skips;

    MergeOptions OptionsFor(SavedScript script, DecisionText decisions) =>
        _options with
        {
            Skips = SkipsOf(script.Database),
            Decisions = string.Join('\n', [decisions.For(script.Database), .. _implied]),
            DecisionsName = answers.File ?? KeptAnswers.KeptName,
        };
}
