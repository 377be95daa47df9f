using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The gap in the sequences of a promoted member.</summary>
internal sealed partial class RepairStateMachine
{
    void LeaveGap(Member member, RepairTarget server)
    {
        var last = Find(server).Last(RepairAction.LeaveGap);
        if (
            SequenceGaps.IsWanted(View, member.Id, Context.Options, last)
            && SequenceGaps.FindPromotion(View, member.Id) != Context.LastGap
        )
            Begin(new(RepairAction.LeaveGap, RepairAuthority.Automation, server) { Gap = last?.Result.Gap });
    }
}
