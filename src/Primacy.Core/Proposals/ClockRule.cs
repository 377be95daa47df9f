using System.Globalization;
using Primacy.Pairing;

namespace Primacy.Proposals;

/// <summary>Finds a time that each use renews to the same distance from its commit, as a session's end.</summary>
internal static class ClockRule
{
    const int ToleranceSeconds = 10;
    const int EpochDigits = 10;

    public static Proposal? Propose(ComparedColumn column, ColumnChange[] changes)
    {
        double[] distances = [.. changes.Select(one => DistanceOf(column, one)).OfType<double>().Order()];
        if (distances is [])
            return null;
        var usual = (long)Math.Round(distances[distances.Length / 2]);
        var renewals = distances.Count(one => Math.Abs(one - usual) < ToleranceSeconds);
        if (renewals < Proposal.ChangesMin || 2 * renewals < changes.Length)
            return null;
        var line = string.Create(CultureInfo.InvariantCulture, $"later {column.FullName} by {usual}");
        return new(Proposal.Clock, column.FullName, "each use renews it", [line]);
    }

    /// <summary>Returns null unless the change extends a time that had not yet passed.</summary>
    static double? DistanceOf(ComparedColumn column, ColumnChange change)
    {
        var committed = (change.Work.Committed - DateTimeOffset.UnixEpoch).TotalSeconds;
        var (before, after) = (ParseSeconds(column, change.Before), ParseSeconds(column, change.After));
        // An end that was extended by a period, such as a paid month, is a sum.
        var isRenewal = committed < before && before < after && !IsWholeHours(after.Value - before.Value);
        return isRenewal ? after - committed : null;

        static bool IsWholeHours(double seconds) => Math.Round(seconds, 3) % 3600 == 0;
    }

    /// <summary>A number may count seconds since 1970, or thousandths of them.</summary>
    static double? ParseSeconds(ComparedColumn column, string? text)
    {
        if (column.IsNumber)
            return text?.Split('.')[0].Length - EpochDigits is (0 or 3 or 6 or 9) and int finer
                ? (double?)ColumnChange.ParseNumber(text) / Math.Pow(10, finer)
                : null;
        return DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? (time - DateTimeOffset.UnixEpoch).TotalSeconds
            : null;
    }
}
