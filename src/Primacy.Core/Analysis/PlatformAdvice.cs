using System.Globalization;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>
/// The next steps whose commands depend on the platform. Tests check each method on each platform, and that the service
/// names such commands nowhere else.
/// </summary>
internal static class PlatformAdvice
{
    /// <summary>The place in which the rewind hook saves its copies.</summary>
    public const string RescueDirectory = "DIR.rescue beside the data directory DIR";

    /// <summary>The command that changes the shared settings of Patroni on hosts.</summary>
    public const string EditPatroni = "patronictl edit-config";

    /// <summary>The copies of a rewind hook that cannot use its own directory.</summary>
    public const string FallbackCopies = "/var/tmp/rescue-*";

    /// <summary>After a rewind that has failed halfway, as on a full disk, only a clone lets a member rejoin.</summary>
    const string CloneAfterRewind =
        "Clone it only if it cannot start after its rewind, and 'primacy hooks check' there lists that rewind's copy.";

    const string FewerCopies = ". Commits then exist on fewer servers, so restore the setting when the standby is back";

    /// <summary>
    /// Returns how to save the commits that only a stopped member has. The step includes their merge, because the
    /// service may learn only of that.
    /// </summary>
    public static (string Next, string Command) SaveRows(
        ClusterPlatform platform,
        string cluster,
        InstanceId member,
        string? security
    )
    {
        if (platform.IsPods())
            return (
                $"Take a snapshot of the volume of {member} before its pod starts again, and get the rows back "
                    + "from a copy of its pg_wal",
                $"primacy recover {cluster} --from DIR"
            );
        var stopped = platform switch
        {
            ClusterPlatform.Patroni => "Patroni and that server are stopped there",
            ClusterPlatform.Repmgr => "repmgrd and that server are stopped there",
            _ => "that server is stopped",
        };
        var conninfo = security is null ? "CONNINFO" : ShellWord.Quoted($"CONNINFO {security}");
        return (
            $"Save the rows on the host of {member}, while {stopped}, and then run the merge that this prints",
            $"primacy rescue -D DIR --primary {conninfo} --export OUT"
        );
    }

    /// <summary>Returns where WAL may be left after a member has rejoined, as the start of a sentence.</summary>
    public static string FindWal(ClusterPlatform platform, string writer) =>
        platform.IsPods()
            ? $"Look for archived WAL of {writer}"
            : $"Look for archived WAL, and for {RescueDirectory} and {FallbackCopies} on {writer}";

    /// <summary>Warns against the command that replaces the data of a member without running its hook.</summary>
    public static string KeepData(ClusterPlatform platform, InstanceId member) =>
        platform switch
        {
            ClusterPlatform.Patroni => $"Do not run 'patronictl reinit' for {member}, which would delete that WAL. "
                + CloneAfterRewind,
            ClusterPlatform.Repmgr => $"Do not run 'repmgr standby clone' on {member}, which would delete that WAL. "
                + CloneAfterRewind,
            // The hook of a pod lets the rewind go on even if its copy has failed.
            ClusterPlatform.Pods or ClusterPlatform.PatroniPods =>
                $"Do not delete the volume of {member}, which has that WAL. "
                    + "If it cannot start after its rewind, copy $PGDATA/pg_wal and $PGDATA.rescue out of it. "
                    + "Then rebuild it: under Patroni by a reinit, and otherwise on a new volume.",
            _ => $"Do not replace the data of {member} by a new base backup, which would delete that WAL.",
        };

    /// <summary>Returns how to bring back an old primary that its manager cannot start.</summary>
    public static string AfterFailedRewind(ClusterPlatform platform, InstanceId member) =>
        platform.IsPods()
            ? $"Remove the cause that the log of {member} names. If a rewind has failed, copy $PGDATA/pg_wal and "
                + $"$PGDATA.rescue out of its volume, and then {Rebuild(platform)}."
            : $"Remove the cause that the manager's log on {member} names. If a rewind has failed, copy its data "
                + $"directory unless 'primacy hooks check' there lists that rewind's copy, and then "
                + $"{Rebuild(platform)}.";

