using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Finds a split that can be repaired, or all reasons why that is not possible.</summary>
internal static class RepairCaseFinder
{
    /// <summary>Answers from earlier polls stay valid for the analysis, but actions require a recent one.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(5);

    /// <param name="keep">The primary that the operator wants to keep; null to use the recommendation.</param>
    /// <param name="inPods">See <see cref="ManagerStatement.InPods"/>.</param>
    public static RepairCaseResult Find(
        ClusterView view,
        Assessment assessment,
        EquatableArray<Incident> incidents,
        string? keep = null,
        bool inPods = false
    )
    {
        if (assessment.Split is not { } split)
            return Refused(NoSplit(view, assessment));
        if (!incidents.Any(i => i.IsFiringSplit))
        {
            var reason = $"The split of {view.Cluster} is not confirmed yet.";
            return Refused(new Refusal(RefusalCode.NoSplit, reason, "Try again in a moment."));
        }
        var (decision, refusal) = KeepDecision.Make(view, split, keep);
        return decision is null ? Refused(refusal!) : Find(view, split, incidents, decision, inPods);
    }

    static RepairCaseResult Find(
        ClusterView view,
        Verdict split,
        EquatableArray<Incident> incidents,
        KeepDecision decision,
        bool inPods
    )
    {
        var kept = view[decision.Keep]!;
        // Only the loser's branch is saved, and the primaries without client work are replaced with it.
        Member[] others =
        [
            .. from name in split.Primaries
            where name != kept.Id
            orderby inPods && DissentingMembers.LosesNothing(split, kept.Id, name)
            select view[name]!,
        ];
        var loser = others[0];
        var pods = inPods ? DissentingMembers.FindPods(view, split, kept, loser) : null;
        var dissent = DissentingMembers.Objections(view, split, kept, loser, pods).ToArray();
        var pair = split.Divergences.FirstOrDefault(d => IsPairOf(d, kept.Id, loser.Id));
        var objections = Objections(view, kept, loser, decision.IsOperatorDecision ? [] : dissent).ToEquatableArray();
        if (
            Target(view, kept) is not { } keep
            || Target(view, loser) is not { } target
            || pair is not { IsExact: true, Fork: { } fork }
        )
            return Refused([.. objections, ForkUnknown(view, kept, loser)]);
        if (objections.Count > 0)
            return Refused(objections);
        return new RepairCaseResult.Open(
            new RepairCase
            {
                Incident = incidents.First(i => i.Code is VerdictCode.MultiplePrimaries).Key,
                Keep = keep,
                Loser = target,
                Others = [.. others.Skip(1).Select(other => Target(view, other)).OfType<RepairTarget>()],
                Stranded = [.. FindStranded(view, kept.Id, loser.Id).Where(one => pods?.Contains(one) is not true)],
                Successors = [.. FindSuccessors(view, loser)],
                Fork = fork,
                Decision = decision.Reason,
                IsOperatorDecision = decision.IsOperatorDecision,
                Warnings = [.. dissent.Select(one => $"{one.Reason} {one.Remedy}")],
                Pods = pods,
                IsUnderPatroni = ManagerStatement.FindEvident(view).HasFlag(HaManagers.Patroni),
                IsLoserArchived = loser.State?.Setup?.Archiver is not null,
                Platform = view.Platform,
                Login = RejoinLogin.Of(view, loser.Id, kept.Instance),
                LockManager = view.FindLockManager(kept.Id),
                NeedsRouterMove = DissentingMembers.RoutersElsewhere(view, kept.Id).Any(router => router.CanBeMoved),
                Votes = [.. split.Split!.Votes.Select(Sentence)],
                IsRoutingKnown =
                    Incumbent.HasRouter(view) || view.Evidence.ManagerReports.Any(one => one.CanHaveQuorum),
                KeepsOnlyWriter = split.Split.OnlyWriter?.Instance == kept.Id,
                AreClientsCutOff = split.Split.AreClientsCutOff,
                LoserSide = SplitImpact.Against(
                    split.Split.Sides.First(side => side.Instance == loser.Id),
                    kept.Id,
                    split.Divergences
                ),
            }
        );
    }

    /// <summary>repmgr has no leader lock that would keep a standby from replacing its own primary.</summary>
    static IEnumerable<InstanceId> FindSuccessors(ClusterView view, Member loser) =>
        ManagerStatement.FindEvident(view).HasFlag(HaManagers.Repmgr)
            ? view.FollowersOf(loser).Select(one => one.Id)
            : [];

    static IEnumerable<InstanceId> FindStranded(ClusterView view, InstanceId keep, InstanceId loser) =>
        from one in view.DivergedMembers
        where (one.BranchPrimary, one.OtherPrimary) == (loser, keep) && one.Bytes > 0
        where view[one.Instance]?.State?.Role is ServerRole.Standby
        select one.Instance;

