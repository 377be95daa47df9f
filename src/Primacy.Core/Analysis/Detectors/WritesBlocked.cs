using Primacy.Analysis.Choice;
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
            Title = (verdict, name) =>
                IsUnused(verdict) ? $"no commit on {name(verdict.Subjects[0])} yet"
                : verdict.Has(CauseCode.PoolerBusy) ? "the pooler is busy"
                : verdict.Has(CauseCode.WritesContinue) ? "new sessions fail"
                : "writes-blocked",
            NextStep = verdict =>
                IsUnused(verdict)
                    ? "Check whether the application can write. Set 'writeAddresses', so that Primacy can check that."
                : verdict.Has(CauseCode.WritesContinue) ? "Follow the advice in the summary."
                : $"Follow the advice in the summary; {(SparesOpenSessions(verdict) ? "new " : "")}clients cannot write until then.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (StandbyClusters.IsDeclared(view, policy))
            return Detection.None;
        if (FindBlockage(view) is { } blockage)
            return Describe(view, blockage);
        if (view.Primaries.Count == 0)
            return Detection.NoneUnlessSilent(view.UnreachablePrimaries);
        return AddressFaults.AreUnknown(view)
            ? new Detection.Undetermined("the application's address has not been tried yet")
            : Detection.None;
    }

    /// <summary>
    /// A blocked server also fills the pooler before it, so its own obstacle explains a failing address.
    /// </summary>
    static Blockage? FindBlockage(ClusterView view) =>
        FindObstacle(view)
        ?? (
            view.Evidence.Addresses.Count > 0 && ListUnfenced(view) is [{ State.IsReadOnly: false } primary]
                ? AddressFaults.Describe(view, primary)
                : null
        );

    /// <summary>Returns the reason why clients cannot write to the only open primary; otherwise null.</summary>
    internal static Blockage? FindObstacle(ClusterView view) =>
        ListUnfenced(view) switch
        {
            [] when view.Primaries is [var fenced, ..] => DescribeFence(view, fenced),
            [{ State.Usage: { } usage } primary] => DescribeRefusal(primary.Id, usage)
                ?? WaitingCommits.Describe(view, primary, usage)
                ?? DescribeFullServer(primary.Id, usage)
                ?? DescribeFailingLogins(view, primary),
            [var primary] => DescribeFailingLogins(view, primary),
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
        return Describe(view, new(fenced[0], text, CauseCode.Fenced)) with { Subjects = fenced };
    }

    /// <summary>
    /// Describes a new primary without a commit. That is only a warning, because the clients may be idle.
    /// </summary>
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
            : primary.State!.Clients is 0 ? " Primacy sees no client on any member that responds."
            : "";
        var text =
            $"No client has committed on {primary.Id} since it became the primary, although the cluster was writing "
            + $"steadily before.{where} Unless the application is idle, check that its virtual address, DNS name, "
            + $"proxy or pooler leads to {primary.Id}.";
        return Describe(view, new(primary.Id, text, CauseCode.NoCommitSeen)) with { IsUnconfirmed = true };
    }

    /// <summary>Checks for a result of <see cref="DescribeUnused"/>.</summary>
    internal static bool IsUnused(Verdict verdict) => verdict.Has(CauseCode.NoCommitSeen);

    /// <summary>Checks for an outage of new connections only.</summary>
    internal static bool SparesOpenSessions(Verdict verdict) =>
        verdict.Has(CauseCode.LoginsFail) || verdict.Has(CauseCode.WritesContinue);

    /// <summary>Checks for a reason that is more than the observation that clients do not commit.</summary>
    internal static bool HasCause(Verdict verdict) =>
        verdict.Causes.Count == 0
        || verdict.Causes.Any(one =>
            one.Code
                is not (
                    CauseCode.NoCommitSeen
                    or CauseCode.AddressFails
                    or CauseCode.AddressIntermittent
                    or CauseCode.WritesContinue
                    or CauseCode.WritesEnded
                )
        );

    /// <summary>The usual case allocates nothing, because every poll asks.</summary>
    internal static IReadOnlyList<Member> ListUnfenced(ClusterView view) =>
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

    internal static Verdict Describe(ClusterView view, Blockage obstacle) =>
        new()
        {
            Code = VerdictCode.WritesBlocked,
            Summary =
                view.Primaries.Count > 1 && ListUnfenced(view) is [_]
                    ? $"{obstacle.Text} Lift no fence: a fenced server has to rejoin as a standby."
                    : obstacle.Text,
            Primaries = view.Primaries.Select(m => m.Id).ToEquatableArray(),
            Subjects = [obstacle.Instance],
            Causes = obstacle.Causes,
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

    static Blockage DescribeFence(ClusterView view, Member primary)
    {
        var which = view.Primaries.Count == 1 ? "the only primary that responds" : "like every primary";
        return new(
            primary.Id,
            $"No client can write: {primary.Id}, {which}, {FenceDescription.Of(primary.State!)}. "
                + ReopenAdvice.Describe(view, isAlert: true),
            CauseCode.Fenced
        );
    }

    static Blockage? DescribeRefusal(InstanceId primary, ConnectionUsage usage)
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
        return reason is null ? null : new(primary, $"Writes fail on {primary}: {reason}.", CauseCode.WritesRefused);
    }

    static Blockage? DescribeFullServer(InstanceId primary, ConnectionUsage usage) =>
        usage.Free > 0
            ? null
            : new(
                primary,
                $"{CannotConnect} to {primary}: all its connections are in use. {FreeConnections}",
                CauseCode.LoginsFail
            );

    static Blockage? DescribeFailingLogins(ClusterView view, Member primary) =>
        primary.State!.AreLoginsFailing
            ? new(
                primary.Id,
                $"{CannotConnect} to {primary.Id}: {DescribeLogins(primary.State.LoginError)} An HA manager may not notice this.",
                CauseCode.LoginsFail
            )
            {
                FurtherCauses = AddressFaults.FindBroken(view) is [] ? [] : [new(CauseCode.LoginsFailAtAddress)],
            }
            : null;

    static string DescribeLogins(string? error) =>
        error is null
            ? "new logins keep timing out, although open sessions work. Check whether its postmaster hangs, its host "
                + "is overloaded, or a firewall drops new connections."
            : $"new logins keep failing ({error}), although open sessions work. Read its log, and check its limits "
                + "of processes, memory and open files.";

    /// <summary>Describes a primary that runs but rejects new sessions.</summary>
    static Blockage? DescribeRejection(ClusterView view, Member member)
    {
        var failure = member.Newest?.Failure;
        if (failure is not (ProbeFailure.TooManyClients or ProbeFailure.ServerError))
            return null;
        var role =
            member.LastKnown is not null ? ", the last known primary"
            : view.Members.Count > 1 ? ", the only member that is not a standby"
            : "";
        var remedy = failure is ProbeFailure.TooManyClients ? $" {FreeConnections}" : "";
        return new(
            member.Id,
            $"{CannotConnect} to {member.Id}{role}: it {member.NoAnswerReason}.{remedy}",
            CauseCode.LoginsFail
        );
    }

    const string CannotConnect = "Clients cannot connect";

    const string FreeConnections = "End idle sessions, use a connection pooler, or raise max_connections.";
}

/// <summary>A reason why clients cannot write to a member.</summary>
/// <param name="Text">The finding and its remedy.</param>
internal sealed record Blockage(InstanceId Instance, string Text, CauseCode Code)
{
    /// <summary>What else is known, from the client inwards.</summary>
    public EquatableArray<Cause> FurtherCauses { get; init; }

    public EquatableArray<Cause> Causes => [new(Code, [Instance]), .. FurtherCauses];
}
