namespace Primacy.Topology;

/// <summary>
/// The state of a cluster as reported by an HA manager (Patroni, repmgr, pgpool, Kubernetes). It never overrides what
/// PostgreSQL itself reports.
/// </summary>
internal sealed record ManagerReport
{
    /// <summary>Display name of the manager: "Patroni".</summary>
    public required string Manager { get; init; }

    /// <summary>The queried URL without credentials, or the address.</summary>
    public required string Source { get; init; }

    /// <summary>Time of the request, so that the report never appears more recent than it is.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>
    /// True if the report is backed by a quorum at that time, as with a leader key in etcd. Only such a report can
    /// decide which primary to keep.
    /// </summary>
    public bool HasQuorum { get; init; }

    /// <summary>
    /// True if this kind of manager can be backed by a quorum, as Patroni can. It is then worth waiting for its next
    /// report.
    /// </summary>
    public bool CanHaveQuorum { get; init; }

    /// <summary>
    /// True for the lock of a manager in Kubernetes, which rewinds and rejoins every other primary by itself. It is
    /// only read with a quorum when a decision needs that. This is not stored.
    /// </summary>
    public bool IsLock { get; init; }

    /// <summary>
    /// The command that rebuilds a standby, up to its name; null if the manager has none, or rewinds standbys.
    /// This is not stored.
    /// </summary>
    public string? RebuildCommand { get; init; }

    /// <summary>True if the manager does not control the servers at the moment (Patroni, repmgrd).</summary>
    public bool IsPaused { get; init; }

    /// <summary>True if repmgrd does not run on the member that is the source. This is not stored.</summary>
    public bool IsStopped { get; init; }

    /// <summary>
    /// True if the report covers only the servers it names, as with a Service for read access. Servers and primaries
    /// that it does not name are then not denied.
    /// </summary>
    public bool IsPartial { get; init; }

    /// <summary>
    /// True if the manager runs a standby cluster, which replicates from another cluster and has no primary.
    /// </summary>
    public bool IsStandbyCluster { get; init; }

    /// <summary>True if clients connect through this manager, as they do through pgpool.</summary>
    public bool IsRouter { get; init; }

    /// <summary>True if a repair has a login with which it can point this router to another primary.</summary>
    public bool CanBeMoved { get; init; }

    /// <summary>True if this router cannot reach a backend that it has not detached. This is not stored.</summary>
    public bool MissesBackend { get; init; }

    /// <summary>
    /// True if a login at this router has failed for a reason that applies to every client. This is not stored.
    /// </summary>
    public bool AcceptsNoClients { get; init; }

    /// <summary>
    /// True if this router has itself rejected that login, and not because it has too many clients. A full pool or a
    /// lost packet never sets it. This is not stored.
    /// </summary>
    public bool RefusesSessions { get; init; }

    /// <summary>True if this router rejects new sessions until it is restarted. This is not stored.</summary>
    public bool IsStuck { get; init; }

    /// <summary>Its settings for a failover; null if unknown. They are not stored.</summary>
    public FailoverRules? Rules { get; init; }

    /// <summary>
    /// True if no request has succeeded so far, so that the manager cannot have contradicted anything.
    /// </summary>
    public bool HasNeverAnswered { get; init; }

    /// <summary>The declared members whose own Patroni has not answered.</summary>
    public EquatableArray<InstanceId> SilentMembers { get; init; }

    /// <summary>True if the last leader cannot read the DCS. Other members may still answer from a cache.</summary>
    public bool IsLeaderWithoutDcs { get; init; }

    /// <summary>
    /// The part of <see cref="Error"/> from a member that runs, but cannot read the DCS; null if there is none.
    /// </summary>
    public string? DcsError { get; init; }

    /// <summary>
    /// True if a leader is still listed, although it has not confirmed its lock for longer than
    /// <see cref="FailoverRules.LockAgeMax"/>.
    /// </summary>
    public bool IsLockOverdue { get; init; }

    /// <summary>Servers known to the manager.</summary>
    public EquatableArray<ReportedMember> Members { get; init; }

    /// <summary>
    /// The latest change of the primary that the manager reports, if any. It is only stored in the failover's record.
    /// </summary>
    public ReportedPromotion? Promotion { get; init; }

    /// <summary>
    /// The reason for a failed request, as the end of a sentence that starts with the manager; otherwise null.
    /// </summary>
    public string? Error { get; init; }
}

/// <summary>A server as reported by an HA manager.</summary>
/// <param name="Role">The reported role; null if neither primary nor standby.</param>
/// <param name="State">The manager's own description of role and state.</param>
internal sealed record ReportedMember(string Name, string? Host, int? Port, ServerRole? Role, string State)
{
    /// <summary>Its rank among standbys with equal WAL; with 0 it is never promoted. Null if not reported.</summary>
    public int? Priority { get; init; }

    /// <summary>True if the manager regards it as a synchronous standby.</summary>
    public bool IsSynchronous { get; init; }

    /// <summary>True if the manager's last attempt to start its server has failed.</summary>
    public bool HasFailedToStart { get; init; }

    /// <summary>True if it is to get no reading clients.</summary>
    public bool IsUnbalanced { get; init; }

