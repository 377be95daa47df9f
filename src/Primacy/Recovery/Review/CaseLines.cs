using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace Primacy.Recovery.Review;

/// <summary>Writes a choice as the line that Reviews.sql reads.</summary>
/// <param name="salt">Keeps a reader of the report from trying out the values of a short secret.</param>
internal sealed class CaseLines(ILookup<string, CaseColumn> columns, string salt)
{
    /// <summary>Returns the primary's values that must stay as they are for a choice to count.</summary>
    public JsonArray ListSeen(CaseDraft draft, ChoiceDraft choice)
    {
        var rows =
            from row in draft.Rows
            where row is { IsCause: true, Key: not null }
            let names = columns[row.Table].Where(Counts).Select(column => (JsonNode)column.Name)
            select new JsonArray(row.Table, row.Key!.DeepClone(), new JsonArray([.. names]));
        return new([.. rows]);

        // A counter may move on, unless the choice overwrites it.
        bool Counts(CaseColumn column) =>
            choice.Verb is "loser" or "add" && draft.Disputed.Contains(column.Name)
                ? choice.Verb is "loser"
                : !column.IsBusy;
    }

    /// <summary>JSON escapes single quotes and control characters, so the facts are one word.</summary>
    public string Format(CaseDraft draft, ChoiceDraft choice, string anchor, string fingerprint)
    {
        var facts = choice.Facts?.DeepClone().AsObject() ?? [];
        facts["case"] = Hash($"{draft.Subject} {draft.Case.Transactions[0]}")[..12];
        facts["seen"] = ListSeen(draft, choice);
        facts["fingerprint"] = fingerprint;
        var lists = facts.Select(fact => fact.Value).OfType<JsonArray>();
        foreach (var row in lists.SelectMany(list => list.OfType<JsonArray>()))
            HideSecrets(row);
        var ids = string.Join(' ', draft.Case.Transactions.Concat(choice.Further));
        return $"review {choice.Verb} {ids} at {(anchor is "" ? "unknown" : anchor)} '{facts.ToJsonString()}'";
    }

    /// <param name="row">The name of a table, followed by keys.</param>
    void HideSecrets(JsonArray row)
    {
        foreach (var column in columns[(string)row[0]!].Where(one => one.IsSecret))
        {
            foreach (var key in row.OfType<JsonObject>())
            {
                if (key[column.Name] is JsonValue secret)
                    key[column.Name] = new JsonObject { ["#secret"] = Hash(salt + (string?)secret) };
            }
        }
    }

    static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
