using System.Text.Json.Nodes;
using Primacy.Cli.Recover;
using Primacy.Cli.Recover.Html;
using Primacy.Merge;
using Primacy.Merge.Review;

namespace Primacy.Tests.Merge;

/// <summary>Results of dry runs, for the tests of the HTML report.</summary>
static class ReportSamples
{
    static readonly DateTimeOffset Start = new(2026, 3, 4, 14, 2, 0, TimeSpan.Zero);

    /// <summary>Each customer has placed one order. The last ones wait, and the others are back.</summary>
    public static MergeResult Orders(int count, int waiting, string note = "lamp")
    {
        int[] ids = [.. Enumerable.Range(1, count)];
        return new("shop")
        {
            Transactions = [.. ids.Select(id => Transaction(id, id > count - waiting ? Fates.Waiting : Fates.Applied))],
            LostRows = [.. ids.Select(id => Order(id, note))],
            Cases = [.. ids.TakeLast(waiting).Select(id => Pair(id, note))],
        };
    }

    public static string Render(params MergeResult[] results) => Render(new CopyReport { Databases = results });

    public static string Render(params CopyReport[] copies)
    {
        using var output = new StringWriter();
        RecoveryHtml.Write(
            output,
            new("db2", DryRun: true, Undo: false, copies),
            "shop",
            new("primacy recover shop", "primacy recover shop --dry-run --output csv"),
            Start.AddDays(1)
        );
        return $"{output}";
    }

    static LostTransaction Transaction(int id, string fate) =>
        new(id, Start.AddSeconds(id), "", null, false, []) { Fate = fate };

    public static LostRow Order(int id, string note) =>
        new(id, "public.orders", "insert", "", new JsonObject { ["id"] = id, ["note"] = note }.ToJsonString())
        {
            Keys = [new("public.orders", "id", id, long.MaxValue - id)],
            Parents =
            [
                new(new("public.users", [$$"""{"email": "{{id}}@example.org"}"""]), "user_id", $"{id}", IsGuess: false),
            ],
        };

    static ReviewCase Pair(int id, string note) =>
        new(ReviewCase.Pair, id % 2 == 0 ? "public.orders" : "public.topups", "Is it the same?", [id])
        {
            Rows =
            [
                new(
                    "public.orders",
                    false,
                    true,
                    true,
                    [new("note", null, $"red {note}", $"blue {note}", true, false)]
                ),
            ],
            Choices =
            [
                new("same", "Same", "It stays out.", [$"same {id}"]),
                new("other", "Other", "It returns.", [$"other {id}"]),
            ],
        };
}
