using Primacy.Merge.Proposals;

namespace Primacy.Merge.Decisions;

/// <summary>The decisions that one run makes in one database, until the keeper stores them.</summary>
/// <param name="skips">The choice for the whole copy; null if none was stated.</param>
internal sealed class DatabaseDecisions(DecisionKeeper keeper, string database, MergeSkips? skips)
{
    /// <summary>The answers of the dialogue. One can have several lines.</summary>
    readonly List<string> _answers = [];

    /// <summary>The lines that follow from other decisions. Each applies only to its own transaction.</summary>
    readonly List<string> _implied = [];

    /// <summary>The transactions that answers about conflicts leave out.</summary>
    readonly List<long> _leftOut = [];

    readonly List<Proposal> _accepted = [];
    readonly List<string> _waits = [];

    public IReadOnlyList<string> Answers => _answers;

    public IReadOnlyList<Proposal> Accepted => _accepted;

    /// <summary>Any choice releases the work of a restore, so an answer must not count in another database.</summary>
    MergeSkips? Skips =>
        _leftOut is [] ? skips : new([.. skips?.Transactions ?? [], .. _leftOut], skips is { Replaces: true });

    public string[] AnswerLines => [.. _answers.SelectMany(answer => answer.Split('\n'))];

    /// <summary>The answers, and a line for the transactions that they leave out.</summary>
    public string[] DialogueLines =>
        _leftOut is []
            ? AnswerLines
            : [.. AnswerLines, new TransactionDecision(Verb.Skip, [.. _leftOut], null).Format()];

    /// <summary>Checks for decisions of the dialogue that are not stored yet.</summary>
    public bool HasUnkept(MergeResult result) => _answers is not [] || (_leftOut is not [] && result.ChangesChoice);

    public MergeOptions AddTo(MergeOptions options) =>
        keeper.AddTo(options, database) with
        {
            Skips = Skips,
            Answers = [.. AnswerLines, .. _implied],
            Proposals = [.. _accepted.SelectMany(one => one.Lines), .. _waits],
        };

    /// <summary>Takes the decisions that follow from a dry run. Returns true if they change its result.</summary>
    public bool Follow(MergeResult dryRun, bool acceptsSums)
    {
        Proposal[] fresh = [.. dryRun.Proposals.Where(one => acceptsSums && IsNew(one))];
        _accepted.AddRange(fresh.Select(one => one with { Accepted = true }));
        _implied.AddRange(dryRun.ImpliedDecisions);
        _waits.AddRange(dryRun.Waits);
        return fresh is not [] || dryRun.ImpliedDecisions is not [];

        bool IsNew(Proposal sum) => !_accepted.Exists(known => known.Subject == sum.Subject);
    }

    /// <inheritdoc cref="DecisionKeeper.Require"/>
    public void Require(MergeResult dryRun) => keeper.Require(dryRun);

    /// <summary>Returns true if the answer can outdate the pairs or the suggested sums.</summary>
    public bool Add(string answer)
    {
        var first = new DecisionText(answer).Parse().First();
        if (first.Transactions is { Verb: Verb.Skip } skip)
            _leftOut.AddRange(skip.Ids);
        else
            _answers.Add(answer);
        return first.Parsed.Verb
            is Verb.Reference
                or Verb.Add
                or Verb.Sum
                or Verb.Decline
                or Verb.Sequence
                or Verb.Omit
                or Verb.Into;
    }

    public void Remove(string answer) => _answers.Remove(answer);

    /// <summary>Stores what the next run must know even if the confirmed merge is interrupted.</summary>
    public async Task KeepBeforeMergeAsync(MergeResult dryRun)
    {
        if (dryRun.Error is not null)
            return;
        await keeper.KeepSkipsAsync(dryRun, Skips);
        await keeper.KeepCautionsAsync(dryRun, [.. _waits, .. AnswerLines]);
        await keeper.KeepReviewsAsync(dryRun);
    }

    /// <summary>Stores the decisions of the dialogue, and returns those that a given file lacks.</summary>
    public async Task<string[]> KeepAnswersAsync(MergeResult result)
    {
        var lines = AnswerLines;
        await keeper.KeepAnswersAsync(database, lines);
        _answers.Clear();
        if (result.Committed)
        {
            await keeper.RemoveUsedAsync(result);
            await keeper.KeepReviewsAsync(result);
        }
        if (_leftOut is not [] && result.Error is null)
            await keeper.KeepSkipsAsync(result, Skips);
        return keeper.File is null ? [] : lines;
    }
}