    /// <summary>
    /// Returns all objections to stopping the other primary. An operator can overrule members and HA managers.
    /// </summary>
    static IEnumerable<Refusal> Objections(ClusterView view, Member kept, Member loser, Refusal[] dissent)
    {
        if (kept.State!.IsFenced)
            yield return new(
                RefusalCode.LastPrimary,
                $"{kept.Id} is fenced: without {loser.Id}, no server would accept writes.",
                $"Keep {loser.Id} with --keep {loser.Id}, or lift the fence: primacy plan {view.Cluster} --reopen --keep {kept.Id}"
            );
        else if (kept.State.IsReadOnly)
            yield return new(
                RefusalCode.LastPrimary,
                $"{kept.Id} is read-only by default: without {loser.Id}, no server would accept writes.",
                $"Set default_transaction_read_only to off on {kept.Id}, and request a new plan."
            );
        else if (!HasRecentAnswer(view, kept))
            yield return new(
                RefusalCode.LastPrimary,
                $"{kept.Id} has not responded for a few seconds: {loser.Id} may be the last primary.",
                $"Make {kept.Id} reachable, and request a new plan."
            );
        if (!HasRecentAnswer(view, loser))
        {
            yield return new Refusal(
                RefusalCode.Unreachable,
                $"{loser.Id} has not responded for a few seconds: Primacy cannot fence an unreachable server.",
                "Stop it by other means, such as cutting its power, and request a new plan."
            );
        }
        foreach (var refusal in dissent)
            yield return refusal with
            {
                Remedy = $"{refusal.Remedy} To overrule it: --keep {kept.Id}.",
            };
    }

    /// <summary>Checks that the newest answer is recent; after a change of the clock, none is.</summary>
    public static bool HasRecentAnswer(ClusterView view, Member member) =>
        member.Newest is { } newest && (view.At - newest.At).Duration() <= AgeMax;

    /// <summary>Identifies the server of a member; null if it does not respond or is on no timeline.</summary>
    public static RepairTarget? Target(ClusterView view, Member member) =>
        member.State?.Timeline is null ? null : TargetOnAnyTimeline(view, member);

    /// <summary>
    /// Identifies the server of a member by its last answer. A standby without a source of WAL shows no timeline, which
    /// lifting a fence does not need.
    /// </summary>
    public static RepairTarget TargetOnAnyTimeline(ClusterView view, Member member)
    {
        var (system, timeline, startedAt) = member.State is { } state
            ? (state.System, state.Timeline, state.StartedAt)
            : (member.LastKnown!.System, member.LastKnown.Timeline, member.LastKnown.StartedAt ?? default);
        var instance = member.Instance;
        return new(view.Cluster, member.Id, instance.Host, instance.Port, system, timeline ?? default, startedAt);
    }

    public static bool IsPairOf(Divergence pair, InstanceId one, InstanceId other) =>
        (pair.Older == one && pair.Newer == other) || (pair.Older == other && pair.Newer == one);

    static string Sentence(Vote vote) =>
        vote.For is { } primary
            ? $"{vote.Voter} supports {primary}: it {vote.Reason}."
            : $"{vote.Voter} supports none: it {vote.Reason}.";

    static Refusal NoSplit(ClusterView view, Assessment assessment)
    {
        var reopen = view.Primaries is [{ State.IsFenced: true }] ? ReopenAdvice.Describe(view, isAlert: false) : null;
        if (assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Undetermined { Reason: var reason })
        {
            return new(
                RefusalCode.Unreachable,
                $"It is unknown whether {view.Cluster} has two primaries: {reason}. Primacy cannot fence an unreachable server.",
                reopen
                    ?? $"Stop it by other means, or have it closed as soon as it responds: primacy plan {view.Cluster} --close NAME --reason TEXT"
            );
        }
        return new(
            RefusalCode.NoSplit,
            $"{view.Cluster} has no split to repair: {assessment.Headline.Summary}",
            reopen
                ?? (
                    assessment.Headline is { Severity: Severity.Critical } fault
                        ? fault.Code.Descriptor.NextStep(fault)
                        : "Nothing has to be done. Plans only repair multiple-primaries."
                )
        );
    }

    static Refusal ForkUnknown(ClusterView view, Member kept, Member loser)
    {
        var comparison = view.WalComparisonOf(kept, loser);
        var why = comparison?.UnknownReason is { } reason ? $": {reason}" : "";
        return new(
            RefusalCode.ForkUnknown,
            $"The exact fork point of {kept.Id} and {loser.Id} is unknown, so the data of {loser.Id} cannot be saved{why}.",
            comparison switch
            {
                { MissingPrivileges: [var missing, ..] } =>
                    $"Grant REPLICATION to Primacy's role, so that it can read WAL: {missing.Grant}",
                { UnknownReason: not null } => $"Copy the data directory of {loser.Id}, and stop it by other means.",
                _ => "Their WAL is being compared: try again in a few seconds.",
            },
            IsTransient: comparison is null or { UnknownReason: null, MissingPrivileges.Count: 0 }
        );
    }

    static RepairCaseResult.Refused Refused(params EquatableArray<Refusal> refusals) => new(refusals);
}
