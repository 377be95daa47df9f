using System.Text.RegularExpressions;

namespace Primacy.Tests.Merge;

/// <summary>Renames tables and usual columns to suggest a migration, a cache, a secret and a sum.</summary>
internal static partial class MisleadingNames
{
    const string Prefix = "migration_cache_token_sum_";

    const string Columns = @"role|city|seat|credit|balance|expires|status|\w+_at";

    /// <summary>
    /// The cases whose result depends on names. In the first two, these names make more work wait: the only write to a
    /// table directly follows lost definitions, as the record of a migration does. In the others, the only sign of a
    /// reference is a value that names its table.
    /// </summary>
    public static IReadOnlyList<string> NameDependentCases { get; } =
    [
        "definitions_are_held",
        "table_named_like_a_record_holds_nothing",
        "rule_deleted_parent_waits",
        "rule_newer_named_child_waits",
    ];

    public static MergeCase Apply(MergeCase given)
    {
        // A tool's own table is recognised by its name, and single letters are also aliases and values.
        var tables = Table().Matches(given.Fork).Select(one => one.Groups[1].Value).Except(["schema_migrations"]);
        // A column such as order_id and a sequence such as orders_id_seq follow their table.
        var stems = tables.Select(name => $@"{name}(_\w+)?|{name.TrimEnd('s')}_?id");
        var names = new Regex($@"(?<![\w/])({string.Join('|', stems.Append(Columns))})\b");
        return given with
        {
            Fork = Rename(given.Fork),
            Lost = Rename(given.Lost),
            Kept = Rename(given.Kept),
            Query = Rename(given.Query),
            Expected = given.Expected is null ? null : Rename(given.Expected),
            Printed = Counts().Match(given.Printed).Value,
            Decisions = RenameArguments(given.Decisions),
            Answer = RenameArguments(given.Answer),
        };

        string Rename(string text) => names.Replace(text, $"{Prefix}$0");

        string RenameArguments(string lines) => Arguments().Replace(lines, one => Rename(one.Value));
    }

    [GeneratedRegex(@"CREATE TABLE ([a-z_]{2,})\b")]
    private static partial Regex Table();

    [GeneratedRegex("[0-9]+ carried, [0-9]+ held back")]
    private static partial Regex Counts();

    [GeneratedRegex(" .*")]
    private static partial Regex Arguments();
}
