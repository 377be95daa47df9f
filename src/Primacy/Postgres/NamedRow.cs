using System.Globalization;

namespace Primacy.Postgres;

/// <summary>
/// A row of a result, which is read by the names of its columns. Unlike a <see cref="ResultRow"/>, it stays valid after
/// the next row is read. NULL is read as an empty text, zero or false, except by the methods that return null.
/// </summary>
/// <param name="positions">From <see cref="IndexNames"/>. All rows of a result share them.</param>
internal sealed class NamedRow(IReadOnlyDictionary<string, int> positions, string?[] values)
{
    /// <exception cref="ArgumentException">Two columns have the same name.</exception>
    public static Dictionary<string, int> IndexNames(IEnumerable<string> columns) =>
        columns.Index().ToDictionary(column => column.Item, column => column.Index);

    /// <summary>Returns the value of a result that has only one column.</summary>
    public string Only() => values.Single() ?? "";

    /// <exception cref="KeyNotFoundException">The result has no such column.</exception>
    public string Text(string column) => values[positions[column]] ?? "";

    /// <summary>Returns null for an empty text, too.</summary>
    public string? TextOrNull(string column) => Text(column) is [_, ..] text ? text : null;

    public bool Flag(string column) => Text(column) is "t";

    public long Number(string column) => Parse<long>(column) ?? 0;

    public double Fraction(string column) => Parse<double>(column) ?? 0;

    /// <summary>Returns a list of numbers that spaces separate.</summary>
    public long[] Numbers(string column) =>
        Array.ConvertAll(Split(column, ' '), number => long.Parse(number, CultureInfo.InvariantCulture));

    /// <summary>Returns the lines of a text that are not empty.</summary>
    public string[] Lines(string column) => Split(column, '\n');

    public DateTimeOffset? TimeOrNull(string column) => Parse<DateTimeOffset>(column);

    /// <summary>Returns a time that cannot be NULL.</summary>
    public DateTimeOffset Time(string column) => DateTimeOffset.Parse(Text(column), CultureInfo.InvariantCulture);

    string[] Split(string column, char separator) =>
        Text(column).Split(separator, StringSplitOptions.RemoveEmptyEntries);

    T? Parse<T>(string column)
        where T : struct, IParsable<T> =>
        TextOrNull(column) is { } text ? T.Parse(text, CultureInfo.InvariantCulture) : null;
}
