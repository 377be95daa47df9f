using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>No member accepts writes.</summary>
internal static class NoPrimary
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("no-primary", Severity.Critical, Detect) { Title = Title, NextStep = NextStep };

    /// <summary>Returns an outage's verdict after a promotion beside a primary that is still silent.</summary>
    public static Verdict AfterPromotion(Verdict outage, Verdict suspicion) =>
        suspicion with
        {
            Code = outage.Code,
            Subjects = outage.Subjects,
            Causes = [.. ListEarlierCauses(outage), new(CauseCode.SilentPrimaryReplaced, suspicion.Subjects)],
        };

    /// <summary>Returns an outage's verdict beside a primary that the application's address lacks.</summary>
    /// <param name="blockage">The finding about that address; null if it is not known to be broken.</param>
    public static Verdict AwaitingAddress(Verdict outage, ClusterView view, Verdict? blockage)
    {
        EquatableArray<InstanceId> primaries = [.. view.Primaries.Select(one => one.Id)];
        var addresses = AddressStatus.OfAll(view).Select(one => one.Summary);
        var summary =
            $"{HumanReadable.List(primaries)} {(primaries.Count == 1 ? "is the primary" : "are primaries")} now. "
            + (blockage?.Summary ?? string.Join(' ', addresses));
        return Describe(view, summary, primaries) with
        {
            Subjects = outage.Subjects,
            Causes = [.. ListEarlierCauses(outage), .. AddressFaults.ListAwaitingCauses(primaries, blockage)],
        };
    }

    static IEnumerable<Cause> ListEarlierCauses(Verdict outage) =>
        outage.Causes.Where(one =>
            one.Code is not (CauseCode.SilentPrimaryReplaced or CauseCode.AwaitsAddress or CauseCode.WritesContinue)
        );

    static string Title(Verdict verdict, Func<InstanceId, string> name) =>
        verdict.Find(CauseCode.SilentPrimaryReplaced) is { Subjects: var old }
            ? $"{name(verdict.Primaries[0])} was promoted; {string.Join(" and ", old.Select(name))} may still accept writes"
        : verdict.Has(CauseCode.AwaitsAddress) ? "the application's address does not work yet"
        : IsOnlySilent(verdict) ? "the primary is silent"
        : "no primary, writes fail";

    static bool IsOnlySilent(Verdict verdict) => verdict.Has(CauseCode.PrimarySilent);

    /// <summary>Checks for a reason why the primary has stopped, or why none follows.</summary>
    public static bool HasCause(Verdict verdict) =>
        verdict.Has(CauseCode.PromotionWithheld) || verdict.Has(CauseCode.ArchivingFailed);

    static string NextStep(Verdict verdict) =>
        verdict.Find(CauseCode.SilentPrimaryReplaced) is { Subjects: var old }
            ? $"Make sure that no client writes to {HumanReadable.List(old)}: stop PostgreSQL there, if it still runs."
        : verdict.Has(CauseCode.AwaitsAddress)
            ? "Make the application's address lead to the primary. Promote no standby."
        : verdict.Has(CauseCode.MembersUnreachable) || IsOnlySilent(verdict)
            ? $"{FirstStep(verdict)} Promote no standby by hand while the primary may still run."
        : FirstStep(verdict);

    static string FirstStep(Verdict verdict) =>
        verdict.Has(CauseCode.DcsUnavailable)
            ? "Check the cause in the DCS, as with 'etcdctl endpoint health', and start its members that are down. "
                + "Patroni chooses a leader when the DCS has a quorum."
        : verdict.Has(CauseCode.MajorityLost)
            ? "Bring back the last primary, or the other members that do not respond. Do not wait for repmgrd once its "
                + "log shows a cancelled election, which it does not repeat. Then make sure that those members are "
                + "down and cannot return, and promote the standby with the most WAL."
        : IsOnlySilent(verdict) && verdict.Has(CauseCode.PromotionWithheld) ? "Check the cause that the summary names."
        : IsOnlySilent(verdict) ? "Give an HA manager time to fail over."
        : HasCause(verdict) || verdict.Primaries.Count > 0
            ? "Check the cause that the summary names; the cluster accepts no writes."
        : "Find out why no standby was promoted; the cluster accepts no writes.";

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (StandbyClusters.IsDeclared(view, policy))
            return Detection.None;
        // A fence is reported as blocked writes, with the command that lifts it.
        if (view.Primaries is { Count: > 0 } primaries)
            return primaries.All(m => m.State!.IsReadOnly) && !primaries.All(m => m.State!.IsFenced)
                ? ReadOnly(view, primaries)
                : Detection.None;
        if (ConfigurationFaults.FindOutsideFollowers(view).Length > 0)
            return Detection.None;
        if (view.Unreachable.Count == 0)
            return DescribeOutage(view, "", []);
        if (AddressFaults.FindServedBySilentPrimary(view) is not null)
            return Detection.None;
        var address = AddressFaults.FindBesideSilentPrimary(view);
        Cause[] causes = address is null ? [] : [new(CauseCode.AddressFails)];
        if (IsLostToStandbys(view))
            return DescribeUnreachable(view, "and no standby streams from there", causes);
        // A primary that responds with an error is reported as blocked writes.
        if (WritesBlocked.FindObstacle(view) is null && address is not null)
            return DescribeSilence(view, $"and {address.Name} {address.Sentence}", causes);
        return view.Members.All(view.IsUnreachable)
            ? new Detection.Undetermined("no member is reachable")
            : Detection.NoneUnlessSilent(view.Unreachable);
    }

    /// <summary>Describes an outage that the standbys have not noticed yet.</summary>
    /// <param name="proof">The evidence for it, as the end of a sentence about the unreachable primary.</param>
    internal static Verdict DescribeSilence(ClusterView view, string proof, params Cause[] causes) =>
        DescribeUnreachable(
            view,
            $"{proof}. Its host is down, or it is cut off and may still accept writes",
            [.. causes, new(CauseCode.PrimarySilent, [.. view.UnreachablePrimaries.Select(m => m.Id)])]
        );

    static Verdict DescribeUnreachable(ClusterView view, string detail, params Cause[] causes)
    {
        EquatableArray<InstanceId> members = [.. view.Unreachable.Select(m => m.Id)];
        return DescribeOutage(
            view,
            $"; no response from {HumanReadable.List(members)}, {detail}",
            [.. causes, new(CauseCode.MembersUnreachable, members)]
        );
    }

    /// <param name="detail">The end of the sentence that states the outage.</param>
    static Verdict DescribeOutage(ClusterView view, string detail, EquatableArray<Cause> causes)
    {
        var withheld = OutageCause.Find(view);
        var summary = $"{withheld?.Text} No reachable member accepts writes{detail}.{MostAdvanced.Describe(view)}";
        return Describe(view, summary.TrimStart(), []) with { Causes = [.. causes, .. withheld?.Causes ?? []] };
    }

    static Verdict ReadOnly(ClusterView view, IReadOnlyList<Member> primaries) =>
        Describe(
            view,
            $"{HumanReadable.List(primaries.Select(m => m.Id))} "
                + (primaries.Count == 1 ? "is a primary but refuses" : "are primaries but refuse")
                + " writes: default_transaction_read_only is on."
                + (
                    view.Members.Any(m => m.State?.Managers.HasFlag(HaManagers.PgAutoFailover) is true)
                        ? " pg_auto_failover sets that during a failover, until the old primary must have stopped. "
                            + "Do not turn it off; 'pg_autoctl show state' shows the progress."
                        : ""
                ),
            [.. primaries.Select(m => m.Id)]
        ) with
        {
            Causes = [new(CauseCode.PrimaryReadOnly, [.. primaries.Select(m => m.Id)])],
        };

    static Verdict Describe(ClusterView view, string summary, EquatableArray<InstanceId> primaries) =>
        new()
        {
            Code = VerdictCode.NoPrimary,
            Summary = summary,
            Primaries = primaries,
            Subjects = primaries,
            LazyEvidence = () =>
                [
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. view.Members.Where(m => m.State is null).Select(MemberEvidence.Unanswered),
                    .. view.Standbys.Select(m => Standby(view, m)),
                ],
        };

    /// <summary>
    /// Checks whether the last known primary is the only unreachable member and no standby receives WAL from it. Its
    /// host may be up, but it serves no known member.
    /// </summary>
    internal static bool IsLostToStandbys(ClusterView view) =>
        view.Unreachable.All(view.WasPrimary)
        && view.Standbys.Any()
        && view.Standbys.All(m =>
            m.State is { Upstream: null, IsReplicationHidden: false } or { Upstream.IsStreaming: false }
            || (view.Replication.UpstreamOf(m) is { } upstream && !view.IsUnreachable(upstream))
        );

    static EvidenceItem Standby(ClusterView view, Member member) =>
        new(
            member.Id,
            $"{member.Id} is a standby at {member.State!.Lsn}"
                + (view.Replication.UpstreamOf(member), member.State) switch
                {
                    ({ } silent, _) when view.IsUnreachable(silent) => $", waiting for {silent.Id}.",
                    ({ } upstream, _) => $", streaming from {upstream.Id}.",
                    (_, { Upstream: { IsStreaming: true } link }) =>
                        $", streaming from {link.Host ?? "a socket"}, which is not a declared member: add every instance to the configuration.",
                    (_, { IsReplicationHidden: true }) => "; the monitoring role may not see whether it streams.",
                    _ => ", not streaming.",
                }
        );
}

