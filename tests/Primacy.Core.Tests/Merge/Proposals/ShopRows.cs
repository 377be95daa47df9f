using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Merge.Pairing;

namespace Primacy.Merge.Proposals;

/// <summary>
/// Reads the work of both servers from text. Transactions are separated by " | ", and their rows by "; ". A row is its
/// table and its values, separated by ",". "old" marks a row from before the fork. A lost update is "BEFORE > AFTER",
/// and a deletion "BEFORE > gone". "@60" is the time 60 s after the loss, and "-" is null. The search is an hour later.
/// </summary>
/// <param name="roleOf">Replaces the role of a column that has no constraint, as the hint of a name does.</param>
sealed partial class ShopRows(Func<string, ColumnRole>? roleOf = null)
{
    public const string Hash = "$2b$12$KIXQJQ9z7s3F0uQ1b8YHXe5v2m";
    public const string OtherHash = "$2b$12$Zp4Lr8TnW6c1Vd9Ka3Gx7Ob0qE";

    static DateTimeOffset Loss => new(2030, 1, 1, 12, 0, 7, TimeSpan.Zero);

    /// <summary>
    /// "*" marks a generated key, "!" a unique column, "#" a number, "@" a time, ">" a reference, and "^" the key of a
    /// partition.
    /// </summary>
    readonly ComparedTable[] _tables =
    [
        Table(roleOf, "member", "id*", "email!", "name", "password", "credit#", "joined@", "until@"),
        Table(roleOf, "charge", "id*", "member>", "cents#", "provider!"),
        Table(roleOf, "vote", "id*", "member>!", "choice"),
        Table(roleOf, "note", "id*", "member>", "text"),
        Table(roleOf, "task", "id*", "queue^", "text"),
        Table(roleOf, "post", "id*", "title", "body", "a#", "b#", "c#", "d#", "e#", "f#"),
    ];

    public RowEvidence Search(string lost, string primary, bool isWholeLoss = true)
    {
        ComparedRow[] kept = [.. Split(primary).SelectMany((rows, id) => rows.Select(row => Parse(row, 100 + id)))];
        return RowEvidence.Of([.. Split(lost).Select(ToWork)], kept, isWholeLoss, Loss.AddHours(1));

        LostWork ToWork(string[] rows, int id)
        {
            var changes = rows.Select(row => row.Split(" > ")).ToLookup(parts => parts.Length > 1);
            return new(
                id,
                Loss,
                [.. changes[false].Select(parts => Parse(parts[0], id))],
                [
                    .. from parts in changes[true]
                    let before = Parse(parts[0], id)
                    select new LostModification(
                        before,
                        parts[1] is "gone" ? null : Parse(parts[1], id),
                        Array.Find(kept, row => row.Identity == before.Identity)
                    ),
                ]
            );
        }
    }

    static IEnumerable<string[]> Split(string side) =>
        side.Split(" | ", StringSplitOptions.RemoveEmptyEntries).Select(transaction => transaction.Split("; "));

    ComparedRow Parse(string row, int transaction)
    {
        var fields = Time().Replace(row, Format).Split(',');
        var words = fields[0].Split(' ');
        var table = _tables.Single(one => one.Name == words[^1]);
        var values = table.Columns.Select((_, index) => fields.ElementAtOrDefault(index + 1));
        return new(table, transaction, [.. values.Select(value => value is "-" ? null : value)])
        {
            IsOld = words is ["old", _],
        };

        static string Format(Match time) =>
            Loss.AddSeconds(int.Parse(time.Groups[1].Value, CultureInfo.InvariantCulture))
                .ToString("yyyy-MM-dd HH:mm:ss.125+00", CultureInfo.InvariantCulture);
    }

    static ComparedTable Table(Func<string, ColumnRole>? roleOf, string table, params string[] definitions)
    {
        var columns = Array.ConvertAll(definitions, ToColumn);
        return new(table, columns, [.. columns.Where(one => one.IsUnique).Select(one => new UniqueKey([one], true))]);

        ComparedColumn ToColumn(string definition)
        {
            var name = definition.TrimEnd('*', '!', '#', '@', '>', '^');
            var (isKey, isReference) = (Has('*'), Has('>'));
            return new()
            {
                Name = name,
                FullName = $"{table}.{name}",
                Role =
                    isKey ? ColumnRole.Key
                    : isReference ? ColumnRole.Reference
                    : roleOf?.Invoke(name) ?? ColumnRole.Content,
                Parent = isReference ? $"{name}.id" : null,
                IsUnique = isKey || Has('!'),
                IsNaming = isKey || Has('^'),
                IsNumber = isKey || isReference || Has('#'),
                IsTimestamp = Has('@'),
            };

            bool Has(char mark) => definition.Contains(mark, StringComparison.Ordinal);
        }
    }

    [GeneratedRegex(@"(?<=,)@(-?\d+)")]
    private static partial Regex Time();
}
