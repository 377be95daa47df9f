using System.Text;
using Primacy.RowComparison;

namespace Primacy.Postgres;

/// <summary>Quotes names and values for SQL.</summary>
internal static class SqlText
{
    public static string QuoteName(CatalogRelation table) =>
        $"{QuoteIdentifier(table.Schema)}.{QuoteIdentifier(table.Name)}";

    public static string QuoteIdentifier(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    /// <summary>Returns a literal for standard_conforming_strings, in which backslashes have no meaning.</summary>
    public static string QuoteLiteral(string? value) =>
        value is null ? "NULL" : $"'{value.Replace("'", "''", StringComparison.Ordinal)}'";

    /// <summary>Returns a comment on one line, whatever the text contains.</summary>
    public static string Comment(string text) =>
        $"-- {string.Concat(text.Select(letter => char.IsControl(letter) || letter is '\u2028' or '\u2029' ? ' ' : letter))}";

    /// <summary>Returns a literal of positions, which consist of digits and need no escapes.</summary>
    public static string TidArray(IEnumerable<string> positions)
    {
        var text = new StringBuilder("'{");
        foreach (var position in positions)
            text.Append(text.Length > 2 ? ",\"" : "\"").Append(position).Append('"');
        return text.Append("}'::tid[]").ToString();
    }
}
