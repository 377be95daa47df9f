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
        var grownAt = (view.At - policy.GrownAt)?.Duration() < StartTimeMax ? policy.GrownAt : null;
        if (
            isStarting
            || policy.IsInstalling
            || policy.IsStopping
            || (grownAt is { } created && AwaitsPrimary(view, created))
        )
            return Without(assessment, open, code => !code.Descriptor.IsConflict);
        if (AwaitsOnlyReplacedMembers(assessment, open, view, policy))
            assessment = assessment.With(VerdictCode.ReplicationBroken, Detection.None);
        return grownAt is { } grown && AwaitsOnlyNewMembers(view, grown)
            ? Without(assessment, open, code => code is VerdictCode.Blind or VerdictCode.ReplicationBroken)
            : assessment;
    }

    /// <summary>The old pod stops before the new one exists, so an incident may be pending already.</summary>
    static bool AwaitsOnlyReplacedMembers(
        Assessment assessment,
        EquatableArray<Incident> open,
        ClusterView view,
        IncidentPolicy policy
    ) =>
        policy.Replacements.Count > 0
        && assessment.Of(VerdictCode.ReplicationBroken) is Detection.Present broken
        && !open.Any(incident => incident is { Code: VerdictCode.ReplicationBroken, Phase: IncidentPhase.Firing })
        && broken.Verdict.Subjects.All(id =>
            policy.Replacements.Any(one => one.Instance == id && IsStarting(one, view))
        );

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
            !(member.LastKnown?.SeenAt >= since) && member.Newest?.Failure is not ProbeFailure.Authentication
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
