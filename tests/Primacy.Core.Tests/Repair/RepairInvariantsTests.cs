using System.Diagnostics;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Repair;

public sealed class RepairInvariantsTests
{
    [Theory]
    [InlineData("b", "a", null, null)]
    [InlineData("a", "a", null, "Invariant 2")]
    [InlineData("a", "c", null, "Invariant 2")]
    [InlineData("b", "a", "anna", "Invariant 5")]
    public void Fence_NeedsAnotherWritablePrimaryAndNoVeto(string loser, string keep, string? vetoedBy, string? broken)
    {
        var poll = new PollingSequence("a,b,c").Look(
            "a primary tl=2 lsn=0/6000",
            "b primary tl=1 lsn=0/5000",
            "c standby of=a"
        );
        RepairContext context = new(RepairMode.Protect, new()) { VetoedBy = vetoedBy };
        RepairInputs inputs = new(poll.View, poll.Assessment, [], context, _ => null);
        RepairEffect fence = new(RepairAction.UrgentFence, RepairAuthority.Automation, TargetOf(loser), TargetOf(keep));

        var fault = Record.Exception(() => RepairInvariants.Assert(new(RepairState.Initial, [], [fence]), inputs));

        Assert.Equal(broken, fault is null ? null : Assert.IsType<UnreachableException>(fault).Message.Split(':')[0]);

        RepairTarget TargetOf(string name) =>
            RepairCaseFinder.TargetOnAnyTimeline(poll.View, poll.View[new(name)]!) with
            {
                Timeline = new(name is "b" ? 1u : 2u),
            };
    }
}
