using System.Text.RegularExpressions;

namespace Primacy.Files;

/// <summary>
/// Cells of CSV (RFC 4180) that a spreadsheet does not run. See https://owasp.org/www-community/attacks/CSV_Injection.
/// </summary>
internal static partial class CsvCells
{
    /// <summary>Excel reads UTF-8 only after this mark.</summary>
    public const string ByteOrderMark = "\uFEFF";

    /// <summary>Excel continues a cell of more than 32,767 characters in new cells, which could be formulas.</summary>
    const int CellLengthMax = 32_000;

    const string Formula = """(?=[\s"]*[-=+@－＝＋＠])""";

    public static string Text(string text) => Quote(FormulaStart().Replace(text, "'"));

    /// <summary>In a JSON object, values are neither run nor rounded.</summary>
    public static string Json(string? json) =>
        Quote(Escaped().Replace(json ?? "", found => $"\\u{(int)found.Value[0]:x4}"));

    static string Quote(string cell)
    {
        if (cell.Length > CellLengthMax)
            cell = $"{cell[..CellLengthMax].TrimEnd('\\')} … (cut off; the export has all values)";
        return cell is "" ? "" : $"\"{cell.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
    }

    /// <summary>In many countries, a spreadsheet begins a new cell after a semicolon.</summary>
    [GeneratedRegex($"(?<=^|;){Formula}")]
    private static partial Regex FormulaStart();

    /// <summary>Such a semicolon, and the characters that control a terminal or the direction of text.</summary>
    [GeneratedRegex($@";{Formula}|[\u007f-\u009f\u202a-\u202e\u2066-\u2069]")]
    private static partial Regex Escaped();
}
