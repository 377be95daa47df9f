using System.Text.Json.Nodes;
using Primacy.Merge.Decisions;

namespace Primacy.Merge.Review;

/// <summary>Puts each waiting transaction into a case, or among the dependents of one.</summary>
internal sealed class CaseFinder(WaitingWork work, MergeResult result)
{
    /// <summary>The rows that a conflict or a question shows of its transactions.</summary>
    const int FurtherRowsMax = 10;

    readonly SkipChoices _skips = new(work);
    readonly TouchCases _touches = new(work);
    readonly List<CaseDraft> _cases = [];
    readonly HashSet<long> _asked = [];
    readonly HashSet<long> _covered = [];

    /// <summary>A follower gets a case of its own only if no other decision can free it.</summary>
    public List<CaseDraft> Find()
    {
        var groups = work.Transactions.Values.GroupBy(one => one.Group, (_, members) => members.ToArray()).ToArray();
        var asked = result.Questions.Where(one => work.Asked.Contains(one.Subject)).ToArray();
        var questions = Array.FindAll(asked, one => one.Schema is null);
        var disputes = work.ListRows(work.Transactions.Keys).Where(row => work.Conflicts.Contains(row.Number));
        Add(MergeQuestion.ListSchema(asked).Select(OfSchema));
        Add(new PairCases(work, result).List());
        HashSet<long> pairs =
        [
            .. _cases.Where(one => one.Case.Kind is ReviewCase.Pair).SelectMany(one => one.Case.Transactions),
        ];
        if (!result.NeedsChoice)
            Add([.. disputes.GroupBy(row => row.Net).Select(steps => OfConflict([.. steps])), .. _touches.List()]);
        Add(questions.Where(one => one.IsCause).Select(OfQuestion));
        Add(groups.Where(all => !pairs.Contains(all[0].Id) && !result.NeedsChoice && Clashes(all)).Select(OfClash));
        Add(groups.Where(all => !all.Any(one => one.IsFollower || _asked.Contains(one.Id))).Select(OfReason));
        Add(questions.Where(one => !_covered.IsSupersetOf(work.Asked[one.Subject])).Select(OfQuestion));
        Add(groups.Where(all => !_covered.Contains(all[0].Id)).Select(OfReason));
        return _cases;
    }

    void Add(IEnumerable<CaseDraft> drafts)
    {
        foreach (var draft in drafts)
        {
            var (own, dependents) = (draft.Case.Transactions, work.ListDependents(draft.Case.Transactions));
            _cases.Add(draft with { Case = draft.Case with { Dependents = dependents } });
            _asked.UnionWith(own);
            _covered.UnionWith(own.Concat(dependents));
        }
    }

    CaseDraft OfConflict(WaitingRow[] steps)
    {
        var first = steps[0];
        long[] ids = [.. steps.Select(step => step.Transaction).Distinct()];
        DisputedValue[] values = [.. steps.SelectMany(one => work.Conflicts[one.Number]).DistinctBy(one => one.Column)];
        var (before, lost) = (first.Before!.DeepClone().AsObject(), new JsonObject());
        foreach (var (column, value) in steps.SelectMany(step => step.Lost ?? []))
            lost[column] = (string?)value;
        foreach (var value in values)
            (before[value.Column], lost[value.Column]) = (value.Before, value.Lost);
        var disputed = Array.ConvertAll(values, one => one.Column);
        var names = string.Join(", ", disputed);
        var rest = ShowFurther(work.ListRows(ids).Where(row => row.Net != first.Net));
        var question = $"Both servers changed {names} in this row. Which value is right?";
        return new(
            new(ReviewCase.Conflict, first.Table, question, ids)
            {
                Notes = rest is [] ? [] : ["The lost work also wrote other rows. If it was done again, skip it."],
                Changes = [.. steps.Select(step => step.Number)],
                Disputed = [.. disputed.Select(column => NameColumn($"{first.Table}.{column}"))],
            },
            first.Step,
            [first with { Before = before, Lost = lost }, .. rest],
            [.. ListRules(first.Step, names, values), .. OfferLeavingOut(ids)]
        )
        {
            Disputed = disputed,
        };
    }

    /// <summary>A busy row or a question can hold the work of many customers, which no reader has seen.</summary>
    ChoiceDraft[] OfferLeavingOut(long[] ids) =>
        ids is [_] || work.ListRows(ids).Count() <= FurtherRowsMax ? _skips.Offer(ids) : [];

    static IEnumerable<ChoiceDraft> ListRules(string step, string names, DisputedValue[] values)
    {
        const string Rest = "and the rest of the lost work is applied.";
        var columns = new JsonArray([.. values.Select(one => (JsonNode)one.Column)]);
        var facts = new JsonObject { ["step"] = step, ["columns"] = columns };
        if (values.All(one => one.MayTake))
            yield return new("loser", "Take the lost value", $"The row gets the lost {names}, {Rest}", facts);
        yield return new("kept", "Keep the present value", $"The row keeps its present {names}, {Rest}", facts);
        var totals = string.Join(", ", values.Select(one => $"{one.Column} becomes {one.Total}"));
        if (values.All(one => one.Total is not ""))
            yield return new("add", "Add both changes", $"With the changes of this work, {totals}, {Rest}", facts);
    }

