using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Explaining;

/// <summary>Explains the current and the last known state of a member.</summary>
internal static class MemberExplanation
{
    public static ExplanationNode Of(ClusterView view, Member member) =>
        member.State is { } state ? Answered(view, member, state) : Unanswered(view, member);

    static ExplanationNode Answered(ClusterView view, Member member, ServerState state)
    {
        var isForeign = view.ForeignMembers.Any(m => m.Id == member.Id);
        var (mark, foreign) = isForeign
            ? (ExplanationMark.Grave, $", of another database system ({state.System})")
            : (ExplanationMark.Plain, "");
        var readOnly = MemberEvidence.DescribeRestriction(state);
        return new(
            $"{member.Id} responds as a {RoleName(state.Role)} on {HumanReadable.Timeline(state.Timeline)} at {state.Lsn}"
                + $"{readOnly}{foreign}.",
            mark,
            member.Id,
            [
                ExplainProbe(view, member.Newest!),
                new(Server(view, state)),
                .. Links(view, member, state).Select(text => new ExplanationNode(text)),
                .. DescribeLastKnown(view, member),
                .. TimelineHistoryExplanation.Of(view, member),
            ]
        );
    }

    static ExplanationNode Unanswered(ClusterView view, Member member)
    {
        var proof = view.IsDown(member) ? ", so it accepts no sessions" : "; its current role is unknown";
        List<ExplanationNode> details = [];
        if (member.Newest is { } newest)
            details.Add(ExplainProbe(view, newest));
        if (view.Replication.SenderTo(member) is { } sender)
            details.Add(new($"{sender.Id} reports it as streaming."));
        details.AddRange([.. DescribeLastKnown(view, member), .. TimelineHistoryExplanation.Of(view, member)]);
        return new($"{member.Id} {member.NoAnswerReason}{proof}.", ExplanationMark.Doubtful, member.Id, [.. details]);
    }

    static ExplanationNode ExplainProbe(ClusterView view, Observation newest) =>
        new(
            $"Probed at {ExplanationTimes.Of(newest.At, view.At)}, {ExplanationTimes.Length(view.At - newest.At)} before this view; "
                + $"the probe took {ExplanationTimes.Length(newest.Took)}."
        );

    static string Server(ClusterView view, ServerState state) =>
        $"PostgreSQL {state.Version / 10000}.{state.Version % 10000}, started {ExplanationTimes.Of(state.StartedAt, view.At)}; "
        + $"{HumanReadable.Clients(state.Clients)}.";

    static IEnumerable<string> Links(ClusterView view, Member member, ServerState state)
    {
        if (state.Role is ServerRole.Standby)
            yield return Upstream(view, member, state);
        if (state.RecoveryEnd is { } end)
            yield return $"Its recovery ended at {end}, "
                + (
                    state.WasStreaming
                        ? "after streaming: this is the fork point of its timeline."
                        : "at or after its fork point."
                );
        foreach (var link in state.Standbys)
        {
            var replayed = link.ReplayLsn is { } lsn ? $", replayed to {lsn}" : "";
            yield return $"Sends to {link.ApplicationName} ({link.ClientAddress ?? "a socket"}): {link.State}, "
                + $"{link.SyncState}{replayed}.";
        }
        if (state is { Role: ServerRole.Primary, Standbys.Count: 0, IsReplicationHidden: false })
            yield return "No standby receives WAL from it.";
    }

    static string Upstream(ClusterView view, Member member, ServerState state) =>
        (view.Replication.UpstreamOf(member), state.Upstream) switch
        {
            ({ } upstream, { } link) => $"Receives WAL from {upstream.Id}: {link.Status}{Silence(link)}.",
            (_, { } link) =>
                $"Receives WAL from {link.Host ?? "a socket"}, which is not a declared member: {link.Status}{Silence(link)}.",
            _ when state.IsReplicationHidden => "The monitoring role may not see its upstream.",
            _ when state.HasArchive => "No WAL receiver is running; restore_command is set.",
            _ => "No WAL receiver is running, and restore_command is not set.",
        };

    static string Silence(UpstreamLink link) =>
        link.SecondsSinceMessage is { } seconds
            ? $", last message {ExplanationTimes.Length(TimeSpan.FromSeconds(seconds))} before"
            : "";

    static IEnumerable<ExplanationNode> DescribeLastKnown(ClusterView view, Member member)
    {
        if (member.LastKnown is not { } lastKnown)
            yield break;
        var followed = lastKnown.FollowedPrimary is { } head ? $", following {head}" : "";
        var since = ExplanationTimes.Of(lastKnown.RoleSince, view.At);
        var role = lastKnown.RoleChanged
            ? $"{RoleName(lastKnown.Role)} since {since}, when its role changed"
            : $"{RoleName(lastKnown.Role)} at least since {since}";
        var last = member.State is null
            ? $"; last reachable at {ExplanationTimes.Of(lastKnown.SeenAt, view.At)} on {HumanReadable.Timeline(lastKnown.Timeline)} at {lastKnown.Lsn}"
            : "";
        yield return new(
            $"Last known state: {role}{followed}; LSN last advanced at {ExplanationTimes.Of(lastKnown.LsnAdvancedAt, view.At)}{last}."
        );
    }

    static string RoleName(ServerRole role) => role is ServerRole.Primary ? "primary" : "standby";
}

/// <summary>Explains the timeline history of a member.</summary>
internal static class TimelineHistoryExplanation
{
    public static IEnumerable<ExplanationNode> Of(ClusterView view, Member member) =>
        view
            .Evidence.TimelineHistories.Where(history => history.Instance == member.Id)
            .Select(history => Of(view, history));

    static ExplanationNode Of(ClusterView view, TimelineHistory history)
    {
        var read = $"read at {ExplanationTimes.Of(history.At, view.At)}";
        var written = history.HistoryWrittenAt is { } at
            ? $"; its history file was written at {ExplanationTimes.Of(at, view.At)}"
            : "";
        ExplanationNode[] files = history.WalFiles is { } wal ? [Of(view, wal)] : [];
        return history.Switches switch
        {
            null => new(
                $"The monitoring role may not read the history of {HumanReadable.Timeline(history.Timeline)}, {read}.",
                ExplanationMark.Doubtful,
                Children: files.ToEquatableArray()
            ),
            { Count: 0 } => new(
                $"The history of {HumanReadable.Timeline(history.Timeline)}, {read}: it has no ancestors{written}.",
                Children: files.ToEquatableArray()
            ),
            { } switches => new(
                $"The history of {HumanReadable.Timeline(history.Timeline)}, {read}{written}:",
                Children: switches.Select(Of).Concat(files).ToEquatableArray()
            ),
        };
    }

    static ExplanationNode Of(ClusterView view, WalDirectoryState files) =>
        new(
            $"Its pg_wal starts at {files.FirstLsn}. By the server's clock, the oldest file was written at "
                + $"{ExplanationTimes.Of(files.OldestFileAt, view.At)} and the directory was read at {ExplanationTimes.Of(files.ReadAt, view.At)}."
        );

    static ExplanationNode Of(TimelineSwitch left)
    {
        var reason = left.Reason.Length > 0 ? $" ({left.Reason})" : "";
        return new($"Timeline {left.Parent} ended at {left.At}{reason}.");
    }
}
