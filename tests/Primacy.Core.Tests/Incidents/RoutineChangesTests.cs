using Primacy.Analysis;
using Primacy.Repair;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Incidents;

/// <summary>Members that are started or stopped on purpose open no incident, and hide no other fault.</summary>
public sealed class RoutineChangesTests
{
    static readonly IncidentPolicy Grown = new() { GrownAt = Noon.AddMinutes(-1) };
    static readonly Member A = Primary("a", 4, 0x5100);
    static readonly Member B = Standby("b", "a");

    [Fact]
    public void NewMember_IsAwaitedForFiveMinutes()
    {
        Assert.Empty(Findings(Grown, A, B, Silent("c")));
        Assert.NotEmpty(Findings(new() { GrownAt = Noon.AddMinutes(-5) }, A, B, Silent("c")));
    }

    [Fact]
    public void NewCluster_IsAwaited() => Assert.Empty(Findings(Grown, Silent("a"), Silent("b")));

    [Fact]
    public void Member_ThatFailsWhileAnotherStarts_IsReported()
    {
        Assert.NotEmpty(Findings(Grown, Silent("a") with { LastKnown = A.LastKnown }, B, Silent("c")));
        Assert.NotEmpty(Findings(Grown, A, Silent("b") with { LastKnown = B.LastKnown }, Silent("c")));
    }

    [Fact]
    public void StoppingCluster_ReportsOnlyConflicts()
    {
        Assert.Empty(Findings(new() { IsStopping = true }, B));
        Assert.Equal(
            [VerdictCode.MultiplePrimaries],
            Findings(new() { IsStopping = true }, A, Primary("b", 3, 0x5000))
        );
    }

    static IEnumerable<VerdictCode> Findings(IncidentPolicy policy, params Member[] members)
    {
        var cluster = new SplitCluster { Members = [.. members], Comparisons = [] };
        return from finding in RoutineChanges
                .Apply(cluster.Assessment, [], cluster.View, policy, isStarting: false)
                .Findings
            where finding.Detection is Detection.Present && finding.Code is not VerdictCode.Healthy
            select finding.Code;
    }
}
