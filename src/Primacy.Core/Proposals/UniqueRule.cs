using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Pairing;

namespace Primacy.Proposals;

/// <summary>
/// Finds the pairs that have equal content and share a natural unique key, such as an address. The database allows
/// only one such row, so they are the same work.
/// </summary>
internal sealed partial class UniqueRule
{
    readonly ILookup<(string? Column, string Value), long> _creators;
    readonly HashSet<(ComparedColumn, string)> _keyValues;

    /// <summary>The values that lost updates have set.</summary>
    readonly ILookup<ComparedColumn, string?> _updated;

    /// <summary>The tables from which the application deletes its own new rows, as it does finished jobs.</summary>
    readonly HashSet<ComparedTable> _queues;

    readonly HashSet<long> _confirmed = [];

    UniqueRule(IReadOnlyList<LostWork> lost, IReadOnlyList<ComparedRow> primary)
    {
        ComparedRow[] inserts = [.. lost.SelectMany(work => work.Inserts)];
        LostModification[] changes = [.. lost.SelectMany(work => work.Modifications)];
        _creators = inserts
            .SelectMany(ListKeyCells, (row, cell) => (row.Transaction, Cell: cell))
            .ToLookup(one => ((string?)one.Cell.Column.FullName, one.Cell.Value), one => one.Transaction);
        _keyValues = [.. inserts.Concat(primary).SelectMany(ListKeyCells).Where(cell => !cell.Column.IsNumber)];
        _updated = changes
            .SelectMany(one => one.Changed, (one, column) => (Column: column, Value: one.After!.ValueOf(column)))
            .ToLookup(cell => cell.Column, cell => cell.Value);
        var deleted = changes.Where(one => one.After is null).Select(one => one.Before.Identity).ToHashSet();
        _queues =
        [
            .. from rows in inserts.GroupBy(row => row.Table)
            let gone = rows.Count(row => deleted.Contains(row.Identity))
            where gone >= Proposal.ChangesMin && 2 * gone > rows.Count()
            select rows.Key,
        ];
    }

    /// <summary>Returns their transactions.</summary>
    /// <param name="pairs">In the order of their commits, so that parents come first.</param>
    public static IReadOnlySet<long> Find(
        IReadOnlyList<WorkPair> pairs,
        IReadOnlyList<LostWork> lost,
        IReadOnlyList<ComparedRow> primary
    )
    {
        var rule = new UniqueRule(lost, primary);
        foreach (var pair in pairs.Where(rule.IsSame))
            rule._confirmed.Add(pair.Work[0].Id);
        return rule._confirmed;
    }

    bool IsSame(WorkPair pair) =>
        pair.Work is [var work]
        && work.Inserts.SelectMany(row => row.Cells)
            .SelectMany(cell => _creators[(cell.Column.Parent, cell.Value)])
            .All(parent => parent == work.Id || _confirmed.Contains(parent))
        && pair.Findings.All(finding => IsHarmless(pair, finding))
        && pair.LaterChanges.GroupBy(one => one.Before.Identity).All(changes => LeavesTwinAlone(pair, [.. changes]))
        && pair.Findings.Where(one => one.Likeness <= Likeness.Equal).GroupBy(one => one.Lost!).Any(SharesNaturalKey);

    bool IsHarmless(WorkPair pair, PairFinding finding) =>
        finding switch
        {
            { Likeness: <= Likeness.Irrelevant } => true,
            { Likeness: <= Likeness.Explained } when _queues.Contains(finding.Table) => true,
            // A sign-up draws its own salt. But in a row of its payment, another ID shows a second charge.
            { IsRandom: true } => pair.Findings.Any(one =>
                one is { Likeness: Likeness.Distinctive, Column.IsUnique: true } && one.Lost == finding.Lost
            ),
            // The twin has moved on, as lost rows of its table did.
            { Likeness: Likeness.Expected, Column: { } column, Lost: { } lost, Again: { } again } => _updated.Contains(
                column
            )
                && (
                    ValuePattern.IsBlank(lost.ValueOf(column))
                    || (!column.IsNumber && _updated[column].Contains(again.ValueOf(column)))
                ),
            _ => false,
        };

    /// <summary>A subscription that was cancelled before it was entered again must not end the new one.</summary>
    bool LeavesTwinAlone(WorkPair pair, LostModification[] changes)
    {
        var row = changes[0].Before;
        var twin = pair.Twins.All.First(one => one.Key.Identity == row.Identity).Value;
        return _queues.Contains(row.Table)
            || (
                changes[^1].After is { } last
                && changes
                    .SelectMany(one => one.Changed)
                    .All(column =>
                        column.IsSum || last.ValueOf(column) == twin.ValueOf(column) || IsTouch(column, last)
                    )
            );

        bool IsTouch(ComparedColumn column, ComparedRow last) =>
            ((ComparedRow[])[last, twin]).All(one =>
                ValuePattern.Parse(one.ValueOf(column) ?? "", pair.Work[0].Committed).IsClockTime
            );
    }

    bool SharesNaturalKey(IGrouping<ComparedRow, PairFinding> equal)
    {
        var row = equal.Key;
        // A row that begins a tally, as the first visit of a day does, has the same key for other work.
        var isTally = row.Cells.Any(cell =>
            cell.Column is { IsNumber: true, Role: ColumnRole.Content }
            && _updated.Contains(cell.Column)
            && !ValuePattern.IsBlank(cell.Value)
        );
        var natural = equal.Where(IsNatural).Select(one => one.Column).ToHashSet();
        return !isTally
            && !_queues.Contains(row.Table)
            && row.Table.Keys.Any(key => !key.IsPartial && key.Columns.All(natural.Contains));
    }

    /// <summary>Each server counts its own numbers, and each order has its own first item.</summary>
    bool IsNatural(PairFinding finding)
    {
        var (column, row) = (finding.Column!, finding.Lost!);
        var value = row.ValueOf(column)!;
        return column.Parent is not null
            ? !_creators[(column.Parent, value)].Contains(row.Transaction)
            : !column.IsNumber && value == finding.Again!.ValueOf(column) && !IsCounted(column, value);
    }

    /// <summary>Checks for a text such as INV-0041, which begins its series or has a neighbour in it.</summary>
    bool IsCounted(ComparedColumn column, string value) =>
        (
            from digits in Digits().Matches(value)
            let number = long.Parse(digits.Value, CultureInfo.InvariantCulture)
            from neighbour in (long[])[number - 1, number + 1]
            from width in (int[])[0, digits.Length]
            let text = neighbour.ToString(CultureInfo.InvariantCulture).PadLeft(width, '0')
            select (number == 1 && digits.Index + digits.Length == value.Length)
                || _keyValues.Contains((column, value.Remove(digits.Index, digits.Length).Insert(digits.Index, text)))
        ).Contains(true);

    static IEnumerable<(ComparedColumn Column, string Value)> ListKeyCells(ComparedRow row) =>
        row.Cells.Where(cell => row.Table.Keys.Any(key => key.Columns.Contains(cell.Column)));

    [GeneratedRegex("[0-9]{1,18}")]
    private static partial Regex Digits();
}
