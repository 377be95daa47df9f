using System.Globalization;
using static System.Buffers.Binary.BinaryPrimitives;
using static System.FormattableString;

namespace Primacy.Export.RowDecoding;

/// <summary>Prints dates, times and intervals, which PostgreSQL counts from the year 2000.</summary>
internal static class TimePrinter
{
    const long MicrosecondsPerDay = 86_400_000_000;

    /// <summary>The calendar repeats after 400 years, so that any date has a twin within the range of .NET.</summary>
    const int DaysPer400Years = 146_097;

    static readonly DateOnly Epoch = new(2000, 1, 1);

    /// <summary>Returns null for another type.</summary>
    public static string? Print(StoredType type, ReadOnlySpan<byte> value) =>
        type.Output switch
        {
            "date_out" => PrintDate(ReadInt32LittleEndian(value), ""),
            "timestamp_out" => PrintTimestamp(ReadInt64LittleEndian(value), zone: ""),
            "timestamptz_out" => PrintTimestamp(ReadInt64LittleEndian(value)),
            "time_out" => PrintClock(ReadInt64LittleEndian(value)),
            "timetz_out" => PrintClock(ReadInt64LittleEndian(value))
                + PrintSignedClock(ReadInt32LittleEndian(value[8..]) * -1_000_000L),
            "interval_out" => PrintInterval(value),
            _ => null,
        };

    public static string PrintTimestamp(long microseconds, string zone = "+00")
    {
        if (microseconds is long.MinValue or long.MaxValue)
            return microseconds < 0 ? "-infinity" : "infinity";
        var (days, time) = Math.DivRem(microseconds, MicrosecondsPerDay);
        if (time < 0)
            (days, time) = (days - 1, time + MicrosecondsPerDay);
        // Every exported row has a timestamp, and a custom format takes several times as long.
        var clock = new TimeOnly(time * TimeSpan.TicksPerMicrosecond).ToString("O", CultureInfo.InvariantCulture);
        return PrintDate((int)days, string.Concat(" ", clock.AsSpan().TrimEnd('0').TrimEnd('.'), zone));
    }

    static string PrintDate(int days, string time)
    {
        if (days is int.MinValue or int.MaxValue)
            return days < 0 ? "-infinity" : "infinity";
        var (year, month, day) = Epoch.AddDays(days % DaysPer400Years);
        year += days / DaysPer400Years * 400;
        var (number, era) = year > 0 ? (year, "") : (1 - year, " BC");
        return string.Create(CultureInfo.InvariantCulture, $"{number:D4}-{month:D2}-{day:D2}{time}{era}");
    }

    static string PrintInterval(ReadOnlySpan<byte> value) =>
        (ReadInt32LittleEndian(value[12..]), ReadInt32LittleEndian(value[8..]), ReadInt64LittleEndian(value)) switch
        {
            (int.MinValue, int.MinValue, long.MinValue) => "-infinity",
            (int.MaxValue, int.MaxValue, long.MaxValue) => "infinity",
            var (months, days, time) => Invariant($"{months} mons {days} days {PrintSignedClock(time)}"),
        };

    static string PrintSignedClock(long microseconds) =>
        $"{(microseconds < 0 ? '-' : '+')}{PrintClock(Math.Abs(microseconds))}";

    static string PrintClock(long microseconds)
    {
        var (minutes, rest) = Math.DivRem(microseconds, 60_000_000);
        return Invariant($"{minutes / 60:00}:{minutes % 60:00}:{rest / 1_000_000m:00.######}");
    }
}
