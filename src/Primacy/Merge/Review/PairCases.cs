using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Merge.Pairing;

namespace Primacy.Merge.Review;

/// <summary>Makes a case of each pair, and of each transaction with a step that both servers took.</summary>
internal sealed class PairCases(WaitingWork work, MergeResult result)
{
    const string ClashNote =
        "Another row has a value of this work that must be unique. So even as different work it would keep waiting, "
        + "until that is corrected or it is skipped.";

    readonly ILookup<long, WorkPair> _found = (result.Evidence?.Pairs ?? []).ToLookup(pair => pair.Work[0].Id);

    public IEnumerable<CaseDraft> List() =>
        from question in result.Questions
        from item in question.Items
        where item.Transactions.All(work.Transactions.ContainsKey)
        select question.IsAboutPairs ? OfPair(question, item) : OfStep(item);

    CaseDraft OfPair(MergeQuestion question, QuestionItem item)
    {
        var pair = _found[item.Transactions[0]].FirstOrDefault();
        var facts = item.Twins is "" ? [] : JsonNode.Parse(item.Twins)!.AsObject();
        facts["twins"] ??= new JsonArray();
        List<Twin> twins = [.. pair is null ? ListNamedTwins(facts) : pair.Twins.All.Select(ToTwin)];
        WaitingRow[] rows =
        [
            .. work.ListRows(item.Transactions)
                .Select(row => TakeTwin(row, twins))
                .OrderBy(row => (!row.IsCause, row.Table != question.Table)),
        ];
        var text = pair is null
            ? "At an earlier recovery, the database had newer rows with the content of this lost work."
            : "The database has newer rows with the content of this lost work.";
        var clashes = rows.Any(row => row.Clashes);
        var table = question.Table ?? rows.FirstOrDefault()?.Table ?? "";
        return new(
            new(ReviewCase.Pair, table, $"{text} Was it entered again?", item.Transactions)
            {
                Notes = [.. ListNotes(question, item, pair), .. clashes ? [ClashNote] : (string[])[]],
            },
            "pair",
            rows,
            clashes
                ? [.. ListChoices("same", "distinct", facts), .. new SkipChoices(work).Offer(item.Transactions)]
                : ListChoices("same", "distinct", facts)
        )
        {
            // The search of the merge may not find the pair again, because the newer rows can change until then.
            Default = new("wait", "", "", facts),
        };
    }

    CaseDraft OfStep(QuestionItem item)
    {
        WaitingRow[] rows = [.. work.ListRows(item.Transactions).OrderBy(row => !row.IsCause)];
        var text = $"Both servers took the same step in {string.Join(", ", item.Steps)}. Was the same work done twice?";
        return new(
            new(ReviewCase.Pair, rows.FirstOrDefault()?.Table ?? "", text, item.Transactions),
            "step",
            rows,
            ListChoices("redone", "unrelated", null)
        );
    }

    static ChoiceDraft[] ListChoices(string same, string other, JsonObject? facts) =>
        [
            new(same, "The same work", "The lost work is skipped, and the newer rows stay.", facts) { Code = "same" },
            new(other, "Different work", "The lost work is applied beside the newer rows.", facts)
            {
                Code = "distinct",
            },
        ];

    static IEnumerable<string> ListNotes(MergeQuestion question, QuestionItem item, WorkPair? pair)
    {
        if (item.Again is { } again)
            yield return FormattableString.Invariant(
                $"The newer rows were written at {again.UtcDateTime:yyyy-MM-dd HH:mm:ss} UTC."
            );
        if (question.Chance is { } chance)
            yield return $"{question.Table} has {HumanReadable.Count(question.Items.Count, "such pair")}. "
                + PairQuestion.DescribeChance(question.Items.Count, chance)
                + (
                    chance >= 1 && pair?.Twins.All.Count > 1
                        ? " That compares only this table. Equal rows in the others make chance less likely."
                        : ""
                );
        if (pair is null)
        {
            yield return "The newer rows have changed since.";
            yield break;
        }
        foreach (var table in pair.Findings.Where(one => one.Lost is null).Select(one => one.Table.Name).Distinct())
            yield return $"The newer work has further rows in {table}.";
        foreach (var change in pair.LaterChanges.Select(Describe).Distinct())
            yield return $"If it is the same work, a later lost transaction {change}.";

        static string Describe(LostModification change) =>
            (change.After is null ? "deletes" : $"sets {string.Join(", ", change.Changed.Select(one => one.Name))} in")
            + $" the newer row of {change.Before.Table.Name}";
    }

    static WaitingRow TakeTwin(WaitingRow row, List<Twin> twins)
    {
        var twin = twins.Find(one =>
            row.Before is null
            && one.Table == row.Table
            && one.Lost.All(part => JsonNode.DeepEquals(part.Value, row.Lost![part.Key]))
        );
        if (twin is null)
            return row with { IsCause = false };
        twins.Remove(twin);
        return twin.HasKey
            ? row with
            {
                IsCause = true,
                Key = twin.Again,
            }
            : row with
            {
                IsCause = true,
                Twin = twin.Again,
            };
    }

    static IEnumerable<Twin> ListNamedTwins(JsonObject facts) =>
        from row in facts["twins"]!.AsArray().Concat(facts["rows"]?.AsArray() ?? [])
        select new Twin((string)row[0]!, row[1]!.AsObject(), row[2]!.AsObject(), HasKey: true);

    static Twin ToTwin(KeyValuePair<ComparedRow, ComparedRow> rows)
    {
        var (lost, again) = rows;
        var key = Array.FindAll(lost.Table.Columns, column => column.IsNaming);
        var columns = key is [] ? lost.Table.Columns : key;
        return new(
            lost.Table.Name,
            PairQuestion.ToJson(lost, columns),
            PairQuestion.ToJson(again, columns),
            key is not []
        );
    }

    /// <summary>The keys of a lost row and its twin, or all values if the table has no key.</summary>
    sealed record Twin(string Table, JsonObject Lost, JsonObject Again, bool HasKey);
}
