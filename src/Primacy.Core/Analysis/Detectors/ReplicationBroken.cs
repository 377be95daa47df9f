using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>A standby neither streams from the primary nor replays from an archive, or is down.</summary>
internal static class ReplicationBroken
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("replication-broken", Severity.Warning, Detect)
        {
            FiresAfter = TimeSpan.FromSeconds(30),
            Title = VerdictTitles.OfSubjects("does not replicate", "do not replicate"),
            NextStep = _ => "Find out why the standby no longer replicates.",
            IsCausedBySplit = (verdict, split) => verdict.Subjects.All(split.Primaries.Contains),
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy)
    {
        if (view.Primaries.Count == 0 && StandbyClusters.IsDeclared(view, policy))
            return DetectInStandbyCluster(view);
        if (view.Primaries is not [var primary])
            return new Detection.Undetermined("there is not exactly one primary");
        var others = ReplicationStatus.OfAll(view);
        if (Array.TrueForAll(others, m => m.Status.IsFollowing))
            return Detection.None;
        // Former primaries that may still accept writes are reported as isolated-primary-suspected.
        var broken = others
            .Where(m => !m.Status.IsFollowing && m.Member.State is not { Role: ServerRole.Primary })
            .Where(m => !view.PossiblyWritablePrimaries.Contains(m.Member))
            .ToArray();
        if (broken.Length > 0 && broken.All(m => m.Status.IsHidden))
            return new Detection.Undetermined("the monitoring role may not see whether the standbys stream");
        broken = [.. broken.Where(m => !m.Status.IsHidden)];
        if (broken.Length == 0)
            return Detection.None;
        var names = broken.Select(m => m.Member.Id).ToEquatableArray();
        return new Detection.Present(
            new Verdict
            {
                Code = VerdictCode.ReplicationBroken,
                Summary = broken is [var one]
                    ? $"{one.Member.Id} does not follow {primary.Id}: it {one.Status.Reason}."
                    : $"{HumanReadable.List(names)} do not follow {primary.Id}.",
                Primaries = [primary.Id],
                Subjects = names,
                LazyEvidence = () =>
                    [
                        MemberEvidence.Primary(view, primary),
                        .. DivergedMemberDescription.MissingWal(view, primary),
                        .. broken.Select(m => MemberEvidence.Replication(m.Member, m.Status)),
                        .. MemberEvidence.MissingPrivileges(view),
                    ],
            }
        );
    }

    static Detection DetectInStandbyCluster(ClusterView view)
    {
        var others = Array.FindAll(StandbyClusters.StatusOf(view), m => !m.Status.IsFollowing);
        if (others.Length == 0)
            return Detection.None;
        var broken = Array.FindAll(others, m => !m.Status.IsHidden);
        if (broken.Length == 0)
            return new Detection.Undetermined("the monitoring role may not see whether the standbys stream");
        var names = broken.Select(m => m.Member.Id).ToEquatableArray();
        return new Detection.Present(
            new Verdict
            {
                Code = VerdictCode.ReplicationBroken,
                Summary = broken is [var one]
                    ? $"{one.Member.Id} does not follow the source of this standby cluster: it {one.Status.Reason}."
                    : $"{HumanReadable.List(names)} do not follow the source of this standby cluster.",
                Subjects = names,
                LazyEvidence = () =>
                    [
                        .. StandbyClusters.StatusOf(view).Select(m => MemberEvidence.Replication(m.Member, m.Status)),
                        .. MemberEvidence.MissingPrivileges(view),
                    ],
            }
        );
    }
}
