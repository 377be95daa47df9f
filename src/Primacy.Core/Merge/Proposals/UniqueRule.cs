using System.Text.RegularExpressions;
using Primacy.Merge.Pairing;

namespace Primacy.Merge.Proposals;

/// <summary>
/// Finds the pairs that are proven to be the same work. A row shares a natural unique key, such as an address, with its
/// twin. The work has no amount, and each of its other values is equal or explained.
/// </summary>
/// <remarks>
/// The search is generous, because a pair only waits. This rule discards work, so it compares the values itself. It
/// uses no <see cref="ColumnRole"/>, which a name can influence, and no other lost work, which a short loss lacks.
/// </remarks>
internal sealed partial class UniqueRule
{
    readonly ILookup<(string? Column, string Value), long> _creators;
    readonly ILookup<(ComparedTable, string), long> _inserters;
    readonly ILookup<(ComparedTable, string), LostModification> _changes;
    readonly DateTimeOffset _now;
    readonly HashSet<long> _confirmed = [];

    UniqueRule(IReadOnlyList<LostWork> lost, DateTimeOffset now)
    {
        ComparedRow[] inserts = [.. lost.SelectMany(work => work.Inserts)];
        _creators = inserts
            .SelectMany(ListKeyCells, (row, cell) => (row.Transaction, Cell: cell))
            .ToLookup(one => ((string?)one.Cell.Column.FullName, one.Cell.Value), one => one.Transaction);
        _inserters = inserts.ToLookup(row => row.Identity, row => row.Transaction);
        _changes = lost.SelectMany(work => work.Modifications).ToLookup(one => one.Before.Identity);
        _now = now;
    }

    /// <summary>Returns their transactions.</summary>
    /// <param name="pairs">In the order of their commits, so that parents come first.</param>
    /// <param name="now">The time of the search, by the primary's clock.</param>
    public static IReadOnlySet<long> Find(
        IReadOnlyList<WorkPair> pairs,
        IReadOnlyList<LostWork> lost,
        DateTimeOffset now
    )
    {
        var rule = new UniqueRule(lost, now);
        foreach (var pair in pairs.Where(rule.IsSame))
            rule._confirmed.Add(pair.Work[0].Id);
        return rule._confirmed;
    }

    bool IsSame(WorkPair pair)
    {
        // A finding without a column is a row that only one side has.
        if (pair.Work is not [var work] || pair.Findings.Any(one => one.Column is null))
            return false;
        var times = new RepeatedTimes(pair, _now);
        var values = pair.Findings.Where(one => pair.Twins.Find(one.Lost!) is not null).ToArray();
        return work.Inserts.All(row => HasProvenParents(row) && !_changes.Contains(row.Identity))
            && values.All(value => IsExplained(value, times))
            && work.Modifications.All(change => IsRepeated(change, times))
            && values.GroupBy(one => one.Lost!).Any(SharesNaturalKey);
    }

    bool HasProvenParents(ComparedRow row) =>
        row
            .Cells.SelectMany(cell => _creators[(cell.Column.Parent, cell.Value)])
            .All(parent => parent == row.Transaction || _confirmed.Contains(parent));

    static bool IsExplained(PairFinding finding, RepeatedTimes times)
    {
        var column = finding.Column!;
        var (lost, again) = (finding.Lost!.ValueOf(column), finding.Again!.ValueOf(column));
        if (column.Parent is not null)
            return finding.Likeness <= Likeness.Irrelevant && lost is null == again is null;
        // A first top-up of 25 creates a wallet with 25 on each server. All values are equal, but the customer has paid
        // twice. A short loss has no update that would show this, so any amount leaves the pair to a person.
        if (lost == again && !column.IsGenerated)
            return !MayBeAmount(column, lost);
        return column.IsGenerated
            || times.Explains(finding.Lost, finding.Again, column)
            || (PasswordHash().IsMatch(lost ?? "") && PasswordHash().IsMatch(again ?? ""));
    }

    static bool MayBeAmount(ComparedColumn column, string? value) =>
        !ValuePattern.IsBlank(value) && (column.IsNumber || Amount().IsMatch(value!));

    /// <summary>Skipping the work also skips its changes of older rows, so the primary must have them.</summary>
    bool IsRepeated(LostModification change, RepeatedTimes times) =>
        !_inserters.Contains(change.Before.Identity)
        && change switch
        {
            { After: null } => change.Kept is null,
            { After: { } after, Kept: { IsOld: false } kept } => change.Changed.All(column =>
                column.IsSum
                || times.Explains(after, kept, column)
                || (after.ValueOf(column) == kept.ValueOf(column) && !MayBeAmount(column, after.ValueOf(column)))
            ),
            _ => false,
        };

    bool SharesNaturalKey(IGrouping<ComparedRow, PairFinding> row)
    {
        var natural = row.Where(IsNatural).Select(one => one.Column).ToHashSet();
        return row.Key.Table.Keys.Any(key => !key.IsPartial && key.Columns.All(natural.Contains));
    }

    /// <summary>
    /// Each order has its own first item, and each server counts its own numbers, also within a text such as INV-0041.
    /// </summary>
    bool IsNatural(PairFinding finding)
    {
        var (column, row) = (finding.Column!, finding.Lost!);
        if (row.ValueOf(column) is not { } value)
            return false;
        return column.Parent is not null
            ? !_creators[(column.Parent, value)].Contains(row.Transaction)
            : !column.IsNumber && value == finding.Again!.ValueOf(column) && Uncounted().IsMatch(value);
    }

    static IEnumerable<(ComparedColumn Column, string Value)> ListKeyCells(ComparedRow row) =>
        row.Cells.Where(cell => row.Table.Keys.Any(key => key.Columns.Contains(cell.Column)));

    /// <summary>A text without digits, an e-mail address, or a UUID that a client has sent again.</summary>
    [GeneratedRegex(@"\A(\D+|[^@\s]+@[^@\s]+|[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12})\z")]
    private static partial Regex Uncounted();

    /// <summary>A number as a text, with or without its unit, or a document or an array that has a digit.</summary>
    [GeneratedRegex(
        @"\A(-?(\p{Sc}|[A-Z]{3})? ?-?[\d.,]*\d ?[\p{L}\p{Sc}%]{0,8}\z|[{\[(].*\d)",
        RegexOptions.Singleline
    )]
    private static partial Regex Amount();

    /// <summary>The formats of crypt, of the Password Hashing Competition, of Django and of Werkzeug.</summary>
    [GeneratedRegex(
        @"\A(\$(1|2[abxy]?|5|6|7|y|P|S|argon2i?d?|scrypt|pbkdf2[\w-]*)\$|(pbkdf2|scrypt|argon2|bcrypt)[\w:]*\$)\S{20,}\z"
    )]
    private static partial Regex PasswordHash();
}
