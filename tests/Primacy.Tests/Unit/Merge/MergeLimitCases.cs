namespace Primacy.Tests.Merge;

/// <summary>Splits in which both sides together take a checked sum past another number of its row.</summary>
internal static class MergeLimitCases
{
    const string Sum = "sum hall.sold + sale.n where sale.hall = hall.id";

    const string Halls = """
        CREATE TABLE hall (id int PRIMARY KEY, sold int DEFAULT 20, seats int DEFAULT 30, places int DEFAULT 32);
        CREATE TABLE sale (hall int REFERENCES hall, n int); INSERT INTO hall SELECT generate_series(5001, 5009)
        """;

    static readonly MergeCase Oversold = new(Halls, Sell(8), Sell(9), "SELECT max(sold) FROM hall", "(29)", "above")
    {
        Decisions = Sum,
    };

    static readonly MergeCase Added = Oversold with { Expected = "(37)", Printed = "1 carried, 0 held back" };

    static readonly MergeCase Overdrawn = Oversold with
    {
        Lost = Sell(-15),
        Kept = Sell(-9),
        Query = "SELECT min(sold) FROM hall",
        Expected = "(11)",
        Printed = "below zero",
    };

    public static Dictionary<string, MergeCase> All { get; } =
        new()
        {
            ["number_that_other_rows_exceed"] = Added with
            {
                Fork = $"{Halls}; UPDATE hall SET seats = 3, places = 3 WHERE id > 5004",
            },
            ["number_in_a_unique_key"] = Added with
            {
                Fork = $"{Halls}; ALTER TABLE hall ADD UNIQUE (seats, places, id)",
            },
            ["limit_with_one_exception"] = Oversold with
            {
                Fork = $"{Halls}; UPDATE hall SET seats = 3, places = 3 WHERE id = 5009",
            },
            ["declined_limit_leaves_another"] = Oversold with
            {
                Decisions = $"{Sum}\nnolimit hall.seats\nsigned hall.sold",
                Printed = "above places",
            },
            ["declined_limits_leave_zero"] = Overdrawn with { Decisions = $"{Sum}\nnolimit hall.*" },
            ["declined_limits_free_the_sum"] = Added with { Decisions = $"{Sum}\nnolimit hall.seats hall.places" },
            ["signed_sum_passes_zero"] = Overdrawn with
            {
                Decisions = $"{Sum}\nsigned hall.sold",
                Expected = "(-4)",
                Printed = Added.Printed,
            },
        };

    static string Sell(int n) =>
        $"UPDATE hall SET sold = sold + {n} WHERE id = 5001; INSERT INTO sale VALUES (5001, {n})";
}
