using Primacy.Analysis;
using Primacy.Topology;
using Primacy.Web.Pages;
using Xunit;

namespace Primacy.Tests.Web;

public sealed class ForkDiagramTests
{
    [Fact]
    public void Diagram_ThreePrimaries_ForkInOrderOfPosition()
    {
        var diagram = ForkDiagram.Of(
            "orders",
            [Side("a", "0/100", 10), Side("b", "0/200", 0), Side("c", "0/200", 9999)]
        )!;

        Assert.Equal(["0/100", "0/200"], diagram.Points.Select(point => point.Label));
        Assert.True(diagram.Points[0].X < diagram.Points[1].X);
        Assert.Equal(diagram.Points[1].X, diagram.TrunkEndX);
        Assert.Equal(3, diagram.Branches.Select(branch => branch.Y).Distinct().Count());
        Assert.All(diagram.Branches, b => Assert.InRange(b.EndX, b.TextX + 1, ForkDiagram.Width));
        Assert.All(diagram.Branches, b => Assert.InRange(b.Y, 0, diagram.Height));
        Assert.StartsWith("Common history up to 0/100 and 0/200.", diagram.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void Diagram_BranchLengths_AreOrderedAndFit()
    {
        var diagram = ForkDiagram.Of(
            "orders",
            [Side("a", "0/0", ulong.MaxValue), Side("b", "0/0", 1), Side("c", "0/0", 0)]
        )!;

        Assert.All(diagram.Branches, b => Assert.InRange(b.EndX, 0, ForkDiagram.Width));
        Assert.Equal(diagram.Branches, diagram.Branches.OrderByDescending(b => b.EndX));
    }

    [Fact]
    public void Diagram_UnknownForkAndLongName_AreDescribed()
    {
        var name = new string('n', 80);
        var diagram = ForkDiagram.Of("orders", [Side(name, null, null), Side("b", null, null)])!;

        Assert.False(diagram.IsForkKnown);
        Assert.StartsWith("The position of the fork is unknown.", diagram.Description, StringComparison.Ordinal);
        Assert.Equal(32, diagram.Branches[0].Branch.Name.Length);
        Assert.Contains(name, diagram.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void Diagram_OnePrimary_IsNull() => Assert.Null(ForkDiagram.Of("orders", [Side("a", "0/100", 1)]));

    static ForkBranch Side(string name, string? fork, ulong? bytes) =>
        new()
        {
            Side = new SplitSide
            {
                Instance = new InstanceId(name),
                Lsn = Lsn.Parse("0/300"),
                Fork = fork is null ? null : Lsn.Parse(fork),
                IsExact = fork is not null,
                Bytes = bytes,
            },
            Tone = "plain",
        };
}
