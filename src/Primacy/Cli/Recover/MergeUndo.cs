using Primacy.Analysis;
using Primacy.Merge;
using Primacy.Merge.Decisions;

namespace Primacy.Cli.Recover;

/// <summary>Takes a merge back in all of its databases, after a dry run and a confirmation.</summary>
internal sealed class MergeUndo(
    CommandCall call,
    RecoveryDialog dialog,
    PrimaryLogin primary,
    MergeRunner runner,
    DecisionKeeper keeper
)
{
    readonly RecoveryOutput _output = new(call);

    /// <summary>Returns null if there is no merge to undo.</summary>
    public async Task<CopyReport?> RunAsync()
    {
        var all = await dialog.WaitAsync(
            "Searching for the last merge",
            () => runner.ListMergesAsync(call.GetValue(RecoverOptions.Database))
        );
        var kept = RecoverOptions.ReadKeptMerges(call);
        if (all.ElementAtOrDefault(kept) is not { } merges)
            return null;
        var given = RecoverOptions.ReadMergeOptions(call);
        var options = merges.ToDictionary(one => one.Database, one => given with { KeptMerges = one.Later });
        List<MergeResult> results = [];
        foreach (var (database, _, at, _) in merges)
        {
            _output.WriteSentence($"Database {database}: undoing the merge of {HumanReadable.Utc(at)}.");
            results.Add(
                await dialog.RunAsync(
                    $"Dry run in {database}",
                    () => runner.UndoAsync(database, options[database] with { IsDryRun = true }, _ => false)
                )
            );
            _output.WriteResult(results[^1]);
            _output.WriteExpectedWait(results[^1]);
        }
        var report = new CopyReport { Databases = results };
        var (ready, held) = (results.Sum(one => one.Applied), results.Sum(one => one.Held));
        if (held > 0 && kept + 1 < all.Count)
            _output.WriteSentence($"To leave these, and undo the merge before this one, use --keep-last {kept + 1}.");
        if (call.GetValue(RecoverOptions.DryRun) || ready == 0)
            return report;
        if (
            !await dialog.ConfirmAsync(
                $"Undo {ready} of {HumanReadable.Count(ready + held, "transaction")} on {primary.Name}?"
            )
        )
            return report with { Declined = true };
        foreach (var (index, shown) in results.Index().Where(one => one.Item.Applied > 0).ToArray())
        {
            await keeper.KeepBeforeUndoAsync(shown);
            results[index] = await dialog.RunAsync(
                $"Undoing in {shown.Database}",
                () => UndoAsync(shown, options[shown.Database])
            );
            if (results[index] is { Committed: true } real && real.Held != shown.Held)
                _output.WriteChangedResult(real);
        }
        return report;
    }

    /// <summary>Commits only the undo that was shown. Someone else may have merged or undone since then.</summary>
    async Task<MergeResult> UndoAsync(MergeResult shown, MergeOptions options)
    {
        var result = await runner.UndoAsync(shown.Database, options, IsSameMerge);
        if (result is { Committed: false, Error: null })
            return new(shown.Database) { Error = "the last merge has changed since the dry run; nothing was undone" };
        return result;

        bool IsSameMerge(MergeResult real) =>
            (real.Total, real.FirstCommit, real.LastCommit) == (shown.Total, shown.FirstCommit, shown.LastCommit);
    }
}
