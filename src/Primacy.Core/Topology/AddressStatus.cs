namespace Primacy.Topology;

/// <summary>Where an address of the application leads, judged by its report and by the members' own answers.</summary>
/// <param name="Member">The member that it has reached; null if it has reached none.</param>
internal sealed record AddressStatus(AddressReport Report, AddressState State, Member? Member = null)
{
    /// <summary>An older report shows nothing about the present.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(30);

    /// <summary>Two logins that time out do not show that the clients have left a primary.</summary>
    static readonly TimeSpan FailingMax = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The primary that Primacy cannot reach, if the address leads there, at times, or did until moments ago.
    /// </summary>
    public Member? CutOffPrimary { get; private init; }

    /// <summary>The start of the writable server that its clients may be using; null if there is none.</summary>
    public DateTimeOffset? WritableStart =>
        CutOffServer?.StartedAt
        ?? (State is AddressState.Works or AddressState.Elsewhere ? Report.Server!.StartedAt : null);

    /// <summary>The last answer of <see cref="CutOffPrimary"/>.</summary>
    ReachedServer? CutOffServer { get; init; }

    /// <summary>The address with its kind: "pgpool (pool1:9999)".</summary>
    public string Name =>
        Report.Origin switch
        {
            AddressOrigin.Pgpool => $"pgpool ({Report.Address})",
            AddressOrigin.Service => $"the Service {Report.Address}",
            _ => Report.Address,
        };

    /// <summary>The state, as the end of a sentence that starts with the address.</summary>
    public string Sentence =>
        State switch
        {
            AddressState.Works when CutOffPrimary is { } other && other.Id != Member!.Id =>
                $"leads to {other.Id} and {Member.Id} in turn, which both accept writes",
            AddressState.Works => $"leads to {Member!.Id}, which accepts writes",
            AddressState.ReadOnly when Member is null => "leads to a standby that is not a declared member",
            AddressState.ReadOnly when Report.Server!.IsInRecovery => $"leads to {Member.Id}, which is a standby",
            AddressState.ReadOnly when Member.State is null => $"leads to {Member.Id}, which acknowledges no commit",
            AddressState.ReadOnly => $"leads to {Member.Id}, which is fenced or read-only",
            AddressState.Elsewhere => "leads to a primary that is not a declared member",
            AddressState.Unreachable or AddressState.LoginRejected => Report.Error!,
            _ => Report.At is null ? "has not been tried yet" : "has not been tried since the primary appeared",
        };

    public string Summary =>
        $"{(Report.Origin is AddressOrigin.Service ? $"The Service {Report.Address}" : Name)} {Sentence}.";

    /// <summary>The name of the state in metrics and JSON.</summary>
    public string Slug =>
        State switch
        {
            AddressState.Works => "works",
            AddressState.ReadOnly => "read-only",
            AddressState.Unreachable => "unreachable",
            AddressState.LoginRejected => "login-rejected",
            AddressState.Elsewhere => "elsewhere",
            _ => "unknown",
        };

    /// <summary>True if no client can write through it, although one could before.</summary>
    public bool IsBroken => Report.HasWorked && State is (AddressState.ReadOnly or AddressState.Unreachable);

    /// <summary>True if it leads to a cut-off primary whose commits need standbys, and may wait.</summary>
    public bool MayHang => CutOffServer is { IsSynchronous: true };

    /// <summary>Returns the status of each address of a cluster.</summary>
    public static AddressStatus[] OfAll(ClusterView view) =>
        view.Evidence.Addresses.Count == 0
            ? []
            : view.GetOrCompute(static view => view.Evidence.Addresses.Select(one => Of(one, view)).ToArray());

    static AddressStatus Of(AddressReport report, ClusterView view)
    {
        var status = Locate(report, view);
        foreach (var server in view.UnreachablePrimaries.Count > 0 ? ListRecentServers(report, view.At) : [])
        {
            if (
                Identify(server, view) is { } member
                && view.UnreachablePrimaries.Contains(member)
                && AcceptsWrites(server, member)
            )
                return status with { CutOffPrimary = member, CutOffServer = server };
        }
        return status;
    }

    static AddressStatus Locate(AddressReport report, ClusterView view)
    {
        if (!IsCurrent(report, view))
            return new(report, AddressState.Unknown);
        if (report.Server is not { } server)
            return new(report, report.IsOwnLoginRejected ? AddressState.LoginRejected : AddressState.Unreachable);
        var member = Identify(server, view);
        if (!AcceptsWrites(server, member))
            return new(report, AddressState.ReadOnly, member);
        return new(report, member is null ? AddressState.Elsewhere : AddressState.Works, member);
    }

    /// <summary>The session has the settings of Primacy's role, so a member's own state decides if known.</summary>
    static bool AcceptsWrites(ReachedServer server, Member? member) =>
        member switch
        {
            _ when server.IsInRecovery => false,
            { State: { } state } => state is { IsFenced: false, IsReadOnly: false },
            // A session in another database does not show that those of the application are closed.
            { LastKnown.WasFenced: true } when member.KnownStart == server.StartedAt => false,
            _ => !server.IsFenced,
        };

    static Member? Identify(ReachedServer server, ClusterView view)
    {
        // Copies of a running virtual machine have the same start, and only a primary of them can have answered so.
        var member = view
            .Members.Where(one => one.KnownStart == server.StartedAt)
            .OrderBy(one => view.Primaries.Contains(one) == server.IsInRecovery)
            .FirstOrDefault();
        if (member is not null || server.IsInRecovery)
            return member;
        // The only silent member may have been restarted behind a partition.
        return
            view.Unreachable is [var silent] && view.WasPrimary(silent) && server.StartedAt > silent.LastKnown!.SeenAt
            ? silent
            : null;
    }

    /// <summary>Returns the servers to which its clients may still be connecting.</summary>
    static IEnumerable<ReachedServer> ListRecentServers(AddressReport report, DateTimeOffset now)
    {
        if (report.Server is null && (now - report.FailingSince)?.Duration() >= FailingMax)
            yield break;
        if ((report.Server ?? report.LastPrimary) is { } last)
            yield return last;
        if (report is { IsAlternating: true, FormerPrimary: { } former })
            yield return former;
    }

    static bool IsCurrent(AddressReport report, ClusterView view) =>
        report.At is { } at
        && (view.At - at).Duration() <= AgeMax
        && (view.Primaries is not [var primary] || AppearedAt(primary).MayBeAtMost(at));

    /// <summary>
    /// Returns the time at which Primacy has seen a primary start or be promoted; null if it has not.
    /// </summary>
    public static DateTimeOffset? AppearedAt(Member primary) =>
        primary.LastKnown switch
        {
            { RoleChanged: true } known when known.StartObservedAt.MayBeAtMost(known.RoleSince) => known.RoleSince,
            { PreviousPostmasterSeenAt: not null } known => known.StartObservedAt,
            _ => null,
        };
}

/// <summary>The end of the way through an address.</summary>
internal enum AddressState
{
    /// <summary>There is no current report.</summary>
    Unknown,

    /// <summary>A member that accepts writes.</summary>
    Works,

    /// <summary>A standby, or a primary that is fenced or read-only.</summary>
    ReadOnly,

    /// <summary>No session can be opened, or its query fails.</summary>
    Unreachable,

    /// <summary>Primacy's login is rejected, which shows nothing about that of the application.</summary>
    LoginRejected,

    /// <summary>A primary that is not declared, as after a move to a new cluster. Clients can write there.</summary>
    Elsewhere,
}
