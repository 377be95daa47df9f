using System.Text.Json.Nodes;
using Primacy.Merge.Decisions;

namespace Primacy.Merge.Review;

/// <summary>Makes a case of each transaction whose rows or their parents the primary has touched.</summary>
internal sealed class TouchCases(WaitingWork work)
{
    const int ShownMax = 10;

    readonly Touch[] _kinds = [.. work.Touches.SelectMany(all => all).DistinctBy(NameKind)];

    public IEnumerable<CaseDraft> List() =>
        from touches in work.Touches
        orderby work.Transactions[touches.Key].Anchor
        select Of(touches.Key, [.. touches]);

    /// <summary>Returns the kinds of touches that an answer about the schema settles.</summary>
    public IEnumerable<string> ListSettled(NameDecision answer)
    {
        HashSet<string> names = [.. answer.Names.Select(CaseFinder.NameColumn)];
        return from touch in _kinds
            where answer.Verb is Verb.Add or Verb.Sum or Verb.Ignore
            where Names(touch.Name) || (!touch.IsSameRow && Names(touch.Table))
            select NameKind(touch);

        bool Names(string name) => names.Contains(CaseFinder.NameColumn(name));
    }

    static string NameKind(Touch touch) => $"{(touch.IsSameRow ? "row" : "parent")} {touch.Name}";

    CaseDraft Of(long id, Touch[] touches)
    {
        var first = touches[0];
        WaitingRow[] rows =
        [
            .. work.Rows[id]
                .OrderBy(row => row.Number != first.Number)
                .Take(ShownMax)
                .Select(row => row with { IsCause = false }),
        ];
        string[] notes = [.. touches.Select(one => $"It {one.Reason}. The primary now has {one.Newer}.").Distinct()];
        var hashes = new JsonArray([.. touches.Select(one => one.Hash).Distinct().Select(one => (JsonNode)one)]);
        var apply = new ChoiceDraft(
            "ignore",
            "Apply it anyway",
            "The lost work is applied, and the newer changes stay.",
            new() { ["touches"] = hashes }
        );
        return new(
            new(
                ReviewCase.Touch,
                rows.FirstOrDefault()?.Table ?? first.Table,
                $"This lost work {first.Reason}. Is it still right?",
                [id]
            )
            {
                Notes =
                    notes.Length > ShownMax ? [.. notes[..ShownMax], $"And {notes.Length - ShownMax} more."] : notes,
                Disputed = [.. touches.Select(NameKind).Distinct()],
            },
            "touch",
            rows,
            [apply, .. new SkipChoices(work).Offer([id])]
        )
        {
            Disputed = [.. touches.Where(one => one.IsSameRow && one.Number == first.Number).Select(one => one.Column)],
        };
    }
}
