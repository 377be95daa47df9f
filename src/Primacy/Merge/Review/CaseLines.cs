using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Primacy.Merge.Decisions;

namespace Primacy.Merge.Review;

/// <summary>Writes a choice as a line "review", whose facts Reviews.sql describes.</summary>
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

    public string Format(CaseDraft draft, ChoiceDraft choice, string anchor, string fingerprint)
    {
        var facts = choice.Facts?.DeepClone().AsObject() ?? [];
        facts["case"] = Hash($"{draft.Subject} {draft.Case.Transactions[0]}")[..12];
        facts["seen"] = ListSeen(draft, choice);
        facts["fingerprint"] = fingerprint;
        var lists = facts.Select(fact => fact.Value).OfType<JsonArray>();
        foreach (var row in lists.SelectMany(list => list.OfType<JsonArray>()))
            HideSecrets(row);
        var ids = draft.Case.Transactions.Concat(choice.Further);
        return new TransactionDecision(Verb.Review, [.. ids], anchor is "" ? null : anchor)
        {
            Choice = new(Verbs.Find(choice.Verb), facts.ToJsonString()),
        }.Format();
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
