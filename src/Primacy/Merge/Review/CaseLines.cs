using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Primacy.Merge.Decisions;

namespace Primacy.Merge.Review;

/// <summary>Writes a choice as a line "review", whose facts Reviews.sql describes.</summary>
/// <param name="salt">Keeps a reader of the report from trying out the values of a short secret.</param>
internal sealed class CaseLines(ILookup<string, CaseColumn> columns, MaskedValues masks, string salt)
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

    /// <summary>A sum has a line for each of its terms. The further ones count as cases of their own.</summary>
    public IEnumerable<string> Format(CaseDraft draft, ChoiceDraft choice, string anchor, string fingerprint) =>
        choice.Facts?["line"] is { } answer
            ? ((string)answer!)
                .Split('\n')
                .Select(
                    (line, index) =>
                        FormatLine(
                            draft with
                            {
                                Subject = draft.Subject + new string('+', index),
                            },
                            choice with
                            {
                                Facts = new() { ["line"] = line },
                            },
                            anchor,
                            fingerprint
                        )
                )
            : [FormatLine(draft, choice, anchor, fingerprint)];

    string FormatLine(CaseDraft draft, ChoiceDraft choice, string anchor, string fingerprint)
    {
        var facts = choice.Facts?.DeepClone().AsObject() ?? [];
        facts["case"] = Hash($"{draft.Subject} {draft.Case.Transactions[0]}")[..12];
        facts["seen"] = ListSeen(draft, choice);
        facts["fingerprint"] = fingerprint;
        foreach (var (table, key) in ListKeys(facts))
            HideSecrets(table, key);
        var ids = draft.Case.Transactions.Concat(choice.Further);
        return new TransactionDecision(Verb.Review, [.. ids], anchor is "" ? null : anchor)
        {
            Choice = new(Verbs.Find(choice.Verb), facts.ToJsonString()),
        }.Format();
    }

    /// <summary>In the lists of the facts, a row is the name of a table, followed by keys.</summary>
    public static IEnumerable<(string Table, JsonObject Values)> ListKeys(JsonObject? facts) =>
        from list in (facts ?? []).Select(fact => fact.Value).OfType<JsonArray>()
        from row in list.OfType<JsonArray>()
        from key in row.OfType<JsonObject>()
        select ((string)row[0]!, key);

    void HideSecrets(string table, JsonObject key)
    {
        foreach (var (column, part) in key.ToArray())
        {
            if (part is JsonValue && (string?)part is { } value && masks.Show(table, column, value) != value)
                key[column] = new JsonObject { ["#secret"] = Hash(salt + value) };
        }
    }

    static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
