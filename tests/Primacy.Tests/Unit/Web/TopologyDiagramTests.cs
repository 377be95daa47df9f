using Primacy.Topology;
using Primacy.Web.Pages;
using Xunit;

namespace Primacy.Tests.Web;

public sealed class TopologyDiagramTests
{
    [Fact]
    public void Diagram_CascadingReplication_GrowsToTheRight()
    {
        var diagram = TopologyDiagram.Of(
            Snapshots.Of(
                "orders",
                null,
                ("a", Snapshots.Primary(1, "0/3000148", "b", "c")),
                ("b", Snapshots.Standby("a")),
                ("c", Snapshots.Standby("a")),
                ("d", Snapshots.Standby("b")),
                ("e", Snapshots.Standby("d"))
            )
        );

        var x = diagram.Nodes.ToDictionary(node => node.FullName, node => node.X);
        Assert.True(x["a"] < x["b"] && x["b"] == x["c"] && x["b"] < x["d"] && x["d"] < x["e"]);
        Assert.Equal(5, diagram.Nodes.Select(node => (node.X, node.Y)).Distinct().Count());
        Assert.Equal(
            ["b streams from a.", "d streams from b.", "e streams from d.", "c streams from a."],
            diagram.Edges.Select(edge => edge.Description)
        );
        Assert.All(diagram.Nodes, node => Assert.InRange(node.RightX, 0, diagram.Width));
        Assert.Equal("wide", diagram.Size);
    }

    [Fact]
    public void Diagram_Split_DistinguishesStreamingAndInterrupted()
    {
        var diagram = TopologyDiagram.Of(Proofs.Split());

        Assert.Equal(
            [
                ("cut", "db4 used to stream from db1, but no longer does."),
                ("streams", "db3 streams from db2."),
                ("cut", "db2 streamed from db1 until it was promoted."),
            ],
            diagram.Edges.Select(edge => (edge.Tone, edge.Description))
        );
        Assert.Equal(["goes", "silent", "keep", "standby"], diagram.Nodes.Select(node => node.Tone));
    }

    [Fact]
    public void Diagram_UnreachableStandby_IsLinkedAsDoubtful()
    {
        var diagram = TopologyDiagram.Of(
            Snapshots.From(
                "orders",
                null,
                ("a", Snapshots.Answered(Snapshots.Primary(1, "0/3000148", "b"))),
                ("b", Snapshots.Failed(ProbeFailure.TimedOut))
            )
        );

        var edge = Assert.Single(diagram.Edges);
        Assert.Equal(
            ("doubtful", "b does not respond, but a reports that it is streaming."),
            (edge.Tone, edge.Description)
        );
    }

    [Fact]
    public void Diagram_RingOf200Standbys_Terminates()
    {
        (string, ServerState)[] ring =
        [
            .. Enumerable.Range(0, 200).Select(i => ($"n{i}", Snapshots.Standby($"n{(i + 1) % 200}"))),
        ];

        var diagram = TopologyDiagram.Of(Snapshots.Of("orders", null, ring));

        Assert.Equal(200, diagram.Nodes.Count + diagram.OmittedCount);
        Assert.Equal(diagram.Nodes.Count, diagram.Nodes.Select(node => (node.X, node.Y)).Distinct().Count());
    }
}
