using Primacy.Merge.Pairing;

namespace Primacy.Merge.Proposals;

/// <summary>What the rows of both servers show about the lost work in one database.</summary>
/// <param name="Columns">The proposals for sums and clocks.</param>
/// <param name="Unique">The transactions whose pairs share a natural unique key.</param>
/// <param name="Chance">The number of pairs in each table that chance alone would give.</param>
internal sealed record RowEvidence(
    IReadOnlyList<Proposal> Columns,
    IReadOnlyList<WorkPair> Pairs,
    IReadOnlySet<long> Unique,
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
        List<Proposal> columns = [];
        // The answer "add" does not show that the repetition has added the same amount.
        HashSet<long> unexplained =
        [
            .. lost.Where(work => work.Modifications.Any(change => change.Changed.Any(column => column.IsSum)))
                .Select(work => work.Id),
        ];
        foreach (var changes in ColumnChange.ListUndecided(lost).Where(ColumnChange.HaveOtherWriters))
        {
            var column = changes.Key;
            if (
                (SumRule.Propose(column, [.. changes], unexplained) ?? ClockRule.Propose(column, [.. changes]))
                is not { } proposal
            )
                continue;
            columns.Add(proposal);
            // Otherwise the search would take its values for a difference.
            column.IsSum = proposal.Rule is Proposal.Sum;
        }
        var pairs = PairFinder.Find(lost, primary, isWholeLoss);
        return new(
            [.. columns.OrderBy(one => one.Subject, StringComparer.Ordinal)],
            pairs,
            UniqueRule.Find([.. pairs.Where(pair => !unexplained.Contains(pair.Work[0].Id))], lost, now),
            pairs
                .Select(pair => pair.MainTable)
                .Distinct()
                .ToDictionary(table => table, table => EstimateChance(table, lost, primary))
        )
        {
            At = now,
        };
    }

    /// <summary>A lost row has one equal row by chance as often as the primary's own rows have.</summary>
    static double EstimateChance(ComparedTable table, IReadOnlyList<LostWork> lost, IReadOnlyList<ComparedRow> primary)
    {
        ComparedRow[] rows = [.. primary.Where(row => row.Table == table)];
        var content = Array.FindAll(table.Columns, IsContent);
        var twins = rows.CountBy(row => string.Join('\0', content.Select(row.ValueOf)))
            .Count(equal => equal.Value == 2);
        return Math.Round(2.0 * twins / rows.Length * table.Inserters, 1);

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
