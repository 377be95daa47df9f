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
        return grownAt is { } grown && AwaitsOnlyNewMembers(view, grown)
            ? Without(assessment, open, code => code is VerdictCode.Blind or VerdictCode.ReplicationBroken)
            : assessment;
    }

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
