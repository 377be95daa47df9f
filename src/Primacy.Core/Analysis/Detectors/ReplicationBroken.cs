using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>A standby neither streams from the primary nor replays from an archive, or is down.</summary>
internal static class ReplicationBroken
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("replication-broken", Severity.Warning, Detect)
        {
            Title = VerdictTitles.OfSubjects("does not replicate", "do not replicate"),
            NextStep = verdict =>
                verdict.Causes.Count > 0
                    ? "Follow the advice in the summary."
                    : "Find out why the standby no longer replicates.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Primaries.Count == 0 && StandbyClusters.IsDeclared(view, policy))
            return Judge(view, StandbyClusters.StatusOf(view), null);
        if (view.Primaries is not [var primary])
            return new Detection.Undetermined("there is not exactly one primary");
        var others = ReplicationStatus.OfAll(view);
        if (Array.TrueForAll(others, m => m.Status.IsFollowing))
            return Detection.None;
        // Former primaries that may still accept writes are reported as isolated-primary-suspected.
        var standbys = others.Where(m =>
            m.Member.State is not { Role: ServerRole.Primary } && !view.PossiblyWritablePrimaries.Contains(m.Member)
        );
        return Judge(view, [.. standbys], primary);
    }

    /// <param name="primary">The only primary; null in a standby cluster.</param>
    static Detection Judge(ClusterView view, (Member Member, ReplicationStatus Status)[] members, Member? primary)
    {
        if (Array.TrueForAll(members, m => m.Status.IsFollowing))
            return Detection.None;
        var broken = Array.FindAll(members, m => !m.Status.IsFollowing && !m.Status.IsHidden);
        if (broken.Length == 0)
            return new Detection.Undetermined("the monitoring role may not see whether the standbys stream");
        var names = broken.Select(m => m.Member.Id).ToEquatableArray();
        var source = primary?.Id.Name ?? "the source of this standby cluster";
        var faults = broken.Select(m => ReplicationCause.Find(view, m.Member, primary)).ToArray();
        var summary = (broken, faults) switch
        {
            ([var one], [null]) => $"{one.Member.Id} does not follow {source}: it {one.Status.Reason}.",
            ([var one], [{ } fault]) => $"{one.Member.Id} does not follow {source}: it {fault.Reason}. {fault.Advice}",
            _ => $"{HumanReadable.List(names)} do not follow {source}."
                + string.Concat(
                    names.Zip(faults, (name, fault) => fault is null ? "" : $" {name} {fault.Reason}. {fault.Advice}")
                ),
        };
        return new Verdict
        {
            Code = VerdictCode.ReplicationBroken,
            Summary = summary,
            Causes = [.. faults.OfType<ReplicationFault>().Select(fault => fault.Cause)],
            Primaries = primary is null ? [] : [primary.Id],
            Subjects = names,
            LazyEvidence = () =>
                [
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. view.Primaries.SelectMany(m => DivergedMemberDescription.MissingWal(view, m)),
                    .. (primary is null ? members : broken).Select(m => MemberEvidence.Replication(m.Member, m.Status)),
                    .. MemberEvidence.MissingPrivileges(view),
                ],
        };
    }
}