    /// <summary>The command that attaches it in pgpool; null unless it is detached. This is not stored.</summary>
    public string? AttachCommand { get; init; }

    /// <summary>
    /// The name of the node that an active standby or witness follows in repmgr's records; otherwise null. This is not
    /// stored.
    /// </summary>
    public string? Upstream { get; init; }

    /// <summary>The parameters in repmgr's record, such as "user=repmgr", without address and password.</summary>
    public EquatableArray<string> Login { get; init; }
}

/// <summary>The settings of an HA manager that decide how a failover ends.</summary>
/// <param name="RequiredStandbys">
/// The standbys that commits wait for after a promotion, if the manager sets synchronous_standby_names; otherwise null.
/// </param>
/// <param name="PromotesOnlySynchronous">True if it promotes no other standbys than synchronous ones.</param>
/// <param name="LagBytesMax">It promotes no standby that lacks more WAL.</param>
/// <param name="LockAgeMax">The time in which a lock that is not renewed expires; null if unknown.</param>
internal sealed record FailoverRules(
    int? RequiredStandbys,
    bool PromotesOnlySynchronous = false,
    ulong LagBytesMax = ulong.MaxValue,
    TimeSpan? LockAgeMax = null
)
{
    /// <summary>The changes of Patroni's shared settings without which it may discard WAL unsaved: "a=false".</summary>
    public EquatableArray<string> RewindCorrections { get; init; }
}

/// <summary>Evaluates reports of HA managers.</summary>
internal static class ManagerReports
{
    /// <summary>A part of the error of a Patroni that runs, but is cut off from the store of its leader key.</summary>
    public const string DcsFault = "cannot read its DCS (etcd, Consul …)";

    /// <summary>Older reports say nothing about the current state.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(30);

    extension(ManagerReport report)
    {
        /// <summary>The manager and its address: "Patroni (http://a:8008)".</summary>
        public string DisplayName => $"{report.Manager} ({report.Source})";

        /// <summary>Checks that the request succeeded and the report is not older than 30 seconds.</summary>
        public bool IsFresh(DateTimeOffset now) => report.Error is null && (now - report.At).Duration() <= AgeMax;
    }

    /// <summary>
    /// Returns the declared member that the manager refers to, by name or by host and port; null if none or several
    /// match.
    /// </summary>
    public static Member? FindMember(this ClusterView view, ReportedMember reported)
    {
        foreach (var member in view.Members)
        {
            if (member.Id.Name == reported.Name)
                return member;
        }
        Member? found = null;
        foreach (var member in view.Members)
        {
            if (!IsAt(member, reported))
                continue;
            if (found is not null)
                return null;
            found = member;
        }
        return found;
    }

    /// <summary>Returns the fresh reports that name a member, each with its entry.</summary>
    public static IEnumerable<(ManagerReport Report, ReportedMember Entry)> ReportsOn(
        this ClusterView view,
        Member member
    ) =>
        from report in view.Evidence.ManagerReports
        where report.IsFresh(view.At)
        from entry in report.Members
        where view.FindMember(entry)?.Id == member.Id
        select (report, entry);

    /// <summary>Checks whether Patroni answers on other members, but not on this one.</summary>
    public static bool IsPatroniSilent(this ClusterView view, InstanceId member) =>
        view.Evidence.ManagerReports.Any(report => report.IsFresh(view.At) && report.SilentMembers.Contains(member));

    /// <summary>Checks whether a member's server reports that its repmgrd does not run.</summary>
    public static bool IsRepmgrdStopped(this ClusterView view, InstanceId member) =>
        view.Evidence.ManagerReports.Any(report =>
            report.IsStopped && report.Source == member.Name && report.IsFresh(view.At)
        );

    public static bool IsNamedPrimary(this ClusterView view, ManagerReport report, InstanceId instance) =>
        report.Members.Any(one => one.Role is ServerRole.Primary && view.FindMember(one)?.Id == instance);

    /// <summary>Checks for a router that accepts no clients, or has no primary to send them to.</summary>
    public static bool LeadsNowhere(this ClusterView view, ManagerReport report) =>
        report.AcceptsNoClients
        || (
            report.IsRouter && report.IsFresh(view.At) && report.Members.All(one => one.Role is not ServerRole.Primary)
        );

    /// <summary>Returns the manager whose lock in Kubernetes a member holds; null if it holds none.</summary>
    public static string? FindLockManager(this ClusterView view, InstanceId holder) =>
        view
            .Evidence.ManagerReports.FirstOrDefault(report =>
                report is { IsLock: true, IsPaused: false }
                && report.IsFresh(view.At)
                && view.IsNamedPrimary(report, holder)
            )
            ?.Manager;

    /// <summary>Returns the manager whose lock in Kubernetes any member holds; null if there is none.</summary>
    public static string? FindLockManager(this ClusterView view) =>
        view.Members.Select(member => view.FindLockManager(member.Id)).FirstOrDefault(name => name is not null);

    static bool IsAt(Member member, ReportedMember reported) =>
        reported.Host is { } host
        && (host == member.Instance.Host || host == member.KnownAddress)
        && (reported.Port is not { } port || port == member.Instance.Port);
}
