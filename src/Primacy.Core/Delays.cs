using Primacy.Analysis;

namespace Primacy;

/// <summary>
/// The durations that decide whether and when a person is notified. The manual's table of alerts is generated from
/// them.
/// </summary>
internal static class Delays
{
    /// <summary>No outage lasts this long without a page.</summary>
    static TimeSpan UnpagedOutage => TimeSpan.FromSeconds(30);

    /// <summary>The time in which a server or a router restarts, or follows a promotion.</summary>
    public static TimeSpan Restart => TimeSpan.FromSeconds(10);

    /// <summary>The time that an HA manager gets for a failover, and the members to follow it.</summary>
    public static TimeSpan Settling => TimeSpan.FromMinutes(1);

    /// <summary>The time for which a condition must be absent by default, so that flapping is notified once.</summary>
    public static TimeSpan KeepFiring => TimeSpan.FromSeconds(5);

    /// <summary>The time for which an update of a split waits for a newer one that replaces it.</summary>
    public static TimeSpan Update => TimeSpan.FromSeconds(10);

    /// <summary>
    /// A primary that restarts after a change of password looks empty until a standby streams again. By default,
    /// standbys try that every 5 seconds.
    /// </summary>
    public static TimeSpan EmptyPrimary => TimeSpan.FromSeconds(7);

    /// <summary>Another site is not read a second time, so its next polls confirm its primary.</summary>
    public static TimeSpan OtherSite => TimeSpan.FromSeconds(2);

    /// <summary>The pause between two logins at an address of the application.</summary>
    public static TimeSpan LoginInterval => TimeSpan.FromSeconds(2);

    /// <summary>A login through a pooler takes several round trips more than a probe.</summary>
    public static TimeSpan LoginTimeout => 2 * LoginInterval;

    /// <summary>The logins in a row that show where an address leads.</summary>
    public const int SettledLogins = 3;

    /// <summary>An address has to fail for more than those logins, because a proxy restarts within them.</summary>
    public static TimeSpan Address => (SettledLogins + 1) * LoginInterval;

    /// <summary>An address that has failed now and then has to work for this long.</summary>
    public static TimeSpan Calm => UnpagedOutage;

    /// <summary>The logins in that time.</summary>
    public static int CalmLogins => (int)(Calm / LoginInterval);

    /// <summary>
    /// The age of an outage at which a router gets no more time to follow a promotion. The rest is needed to notice
    /// the failure, and for the delay of its alert.
    /// </summary>
    public static TimeSpan RouterMax => UnpagedOutage - LoginInterval - LoginTimeout - Address;

    /// <summary>The time in which a recording ends, so that the first notification can have its count.</summary>
    public static TimeSpan CertainLoss => TimeSpan.FromSeconds(3);

    /// <summary>The time for a proof that nothing was lost, which may need the former primary.</summary>
    public static TimeSpan PossibleLoss => TimeSpan.FromSeconds(30);

    /// <summary>The time for which a reading holds back a loss's alert, or its change to critical.</summary>
    public static TimeSpan LossReading => TimeSpan.FromSeconds(20);

    /// <summary>The time for counting the WAL of a member that has answered, which may be rewound first.</summary>
    public static TimeSpan LossCounting => TimeSpan.FromSeconds(45);

    /// <summary>The time for which a reading holds back other changes of a loss.</summary>
    public static TimeSpan LossUpdate => TimeSpan.FromMinutes(5);

    /// <summary>The time that a person gets after a merge to deal with the warning about its rest.</summary>
    public static TimeSpan Reminder => TimeSpan.FromHours(1);

    /// <summary>
    /// Returns the default time for which a condition must hold before its incident fires, long enough for a restart
    /// or failover that causes it to finish. Null for a state that no poll turns into an incident.
    /// </summary>
    public static TimeSpan? Of(VerdictCode code) =>
        code switch
        {
            VerdictCode.MultiplePrimaries or VerdictCode.ForeignPrimary or VerdictCode.OutdatedPrimary => TimeSpan.Zero,
            // ProtectionTracker has already waited for a second check.
            VerdictCode.ProtectionReduced => TimeSpan.Zero,
            VerdictCode.IsolatedPrimarySuspected => Restart / 2,
            VerdictCode.NoPrimary or VerdictCode.PrimaryUnreachable or VerdictCode.Blind => Restart,
            // HA managers notice a failover later than Primacy does.
            VerdictCode.ManagerDisagrees or VerdictCode.RouterUnavailable => Restart,
            // A rebuilt server is cleared after its timeline history was read, which takes a moment.
            VerdictCode.StandbyOnLosingBranch => Restart,
            // Connections are counted every few seconds.
            VerdictCode.WritesBlocked => UnpagedOutage / 2,
            // HA managers change their configuration first when two sites swap their roles.
            VerdictCode.UnexpectedPrimary => Settling / 2,
            VerdictCode.ReplicationBroken => Settling / 2,
            // A standby that was just added is declared a little later.
            VerdictCode.ConfigurationFault => Settling,
            VerdictCode.Healthy
            or VerdictCode.SwitchoverInProgress
            or VerdictCode.Failover
            or VerdictCode.LostCommits => null,
        };
}
