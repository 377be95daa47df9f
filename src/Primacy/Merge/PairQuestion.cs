using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Merge.Decisions;
using Primacy.Merge.Pairing;
using Primacy.Merge.Proposals;

namespace Primacy.Merge;

/// <summary>Turns pairs into questions and proposals, with the lines of decisions that Twins.sql reads.</summary>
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
    public MergeQuestion Create(WorkPair[] pairs, double chance, MergeResult result)
    {
        HashSet<long> held = [.. result.HeldBack.SelectMany(one => one.Transactions)];
        var count = HumanReadable.Count(pairs.Sum(pair => pair.Work.Count), "lost transaction");
        var table = pairs[0].MainTable.Name;
        var question = Create(
            $"The current primary has newer rows with the content of {count}, in {table}. "
                + DescribeChance(pairs.Length, chance),
            [.. pairs.Select(pair => ToItem(pair, held))]
        );
        return question with { Table = table, Chance = chance };
    }

    public static MergeQuestion OfEarlierPairs(IReadOnlyList<QuestionItem> items) =>
        Create("An earlier run has found newer rows with the content of these lost transactions.", items);

    /// <summary>Proposes something for each pair that nothing decides yet.</summary>
    public IEnumerable<Proposal> Propose(IEnumerable<WorkPair> open, IReadOnlySet<long> unique) =>
        from pair in open
        where !pair.Work.All(work => answers.Contains(("wait", work.Id)) || answers.Contains(("skip", work.Id)))
        group pair by unique.Contains(pair.Work[0].Id) into pairs
        let tables = string.Join(", ", pairs.Select(pair => pair.MainTable.Name).Distinct())
        orderby pairs.Key descending
        select pairs.Key
            ? new Proposal(Proposal.Unique, tables, "equal rows have their unique keys", [.. pairs.Select(FormatSame)])
            : new Proposal(
                Proposal.Wait,
                tables,
                "newer rows have their content",
                [.. pairs.Select(pair => FormatLine(Verb.Wait, pair, FormatAllTwins(pair)))]
            );

    public string FormatSame(WorkPair pair) =>
        FormatLine(Verb.Same, pair, pair.NeededRows is [] ? null : ListNeededTwins(pair).ToJsonString());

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

    QuestionItem ToItem(WorkPair pair, HashSet<long> held) =>
        new(
            [.. pair.Work.Select(work => work.Id)],
            pair.Work[0].Committed,
            PairDescription.DescribeContent(pair),
            FormatSame(pair),
            FormatLine(Verb.Distinct, pair)
        )
        {
            Held = pair.Work.All(work => held.Contains(work.Id) || answers.Contains(("skip", work.Id))),
            Again = PairDescription.FindTimeOfRepetition(pair),
            Twins = FormatAllTwins(pair),
            Dependents = pair.Dependents,
            Differences = [.. PairDescription.ListDifferences(pair)],
            LaterChanges = [.. PairDescription.ListLaterChanges(pair)],
            Rows = [.. PairDescription.ListRows(pair)],
        };

    static string FormatLine(Verb verb, WorkPair pair, string? twins = null)
    {
        var time = TransactionDecision.FormatTime(pair.Work[0].Committed);
        return new TransactionDecision(verb, [.. pair.Work.Select(work => work.Id)], time) { Twins = twins }.Format();
    }

    public static JsonObject ToJson(ComparedRow row, IEnumerable<ComparedColumn> columns) =>
        new(columns.Select(column => KeyValuePair.Create(column.Name, (JsonNode?)row.ValueOf(column))));
}
