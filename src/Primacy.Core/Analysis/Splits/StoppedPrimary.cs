using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>A primary that does not run, as its files describe it.</summary>
/// <param name="ShutDownAt">The time of its clean shutdown; null if it is unknown until when it ran.</param>
internal sealed record StoppedPrimary(TimelineId Timeline, DateTimeOffset? ShutDownAt)
{
    /// <summary>
    /// Applies <see cref="PrimaryChoice"/> to the view that a service would have if the server started now.
    /// </summary>
    /// <param name="pair">This server is the older one. The newer one has no count if its WAL is recycled.</param>
    /// <param name="history">The history of the successor.</param>
    /// <param name="others">The vote of each other member.</param>
    public PrimaryRecommendation Recommend(
        Divergence pair,
        ServerState successor,
        TimelineHistory history,
        IReadOnlyList<Vote> others,
        DateTimeOffset now
    )
    {
        var own = new ServerState
        {
            Role = ServerRole.Primary,
            System = successor.System,
            Version = successor.Version,
            Timeline = Timeline,
            Lsn = new((pair.Fork?.Value ?? 0) + pair.OlderBytes),
            StartedAt = now.AddSeconds(1),
            Clients = 0,
        };
        var comparison = new WalComparison
        {
            One = pair.Older,
            Other = pair.Newer,
            At = now,
            OneStartedAt = own.StartedAt,
            OtherStartedAt = successor.StartedAt,
            Relation = WalRelation.Forked,
            Fork = pair.Fork,
            IsForkRecycled = pair.NewerWrote is null,
        };
        // A successor that has the record of the shutdown was promoted after it, whatever the clocks show.
        var ranUntil = pair.OlderBytes > 0 ? ShutDownAt : null;
        Member[] candidates =
        [
            Observe(pair.Older, own, own.StartedAt, ranUntil),
            Observe(pair.Newer, successor, now, null),
        ];
        var voters = others.Select(vote => new Member(new(new(vote.Voter), "", 0), null, null));
        var evidence = new SupplementaryEvidence { TimelineHistories = [history], WalComparisons = [comparison] };
        var view = new ClusterView("", own.StartedAt, own.System, [.. candidates, .. voters], evidence);
        var votes = candidates.Select(one => new Vote(one.Id.Name, one.Id, "is a primary itself", VoteWeight.Member));
        return PrimaryChoice.Of(new(view, candidates, [pair], [.. votes, .. others]), SplitHistory.None).Recommendation;
    }

    static Member Observe(InstanceId instance, ServerState state, DateTimeOffset at, DateTimeOffset? ranUntil) =>
        new(
            new Instance(instance, "", 0),
            new Observation(instance, at, default, new ProbeOutcome.Answered(state)),
            new LastKnownState
            {
                Instance = instance,
                Role = state.Role,
                System = state.System,
                Timeline = state.Timeline,
                Lsn = state.Lsn,
                LsnAdvancedAt = at,
                SeenAt = at,
                RoleSince = at,
                StartedAt = state.StartedAt,
                StartObservedAt = at,
                ReachableSince = at,
                PreviousPostmasterSeenAt = ranUntil,
            }
        );
}
