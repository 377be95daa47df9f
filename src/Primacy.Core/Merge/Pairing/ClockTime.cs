using System.Globalization;

namespace Primacy.Merge.Pairing;

/// <summary>Relates the times in rows to the commits that have written them.</summary>
internal static class ClockTime
{
    /// <summary>Two times that one clock gives within a request may differ by this many seconds.</summary>
    public const int ToleranceSeconds = 10;

    /// <summary>A transaction may take this long. The merge's SQL has the same limit in follows_commit.</summary>
    const int TransactionSecondsMax = 60;

    const int EpochDigits = 10;

    /// <summary>Returns the seconds by which a value lies after a moment; null unless it is a time.</summary>
    public static double? SecondsAfter(DateTimeOffset moment, ComparedColumn column, string? value) =>
        ParseSeconds(column, value) - (moment - DateTimeOffset.UnixEpoch).TotalSeconds;

    /// <summary>Checks whether a value is the time at which its row was written.</summary>
    public static bool FollowsCommit(DateTimeOffset committed, ComparedColumn column, string? value) =>
        SecondsAfter(committed, column, value) is >= -TransactionSecondsMax and <= TransactionSecondsMax;

    /// <summary>A number may count seconds since 1970, or thousandths of them.</summary>
    static double? ParseSeconds(ComparedColumn column, string? text)
    {
        if (!column.IsNumber)
            return
                column.IsTimestamp
                && DateTimeOffset.TryParse(
                    text,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var time
                )
                ? (time - DateTimeOffset.UnixEpoch).TotalSeconds
                : null;
        return
            text?.Split('.')[0].Length - EpochDigits is (0 or 3 or 6 or 9) and int finer
            && double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
            ? number / Math.Pow(10, finer)
            : null;
    }
}
