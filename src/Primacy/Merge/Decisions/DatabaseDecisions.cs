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
    readonly List<string> _refusals = [];

    public IReadOnlyList<string> Answers => _answers;

    public IReadOnlyList<Proposal> Accepted => _accepted;

    /// <summary>A pair that waits is decided by its question.</summary>
    public Proposal[] Declinable => [.. _accepted.Where(one => one.Rule is not Proposal.Wait)];

    /// <summary>Any choice releases the work of a restore, so an answer must not count in another database.</summary>
    MergeSkips? Skips =>
        _leftOut is [] ? skips : new([.. skips?.Transactions ?? [], .. _leftOut], skips is { Replaces: true });

    string[] AnswerLines => [.. _answers.SelectMany(answer => answer.Split('\n'))];

    /// <summary>Checks for decisions of the dialogue that are not stored yet.</summary>
    public bool HasUnkept(MergeResult result) =>
        _answers is not [] || _refusals is not [] || (_leftOut is not [] && result.ChangesChoice);

    public MergeOptions AddTo(MergeOptions options) =>
        keeper.AddTo(options, database) with
        {
            Skips = Skips,
            Answers = [.. AnswerLines, .. _implied, .. _refusals],
            Proposals = [.. _accepted.SelectMany(one => one.Lines)],
        };

    /// <summary>Takes the decisions that follow from a dry run. Returns true if there are new ones.</summary>
    public bool Follow(MergeResult dryRun, bool acceptsProposals)
    {
        Proposal[] fresh = [.. dryRun.Proposals.Where(IsAccepted).Where(IsNew)];
        _accepted.AddRange(fresh.Select(one => one with { Accepted = true }));
        _implied.AddRange(dryRun.ImpliedDecisions);
        return fresh is not [] || dryRun.ImpliedDecisions is not [];

        // A pair that the reader of a report has left open must not be applied.
        bool IsAccepted(Proposal proposal) =>
            acceptsProposals || (proposal.Rule is Proposal.Wait && keeper.Current.HasReviews());

        bool IsNew(Proposal proposal) => !_accepted.Exists(known => known.Lines.SequenceEqual(proposal.Lines));
    }

    /// <inheritdoc cref="DecisionKeeper.Require"/>
    public void Require(MergeResult dryRun) => keeper.Require(dryRun);

    /// <param name="evidence">That from which the proposals follow.</param>
    public void Decline(Proposal[] proposals, RowEvidence? evidence)
    {
        _accepted.RemoveAll(one => proposals.Contains(one));
        _refusals.AddRange(proposals.SelectMany(one => Refusals.ListLines(one, evidence)));
    }

    /// <summary>Returns true if the answer changes which rows count as equal, so that the search is outdated.</summary>
    public bool Add(string answer)
    {
        var first = new DecisionText(answer).Parse().First();
        if (first.Transactions is { Verb: Verb.Skip } skip)
            _leftOut.AddRange(skip.Ids);
        else
            _answers.Add(answer);
        if (first.Parsed.Verb is not (Verb.Reference or Verb.Add or Verb.Sequence or Verb.Omit or Verb.Into))
            return false;
        _accepted.RemoveAll(one => one.Rule is Proposal.Unique);
        return true;
    }

    public void Remove(string answer) => _answers.Remove(answer);

    /// <summary>Stores what the next run must know even if the confirmed merge is interrupted.</summary>
    public async Task KeepBeforeMergeAsync(MergeResult dryRun)
    {
        await KeepRefusalsAsync();
        if (dryRun.Error is not null)
            return;
        await keeper.KeepSkipsAsync(dryRun, Skips);
        await keeper.KeepCautionsAsync(dryRun, _accepted.SelectMany(one => one.Lines));
        await keeper.KeepReviewsAsync(dryRun);
    }

    /// <summary>Stores the decisions of the dialogue, and returns those that a given file lacks.</summary>
    public async Task<string[]> KeepAnswersAsync(MergeResult result)
    {
        var lines = AnswerLines;
        await keeper.KeepAnswersAsync(database, lines);
        _answers.Clear();
        await KeepRefusalsAsync();
        if (result.Committed)
        {
            await keeper.RemoveUsedAsync(result);
            await keeper.KeepReviewsAsync(result);
        }
        if (_leftOut is not [] && result.Error is null)
            await keeper.KeepSkipsAsync(result, Skips);
        return keeper.File is null ? [] : lines;
    }

    async Task KeepRefusalsAsync()
    {
        await keeper.KeepRefusalsAsync(database, _refusals);
        _refusals.Clear();
    }
}
