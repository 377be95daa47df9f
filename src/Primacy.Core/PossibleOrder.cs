namespace Primacy;

/// <summary>
/// Comparisons that also hold if either value is unknown. The operators of nullable values hold only if both are known.
/// </summary>
internal static class PossibleOrder
{
    public static bool MayBeBelow<T>(this T? value, T? other)
        where T : struct, IComparable<T> => Compare(value, other) is null or < 0;

    public static bool MayBeAtMost<T>(this T? value, T? other)
        where T : struct, IComparable<T> => Compare(value, other) is null or <= 0;

    public static bool MayBeAtLeast<T>(this T? value, T? other)
        where T : struct, IComparable<T> => Compare(value, other) is null or >= 0;

    public static bool MayBeAbove<T>(this T? value, T? other)
        where T : struct, IComparable<T> => Compare(value, other) is null or > 0;

    static int? Compare<T>(T? value, T? other)
        where T : struct, IComparable<T> => value is { } one && other is { } two ? one.CompareTo(two) : null;
}
