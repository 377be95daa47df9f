using System.Globalization;

namespace Primacy.Topology;

/// <summary>
/// A timeline ID. It increases with each promotion; equal numbers do not prove a common history. See
/// https://www.postgresql.org/docs/current/continuous-archiving.html#BACKUP-TIMELINES.
/// </summary>
internal readonly record struct TimelineId(uint Value) : IComparable<TimelineId>
{
    public int CompareTo(TimelineId other) => Value.CompareTo(other.Value);

    public static bool operator <(TimelineId left, TimelineId right) => left.Value < right.Value;

    public static bool operator >(TimelineId left, TimelineId right) => left.Value > right.Value;

    public static bool operator <=(TimelineId left, TimelineId right) => left.Value <= right.Value;

    public static bool operator >=(TimelineId left, TimelineId right) => left.Value >= right.Value;

    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The point at which a timeline left its parent: one line of a history file.</summary>
/// <param name="At">End of the common history.</param>
/// <param name="Reason">The reason recorded by the server.</param>
internal sealed record TimelineSwitch(TimelineId Parent, Lsn At, string Reason)
{
    /// <summary>True if the recovery ended at a target. PostgreSQL does not translate these reasons.</summary>
    public bool IsAtTarget => Reason.Split(' ')[0] is "before" or "after" or "at" or "reached";
}
