using Xunit;

namespace Primacy;

public sealed class PossibleOrderTests
{
    [Fact]
    public void Comparison_HoldsUnlessItsOppositeIsKnown()
    {
        int?[] values = [null, 1, 2];

        foreach (var one in values)
        foreach (var other in values)
            Assert.Equal(
                (!(one >= other), !(one > other), !(one < other), !(one <= other)),
                (one.MayBeBelow(other), one.MayBeAtMost(other), one.MayBeAtLeast(other), one.MayBeAbove(other))
            );
    }
}
