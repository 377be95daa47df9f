using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Merge.Decisions;
using Primacy.Merge.Pairing;

namespace Primacy.Merge;

/// <summary>Turns pairs into questions, with the lines of decisions that Twins.sql reads.</summary>
/// <param name="answers">The transactions that are decided as "same", "distinct", "wait" or "skip".</param>
/// <param name="namedTwins">The lost rows whose twins these decisions name.</param>
internal sealed class PairQuestion(
    string timeline,
    HashSet<(string Verb, long Id)> answers,
    HashSet<(string Table, string Column, string Value)> namedTwins
)
{
    /// <summary>Work that stays out is asked about again only if others need a twin that no answer has named.</summary>
    public bool IsOpen(WorkPair pair) =>
        !pair.Work.Any(work => answers.Contains(("distinct", work.Id)))
        && !(pair.Work.All(work => answers.Contains(("skip", work.Id))) && pair.NeededRows.All(IsNamed));

    /// <summary>Asks about the pairs of one table.</summary>
    public MergeQuestion Create(WorkPair[] pairs, double chance)
    {
        var count = HumanReadable.Count(pairs.Sum(pair => pair.Work.Count), "lost transaction");
        var table = pairs[0].MainTable.Name;
        var question = Create(
            $"The current primary has newer rows with the content of {count}, in {table}. "
                + DescribeChance(pairs.Length, chance),
            [.. pairs.Select(ToItem)]
        );
        return question with { Table = table, Chance = chance };
    }

    public static MergeQuestion OfEarlierPairs(IReadOnlyList<QuestionItem> items) =>
        Create("An earlier run has found newer rows with the content of these lost transactions.", items);

    /// <summary>Returns a line "wait" for each pair that nothing decides yet.</summary>
    public IEnumerable<TransactionDecision> ListWaits(IEnumerable<WorkPair> pairs) =>
        from pair in pairs.Where(IsOpen)
        where !pair.Work.All(work => answers.Contains(("wait", work.Id)) || answers.Contains(("skip", work.Id)))
        select Decide(Verb.Wait, pair, FormatAllTwins(pair));

    public string FormatSame(WorkPair pair) =>
        Decide(Verb.Same, pair, pair.NeededRows is [] ? null : ListNeededTwins(pair).ToJsonString()).Format();

    public static string DescribeChance(int pairs, double chance)
    {
        var expected = Math.Min(pairs, (long)Math.Round(chance, MidpointRounding.AwayFromZero));
        return $"Expected by chance: {(expected == 0 ? "none" : $"about {expected}")}.";
    }

    static MergeQuestion Create(string finding, IReadOnlyList<QuestionItem> items) =>
        new(
            $"pairs {items[0].Transactions[0]}",
            $"{finding} Was the same work done again?",
            "",
            items.Sum(one => one.Transactions.Count),
            [
                new(1, "Yes: skip them as duplicates", string.Join('\n', items.Select(one => one.Same))),
                new(2, "No: they are different work", string.Join('\n', items.Select(one => one.Other))),
            ]
        )
        {
            Items = items,
            IsAboutPairs = true,
        };

    JsonObject ListNeededTwins(WorkPair pair) =>
        new() { ["timeline"] = timeline, ["twins"] = ToJson(pair, pair.NeededRows) };

    /// <summary>Also names the twins that a later report only shows, unless their key is a secret.</summary>
    string FormatAllTwins(WorkPair pair)
    {
        var others =
            from row in pair.Twins.All.Keys.Except(pair.NeededRows.Select(needed => needed.Row))
            let key = Array.FindAll(row.Table.Columns, column => column.IsNaming)
            where key is not [] && !HasSecret(row, key) && !HasSecret(pair.Twins.All[row], key)
            select new NeededRow(row, key);
        var json = ListNeededTwins(pair);
        json["rows"] = ToJson(pair, others);
        return json.ToJsonString();
    }

    static bool HasSecret(ComparedRow row, ComparedColumn[] key) =>
        key.Any(column => row.ValueOf(column) is { } value && column.Mask(value) != value);

    static JsonArray ToJson(WorkPair pair, IEnumerable<NeededRow> rows) =>
        new([
            .. rows.Select(needed => new JsonArray(
                needed.Row.Table.Name,
                ToJson(needed.Row, needed.Columns.Where(column => column.IsNaming)),
                ToJson(pair.Twins.All[needed.Row], needed.Columns)
            )),
        ]);

    bool IsNamed(NeededRow needed) =>
        needed
            .Row.Cells.Where(cell => cell.Column.IsNaming)
            .All(cell => namedTwins.Contains((needed.Row.Table.Name, cell.Column.Name, cell.Value)));

    QuestionItem ToItem(WorkPair pair) =>
        new(
            [.. pair.Work.Select(work => work.Id)],
            pair.Work[0].Committed,
            PairDescription.DescribeContent(pair),
            FormatSame(pair),
            Decide(Verb.Distinct, pair).Format()
        )
        {
            Again = PairDescription.FindTimeOfRepetition(pair),
            Twins = FormatAllTwins(pair),
            Dependents = pair.Dependents,
            Differences = [.. PairDescription.ListDifferences(pair)],
            LaterChanges = [.. PairDescription.ListLaterChanges(pair)],
            Rows = [.. PairDescription.ListRows(pair)],
        };

    static TransactionDecision Decide(Verb verb, WorkPair pair, string? twins = null)
    {
        var time = TransactionDecision.FormatTime(pair.Work[0].Committed);
        return new TransactionDecision(verb, [.. pair.Work.Select(work => work.Id)], time) { Twins = twins };
    }

    public static JsonObject ToJson(ComparedRow row, IEnumerable<ComparedColumn> columns) =>
        new(columns.Select(column => KeyValuePair.Create(column.Name, (JsonNode?)row.ValueOf(column))));
}
