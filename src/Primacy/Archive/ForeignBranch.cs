using Primacy.Topology;

namespace Primacy.Archive;

/// <summary>
/// A branch of WAL that the primary's history does not show as left. It may be lost work or a test, and its WAL cannot
/// show which, so a person has to name it.
/// </summary>
/// <remarks>
/// For a primary on timeline 3, which has left timeline 1:
/// <code>
/// WAL of                                                    timeline   needs --side
/// the old primary, after a failover or restore              1          no
/// a restored test server that has kept archiving            2          yes
/// a second primary, or a switchover before the restore      2          yes
/// a clone, or the primary before its revert to a snapshot   3          yes
/// </code>
/// </remarks>
/// <param name="Fork">The last position that it shares with the primary.</param>
/// <param name="Switches">The lines of its history file.</param>
internal sealed record ForeignBranch(TimelineId Timeline, Lsn Fork, IReadOnlyList<TimelineSwitch> Switches)
{
    /// <summary>Returns sentences about where and why it began.</summary>
    public string DescribeOrigin()
    {
        string[] steps =
        [
            .. from one in Switches where one.At >= Fork select $"timeline {one.Parent} at {one.At} ({one.Reason})",
        ];
        return $"Its WAL differs from that of the primary after {Fork}. "
            + (steps is [] ? "No promotion began it there." : $"It forked from {string.Join(", then from ", steps)}.");
    }
}
