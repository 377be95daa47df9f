using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The gap in the sequences of a promoted member.</summary>
internal sealed partial class RepairStateMachine
{
    readonly EquatableArray<EffectResult> _begunGaps;

    /// <summary>They are not among the attempts, which belong to a timeline, and so end with the promotion.</summary>
    static EquatableArray<EffectResult> CollectBegunGaps(RepairState state, RepairInputs inputs) =>
        [
            .. inputs
                .Results.Where(one => one is { Effect.Action: RepairAction.AwaitPromotion, Gap: not null })
                .Concat(state.BegunGaps)
                .DistinctBy(one => one.Effect.Server.Instance),
        ];

    void LeaveGap(Member member, RepairTarget server)
    {
        // The waiting session may be moving the sequences at this moment.
        if (_pending.Exists(one => one.Action is RepairAction.AwaitPromotion && one.Server.Instance == member.Id))
            return;
        // A postmaster is promoted only once.
        var begun = _begunGaps
            .FirstOrDefault(one =>
                (one.Effect.Server.Instance, one.Effect.Server.StartedAt) == (member.Id, server.StartedAt)
            )
            ?.Gap;
        var last = Find(server).Last(RepairAction.LeaveGap);
        if (begun is null && SequenceGaps.IsAwaited(View, member, Context.Options))
            Begin(new(RepairAction.AwaitPromotion, RepairAuthority.Automation, server));
        else if (
            (last is null && SequenceGaps.IsUnfinished(View, member.Id, Context.Options, Context.Gaps))
            || (
                SequenceGaps.IsWanted(View, member.Id, Context.Options, last)
                && SequenceGaps.FindPromotion(View, member.Id) != Context.Gaps.Completed
            )
        )
            Begin(new(RepairAction.LeaveGap, RepairAuthority.Automation, server) { Gap = last?.Result.Gap ?? begun });
    }
}
