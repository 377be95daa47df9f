namespace Primacy.Merge.Pairing;

/// <summary>Describes a pair for the person who judges it.</summary>
internal static class PairDescription
{
    const int ValuesShown = 5;
    const int TablesShown = 3;
    const int LengthShown = 40;
    const int LengthBeforeDifference = 15;

    /// <summary>Returns the rows from which the texts take their values.</summary>
    public static IEnumerable<ComparedRow> ListSources(WorkPair pair) =>
        pair
            .Work.SelectMany(one => one.Rows)
            .Concat(pair.Twins.All.Values)
            .Concat(pair.Findings.Select(one => one.Again))
            .Concat(pair.LaterChanges.Select(one => one.After))
            .OfType<ComparedRow>();

    /// <summary>Returns the equal values, the most telling first, and names each table that the work changed.</summary>
    public static string DescribeContent(WorkPair pair)
    {
        var rows = pair
            .Findings.Where(one => one is { Likeness: <= Likeness.Equal, Column.Role: not ColumnRole.Secret })
            .OrderBy(one => (one.Likeness, one.Lost!.ValueOf(one.Column!)!.Length > LengthShown))
            .GroupBy(one => one.Lost!, one => one.Column!)
            .DistinctBy(row => row.Key.Table)
            .Take(TablesShown)
            .ToArray();
        var counts = pair.Work.SelectMany(one => one.Inserts).CountBy(row => row.Table).ToDictionary();
        List<string> parts =
        [
            .. rows.Select(row =>
                DescribeRow(row.Key, row)
                + (row == rows[0] ? DescribeKeys(pair, row.Key) : "")
                + (counts[row.Key.Table] > 1 ? $" (1 of {counts[row.Key.Table]} rows)" : "")
            ),
        ];
        var changed = pair.Work.SelectMany(one => one.Rows).Select(row => row.Table.Name);
        if (changed.Except(rows.Select(row => row.Key.Table.Name)).ToArray() is [_, ..] others)
            parts.Add($"writes to {string.Join(", ", others)}");
        return string.Join("; ", parts);
    }

    /// <summary>Returns the earliest time that a twin has where its lost row has that of the commit.</summary>
    public static DateTimeOffset? FindTimeOfRepetition(WorkPair pair)
    {
        var committed = pair.Work[0].Committed;
        var times =
            from finding in pair.Findings
            where finding is { Likeness: Likeness.Irrelevant, Column.Role: ColumnRole.Content }
            where ClockTime.FollowsCommit(committed, finding.Column!, finding.Lost!.ValueOf(finding.Column!))
            select ClockTime.SecondsAfter(committed, finding.Column!, finding.Again!.ValueOf(finding.Column!));
        return times.Min() is { } delay ? committed.AddSeconds(delay) : null;
    }

    /// <summary>Returns one text for each column or table that differs, the gravest first.</summary>
    public static IEnumerable<string> ListDifferences(WorkPair pair) =>
        pair
            .Findings.Where(one => one.Likeness > Likeness.Irrelevant)
            .OrderByDescending(one => one.Likeness)
            .GroupBy(one => (one.Table, one.Column, one.Lost is null))
            .Select(same => Describe(same.First()) + (same.Count() > 1 ? $" (1 of {same.Count()} rows)" : ""));

    /// <summary>Returns the last lost change of each kind that would go to the twins.</summary>
    public static IEnumerable<string> ListLaterChanges(WorkPair pair) =>
        pair
            .LaterChanges.GroupBy(one =>
                (one.Before.Table, string.Join(' ', one.Changed.Select(column => column.Name)))
            )
            .Select(kind => DescribeChange(kind.Last()));

    /// <summary>Returns each lost row, followed by its twin, with their keys and times.</summary>
    public static IEnumerable<string> ListRows(WorkPair pair)
    {
        foreach (var row in pair.Work.SelectMany(one => one.Inserts))
        {
            yield return $"lost:  {DescribeFully(row)}";
            yield return $"again: {(pair.Twins.Find(row) is { } twin ? DescribeFully(twin) : "not found")}";
        }
        foreach (var change in pair.Work.SelectMany(one => one.Modifications))
            yield return change.After is null
                ? $"lost deletion: {DescribeFully(change.Before)}"
                : $"lost update: {DescribeFully(change.After)}";

        static string DescribeFully(ComparedRow row) => DescribeRow(row, FilledColumns(row), int.MaxValue);
    }

    static string DescribeChange(LostModification change) =>
        change.After is { } after
            ? $"update {DescribeRow(after, change.Changed, int.MaxValue)}"
            : $"delete from {change.Before.Table.Name}";

    static string DescribeValue(ComparedRow row, ComparedColumn column) =>
        column.Role is ColumnRole.Secret ? column.Name : $"{column.Name}={Excerpt(row.Show(column), 0)}";

    static string DescribeKeys(WorkPair pair, ComparedRow row) =>
        Array.Find(row.Table.Columns, column => column.Role is ColumnRole.Key) is { } key
            ? $" ({key.Name} {row.Show(key)}, now {pair.Twins.All[row].Show(key)})"
            : "";

    static string Describe(PairFinding finding)
    {
        if (finding is not { Lost: { } lost, Again: { } again, Column: { } column })
        {
            var row = (finding.Lost ?? finding.Again)!;
            return $"{(finding.Lost is null ? "only" : "not")} on the primary: {DescribeRow(row, FilledColumns(row))}";
        }
        if (column.Role is ColumnRole.Secret)
            return $"{lost.Table.Name}.{column.Name}";
        var (ours, theirs) = (lost.Show(column), again.Show(column));
        var start = Math.Max(0, ours.AsSpan().CommonPrefixLength(theirs) - LengthBeforeDifference);
        return $"{lost.Table.Name}.{column.Name}: '{Excerpt(ours, start)}' lost, '{Excerpt(theirs, start)}' now";
    }

    static IEnumerable<ComparedColumn> FilledColumns(ComparedRow row) =>
        row
            .Cells.Where(cell => cell is { Value: not "", Column.Role: not ColumnRole.Secret })
            .Select(one => one.Column);

    static string DescribeRow(ComparedRow row, IEnumerable<ComparedColumn> columns, int count = ValuesShown) =>
        $"{row.Table.Name}: " + string.Join(", ", columns.Take(count).Select(one => DescribeValue(row, one)));

    static string Excerpt(string value, int start)
    {
        if (value.Length <= LengthShown)
            return value;
        var part = string.Concat(value[start..].EnumerateRunes().Take(LengthShown));
        return $"{(start > 0 ? "..." : "")}{part}{(start + part.Length < value.Length ? "..." : "")}";
    }
}