    /// <summary>Returns how to set synchronous_standby_names, as the end of a sentence, and its risk.</summary>
    public static string SetSynchronousStandbys(ClusterPlatform platform, InstanceId primary, string value) =>
        platform switch
        {
            ClusterPlatform.Patroni or ClusterPlatform.PatroniPods =>
                $"set synchronous_standby_names to {SqlLiteral.Of(value)} in Patroni's configuration: patronictl "
                    + $"edit-config -p {ShellWord.Quoted($"synchronous_standby_names={value}")}. "
                    + (
                        platform.IsPods()
                            ? "Change it in the resource or chart instead, if it is set there"
                            : $"If patroni.yml on {primary} has that parameter, change it there and reload Patroni"
                    ),
            ClusterPlatform.Pods =>
                $"set synchronous_standby_names to {SqlLiteral.Of(value)} through the resource or chart",
            _ => $"run on {primary}: ALTER SYSTEM SET synchronous_standby_names = {SqlLiteral.Of(value)}, and then "
                + "SELECT pg_reload_conf()",
        } + FewerCopies;

    /// <summary>Returns how commits go on under Patroni's synchronous_mode, as the end of a sentence.</summary>
    public static string EndStrictMode(ClusterPlatform platform) =>
        (
            platform is ClusterPlatform.Patroni or ClusterPlatform.PatroniPods
                ? "run patronictl edit-config -s synchronous_mode_strict=false. Patroni then corrects "
                    + "synchronous_standby_names, unless it is paused or hangs"
                : "allow the HA manager to go on without a synchronous standby"
        ) + FewerCopies;

    /// <summary>Returns how to raise max_wal_senders. A standby stops replaying if its primary has more.</summary>
    public static string RaiseWalSenders(ClusterPlatform platform, int count) =>
        platform switch
        {
            ClusterPlatform.Patroni => $"Run '{EditPatroni} -p max_wal_senders={count}', and then restart the members "
                + "with 'patronictl restart', the standbys first.",
            ClusterPlatform.Pods or ClusterPlatform.PatroniPods =>
                $"Set max_wal_senders to {count} in the resource or chart, and let the pods restart, the standbys first.",
            _ => $"Run 'ALTER SYSTEM SET max_wal_senders = {count}' on each member and restart it, the standbys first.",
        };

    /// <summary>Returns how to promote a standby, as the end of a sentence.</summary>
    public static string Promote(ClusterPlatform platform, InstanceId standby) =>
        platform switch
        {
            ClusterPlatform.Patroni => $"promote {standby} with 'patronictl failover'",
            ClusterPlatform.Repmgr => $"run 'repmgr standby promote' on {standby}",
            ClusterPlatform.PatroniPods => $"promote {standby} with 'patronictl failover' in its pod",
            ClusterPlatform.Pods => $"have the HA manager promote {standby}",
            _ => $"promote {standby} with SELECT pg_promote()",
        };

    /// <summary>Returns how a fenced primary becomes a standby of the kept one.</summary>
    /// <param name="login">The result of <see cref="RejoinLogin.Of"/>.</param>
    public static string Rejoin(ClusterPlatform platform, InstanceId loser, Instance keep, IReadOnlyList<string> login)
    {
        var conninfo = string.Join(
            ' ',
            [$"host={keep.Host}", $"port={keep.Port.ToString(CultureInfo.InvariantCulture)}", .. login]
        );
        var rejoin =
            "as the owner of its data directory DIR: primacy rejoin -D DIR --no-copy --primary "
            + $"{ShellWord.Quoted(conninfo)}. It stops {loser}, keeps "
            + $"its changes, and makes it a standby of {keep.Id}."
            + (login.Any(one => one.Contains('/')) ? " If a file has another path on that host, use that path." : "")
            + (login.Contains(RejoinLogin.UnknownUser) ? " Take USER and DATABASE from repmgr.conf's conninfo." : "");
        return platform switch
        {
            ClusterPlatform.Patroni =>
                $"Patroni makes {loser} a standby of {keep.Id}, unless it is paused, stopped or hangs. "
                    + "End a pause with 'patronictl resume'. Kill a Patroni that hangs with SIGKILL, and start it again.",
            ClusterPlatform.PatroniPods =>
                $"Patroni makes {loser} a standby of {keep.Id}, unless it is paused or hangs. End a pause with "
                    + $"'patronictl resume' in a pod. If it hangs, delete the pod {loser} once its rows are saved, but keep its volume.",
            // The command refuses a server that repmgrd watches.
            ClusterPlatform.Repmgr => $"On the host of {loser}, stop repmgrd, and run {rejoin} Then start repmgrd.",
            ClusterPlatform.Pods =>
                $"{OnceSaved(loser)} make it a standby of {keep.Id} in the way that its operator or "
                    + "chart documents. Until then, keep its volume.",
            _ => $"On the host of {loser}, {rejoin}",
        };
    }

