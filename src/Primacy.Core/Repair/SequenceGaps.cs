using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The size of a gap in a sequence, and the promotions that need none.</summary>
internal static class SequenceGaps
{
    public const long Largest = 1_000_000;

    /// <summary>A young table can get more rows during a split than it has got before.</summary>
    const long SmallestFitted = 10_000;

    /// <param name="used">The distance that the sequence has come from its start.</param>
    public static long SizeOf(RepairOptions options, long used) =>
        options.FitsGapToUse ? Math.Min(Math.Max(used / 10, SmallestFitted), options.SequenceGap) : options.SequenceGap;

    /// <summary>
    /// Returns the fork of a new primary if a shutdown checkpoint before it would prove a clean switchover; otherwise
    /// null. A former primary that answered at the fork, or beyond it, was started again after that shutdown.
    /// </summary>
    public static Lsn? FindForkOfSwitchover(ClusterView view, InstanceId primary) =>
        view[primary]?.State?.RecoveryEnd is { } fork
        && !view.Members.Any(one =>
            one.Id != primary && one.LastKnown is { Role: ServerRole.Primary } former && former.Lsn >= fork
        )
            ? fork
            : null;
}
