using System.Globalization;
using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Pairing;

namespace Primacy.Recovery;

/// <summary>Turns pairs into one question, with the lines of decisions that Twins.sql reads.</summary>
/// <param name="answers">The transactions that are decided as "same" or "distinct", or left out by "skip".</param>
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

    public MergeQuestion Create(WorkPair[] pairs, MergeResult result)
    {
        HashSet<long> held = [.. result.HeldBack.SelectMany(one => one.Transactions)];
        QuestionItem[] items = [.. pairs.Select(pair => ToItem(pair, held))];
        var count = pairs.Sum(pair => pair.Work.Count);
        return new(
            $"pairs {pairs[0].Work[0].Id}",
            $"The current primary has newer rows with the content of {HumanReadable.Count(count, "lost transaction")}. "
                + "Was the same work done again?",
            "",
            count,
            [
                new(1, "Yes: leave them out for good", string.Join('\n', items.Select(one => one.Same))),
                new(2, "No: each is other work", string.Join('\n', items.Select(one => one.Other))),
            ]
        )
        {
            Items = items,
            IsAboutPairs = true,
        };
    }

    /// <summary>JSON escapes single quotes and control characters, so the twins are one word.</summary>
    public string FormatSame(WorkPair pair)
    {
        if (pair.NeededRows is [])
            return FormatLine("same", pair);
        var twins = pair.NeededRows.Select(needed => new JsonArray(
            needed.Row.Table.Name,
            ToJson(needed.Row, needed.Columns.Where(column => column.IsNaming)),
            ToJson(pair.Twins.All[needed.Row], needed.Columns)
        ));
        var json = new JsonObject { ["timeline"] = timeline, ["twins"] = new JsonArray([.. twins]) };
        return $"{FormatLine("same", pair)} '{json.ToJsonString()}'";
    }

    /// <summary>Returns a time as the function exact_time does.</summary>
    static string FormatAnchor(DateTimeOffset committed) =>
        committed.UtcDateTime.ToString("yyyyMMddHHmmss.ffffff", CultureInfo.InvariantCulture);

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
            FormatLine("distinct", pair)
        )
        {
            Held = pair.Work.All(work => held.Contains(work.Id) || answers.Contains(("skip", work.Id))),
            Again = PairDescription.FindTimeOfRepetition(pair),
            Dependents = pair.Dependents,
            Differences = [.. PairDescription.ListDifferences(pair)],
            LaterChanges = [.. PairDescription.ListLaterChanges(pair)],
            Rows = [.. PairDescription.ListRows(pair)],
        };

    static string FormatLine(string verb, WorkPair pair) =>
        $"{verb} {string.Join(' ', pair.Work.Select(work => work.Id))} at {FormatAnchor(pair.Work[0].Committed)}";

    static JsonObject ToJson(ComparedRow row, IEnumerable<ComparedColumn> columns) =>
        new(columns.Select(column => KeyValuePair.Create(column.Name, (JsonNode?)row.ValueOf(column))));
}
