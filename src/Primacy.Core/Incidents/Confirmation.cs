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

    /// <summary>
    /// An undetermined incident stays open. It only counts as ongoing if none of its primaries has answered as a
    /// standby since.
    /// </summary>
    static bool IsOngoing(EquatableArray<Incident> open, LastKnownCluster lastKnown, Verdict verdict) =>
        open.Any(one =>
            one.Code == verdict.Code && one.Verdict.Subjects == verdict.Subjects && one.ObservedFor == TimeSpan.Zero
        ) && lastKnown.Instances.All(one => one.Role is ServerRole.Primary || !verdict.Subjects.Contains(one.Instance));
}
