using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Topology;

namespace Primacy.Timelines;

/// <summary>
/// Finds changes of the members between two observations: reachability, roles, timelines and upstreams.
/// </summary>
internal static class MemberChanges
{
    public static IEnumerable<ObservedChange> Between(ClusterView before, ClusterView now)
    {
        foreach (var member in now.Members)
        {
            if (before[member.Id] is not { } former)
                yield return new($"{member.Id} was added to the declared members.");
            else if (Of(before, former, now, member) is { } change)
                yield return change;
        }
        foreach (var former in before.Members)
        {
            if (now[former.Id] is null)
                yield return new($"{former.Id} was removed from the declared members.");
        }
    }

    static ObservedChange? Of(ClusterView before, Member former, ClusterView now, Member member) =>
        (former.State, member.State) switch
        {
            (null, null) => OfSilence(former, member),
            (_, null) when now.IsDown(member) => new($"{member.Id} is down: it {member.NoAnswerReason}."),
            (_, null) => new($"{member.Id} is unreachable: it {member.NoAnswerReason}.", ExplanationMark.Doubtful),
            (null, { } state) => new(
                $"{member.Id} responds: {As(now, state)} on {HumanReadable.Timeline(state.Timeline)} at {state.Lsn}"
                    + $"{Was(former.LastKnown?.Role, state.Role)}.",
                MarkOf(now, state)
            )
            {
                Topic = $"{member.Id} answers {former.LastKnown?.Role} {state.Role} {state.System} {state.Timeline}",
            },
            ({ } old, { } state) => OfAnswers(old, now, member, state)
                ?? OfUpstream(before.Replication.UpstreamOf(former), now.Replication.UpstreamOf(member), member),
        };

    /// <summary>Reports that a member is unreachable for another reason, such as starting up instead of down.</summary>
    static ObservedChange? OfSilence(Member former, Member member) =>
        member.Newest?.Failure is { } failure && failure != former.Newest?.Failure
            ? new($"{member.Id} {member.NoAnswerReason}.", ExplanationMark.Doubtful)
            : null;

    static ObservedChange? OfAnswers(ServerState old, ClusterView now, Member member, ServerState state)
    {
        var restarted = old.StartedAt != state.StartedAt ? " It restarted in between." : "";
        if (old.Role != state.Role)
        {
            var became = state.Role is ServerRole.Primary ? "was promoted and accepts writes" : "became a standby";
            return new(
                $"{member.Id} {became}, on {HumanReadable.Timeline(state.Timeline)} at {state.Lsn}.{restarted}",
                MarkOf(now, state)
            );
        }
        if (restarted.Length > 0)
            return new(
                $"{member.Id} restarted: {As(now, state)} on {HumanReadable.Timeline(state.Timeline)} at {state.Lsn}.",
                ExplanationMark.Doubtful
            )
            {
                Topic = $"{member.Id} restarted {state.Role} {state.System} {state.Timeline}",
            };
        return old.Timeline is { } from && state.Timeline is { } to && from != to
            ? new($"{member.Id} switched from timeline {from} to {to}.")
            : null;
    }

    static ObservedChange? OfUpstream(Member? former, Member? upstream, Member member) =>
        member.State is { Role: ServerRole.Standby } && former?.Id != upstream?.Id
            ? upstream is null
                ? new($"{member.Id} no longer replicates from {former!.Id}.", ExplanationMark.Doubtful)
                : new($"{member.Id} now replicates from {upstream.Id}.")
            : null;

    /// <summary>Describes a role change that happened while the member was unreachable.</summary>
    static string Was(ServerRole? remembered, ServerRole role) =>
        (remembered, role) switch
        {
            (ServerRole.Standby, ServerRole.Primary) => ", and was a standby when last seen",
            (ServerRole.Primary, ServerRole.Standby) => ", and was a primary when last seen",
            _ => "",
        };

    static string As(ClusterView now, ServerState state) =>
        (now.System is { } system && state.System != system ? "of another database system, " : "")
        + (state.Role is ServerRole.Primary ? "it is a primary" : "it is a standby");

    /// <summary>Emphasizes a primary that is not the only one.</summary>
    static ExplanationMark MarkOf(ClusterView now, ServerState state) =>
        state.Role is ServerRole.Primary && now.Primaries.Count > 1 ? ExplanationMark.Grave : ExplanationMark.Plain;
}