    /// <summary>Returns how to replace the data of a standby, as the end of a sentence.</summary>
    /// <param name="slot">The existing slot that it is to use; null for none.</param>
    public static string Rebuild(ClusterPlatform platform, string? slot = null) =>
        platform switch
        {
            ClusterPlatform.Patroni => "rebuild it with 'patronictl reinit'",
            ClusterPlatform.PatroniPods => "rebuild it with 'patronictl reinit' in its pod",
            ClusterPlatform.Repmgr => "stop it, and rebuild it with 'repmgr standby clone --force'",
            ClusterPlatform.Pods => "rebuild it on a new volume",
            _ => "stop it, and rebuild it with pg_basebackup -R" + (slot is null ? "" : $" -S {slot}"),
        };

    public static string Resume(ClusterPlatform platform) =>
        platform switch
        {
            ClusterPlatform.Patroni => "When the maintenance is over, run patronictl resume.",
            ClusterPlatform.PatroniPods => "When the maintenance is over, run patronictl resume in a database pod.",
            ClusterPlatform.Repmgr => "When the maintenance is over, run repmgr service unpause.",
            _ => "When the maintenance is over, end the pause of the HA manager.",
        };

    public static string AddStandby(ClusterPlatform platform) =>
        platform switch
        {
            ClusterPlatform.Patroni => "Start Patroni on another host, and declare that member.",
            ClusterPlatform.Repmgr => "Create one with repmgr standby clone, register it, and declare it.",
            ClusterPlatform.Pods or ClusterPlatform.PatroniPods =>
                "Raise the number of instances in its resource or chart.",
            _ => "Create one with pg_basebackup -R, and declare it.",
        };

    /// <summary>Returns how to install the rewind hook on members that the sentence before has named.</summary>
    public static string InstallHook(ClusterPlatform platform, string cluster) =>
        platform.IsPods()
            ? $"Apply the change that this prints, and let the pods restart: primacy hooks install {cluster}"
            : "Run there: primacy hooks install";

    public static string InstallGuard(ClusterPlatform platform, IReadOnlyList<string> pods, string cluster) =>
        $"The guard is missing in {string.Join(", ", pods)}, so a restart can cause a second primary. "
        + InstallHook(platform, cluster);

    public static string StartGuard(ClusterPlatform platform, string cluster) =>
        platform.IsPods()
            ? $"Read the log of the container primacy-guard. If a pod lacks it: {InstallHook(platform, cluster)}"
            : "Run there: primacy hooks install --watch";

    /// <summary>Begins advice that discards the rows of a server.</summary>
    public static string OnceSaved(InstanceId loser) => $"Once the rows of {loser} are saved,";

    /// <summary>Restates such advice after the rows were saved.</summary>
    public static string AfterSaving(string advice, InstanceId loser) =>
        advice.Replace(OnceSaved(loser), $"The rows of {loser} are saved, so", StringComparison.Ordinal);

    public static string InstallCatchUp(ClusterPlatform platform) =>
        platform.IsPods()
            ? "Install the hook there as on the other members."
            : "Run there: primacy hooks install --catch-up --token-file FILE";

    /// <summary>Returns how Primacy's roles get all privileges that they can use, as the end of a sentence.</summary>
    public static string Grant(bool inPods) =>
        inPods
            ? "let Primacy log in as a superuser, or apply the privileges.sql of its manual"
            : "run 'primacy init' again with --apply";

    /// <summary>Returns how to create a role of Primacy, as the end of a sentence.</summary>
    /// <param name="role">Its quoted name.</param>
    public static string CreateRole(bool inPods, string role) =>
        inPods
            ? $"create {role} on the primary with its password, and apply the privileges.sql of Primacy's manual"
            : "run the SQL of 'primacy init'";
}
