using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Primacy.Metrics.Exposition;
using Primacy.Postgres;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// Converts values from PostgreSQL's text format by the OID of their type, as postgres_exporter does: its driver knows
/// these types and treats all others as text. See https://www.postgresql.org/docs/current/catalog-pg-type.html.
/// </summary>
internal static class PgValue
{
    const uint Bool = 16;
    const uint Bytea = 17;
    const uint Float4 = 700;
    const uint Float8 = 701;
    const uint Date = 1082;
    const uint Timestamp = 1114;
    const uint TimestampTz = 1184;

    static readonly string[] TimeFormats =
    [
        "yyyy-MM-dd HH:mm:ss.FFFFFFzz",
        "yyyy-MM-dd HH:mm:ss.FFFFFFzzz",
        "yyyy-MM-dd HH:mm:ss.FFFFFF",
        "yyyy-MM-dd",
    ];

    /// <summary>
    /// Returns a column as a number: 1 for true, Unix seconds for a time, NaN for NULL; null if it is not numeric.
    /// </summary>
    public static double? Number(this ResultRow row, int column) =>
        row.IsNull(column) ? double.NaN : Number(row.Type(column), row.Bytes(column));

    /// <summary>
    /// Returns a column as a number, or <paramref name="otherwise"/> for NULL and values that are not numeric.
    /// </summary>
    public static double Number(this ResultRow row, int column, double otherwise) =>
        row.IsNull(column) ? otherwise : Number(row.Type(column), row.Bytes(column)) ?? otherwise;

    /// <summary>Returns a column as a count, 0 for NULL; null if it is not a count.</summary>
    public static double? WholeNumber(this ResultRow row, int column) =>
        row.IsNull(column) ? 0 : WholeNumber(row.Type(column), row.Bytes(column));

    /// <summary>Returns a column as a label: "true" for t, Unix seconds for a time, empty for NULL.</summary>
    public static string Label(this ResultRow row, int column) =>
        row.IsNull(column) ? "" : Label(row.Type(column), row.Bytes(column)) ?? row.Text(column)!;

    public static double? Number(uint type, ReadOnlySpan<byte> text) =>
        type switch
        {
            Bool => text is [(byte)'t', ..] ? 1 : 0,
            Bytea => Number(DecodeBytea(text)),
            Date or Timestamp or TimestampTz => ToUnixSeconds(text) ?? Number(text),
            _ => Number(text),
        };

    /// <summary>Converts a value to a count: an unsigned integer, or the integral part of a float.</summary>
    public static double? WholeNumber(uint type, ReadOnlySpan<byte> text) =>
        type switch
        {
            Float4 or Float8 => Number(text) is >= 0 and var number ? Math.Floor(number) : null,
            Bool or Date or Timestamp or TimestampTz => Number(type, text),
            Bytea => ParseUnsigned(DecodeBytea(text)),
            _ => ParseUnsigned(text),
        };

    /// <summary>Converts a value to a label; null if its text is used unchanged.</summary>
    public static string? Label(uint type, ReadOnlySpan<byte> text) =>
        type switch
        {
            Bool => text is [(byte)'t', ..] ? "true" : "false",
            Bytea => Encoding.UTF8.GetString(DecodeBytea(text)).Replace("\0", "", StringComparison.Ordinal),
            Float4 or Float8 when Number(text) is { } number => GoNumber.Format(number),
            Date or Timestamp or TimestampTz => ToUnixSeconds(text)?.ToString(CultureInfo.InvariantCulture),
            _ => null,
        };

    /// <summary>Parses the whole text as a number, including "NaN" and "infinity" in any case.</summary>
    public static double? Number(ReadOnlySpan<byte> text) =>
        Utf8Parser.TryParse(text, out double number, out var read) && read == text.Length
            ? number
            : ParseSpecial(Encoding.ASCII.GetString(text).ToLowerInvariant());

    static double? ParseUnsigned(ReadOnlySpan<byte> text) =>
        Utf8Parser.TryParse(text, out ulong number, out var read) && read == text.Length ? number : null;

    static double? ParseSpecial(string word) =>
        word switch
        {
            "nan" => double.NaN,
            "inf" or "+inf" or "infinity" or "+infinity" => double.PositiveInfinity,
            "-inf" or "-infinity" => double.NegativeInfinity,
            _ => null,
        };

    /// <summary>
    /// Converts a time such as "2026-01-02 03:04:05.6+02" to Unix seconds, rounded down; null for "infinity" and years
    /// BC.
    /// </summary>
    static long? ToUnixSeconds(ReadOnlySpan<byte> text) =>
        DateTimeOffset.TryParseExact(
            Encoding.ASCII.GetString(text),
            TimeFormats,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time.ToUnixTimeSeconds()
            : null;

    /// <summary>Decodes bytea in hex format ("\x3132"); other formats are returned unchanged.</summary>
    static byte[] DecodeBytea(ReadOnlySpan<byte> text) =>
        text is [(byte)'\\', (byte)'x', .. var digits] ? Convert.FromHexString(digits) : text.ToArray();
}

/// <summary>Parses arrays of numbers in PostgreSQL's text format: "{1,2.5,Infinity}".</summary>
internal static class PgArray
{
    /// <summary>Returns the numbers; an empty list for NULL; null if the text is not an array of numbers.</summary>
    public static List<double>? Numbers(string? text)
    {
        var numbers = new List<double>();
        if (text is null or "{}")
            return numbers;
        if (text is not ['{', .. var inner, '}'])
            return null;
        foreach (var item in inner.Split(','))
        {
            if (PgValue.Number(Encoding.UTF8.GetBytes(item)) is not { } number)
                return null;
            numbers.Add(number);
        }
        return numbers;
    }
}
