using Primacy.Repair.Readiness;
using Xunit;

namespace Primacy.Tests.Repair;

public sealed class ReadinessTurnTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(4)]
    [InlineData(9)]
    public void TwoTurns_CheckEachMemberOnce(int count)
    {
        int[] members = [.. Enumerable.Range(0, count)];

        var turns = Enumerable.Range(5, 2).SelectMany(turn => RepairReadinessCheck.SelectDue(members, turn));

        Assert.Equal(members, turns.Order());
    }
}
