using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Detects changes that are worth storing: roles, timelines, failures, replication links and evidence. Positions,
/// counters and times change all the time and are ignored.
/// </summary>
internal static class ViewChangeDetector
{
    public static bool HasChanged(ClusterView view, ClusterView? before) =>
        before is null
        || view.System != before.System
        || view.Members.Count != before.Members.Count
        || HasChanged(view.Members, before.Members)
        || HasChanged(view.DivergedMembers, before.DivergedMembers, IgnoreVolatile)
        || HasChanged(view.Evidence, before.Evidence);

    /// <summary>
    /// Checks for a later answer of a diverged member. It has to survive a restart: with an earlier time, WAL files
    /// that the member wrote itself would pass for those of a rebuild.
    /// </summary>
    public static bool HasDivergedAnswered(ClusterView view, ClusterView? before) =>
        view.DivergedMembers.Count > 0 && (before is null || !ListAnswers(view).SequenceEqual(ListAnswers(before)));

    static IEnumerable<DateTimeOffset?> ListAnswers(ClusterView view) =>
        view.DivergedMembers.Select(one => one.Postmasters?.SeenAt);

    static bool HasChanged(EquatableArray<Member> members, EquatableArray<Member> before)
    {
        for (var i = 0; i < members.Count; i++)
        {
            if (HasChanged(members[i], before[i]))
                return true;
        }
        return false;
    }

    static bool HasChanged(Member member, Member before) =>
        member.Instance != before.Instance
        || member.Newest?.Failure != before.Newest?.Failure
        || HasChanged(member.State, before.State);

    /// <summary>Compares two states, ignoring values that change all the time.</summary>
    static bool HasChanged(ServerState? state, ServerState? before) =>
        state is null || before is null
            ? state != before
            : before
                != state with
                {
                    Lsn = before.Lsn,
                    EndedTransactions = before.EndedTransactions,
                    ReceivedLsn = before.ReceivedLsn,
                    ReceiverProcess = before.ReceiverProcess,
                    Clients = before.Clients,
                    Usage = before.Usage,
                    Sessions = before.Sessions,
                    Setup = before.Setup,
                    ClockOffset = before.ClockOffset,
                    ReplayWait = before.ReplayWait,
                    LagSeconds = before.LagSeconds,
                    Upstream = IgnoreVolatile(state.Upstream, before.Upstream),
                    Standbys = IgnoreVolatile(state.Standbys, before.Standbys),
                };

    static UpstreamLink? IgnoreVolatile(UpstreamLink? link, UpstreamLink? before) =>
        link is null ? null : link with { SecondsSinceMessage = before?.SecondsSinceMessage };

    static EquatableArray<StandbyLink> IgnoreVolatile(
        EquatableArray<StandbyLink> links,
        EquatableArray<StandbyLink> before
    ) =>
        links == before || links.Count != before.Count
            ? links
            : links
                .Select(
                    (link, i) =>
                        link with
                        {
                            ReplayLsn = before[i].ReplayLsn,
                            SecondsSinceReply = before[i].SecondsSinceReply,
                        }
                )
                .ToEquatableArray();

    static bool HasChanged(SupplementaryEvidence evidence, SupplementaryEvidence before) =>
        evidence != before
        && (
            HasChanged(evidence.TimelineHistories, before.TimelineHistories, IgnoreVolatile)
            || HasChanged(evidence.WalComparisons, before.WalComparisons, IgnoreVolatile)
            || HasChanged(evidence.ManagerReports, before.ManagerReports, IgnoreVolatile)
            || HasChanged(evidence.Addresses, before.Addresses, IgnoreVolatile)
            || evidence.CommitPause?.Fork != before.CommitPause?.Fork
            || evidence.CommitPause?.FirstAfter != before.CommitPause?.FirstAfter
        );

    static bool HasChanged<T>(EquatableArray<T> items, EquatableArray<T> before, Func<T, T> ignoreVolatile)
        where T : IEquatable<T> =>
        items != before && !items.Select(ignoreVolatile).SequenceEqual(before.Select(ignoreVolatile));

    static TimelineHistory IgnoreVolatile(TimelineHistory history) => history with { At = default };

    static WalComparison IgnoreVolatile(WalComparison comparison) =>
        comparison with
        {
            At = default,
            From = null,
            To = null,
            OneWrote = null,
            OtherWrote = null,
            OlderTransactionIds = null,
        };

    static DivergedMember IgnoreVolatile(DivergedMember member) =>
        member with
        {
            ReachedLsn = default,
            At = default,
            Postmasters = member.Postmasters is { } known ? known with { SeenAt = null } : null,
        };

    static AddressReport IgnoreVolatile(AddressReport report) =>
        report with
        {
            At = default,
            Successes = null,
            LastPrimaryLogins = 0,
        };

    static ManagerReport IgnoreVolatile(ManagerReport report) => report with { At = default };
}
