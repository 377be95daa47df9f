using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Decides which findings are expected while members are started or stopped on purpose.</summary>
internal static class RoutineChanges
{
    /// <summary>A new cluster or member that takes longer to start needs a person.</summary>
    public static TimeSpan StartTimeMax { get; } = TimeSpan.FromMinutes(5);

    /// <summary>Removes those findings. Conflicts are proven by answers, and open incidents continue.</summary>
    /// <param name="isStarting">True while Primacy itself still waits for the first answers.</param>
    public static Assessment Apply(
        Assessment assessment,
        EquatableArray<Incident> open,
        ClusterView view,
        IncidentPolicy policy,
        bool isStarting
    )
    {
        if (policy.Replacements.Count > 0)
            assessment = WithoutReplacedMembers(assessment, open, view, policy);
        var grownAt = (view.At - policy.GrownAt)?.Duration() < StartTimeMax ? policy.GrownAt : null;
        if (
            isStarting
            || policy.IsInstalling
            || policy.IsStopping
            || (grownAt is { } created && AwaitsPrimary(view, created))
        )
            return Without(assessment, open, code => !code.Descriptor.IsConflict);
        return grownAt is { } grown && AwaitsOnlyNewMembers(view, grown)
            ? Without(assessment, open, code => code is VerdictCode.Blind or VerdictCode.ReplicationBroken)
            : assessment;
    }

    /// <summary>
    /// Checks whether the last known state is that of a deleted cluster with the same name. A cluster that is created
    /// on its former volumes keeps its system identifier, and so its history.
    /// </summary>
    public static bool IsCreatedAgain(
        LastKnownCluster known,
        IReadOnlyCollection<Observation> newest,
        DateTimeOffset now,
        IncidentPolicy policy
    ) =>
        (now - policy.CreatedAt)?.Duration() < StartTimeMax
        && known.System is not null
        && known.Instances.All(one => one.SeenAt < policy.CreatedAt)
        && newest.Any(one => one.State is not null)
        && newest.All(one => one.State?.System != known.System);

    /// <summary>The old pod stops before the new one exists, so an incident may be pending already.</summary>
    static Assessment WithoutReplacedMembers(
        Assessment assessment,
        EquatableArray<Incident> open,
        ClusterView view,
        IncidentPolicy policy
    )
    {
        var starting = policy.Replacements.Where(one => IsStarting(one, view)).Select(one => one.Instance);
        Withdraw(VerdictCode.ReplicationBroken, starting);
        // A primary that was not seen to stop may have been deleted by force, and still run.
        Withdraw(
            VerdictCode.IsolatedPrimarySuspected,
            starting.Where(id => view[id] is { LastKnown.HasRefused: true })
        );
        return assessment;

        void Withdraw(VerdictCode code, IEnumerable<InstanceId> expected)
        {
            if (
                assessment.Of(code) is Detection.Present { Verdict.IsSplitAtAddress: false } found
                && !found.Verdict.Subjects.Except(expected).Any()
                && !open.Any(incident => incident.Code == code && incident.Phase is IncidentPhase.Firing)
            )
                assessment = assessment.With(code, Detection.None);
        }
    }

    /// <summary>The time counts from the last answer, so that replacing a pod again does not extend it.</summary>
    static bool IsStarting(MemberReplacement replacement, ClusterView view) =>
        view[replacement.Instance] is { State: null, LastKnown.SeenAt: var seenAt }
        && seenAt < replacement.At
        && view.At - seenAt < StartTimeMax;

    static bool AwaitsPrimary(ClusterView view, DateTimeOffset since) =>
        AwaitsOnlyNewMembers(view, since)
        && !view.Members.Any(member => member.LastKnown is { Role: ServerRole.Primary } known && known.SeenAt >= since);

    /// <summary>A server that rejects the login has started.</summary>
    static bool AwaitsOnlyNewMembers(ClusterView view, DateTimeOffset since) =>
        view.Members.Where(member => member.State is null).ToArray() is [_, ..] silent
        && silent.All(member =>
            (member.LastKnown?.SeenAt).MayBeBelow(since) && member.Newest?.Failure is not ProbeFailure.Authentication
        );

    static Assessment Without(
        Assessment assessment,
        EquatableArray<Incident> open,
        Func<VerdictCode, bool> isExpected
    ) =>
        assessment with
        {
            Findings =
            [
                .. assessment.Findings.Where(finding =>
                    !isExpected(finding.Code) || open.Any(incident => incident.Code == finding.Code)
                ),
            ],
        };
}
