using System.Globalization;
using Primacy.Merge.Pairing;

namespace Primacy.Merge.Proposals;

/// <summary>Finds a time that each use renews to the same distance from its commit, as a session's end.</summary>
internal static class ClockRule
{
    public static Proposal? Propose(ComparedColumn column, ColumnChange[] changes)
    {
        double[] distances = [.. changes.Select(one => DistanceOf(column, one)).OfType<double>().Order()];
        if (distances is [])
            return null;
        var usual = (long)Math.Round(distances[distances.Length / 2]);
        var renewals = distances.Count(one => Math.Abs(one - usual) < ClockTime.ToleranceSeconds);
        if (renewals < Proposal.ChangesMin || 2 * renewals < changes.Length)
            return null;
        var line = string.Create(CultureInfo.InvariantCulture, $"later {column.FullName} by {usual}");
        return new(Proposal.Clock, column.FullName, "each use renews it", [line]);
    }

    /// <summary>Returns null unless the change extends a time that had not yet passed.</summary>
    static double? DistanceOf(ComparedColumn column, ColumnChange change)
    {
        var before = ClockTime.SecondsAfter(change.Work.Committed, column, change.Before);
        var after = ClockTime.SecondsAfter(change.Work.Committed, column, change.After);
        // An end that was extended by a period, such as a paid month, is a sum.
        var isRenewal = 0 < before && before < after && !IsWholeHours(after.Value - before.Value);
        return isRenewal ? after : null;

        static bool IsWholeHours(double seconds) => Math.Round(seconds, 3) % 3600 == 0;
    }
}
