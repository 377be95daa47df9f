namespace Primacy;

/// <summary>Quotes text for statements.</summary>
internal static class SqlLiteral
{
    /// <summary>Returns a literal that has the same meaning with every standard_conforming_strings.</summary>
    public static string Of(string value) =>
        (value.Contains('\\') ? "E'" : "'")
        + value.Replace(@"\", @"\\", StringComparison.Ordinal).Replace("'", "''", StringComparison.Ordinal)
        + "'";
}
