using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Repair;
using Primacy.Scenarios;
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

    [Theory]
    [InlineData("c", 90, true)]
    [InlineData("c", 300, false)]
    [InlineData("c", 40, false)]
    [InlineData("b", 90, false)]
    public void ReplacedMember_IsAwaitedUntilItAnswersOrForFiveMinutes(string replaced, int silentFor, bool isAwaited)
    {
        var findings = Findings(Replaced(replaced), A, B, Stopped(Standby("c", "a"), silentFor));

        Assert.Equal(isAwaited ? [] : [VerdictCode.ReplicationBroken], findings);
    }

    [Fact]
    public void ReplacedPrimary_WithoutASuccessor_IsReported() =>
        Assert.NotEmpty(Findings(Replaced("a"), Stopped(A, 90), B, Standby("c", "a")));

    [Theory]
    [InlineData("shutting-down", "refused", false)]
    [InlineData("shutting-down", "timed-out", true)]
    [InlineData("refused", "starting-up", true)]
    public void ReplacedPrimary_IsSuspectedUnlessItWasSeenToStop(string first, string second, bool isSuspected)
    {
        var cluster = new PollingSequence("a,b,c");
        cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");
        cluster.Look($"a {first}", "b standby", "c standby");
        cluster.Look($"a {second}");
        cluster.Look("a timed-out", "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed", "c standby of=b");
        Assert.True(IsSuspected());

        cluster.IncidentPolicy = new() { Replacements = [new(new("a"), cluster.Now)] };
        cluster.Look();

        Assert.Equal(isSuspected, IsSuspected());

        bool IsSuspected() => cluster.State.Incidents.Any(one => one.Code is VerdictCode.IsolatedPrimarySuspected);
    }

    [Theory]
    [InlineData(30, "tl=1 lsn=0/1500000 system=9902", false, 0)]
    [InlineData(30, "tl=4 lsn=0/5100 recovered=0/5000", false, 1)]
    [InlineData(-30, "tl=1 lsn=0/1500000 system=9902", true, 0)]
    public void Cluster_CreatedAgainWithNewData_HasNoHistory(int createdAt, string data, bool isForeign, int failovers)
    {
        var cluster = new PollingSequence("a,b,c");
        cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");
        var succession = PrimarySuccession.From(cluster.State);
        cluster.IncidentPolicy = new() { CreatedAt = cluster.Now.AddSeconds(createdAt) };
        cluster.Now += TimeSpan.FromMinutes(1);
        cluster.Look("a refused", "b refused", "c refused");

        var step = cluster.Look($"b primary {data}");

        Assert.Equal(isForeign, step.State.Incidents.Any(one => one.Code is VerdictCode.ForeignPrimary));
        Assert.Equal(failovers, succession.After(step).Next.Failovers);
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

    static IncidentPolicy Replaced(string name) => new() { Replacements = [new(new(name), Noon.AddMinutes(-1))] };

    static Member Stopped(Member member, int seconds) =>
        Silent(member.Id.Name) with
        {
            LastKnown = member.LastKnown! with { SeenAt = Noon.AddSeconds(-seconds) },
        };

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
