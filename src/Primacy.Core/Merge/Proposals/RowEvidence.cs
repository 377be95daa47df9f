using Primacy.Merge.Pairing;

namespace Primacy.Merge.Proposals;

/// <summary>What the rows of both servers show about the lost work in one database.</summary>
/// <param name="Chance">The number of pairs in each table that chance alone would give.</param>
internal sealed record RowEvidence(
    IReadOnlyList<Proposal> Sums,
    IReadOnlyList<WorkPair> Pairs,
    IReadOnlyDictionary<ComparedTable, double> Chance
)
{
    /// <summary>The tables of which only a part of the rows was compared.</summary>
    public IReadOnlyList<string> PartlyCompared { get; init; } = [];

    /// <summary>The time of the search, by the primary's clock.</summary>
    public DateTimeOffset At { get; private init; }

    /// <inheritdoc cref="PairFinder.Find" path="/param"/>
    public static RowEvidence Of(
        IReadOnlyList<LostWork> lost,
        IReadOnlyList<ComparedRow> primary,
        bool isWholeLoss,
        DateTimeOffset now
    )
    {
        List<Proposal> sums = [];
        foreach (var changes in ColumnChange.ListUndecided(lost).Where(ColumnChange.HaveOtherWriters))
        {
            if (SumRule.Propose(changes.Key, [.. changes]) is not { } sum)
                continue;
            sums.Add(sum);
            // Otherwise the search would take its values for a difference.
            changes.Key.IsSum = true;
        }
        var pairs = PairFinder.Find(lost, primary, isWholeLoss);
        return new(
            [.. sums.OrderBy(one => one.Subject, StringComparer.Ordinal)],
            pairs,
            pairs
                .Select(pair => pair.MainTable)
                .Distinct()
                .ToDictionary(table => table, table => EstimateChance(table, lost, primary))
        )
        {
            At = now,
        };
    }

    /// <summary>A lost row has an equal row by chance as often as the primary's own rows have.</summary>
    static double EstimateChance(ComparedTable table, IReadOnlyList<LostWork> lost, IReadOnlyList<ComparedRow> primary)
    {
        ComparedRow[] rows = [.. primary.Where(row => row.Table == table)];
        var content = Array.FindAll(table.Columns, IsContent);
        var twins = rows.CountBy(row => string.Join('\0', content.Select(row.ValueOf)))
            .Sum(equal => equal.Value > 1 ? equal.Value : 0);
        return Math.Round((double)twins / rows.Length * table.Inserters, 1);

        bool IsContent(ComparedColumn column) =>
            column.Role is ColumnRole.Reference
            || (
                column.Role is ColumnRole.Content
                && !rows.Take(20).Select(row => row.ValueOf(column) ?? "").Any(IsDrawn)
            );

        bool IsDrawn(string value) =>
            ValuePattern.HasRandomPart(value) || ValuePattern.Parse(value, lost[0].Committed).IsClockTime;
    }
}