    /// <summary>Of a conflict, only the answer that it is a sum is about the schema.</summary>
    CaseDraft OfSchema(MergeQuestion question)
    {
        var (schema, draft) = (question.Schema!, OfQuestion(question));
        var isSum = question.Subject.StartsWith("conflict ", StringComparison.Ordinal);
        var choices = draft.Choices.Select(AddConsequences);
        return draft with
        {
            Case = draft.Case with
            {
                Kind = ReviewCase.Schema,
                Column = schema,
                Question = isSum
                    ? $"Is {schema.Column} a count or sum, to which each server has added its own changes? "
                        + "If it is not, leave this open, and decide the conflict of each row."
                    : question.Question,
            },
            Choices = isSum ? [choices.First() with { Code = "sum", Label = "Yes, add both changes" }] : [.. choices],
        };
    }

    ChoiceDraft AddConsequences(ChoiceDraft choice)
    {
        if (
            (string?)choice.Facts?["line"] is not { } lines
            || new DecisionText(lines).Parse().First().Names is not { } answer
        )
            return choice;
        var sums = answer.Verb is Verb.Add or Verb.Sum ? answer.Names.Select(NameColumn) : [];
        return choice with
        {
            Result = answer.IsSchemaAnswer ? "This decision is also kept for later losses." : choice.Result,
            Settles = [.. sums, .. _touches.ListSettled(answer)],
        };
    }

    /// <summary>A decision and the catalog quote a name differently.</summary>
    public static string NameColumn(string name) => string.Concat(name.Where(letter => letter is not ('"' or '\'')));

    /// <summary>The work that is held back for its key has the case of its reason.</summary>
    bool Clashes(WaitingTransaction[] group) =>
        group[0].Code is "key-taken"
            ? _asked.Contains(group[0].Id)
            : work.ListRows(group.Select(one => one.Id)).Any(row => row.Clashes);

    CaseDraft OfClash(WaitingTransaction[] group)
    {
        var ids = Array.ConvertAll(group, one => one.Id);
        WaitingRow[] rows =
        [
            .. work.ListRows(ids)
                .Select(row => row with { IsCause = row.Clashes })
                .OrderBy(row => !row.IsCause)
                .Take(FurtherRowsMax),
        ];
        return new(
            new(ReviewCase.Other, rows.FirstOrDefault()?.Table ?? "", Explain("key-taken"), ids)
            {
                Notes =
                [
                    "No other choice removes that obstacle. If you need this work, enter it again in the application.",
                ],
            },
            "reason",
            rows,
            _skips.Offer(ids)
        );
    }

    CaseDraft OfQuestion(MergeQuestion question)
    {
        long[] ids = [.. work.Asked[question.Subject]];
        var column = NameColumn(question.Schema?.Column ?? "");
        var table =
            work.ListRows(ids)
                .Select(row => row.Table)
                .FirstOrDefault(name => column.StartsWith($"{NameColumn(name)}.", StringComparison.Ordinal))
            ?? TableOf(ids[0]);
        var answers = question.Choices.Select(choice => new ChoiceDraft(
            "answer",
            choice.Label,
            "This holds for all rows of this loss.",
            new() { ["line"] = choice.Line }
        )
        {
            Code = choice.Label,
        });
        return new(
            new(ReviewCase.Other, table, question.Question, ids)
            {
                Notes = question.Example is "" ? [] : [$"Example: {question.Example}"],
            },
            question.Subject,
            ShowFurther(work.ListRows(ids).OrderBy(row => row.Table != table)),
            [.. answers, .. OfferLeavingOut(ids)]
        );
    }

    /// <summary>After a restore, leaving out one transaction would count as the choice that frees all others.</summary>
    CaseDraft OfReason(WaitingTransaction[] group)
    {
        var (first, ids) = (group[0], Array.ConvertAll(group, one => one.Id));
        var rows = work.ListRows(ids).Select(row => row with { IsCause = row.Table == first.Table });
        return new(
            new(ReviewCase.Other, TableOf(first.Id), Explain(first.Code), ids)
            {
                Notes = [$"The reason in detail: {first.Reason}."],
            },
            "reason",
            [.. rows.OrderBy(row => (!row.IsCause, row.Key is null)).Take(FurtherRowsMax)],
            result.NeedsChoice ? [] : _skips.Offer(ids)
        );
    }

    static string Explain(string code) =>
        code switch
        {
            "key-taken" => "Another row now has a value of this lost work that must be unique.",
            "row-missing" => "This lost work changes a row that the primary no longer has.",
            "row-changed" => "This lost work removes a row that was changed on the primary.",
            "parent-missing" or "parent-deleted" => "This lost work refers to a row that the primary does not have.",
            "referred-to" => "This lost work deletes a row that is still in use.",
            "dependent" or "overwrites" => "This lost work builds on other work that is not applied.",
            _ => "This lost work cannot be applied as the database is now.",
        } + " It waits until that is corrected, or until it is skipped.";

    string TableOf(long id) =>
        work.Transactions[id].Table is [_, ..] table ? table : work.Rows[id].FirstOrDefault()?.Table ?? "";

    static WaitingRow[] ShowFurther(IEnumerable<WaitingRow> rows) =>
        [.. rows.Take(FurtherRowsMax).Select(row => row with { IsCause = false })];
}
