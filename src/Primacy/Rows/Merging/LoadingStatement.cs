using System.Text.RegularExpressions;

namespace Primacy.Rows.Merging;

/// <summary>
/// The forms of the statements with which the scripts of all releases load an export. A script comes from the service
/// or from a member's host, and a superuser runs it. So these forms have only constants and the merge's own tables.
/// </summary>
internal static partial class LoadingStatement
{
    /// <summary>As <see cref="SqlLiteral"/> writes it: a backslash is doubled, so it cannot escape a quote.</summary>
    const string Text = @"E?'(?:[^'\\\0]|''|\\\\)*'";
    const string Constant = $@"(?:NULL|[0-9]+|{Text}|ARRAY\[(?:{Text}(?:, {Text})*)?\]::(?:text|name)\[\])";
    const string Constants = $"{Constant}(?:, {Constant})*";
    const string Column = @"(?:[a-z_]+|(?:""[^""\0]*"")+)";
    const string Staged = "merge_rows_[0-9]+";

    /// <summary>Other tables of the merge have its options, and text that it runs.</summary>
    const string InputTable =
        "merge_(?:transactions|originals|origins|undos|increments|subgroups|branch|branch_end|listed_commits|incomplete"
        + "|spans|ties|log|fork|draws|redefined|layouts|labels|namesakes|creations|waiting|generations"
        + "|unapplied|held|sequences)";

    const string Source = $@"(?:INSERT INTO merge_source VALUES |CALL pg_temp\.check_target)\({Constants}\)";
    const string Stage = $@"CALL (?:pg_temp\.)?stage\('{Staged}', {Constants}\)";
    const string Copy = $@"COPY (?:{Staged}|{InputTable})(?: \({Column}(?:, {Column})*\))? FROM STDIN";

    public static bool IsValid(string sql) => AnyForm().IsMatch(sql);

    [GeneratedRegex($@"\A(?:{Source}|CALL check_target\(\)|{Stage}|{Copy});\z")]
    private static partial Regex AnyForm();
}
