using System.Text.Json.Nodes;

namespace Primacy.Merge.Review;

/// <summary>Puts the lost rows of a case beside those of the primary, and masks their secrets.</summary>
internal sealed class CaseRows(
    ILookup<string, CaseColumn> columns,
    Dictionary<WaitingRow, JsonObject> present,
    MaskedValues masks
)
{
    const int LengthShown = 4000;

    /// <summary>An export has null in place of a longer value that an update has not changed.</summary>
    const int ExportedLengthMax = 200;

    public ReviewRow[] Show(CaseDraft draft)
    {
        HashSet<(string?, string?)> twinKeys =
        [
            .. from row in draft.Rows
            where row.Before is null
            from part in row.Key ?? []
            select ((string?)row.Lost![part.Key], (string?)part.Value),
        ];
        return [.. draft.Rows.Select((row, index) => Show(row, index == 0 ? draft.Disputed : [], twinKeys))];
    }

    ReviewRow Show(WaitingRow row, string[] disputed, HashSet<(string?, string?)> twinKeys)
    {
        var current = present.GetValueOrDefault(row) ?? row.Twin;
        return new(
            row.Table,
            row.Before is not null,
            row.Lost is not null,
            current is not null,
            [.. columns[row.Table].Select(ToCell)]
        );

        ReviewCell ToCell(CaseColumn column)
        {
            var (before, now) = (ValueOf(row.Before, column), ValueOf(current, column));
            var isUnchanged = row.Lost?.ContainsKey(column.Name) is false;
            if (isUnchanged && now is { Length: > ExportedLengthMax })
                before ??= now;
            var lost = isUnchanged ? before : ValueOf(row.Lost, column);
            var matters = disputed is []
                ? row.IsCause && !isUnchanged && !IsIncidental(column, lost, now)
                : disputed.Contains(column.Name);
            var differs = current is not null && (row.Lost is null ? before : lost) != now;
            return new(
                column.Name,
                Mask(row.Table, column, before),
                Mask(row.Table, column, lost),
                Mask(row.Table, column, now),
                differs,
                differs && !matters
            );
        }

        bool IsIncidental(CaseColumn column, string? lost, string? now) =>
            column.IsIncidental || (column.IsReference && twinKeys.Contains((lost, now)));
    }

    static string? ValueOf(JsonObject? row, CaseColumn column) => (string?)row?[column.Name];

    string? Mask(string table, CaseColumn column, string? value)
    {
        var shown = value is null ? null : masks.Show(table, column.Name, value);
        return shown?.Length > LengthShown ? $"{string.Concat(shown.EnumerateRunes().Take(LengthShown))}..." : shown;
    }
}
