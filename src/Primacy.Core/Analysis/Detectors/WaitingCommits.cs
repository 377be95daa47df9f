using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Detects commits that wait for synchronous standbys without end.</summary>
internal static class WaitingCommits
{
    /// <summary>Commits usually wait for milliseconds.</summary>
    public const double WaitSecondsMax = 5;

    public static Blockage? Describe(InstanceId primary, ServerState state, ConnectionUsage usage)
    {
        if (usage.WaitingForStandbys == 0 && (!state.CommitsWaitForStandbys || state.SynchronousStandbyNames is ""))
            return null;
        var required = SynchronousStandbys.Parse(state.SynchronousStandbyNames).Required;
        // Without commits, a standby may be silent for as long as its wal_receiver_status_interval.
        var responding = state.Standbys.Count(s =>
            s.SyncState is "sync" or "quorum" && (s.HasRecentReply || usage.WaitingForStandbys == 0)
        );
        if (responding >= required && usage.LongestWaitSeconds < WaitSecondsMax)
            return null;
        var sessions = usage.WaitingForStandbys switch
        {
            0 => "each would wait",
            1 => "1 session waits",
            var count => $"{count} sessions wait",
        };
        var remedy =
            responding < required
                ? $"{responding} of {required} {(responding == 1 ? "responds" : "respond")}. Start the missing standby"
                : "but a connected standby does not confirm them. Check its network, disk and replay";
        return new(
            primary,
            $"No commit ends on {primary}: {sessions} for synchronous standbys (synchronous_standby_names = "
                + $"'{state.SynchronousStandbyNames}'), {remedy}, or remove it from synchronous_standby_names and run SELECT "
                + "pg_reload_conf().",
            CauseCode.CommitsWait
        );
    }
}
