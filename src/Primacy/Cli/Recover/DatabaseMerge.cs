using Primacy.Analysis;
using Primacy.Losses.Copies;
using Primacy.Proposals;
using Primacy.Recovery;
using Primacy.Rows.Merging;

namespace Primacy.Cli.Recover;

/// <summary>The merge in one database: its dry runs, with the proposals and the answers so far.</summary>
/// <param name="skips">The choice for the whole copy; null if none was stated.</param>
internal sealed class DatabaseMerge(
    CommandCall call,
    RecoveryDialog dialog,
    MergeRunner runner,
    KeptAnswers kept,
    SavedScript script,
    MergeSkips? skips
)
{
    /// <summary>The rows of each table that the answer "show" prints.</summary>
    public const int RowsShown = 20;

    /// <summary>The answers of the dialogue. One can have several lines.</summary>
    readonly List<string> _answers = [];

    /// <summary>The lines that follow from other decisions. Each applies only to its own transaction.</summary>
    readonly List<string> _implied = [];

    /// <summary>The transactions that answers about conflicts leave out.</summary>
    readonly List<long> _leftOut = [];

    readonly List<Proposal> _accepted = [];
    readonly List<Proposal> _declined = [];
    RowEvidence? _evidence;

    /// <summary>The result of the last dry run, or of the merge.</summary>
    public MergeResult Result { get; private set; } = new(script.Database);

    public bool HasAnswers => _answers is not [] || (_leftOut is not [] && Result.ChangesChoice);

    /// <summary>True if a person can still answer a question, or decline a proposal.</summary>
    public bool HasChoices => Result.Error is null && (Result.Questions is not [] || Declinable is not []);

    /// <summary>Any choice releases the work of a restore, so an answer must not count in another database.</summary>
    MergeSkips? Skips =>
        _leftOut is [] ? skips : new([.. skips?.Transactions ?? [], .. _leftOut], skips is { Replaces: true });

    /// <summary>A pair that waits is decided by its question.</summary>
    Proposal[] Declinable => [.. _accepted.Where(one => one.Rule is not Proposal.Wait)];

    string[] AnswerLines => [.. _answers.SelectMany(answer => answer.Split('\n'))];

    MergeOptions Options =>
        RecoverOptions.ReadMergeOptions(call) with
        {
            Skips = Skips,
            Decisions = kept.Current.For(script.Database),
            DecisionsName = kept.File ?? KeptAnswers.KeptName,
            AreDecisionsKept = kept.File is null,
            KeptLines = kept.Further.For(script.Database).Split('\n'),
            Answers = [.. AnswerLines, .. _implied],
            Proposals = [.. _accepted.SelectMany(one => one.Lines)],
        };

    /// <summary>Runs a second time if the first has led to proposals or to other decisions.</summary>
    public async Task DryRunAsync()
    {
        var result = await DryRunOnceAsync();
        Proposal[] fresh = [.. result.Proposals.Where(IsAccepted).Where(IsNew)];
        _accepted.AddRange(fresh.Select(one => one with { Accepted = true }));
        _implied.AddRange(result.ImpliedDecisions);
        if (result.ImpliedDecisions is not [])
            new RecoveryOutput(call).WriteSentence(
                $"{HumanReadable.Count(result.ImpliedDecisions.Count, "transaction")} will be skipped by the answer "
                    + "'repeated': the primary has equal rows with the same unique key."
            );
        if (fresh is not [] || result.ImpliedDecisions is not [])
            result = await DryRunOnceAsync();
        Result = dialog.AcceptsProposals ? result with { Proposals = [.. _accepted] } : result;

        // A pair that the reader of a report has left open must not be applied.
        bool IsAccepted(Proposal proposal) =>
            dialog.AcceptsProposals || (proposal.Rule is Proposal.Wait && kept.Current.HasReviews());

        bool IsNew(Proposal proposal) =>
            !_accepted.Concat(_declined).Any(known => known.Lines.SequenceEqual(proposal.Lines));
    }

    /// <summary>Asks the questions that do not depend on each other, repeats the dry run, and so on.</summary>
    public async Task DecideAsync()
    {
        var questions = new QuestionDialog(call);
        if (await questions.AskDeclinedAsync(Declinable) is [_, ..] declined)
        {
            _accepted.RemoveAll(one => declined.Contains(one));
            _declined.AddRange(declined);
            await DryRunAsync();
        }
        while (questions.ListNext(Result.Questions) is [_, ..] together)
        {
            var (hasAnswered, valid) = (false, _answers.Count);
            foreach (var question in together)
            {
                if (await questions.AskAsync(question, Result.Questions) is not { } answer)
                    continue;
                Add(answer);
                hasAnswered = true;
            }
            if (hasAnswered)
                await DryRunAsync();
            // The server has rejected an answer, probably a typed one, whose question then comes again.
            var offered = together.SelectMany(one => one.Choices).Select(choice => choice.Line);
            while (Result.HasInvalidDecision && _answers.Count > valid)
            {
                var rejected = _answers.Skip(valid).Except(offered).LastOrDefault(_answers[^1]);
                questions.Reopen(rejected);
                _answers.Remove(rejected);
                await DryRunAsync();
            }
        }
    }

    public async Task KeepAnswersAsync()
    {
        await kept.AddAsync(script.Database, AnswerLines);
        if (Result.Committed)
        {
            await kept.RemoveUsedAsync(Result);
            await KeepWaitsAsync();
        }
        _answers.Clear();
        if (_leftOut is not [])
            await KeepSkipsAsync();
    }

    /// <summary>Keeps the skips of the command line, of the dialogue, or of a file of decisions.</summary>
    public async Task KeepSkipsAsync()
    {
        if (Result.Error is not null)
            return;
        var replaces = Skips is { Replaces: true };
        if (!replaces && kept.File is not null && kept.Current.ListSkipLines(Result) is [_, ..] lines)
            await kept.KeepLinesAsync(script.Database, lines);
        // After a lost merge, only the kept answers have the skips that "--skip none" cancels.
        if (replaces || (Skips is not null && Result.ChangesChoice))
            await kept.KeepSkipsAsync(Result, replaces);
    }

    /// <summary>Only a merge that applies something saves the waiting pairs, and the choices from a report.</summary>
    public async Task KeepWaitsAsync()
    {
        var waits = _accepted.Where(one => one.Rule is Proposal.Wait).SelectMany(one => one.Lines);
        string[] lines = [.. waits, .. Result.ReviewLines];
        if (lines is not [] && Result is { Applied: 0, Error: null })
            await kept.KeepLinesAsync(script.Database, lines);
    }

    /// <summary>Asks again if new rows of clients lead to a decision that the operator has not seen.</summary>
    public async Task ApplyAsync(string primary)
    {
        var seen = Result.Inferences.Select(one => one.Line).ToHashSet();
        do
        {
            var shown = Result;
            var real = await dialog.RunAsync(
                $"Applying in {script.Database}",
                () =>
                    shown is { Restore: not null, Applied: > 0 }
                        ? runner.ApplyAfterRestoreAsync(script, Options, MayCommit)
                        : runner.ApplyAsync(script, Options, MayCommit)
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
            if (real.Held != shown.Held || hasNewOverlaps || !IsSeen(real, shown))
                new RecoveryOutput(call).WriteChangedResult(Result);
            seen.UnionWith(real.Inferences.Select(one => one.Line));

            bool MayCommit(MergeResult result) => call.GetValue(RecoverOptions.Yes) || IsSeen(result, shown);
        } while (!Result.Committed && await dialog.ConfirmAsync($"Apply this to {primary}?"));

        static (string, string) KeyOf(OverlappingRow row) => (row.Table, row.Key);

        bool IsSeen(MergeResult real, MergeResult shown) =>
            real.Applied <= shown.Applied && real.Inferences.All(one => seen.Contains(one.Line));
    }

    void Add(string answer)
    {
        if (new DecisionText(answer).ListSkipped().ToArray() is [_, ..] skipped)
            _leftOut.AddRange(skipped);
        else
            _answers.Add(answer);
        // These change which rows count as equal.
        if (answer.Split(' ')[0].ToLowerInvariant() is "reference" or "add" or "sequence" or "omit" or "into")
        {
            _evidence = null;
            _accepted.RemoveAll(one => one.Rule is Proposal.Unique);
        }
    }

    async Task<MergeResult> DryRunOnceAsync()
    {
        var onRequest = dialog.MayAsk ? RowsShown : 0;
        var rows = call.GetValue(RecoverOptions.Show) ? int.MaxValue : onRequest;
        var isConfirmed = call.GetValue(RecoverOptions.Yes) && !RecoverOptions.IsDryRun(call);
        // Declined pairs wait like all others.
        if (_evidence is not null && _declined.Exists(one => one.Rule is Proposal.Unique))
            _evidence = _evidence with { Unique = new HashSet<long>() };
        var result = await dialog.RunAsync(
            $"Dry run in {script.Database}",
            () =>
                runner.DryRunAsync(
                    script,
                    Options,
                    rows,
                    RecoverOptions.ReadListing(call),
                    _evidence,
                    hasChosen: skips is not null && (isConfirmed || dialog.MayAsk),
                    staysOpen: isConfirmed
                )
        );
        _evidence = result.Evidence ?? _evidence;
        return result;
    }
}
