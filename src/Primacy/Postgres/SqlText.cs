using System.Buffers;
using System.Text;
using Primacy.Export.RowComparison;

namespace Primacy.Postgres;

internal static class SqlText
{
    static readonly SearchValues<char> SpecialInCopy = SearchValues.Create("\\\t\n\r");

    public static string QuoteName(CatalogRelation table) => QuoteName(table.Schema, table.Name);

    public static string QuoteName(string schema, string name) => $"{QuoteIdentifier(schema)}.{QuoteIdentifier(name)}";

    public static string QuoteIdentifier(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    public static string QuoteLiteral(string? value) => value is null ? "NULL" : SqlLiteral.Of(value);

    public static string ArrayOf(IEnumerable<string> values, string type) =>
        $"ARRAY[{string.Join(", ", values.Select(QuoteLiteral))}]::{type}[]";

    /// <summary>Returns a value in the text format of COPY.</summary>
    public static string CopyValue(string? value) =>
        value is null ? @"\N"
        : !value.AsSpan().ContainsAny(SpecialInCopy) ? value
        : new StringBuilder(value)
            .Replace(@"\", @"\\")
            .Replace("\t", @"\t")
            .Replace("\n", @"\n")
            .Replace("\r", @"\r")
            .ToString();

    /// <summary>Returns a comment on one line, whatever the text contains.</summary>
    public static string Comment(string text) => $"-- {HiddenCharacters.ReplaceWithSpaces(text)}";

    /// <summary>Returns a literal of positions, which consist of digits and need no escapes.</summary>
    public static string TidArray(IEnumerable<RowPosition> positions)
    {
        var text = new StringBuilder("'{");
        foreach (var at in positions)
            text.Append(text.Length > 2 ? ",\"(" : "\"(").Append(at.Block).Append(',').Append(at.Offset).Append(")\"");
        return text.Append("}'::tid[]").ToString();
    }
}
