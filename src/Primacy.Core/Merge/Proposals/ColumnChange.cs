using System.Globalization;
using Primacy.Merge.Pairing;

namespace Primacy.Merge.Proposals;

/// <summary>A lost update of one value.</summary>
internal sealed record ColumnChange(LostWork Work, LostModification Row, string? Before, string? After)
{
    /// <summary>Lists the changes of each column that no decision covers, and that identifies no row.</summary>
    public static ILookup<ComparedColumn, ColumnChange> ListUndecided(IEnumerable<LostWork> lost) =>
        (
            from work in lost
            from row in work.Modifications
            from column in row.Changed
            where column is { Role: ColumnRole.Content, HasRule: false, Parent: null }
            where !row.Before.Table.Keys.Any(key => key.Columns.Contains(column))
            select (
                Column: column,
                Change: new ColumnChange(work, row, row.Before.ValueOf(column), row.After!.ValueOf(column))
            )
        ).ToLookup(one => one.Column, one => one.Change);

    /// <summary>A rule changes nothing for a row that one transaction alone has written.</summary>
    public static bool HaveOtherWriters(IEnumerable<ColumnChange> changes) =>
        changes.GroupBy(one => one.Row.Before.Identity).Any(row => row.ToArray() is not [{ Row.Kept.IsOld: true }]);

    public static decimal? ParseNumber(string? text) =>
        decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
        && Math.Abs(number) < 1e20m
            ? number
            : null;
}
