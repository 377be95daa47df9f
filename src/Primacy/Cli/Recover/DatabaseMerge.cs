using Primacy.Analysis;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Merge.Proposals;
using Primacy.Saving.Copies;

namespace Primacy.Cli.Recover;

/// <summary>The merge in one database: its dry runs, with the answers so far.</summary>
/// <param name="skips">The choice for the whole copy; null if none was stated.</param>
internal sealed class DatabaseMerge(
    CommandCall call,
    RecoveryDialog dialog,
    MergeRunner runner,
    DecisionKeeper keeper,
    ExportedDatabase exported,
    MergeSkips? skips
)
{
    /// <summary>The rows of each table that the answer "show" prints.</summary>
    public const int RowsShown = 20;

    /// <summary>A shorter dry run is repeated, rather than kept open during a question.</summary>
    static readonly TimeSpan LongRun = TimeSpan.FromSeconds(5);

    readonly DatabaseDecisions _decisions = new(keeper, exported.Database, skips);
    RowEvidence? _evidence;

    /// <summary>The result of the last dry run, or of the merge.</summary>
    public MergeResult Result { get; private set; } = new(exported.Database);

    public bool HasAnswers => _decisions.HasUnkept(Result);

    /// <summary>True if a person can still answer a question.</summary>
    public bool HasChoices => Result.Error is null && Result.Questions is not [];

    MergeOptions Options => _decisions.AddTo(RecoverOptions.ReadMergeOptions(call));

    /// <summary>Runs a second time only if --auto or the answer "repeated" has led to further decisions.</summary>
    public async Task DryRunAsync()
    {
        var result = await DryRunOnceAsync();
        if (result.ImpliedDecisions is not [])
            new RecoveryOutput(call).WriteSentence(
                $"{HumanReadable.Count(result.ImpliedDecisions.Count, "transaction")} will be skipped by the decision "
                    + "'repeated': the primary has equal rows with the same unique key."
            );
        var acceptsSums = call.GetValue(RecoverOptions.Auto);
        if (_decisions.Follow(result, acceptsSums))
            _decisions.Follow(result = await DryRunOnceAsync(), acceptsSums: false);
        _decisions.Require(result);
        Result = acceptsSums ? result with { Proposals = [.. _decisions.Accepted] } : result;
    }

    /// <summary>Asks the questions that do not depend on each other, repeats the dry run, and so on.</summary>
    public async Task DecideAsync()
    {
        var questions = new QuestionDialog(call);
        while (await questions.AskSchemaAsync(Result.Questions) is [_, ..] answers)
        {
            foreach (var answer in answers)
            {
                if (_decisions.Add(answer))
                    _evidence = null;
            }
            await DryRunAsync();
            if (!Result.HasInvalidDecision)
                continue;
            // They contradict each other, so each is asked in full.
            Array.ForEach(answers, _decisions.Remove);
            await DryRunAsync();
        }
        while (questions.ListNext(Result.Questions) is [_, ..] together)
        {
            var (hasAnswered, valid) = (false, _decisions.Answers.Count);
            foreach (var question in together)
            {
                if (await questions.AskAsync(question, Result.Questions) is not { } answer)
                    continue;
                if (_decisions.Add(answer))
                    _evidence = null;
                hasAnswered = true;
            }
            if (hasAnswered)
                await DryRunAsync();
            // The server has rejected an answer, probably a typed one, whose question then comes again.
            var offered = together.SelectMany(one => one.Choices).Select(choice => choice.Line);
            while (Result.HasInvalidDecision && _decisions.Answers.Count > valid)
            {
                var rejected = _decisions.Answers.Skip(valid).Except(offered).LastOrDefault(_decisions.Answers[^1]);
                questions.Reopen(rejected);
                _decisions.Remove(rejected);
                await DryRunAsync();
            }
        }
    }

    public async Task KeepAnswersAsync()
    {
        if (await _decisions.KeepAnswersAsync(Result) is [_, ..] lines)
            Array.ForEach([$"To keep these decisions, add them to {keeper.File}:", .. lines], call.Screen.WholeLine);
    }

    /// <summary>A dry run or a declined merge keeps no answer.</summary>
    public void WriteUnkeptAnswers()
    {
        if (_decisions.DialogueLines is not [_, ..] lines)
            return;
        var heading = DecisionLine.HeadingOf(exported.Database).Text;
        Array.ForEach(
            [
                "Your decisions are not kept. To use them, put these lines into a file for --decisions:",
                heading,
                .. lines,
            ],
            call.Screen.WholeLine
        );
    }

    public Task KeepBeforeMergeAsync() => _decisions.KeepBeforeMergeAsync(Result);

    /// <summary>Asks again if changes of clients have freed work that the operator has not seen.</summary>
    public async Task ApplyAsync(string primary)
    {
        do
        {
            var shown = Result;
            var real = await dialog.RunAsync(
                $"Applying in {exported.Database}",
                () => runner.ApplyAsync(exported, Options, MayCommit)
            );
            // A real run does not search for pairs, because writers would wait for that.
            Result = real with
            {
                Questions = [.. shown.Questions.Where(one => one.IsAboutPairs), .. real.Questions],
                PartlyCompared = shown.PartlyCompared,
                Proposals = shown.Proposals,
                NotToRepeat = shown.NotToRepeat,
            };
            if (real.Error is not null)
                return;
            var hasNewOverlaps = real.Overlaps.Select(KeyOf).Except(shown.Overlaps.Select(KeyOf)).Any();
            if (real.Held != shown.Held || hasNewOverlaps || real.Applied > shown.Applied)
                new RecoveryOutput(call).WriteChangedResult(Result);

            bool MayCommit(MergeResult result) => call.GetValue(RecoverOptions.Yes) || result.Applied <= shown.Applied;
        } while (!Result.Committed && await dialog.ConfirmAsync($"Apply this to {primary}?"));

        static (string, string) KeyOf(OverlappingRow row) => (row.Table, row.Key);
    }

    async Task<MergeResult> DryRunOnceAsync()
    {
        var onRequest = dialog.MayAsk ? RowsShown : 0;
        var rows = call.GetValue(RecoverOptions.Show) ? int.MaxValue : onRequest;
        var isConfirmed = call.GetValue(RecoverOptions.Yes) && !RecoverOptions.IsDryRun(call);
        // The search for pairs compares rows with each other, so on a busy server it needs a single snapshot. A
        // stated choice is nearly always that after a restore, when the application is stopped.
        var mayBecomeMerge = !RecoverOptions.IsDryRun(call) && (_evidence is not null || skips is not null);
        var result = await dialog.RunAsync(
            $"Dry run in {exported.Database}",
            () =>
                runner.DryRunAsync(
                    exported,
                    Options,
                    rows,
                    RecoverOptions.ReadListing(call),
                    _evidence,
                    hasChosen: skips is not null && (isConfirmed || dialog.MayAsk),
                    staysOpenFrom: !mayBecomeMerge ? null
                        : isConfirmed ? TimeSpan.Zero
                        : dialog.MayAsk ? LongRun
                        : null
                )
        );
        _evidence = result.Evidence ?? _evidence;
        return result;
    }
}
