using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>A new primary was just promoted, and the former one is shutting down or rejoining as a standby.</summary>
internal static class SwitchoverInProgress
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        VerdictDescriptor.OfState("switchover-in-progress", Severity.Info, Detect);

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Primaries is not [{ LastKnown: { RoleChanged: true } since } primary])
            return Detection.None;
        if ((view.At - since.RoleSince).Duration() >= policy.SwitchoverTolerance)
            return Detection.None;
        var former = view.Members.Where(m => m.Id != primary.Id && IsSteppingDown(view, m, primary, policy)).ToArray();
        if (former.Length == 0)
            return Detection.None;
        var names = former.Select(m => m.Id).ToArray();
        return new Verdict
        {
            Code = VerdictCode.SwitchoverInProgress,
            Summary =
                $"{primary.Id} has just become the primary, and {HumanReadable.List(names)} "
                + $"{(names.Length == 1 ? "is" : "are")} stepping down.",
            Primaries = [primary.Id],
            Subjects = [primary.Id, .. names],
            LazyEvidence = () =>
                [
                    MemberEvidence.Primary(view, primary),
                    .. DivergedMemberDescription.MissingWal(view, primary),
                    .. former.Select(m =>
                        m.State is null
                            ? MemberEvidence.Unanswered(m)
                            : new EvidenceItem(
                                m.Id,
                                $"{m.Id} has been a standby since {m.LastKnown!.RoleSince:HH:mm:ss.fff} UTC."
                            )
                    ),
                ],
        };
    }

    /// <summary>
    /// A primary that hands over responds until shortly before the promotion, and its shutdown writes a last record
    /// that the new primary has. A primary that has crashed is not stepping down.
    /// </summary>
    static bool IsSteppingDown(ClusterView view, Member member, Member primary, AnalysisPolicy policy)
    {
        if (member.State is null)
            return view.IsDown(member)
                && view.WasPrimary(member)
                && (
                    member.IsShuttingDown
                    || (
                        IsNearPromotion(member.LastKnown!.SeenAt)
                        && primary.State!.RecoveryEnd.MayBeAbove(member.LastKnown.Lsn)
                    )
                );
        return member.State is { Role: ServerRole.Standby, Upstream: not { IsStreaming: true } }
            && IsNearPromotion(member.LastKnown?.OtherRoleSeenAt)
            && IsNearPromotion(member.LastKnown?.RoleSince)
            && !view.DivergedMembers.Any(one => (one.Instance, one.OtherPrimary) == (member.Id, primary.Id));

        bool IsNearPromotion(DateTimeOffset? time) =>
            (time - primary.LastKnown!.RoleSince)?.Duration() < policy.SwitchoverTolerance;
    }
}
