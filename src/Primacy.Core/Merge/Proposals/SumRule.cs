using System.Text.RegularExpressions;
using Primacy.Merge.Pairing;
using static Primacy.Merge.Proposals.ColumnChange;

namespace Primacy.Merge.Proposals;

/// <summary>
/// Finds a number that has moved by the count or the sum of the child rows of each lost transaction. The merge then
/// checks each of its rows on both servers.
/// </summary>
internal static partial class SumRule
{
    /// <summary>The changes from which the possible terms are taken.</summary>
    const int SampleSize = 200;

    /// <summary>Fewer changes of a column can fit a term by chance.</summary>
    const int ChangesMin = 3;

    public static Proposal? Propose(ComparedColumn column, ColumnChange[] changes) =>
        column.IsNumber
            ? ListKeys(changes[0].Row.Before.Table)
                .Select(key => Propose(column, key, changes))
                .FirstOrDefault(proposal => proposal is not null)
            : null;

    static Proposal? Propose(ComparedColumn column, ComparedColumn key, ColumnChange[] changes)
    {
        List<Term> terms = [];
        var rest = Array.FindAll(changes, one => DifferenceOf(one) is not (null or 0));
        List<ColumnChange> explained = [];
        while (FindTerm(key, rest) is { } term && !terms.Exists(other => other.Link == term.Link))
        {
            terms.Add(term);
            var fitting = rest.ToLookup(term.Explains);
            explained.AddRange(fitting[true]);
            rest = [.. fitting[false]];
        }
        // From zero, adding a value looks the same as setting it.
        var hasAdded = explained.Exists(one => ParseNumber(one.Before) != 0);
        if (!hasAdded || 2 * explained.Count < changes.Length || IsCopied(explained, terms))
            return null;
        return new(
            column.FullName,
            $"it {string.Join(" and ", terms.Select(term => term.Describe()).Distinct())}",
            [.. terms.Select(term => term.FormatLine(column))]
        );
    }

    /// <summary>A row is also known by a reference in a unique key, as an inventory is by its product.</summary>
    static IEnumerable<ComparedColumn> ListKeys(ComparedTable table)
    {
        var naming = Array.FindAll(table.Columns, one => one.IsNaming);
        var references = table.Keys.SelectMany(key => key.Columns).Where(one => one.Parent is not null);
        return naming.Where(one => one.IsUnique || naming.Length == 1).Union(references);
    }

    static decimal? DifferenceOf(ColumnChange change) => ParseNumber(change.After) - ParseNumber(change.Before);

    static Term? FindTerm(ComparedColumn key, ColumnChange[] changes) =>
        (
            from change in changes.Where((_, index) => index % (1 + (changes.Length / SampleSize)) == 0)
            from term in ListTerms(key, change).Distinct()
            where term.Explains(change)
            group change by term into fitting
            where fitting.Count() >= ChangesMin
            orderby fitting.Count() descending, fitting.Key.Link.Parent is null, fitting.Key.Amount is not null
            select fitting.Key
        ).FirstOrDefault();

    static IEnumerable<Term> ListTerms(ComparedColumn key, ColumnChange change) =>
        from row in change.Work.Rows
        from link in row.Cells
        where link.Value == change.Row.Before.ValueOf(key) && link.Column != key && !link.Column.IsUnique
        where link.Column.Parent is null || link.Column.Parent == key.FullName || link.Column.Parent == key.Parent
        from amount in row
            .Table.Columns.Where(one => one is { IsNumber: true, Role: ColumnRole.Content, Parent: null })
            .Append(null)
        from sign in (int[])[1, -1]
        select new Term(key, row.Table, link.Column, amount, sign);

    /// <summary>A number that new rows repeat, as invoices do their counter, was given out twice.</summary>
    static bool IsCopied(List<ColumnChange> changes, List<Term> terms)
    {
        var columns =
            from change in changes.Take(SampleSize)
            from cells in change.Work.Inserts.SelectMany(row => row.Cells).GroupBy(one => one.Column, one => one.Value)
            where cells.Key is { Role: not ColumnRole.Key, Parent: null } && !terms.Exists(one => one.Link == cells.Key)
            let numbers = cells.SelectMany(ListNumbers).ToHashSet()
            let use = (
                HasOld: numbers.Contains(Magnitude(change.Before)),
                HasNew: numbers.Contains(Magnitude(change.After))
            )
            group use by cells.Key;
        return columns.Any(uses =>
            uses.Count() >= ChangesMin && (uses.All(one => one.HasOld) || uses.All(one => one.HasNew))
        );

        static decimal? Magnitude(string? text) => ParseNumber(text?.TrimStart('-'));

        static IEnumerable<decimal?> ListNumbers(string text) =>
            Number().Matches(text).Select(one => ParseNumber(one.Groups[1].Value));
    }

    /// <summary>Passes over times, whose parts would equal small numbers.</summary>
    [GeneratedRegex(@"\d{4}-\d\d-\d\d[T ][\d:.+-]+|(\d+(?:\.\d+)?)")]
    private static partial Regex Number();

    /// <param name="Amount">Null if the children are counted.</param>
    sealed record Term(ComparedColumn Key, ComparedTable Child, ComparedColumn Link, ComparedColumn? Amount, int Sign)
    {
        public bool Explains(ColumnChange change)
        {
            var parent = change.Row.Before.ValueOf(Key);
            var inserted = change.Work.Inserts.Sum(ShareOf);
            var modified = change
                .Work.Modifications.Where(one => one != change.Row)
                .Sum(one => ShareOf(one.After) - ShareOf(one.Before));
            return Sign * (inserted + modified) == DifferenceOf(change);

            decimal ShareOf(ComparedRow? row) =>
                row is null || row.Table != Child || row.ValueOf(Link) != parent ? 0
                : Amount is null ? 1
                : ParseNumber(row.ValueOf(Amount)) ?? 0;
        }

        public string Describe() => Amount is null ? $"counts {Child.Name}" : $"follows {Amount.FullName}";

        public string FormatLine(ComparedColumn sum) =>
            $"sum {sum.FullName} {(Sign > 0 ? '+' : '-')} {Amount?.FullName ?? "1"} "
            + $"where {Link.FullName} = {Key.FullName}";
    }
}