/// <summary>Compares the WAL of the standbys, one of which has to become the primary.</summary>
internal static class MostAdvanced
{
    /// <summary>
    /// Describes the standby with the most WAL and what the other servers have, as further sentences.
    /// </summary>
    public static string Describe(ClusterView view)
    {
        Member[] standbys =
        [
            .. view
                .Standbys.OrderByDescending(m => m.KnownTimeline?.Value ?? 0)
                .ThenByDescending(m => m.State!.WalEnd)
                .ThenBy(m => m.Id.Name, StringComparer.Ordinal),
        ];
        if (standbys is not [var best, .. var others])
            return "";
        var end = best.State!.WalEnd;
        var behind = others.Select(m => Compare(m, best)).OfType<string>().ToArray();
        var text =
            others.Length == 0 ? $" {best.Id} has WAL up to {end}."
            : behind.Length == 0 ? $" All standbys have the same WAL, up to {end}."
            : $" {best.Id} has the most WAL of the standbys, up to {end}: {string.Join(", ", behind)}.";
        return text + DescribeFormer(view, best);
    }

    static string? Compare(Member standby, Member best)
    {
        if (standby.KnownTimeline is { } timeline && timeline != best.KnownTimeline)
            return $"{standby.Id} is on timeline {timeline}";
        var bytes = best.State!.WalEnd.BytesSince(standby.State!.WalEnd);
        return bytes > 0 ? $"{standby.Id} lacks {HumanReadable.Bytes(bytes)}" : null;
    }

