using Primacy.Repair;
using Primacy.Web.Live;
using Xunit;

namespace Primacy.Tests.Web;

public sealed class ReadinessNoteTests
{
    [Theory]
    [InlineData("rows", "⚠ Ready to fence. To correct: rows.")]
    [InlineData("fence", "✖ Not ready: fence.")]
    public void Note_RequirementIsNotMet_StatesWhetherAFenceWorks(string requirement, string expected)
    {
        var readiness = new RepairReadiness("orders", default, [new(new("db1"), [new(requirement, false, "")])]);

        Assert.Equal(expected, RepairFragments.Summarize(readiness));
    }
}
