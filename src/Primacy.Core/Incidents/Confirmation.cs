using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Selects instances that have to be read a second time before an incident fires. A planned switchover shows two
/// primaries for one read at most, so one confirming read replaces a waiting time of minutes.
/// </summary>
internal static class Confirmation
{
    /// <summary>
    /// Returns the conflicting primaries of verdicts that fire immediately and are not firing yet; empty if there are
    /// none. An incident that is about to resolve is confirmed again, because the same two servers may be in a
    /// switchover now.
    /// </summary>
    /// <param name="open">Incidents that were pending or firing before the poll.</param>
    /// <param name="lastKnown">The last known state before the poll.</param>
    public static EquatableArray<InstanceId> FindInstances(
        Assessment assessment,
        EquatableArray<Incident> open,
        LastKnownCluster lastKnown
    )
    {
        if (assessment.Headline.Severity < Severity.Critical)
            return [];
        List<InstanceId> instances = [];
        foreach (var (code, detection) in assessment.Findings)
        {
            if (
                code.Descriptor.IsConflict
                && detection is Detection.Present found
                && !IsOngoing(open, lastKnown, found.Verdict)
            )
                instances.AddRange(found.Verdict.Subjects);
        }
        return instances.Distinct().ToEquatableArray();
    }

    static bool IsOngoing(EquatableArray<Incident> open, LastKnownCluster lastKnown, Verdict verdict)
    {
        foreach (var incident in open)
        {
            if (IsOngoing(incident, verdict))
                return AreKnownPrimaries(lastKnown, verdict.Subjects);
        }
        return false;
    }

    static bool IsOngoing(Incident incident, Verdict verdict) =>
        incident.Code == verdict.Code
        && incident.Verdict.Subjects == verdict.Subjects
        && incident.ObservedFor == TimeSpan.Zero;

    /// <summary>
    /// An undetermined incident stays open. It only counts as ongoing if none of its primaries has answered as a
    /// standby since.
    /// </summary>
    static bool AreKnownPrimaries(LastKnownCluster lastKnown, EquatableArray<InstanceId> candidates)
    {
        foreach (var instance in lastKnown.Instances)
        {
            if (instance.Role is not ServerRole.Primary && candidates.Contains(instance.Instance))
                return false;
        }
        return true;
    }
}