    /// <summary>Returns the primary that served last if it does not respond; otherwise null.</summary>
    public static Member? FindFormerPrimary(ClusterView view)
    {
        var served = view.Members.Where(m => m.LastKnown is { IsOutdated: false, WasFenced: false }).ToList();
        // Positions on different timelines show no order, so they only decide between answers to the same poll.
        var lastPoll = served.Max(OutdatedPrimary.LedUntil) - Splits.Takeover.PollGap;
        var last = served
            .Where(m => m.State is null && view.WasPrimary(m) && m.LastKnown!.SeenAt >= lastPoll)
            .MaxBy(m => (m.KnownTimeline?.Value, m.LastKnown!.Lsn.Value));
        // A standby on a later timeline shows a successor that Primacy has not seen, unless that led beside it.
        var hasSuccessor = view.Standbys.Any(standby =>
            standby.KnownTimeline > last?.KnownTimeline
            && !view.DivergedMembers.Any(one => one.Instance == standby.Id && one.OtherPrimary == last?.Id)
        );
        return hasSuccessor ? null : last;
    }

    static string DescribeFormer(ClusterView view, Member best)
    {
        if (FindFormerPrimary(view) is not { } former)
            return "";
        // Positions on different branches cannot be compared.
        if (view.DivergedMembers.Any(one => (one.Instance, one.OtherPrimary) == (best.Id, former.Id)))
            return $" {best.Id} has diverged from {former.Id}, the last primary, and lacks all its work since the fork: start {former.Id} if possible.";
        var bytes = former.LastKnown!.Lsn.BytesSince(best.State!.WalEnd);
        return bytes == 0
            ? $" {former.Id}, the last primary, had no more when last reachable."
            : $" {former.Id}, the last primary, had at least {HumanReadable.Bytes(bytes)} more: start it if possible.";
    }
}
