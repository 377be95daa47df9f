using Primacy.Analysis;
using Primacy.Saving.Copies;

namespace Primacy.Saving.Exporting;

/// <summary>Describes in a few sentences which rows each side of a split has changed, for a plan and a page.</summary>
internal static class DivergenceSummary
{
    const int TablesMax = 8;
    const int DefinitionsMax = 3;

    /// <summary>Returns a line for each table, those with the most conflicts and changes first.</summary>
    public static IReadOnlyList<string> Describe(RowComparisonReport? report)
    {
        if (report is null)
            return [];
        var lines = report
            .Tables.OrderByDescending(table => (table.Conflicts ?? 0) + (table.ClashingKeys ?? 0))
            .ThenByDescending(table => table.Sides.Sum(side => side.Inserted + side.Updated + side.Deleted))
            .Take(TablesMax)
            .Select(Describe)
            .ToList();
        if (report.Tables.Count > TablesMax)
            lines.Add($"{report.Tables.Count - TablesMax} more tables: run 'primacy divergence {report.Cluster}'.");
        if (report is { Complete: true, Tables.Count: 0 })
            lines.Add("No side had changed any rows by then.");
        foreach (var side in (report.Definitions ?? []).GroupBy(change => change.Instance))
            lines.Add(
                $"{side.Key} has changed {HumanReadable.Count(side.Count(), "definition")}: "
                    + string.Join(", ", side.Take(DefinitionsMax).Select(Describe))
                    + (side.Count() > DefinitionsMax ? " and others." : ".")
            );
        if (!report.Complete)
            lines.Add($"This is incomplete. {report.NotCovered[0]}");
        return lines;
    }

    /// <summary>Returns the changes of a table on one side: "3 inserted, 1 deleted"; empty if there are none.</summary>
    public static string Describe(DivergedTableSideReport side)
    {
        var parts = new[]
        {
            side.Change,
            side.Inserted > 0 ? $"{side.Inserted} inserted" : null,
            side.Updated > 0 ? $"{side.Updated} updated" : null,
            side.Deleted > 0 ? $"{side.Deleted} deleted" : null,
        };
        return string.Join(", ", parts.OfType<string>());
    }

    /// <summary>Returns the change of an object: "created index public.by_total in shop".</summary>
    public static string Describe(DefinitionChangeReport change) =>
        $"{change.Change} {change.Type} {change.Name}{(change.Database is { } database ? $" in {database}" : "")}";

    static string Describe(DivergedTableReport table)
    {
        var parts = table
            .Sides.Select(side => (side.Instance, Changes: Describe(side)))
            .Where(side => side.Changes.Length > 0)
            .Select(side => $"{side.Instance} {side.Changes}")
            .ToList();
        if (table.Conflicts > 0)
            parts.Add(HumanReadable.Count(table.Conflicts.Value, "conflict"));
        if (table.ClashingKeys > 0)
            parts.Add(HumanReadable.Count(table.ClashingKeys.Value, "clashing key"));
        return $"{table.Database}, {table.Schema}.{table.Table}: {string.Join("; ", parts)}.";
    }
}
