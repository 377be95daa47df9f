using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>There is a primary, but clients cannot write to it.</summary>
/// <remarks>
/// A delayed synchronous standby under remote_apply shows only when a commit waits. Closed databases are an outage only
/// if no other database of an application is open; "postgres" counts as one, unless Primacy connects to it and it has
/// no tables.
/// </remarks>
internal static class WritesBlocked
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("writes-blocked", Severity.Critical, Detect)
        {
            // Connections are counted every few seconds.
            FiresAfter = TimeSpan.FromSeconds(15),
            Title = VerdictTitles.Fixed("writes-blocked"),
            NextStep = verdict =>
                $"Follow the advice in the summary; {(SparesOpenSessions(verdict) ? "new " : "")}clients cannot write until then.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy)
    {
        if (StandbyClusters.IsDeclared(view, policy))
            return Detection.None;
        if (FindObstacle(view) is { } obstacle)
            return Describe(view, obstacle);
        return view.Primaries.Count == 0 ? Detection.NoneUnlessSilent(view.UnreachablePrimaries) : Detection.None;
    }

    /// <summary>Returns the reason why clients cannot write to the only open primary; otherwise null.</summary>
    internal static EvidenceItem? FindObstacle(ClusterView view) =>
        ListUnfenced(view) switch
        {
            [] when view.Primaries is [var fenced, ..] => DescribeFence(view, fenced),
            [{ State: { Usage: { } usage } state } primary] => DescribeRefusal(primary.Id, usage)
                ?? WaitingCommits.Describe(primary.Id, state, usage)
                ?? DescribeFullServer(primary.Id, usage)
                ?? DescribeTimeouts(primary),
            [var primary] => DescribeTimeouts(primary),
            [] => FindPossiblePrimaries(view)
                .Select(member => DescribeRejection(view, member))
                .FirstOrDefault(found => found is not null),
            _ => null,
        };

    /// <summary>Describes a split whose clients go to a fenced primary, which only several polls can show.</summary>
    internal static Verdict DescribeCutOff(ClusterView view, Verdict split)
    {
        EquatableArray<InstanceId> fenced = [.. split.Split!.Fenced];
        var text =
            $"Writes fail: clients still arrive at the fence of {HumanReadable.List(fenced)}, and none commits on "
            + $"{split.Split.OnlyWriter!.Instance}. {FenceDescription.Reroute(split)}.";
        return Describe(view, new(fenced[0], text)) with { Subjects = fenced };
    }

    /// <summary>Describes a new primary that the clients have not reached, which only several polls can show.</summary>
    internal static Verdict DescribeUnused(ClusterView view, Member primary)
    {
        var clients = view
            .Members.Where(member => member.State?.Clients > 0)
            .Select(member =>
                member.State!.Usage?.ClientAddresses is { } addresses
                    ? $"{member.Id} ({member.State.Clients} from {addresses})"
                    : $"{member.Id} ({member.State.Clients})"
            )
            .ToArray();
        var where =
            clients.Length > 0 ? $" Clients are connected to {string.Join(" and ", clients)}."
            : primary.State!.Clients is 0 ? " Primacy sees no client on any member that answers."
            : "";
        var text =
            $"{Unused(primary.Id)}, although the cluster was writing steadily before.{where} Check that the virtual "
            + $"address, DNS name, proxy or pooler of the application leads to {primary.Id}.";
        return Describe(view, new(primary.Id, text));
    }

    /// <summary>Checks for a result of <see cref="DescribeUnused"/>.</summary>
    internal static bool IsUnused(Verdict verdict) =>
        verdict is { Code: VerdictCode.WritesBlocked, Subjects: [var primary] }
        && verdict.Summary.StartsWith(Unused(primary), StringComparison.Ordinal);

    /// <summary>Checks for an outage of new connections only.</summary>
    internal static bool SparesOpenSessions(Verdict verdict) =>
        verdict.Code is VerdictCode.WritesBlocked
        && verdict.Summary.StartsWith(CannotConnect, StringComparison.Ordinal);

    static string Unused(InstanceId primary) => $"No client has committed on {primary} since it became the primary";

    /// <summary>The usual case allocates nothing, because every poll asks.</summary>
    static IReadOnlyList<Member> ListUnfenced(ClusterView view) =>
        view.Primaries is [{ State.IsFenced: false }]
            ? view.Primaries
            : [.. view.Primaries.Where(one => !one.State!.IsFenced)];

    /// <summary>
    /// Returns the unreachable members that were primaries. At the first check none is known, and the only member that
    /// is not a standby counts as the primary.
    /// </summary>
    static IReadOnlyList<Member> FindPossiblePrimaries(ClusterView view) =>
        view.UnreachablePrimaries.Count > 0 ? view.UnreachablePrimaries
        : view.Unreachable is [{ LastKnown: null } only] && view.Standbys.Count == view.Members.Count - 1 ? [only]
        : [];

    static Verdict Describe(ClusterView view, EvidenceItem obstacle) =>
        new()
        {
            Code = VerdictCode.WritesBlocked,
            Summary =
                view.Primaries.Count > 1 && ListUnfenced(view) is [_]
                    ? $"{obstacle.Text} Lift no fence: a fenced server has to rejoin as a standby."
                    : obstacle.Text,
            Primaries = view.Primaries.Select(m => m.Id).ToEquatableArray(),
            Subjects = [obstacle.Instance!.Value],
            LazyEvidence = () =>
                [
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    // Beside an open primary, lifting a fence would begin the split again.
                    .. view
                        .Primaries.Where(_ => ListUnfenced(view) is [])
                        .Select(m => new EvidenceItem(m.Id, FenceDescription.ManualRemedy(view, m))),
                    .. view.Members.Where(m => m.State is null).Select(MemberEvidence.Unanswered),
                ],
        };

    static EvidenceItem DescribeFence(ClusterView view, Member primary)
    {
        var which = view.Primaries.Count == 1 ? "the only primary that answers" : "like every primary";
        return new(
            primary.Id,
            $"No client can write: {primary.Id}, {which}, {FenceDescription.Of(primary.State!)}. "
                + ReopenAdvice.Describe(view, isAlert: true)
        );
    }

    static EvidenceItem? DescribeRefusal(InstanceId primary, ConnectionUsage usage)
    {
        var reason = usage switch
        {
            { IsDiskFull: true } => "its disk is full. Enlarge the volume, or delete logs and unused "
                + "replication slots, but never files in pg_wal",
            { WrappedDatabase: { } name } =>
                $"it refuses new transaction or multixact IDs to avoid wraparound in {name}. "
                    + "End old and prepared transactions, drop unused replication slots, and run vacuumdb --all",
            { ReadOnlyDatabases: { } names } => $"ALTER DATABASE has set default_transaction_read_only in {names}. "
                + "Find out why before you reset it",
            _ => null,
        };
        return reason is null ? null : new(primary, $"Writes fail on {primary}: {reason}.");
    }

    static EvidenceItem? DescribeFullServer(InstanceId primary, ConnectionUsage usage) =>
        usage.Free > 0
            ? null
            : new(primary, $"{CannotConnect} to {primary}: all its connections are in use. {FreeConnections}");

    static EvidenceItem? DescribeTimeouts(Member primary) =>
        primary.State!.AreLoginsTimingOut
            ? new(
                primary.Id,
                $"{CannotConnect} to {primary.Id}: new logins keep timing out, although open sessions work. "
                    + "Check whether its postmaster hangs, its host is overloaded, or a firewall drops new "
                    + "connections. An HA manager may not notice this."
            )
            : null;

    /// <summary>Describes a primary that runs but rejects new sessions.</summary>
    static EvidenceItem? DescribeRejection(ClusterView view, Member member)
    {
        var failure = member.Newest?.Failure;
        if (failure is not (ProbeFailure.TooManyClients or ProbeFailure.ServerError))
            return null;
        var role =
            member.LastKnown is not null ? ", the last known primary"
            : view.Members.Count > 1 ? ", the only member that is not a standby"
            : "";
        var remedy = failure is ProbeFailure.TooManyClients ? $" {FreeConnections}" : "";
        return new(member.Id, $"{CannotConnect} to {member.Id}{role}: it {member.NoAnswerReason}.{remedy}");
    }

    const string CannotConnect = "Clients cannot connect";

    const string FreeConnections = "End idle sessions, use a connection pooler, or raise max_connections.";
}

/// <summary>Detects commits that wait for synchronous standbys without end.</summary>
internal static class WaitingCommits
{
    /// <summary>Commits usually wait for milliseconds.</summary>
    public const double WaitSecondsMax = 5;

    public static EvidenceItem? Describe(InstanceId primary, ServerState state, ConnectionUsage usage)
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
                + "pg_reload_conf()."
        );
    }
}
