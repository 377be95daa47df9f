using Primacy.Incidents;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Failovers;

/// <summary>The records of failovers and the routing of clients, which both follow the succession.</summary>
public sealed class PrimarySuccessionTests
{
    const string Old = "a primary tl=3 lsn=0/5000";
    const string Promoted = "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed";
    const string Elected = "claim Patroni quorum a=standby b=primary";

    readonly PollingSequence _cluster = new("a,b,c");
    readonly List<Incident> _records = [];
    PrimarySuccession _succession = PrimarySuccession.None;

    public PrimarySuccessionTests() => Assert.Equal("a [b,c]", Poll(Old, "b standby of=a", "c standby of=a"));

    [Theory]
    [InlineData("recovered=0/5000 streamed", "it has the WAL that a had at its last response")]
    [InlineData("recovered=0/4F00 streamed", "at least 256 bytes of WAL were lost")]
    [InlineData("recovered=0/5000", "the loss is not known")]
    public void Failover_IsRecordedOnceWithGapAndLoss(string promotion, string loss)
    {
        Assert.Equal(" []", Poll("a shutting-down", "b standby", "c standby"));
        Poll("a refused");
        Poll($"b primary tl=4 lsn=0/5100 {promotion}", Elected);
        Poll();

        var record = Assert.Single(_records).Verdict;
        Assert.Equal(
            $"b took over from a at 12:00:02 UTC, after at most 1.5 s without a primary; {loss}.",
            record.Summary
        );
        Assert.Contains("shutting down", record.Evidence[1].Text, StringComparison.Ordinal);
        Assert.StartsWith("Patroni (patroni.test) reported b as", record.Evidence[^1].Text, StringComparison.Ordinal);
        Assert.Equal(1, _succession.Failovers);
    }

    [Fact]
    public void Failover_DuringRestartOfPrimacy_IsRecorded()
    {
        _succession = PrimarySuccession.From(_cluster.State);

        Assert.Equal("b [a,c]", Poll(Promoted, "a standby of=b started=1s", "c standby of=b"));
        Assert.Single(_records);
    }

    [Fact]
    public void UnreachablePrimary_IsNotKnownAndNoFailover()
    {
        Assert.Equal("a? [b,c]", Poll("a timed-out"));
        Assert.Equal("a [b,c]", Poll($"{Old} started=1s"));
        Assert.Empty(_records);
    }

    [Fact]
    public void OldPrimary_ReturnsWhileSuccessorIsDown_GetsNoClients()
    {
        Poll("a refused", Promoted, "c standby");

        Assert.Equal(" []", Poll($"{Old} started=1s", "b refused"));
        Assert.Single(_records);
    }

    [Fact]
    public void Primary_QuorumElectsUnreachableMember_GetsNoClients() =>
        Assert.Equal(" []", Poll("b timed-out", Elected));

    [Fact]
    public void Split_RoutesOnlyToTheKeptSide_AndIsRecordedWhenItEnds()
    {
        Assert.Equal("a [c]", Poll(Promoted, "a primary tl=3 lsn=0/5300"));
        Assert.Equal("b []", Poll(Elected));
        Assert.Equal("b? []", Poll("b timed-out"));
        Assert.Empty(_records);

        for (var i = 0; i < 20; i++)
            Assert.Equal("b []", Poll(Promoted, "a refused", "c refused"));
        Assert.Contains(
            "after both had accepted writes",
            Assert.Single(_records).Verdict.Summary,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("quorum a=primary b=standby", "a []")]
    [InlineData("quorum a=standby b=primary", " []")]
    [InlineData("a=primary b=standby", " []")]
    public void Split_KeptSideBecomesAStandby_RoutesToTheOtherOnlyIfAQuorumElectsIt(string report, string routing)
    {
        Assert.Equal("b []", Poll(Promoted, "a primary tl=3 lsn=0/5300", "c refused", Elected));
        Poll("b standby tl=4 lsn=0/5100 started=1s");

        Assert.Equal(routing, Poll($"claim Patroni {report}"));
    }

    [Theory]
    [InlineData("b refused", "", "a []")]
    [InlineData("b refused", "started=1s", " []")]
    [InlineData("b timed-out", "", "b? []")]
    public void Split_KeptSideFails_RoutesToTheOtherAsSoonAsItsFenceIsLifted(string kept, string start, string routing)
    {
        const string Loser = "a primary tl=3 lsn=0/5300";
        Assert.Equal("b []", Poll(Promoted, Loser, "c refused", Elected));
        Assert.DoesNotContain("a", Poll(kept), StringComparison.Ordinal);
        Assert.DoesNotContain("a", Poll($"{Loser} fenced"), StringComparison.Ordinal);

        Assert.Equal(routing, Poll($"{Loser} {start}"));
        Assert.Equal(" []", Poll("b standby tl=4 lsn=0/5100 started=2s"));
    }

    [Fact]
    public void Split_KeptSideIsSwitchedOverWhileTheLoserIsSilent_RoutesToItsSuccessor()
    {
        Poll(Promoted, "a primary tl=3 lsn=0/5300", "c standby of=b", Elected);
        Poll("a timed-out");
        Poll("c primary tl=5 lsn=0/5200 recovered=0/5100 streamed", "b standby of=c started=1s");

        Assert.Equal("c [b]", Poll("claim Patroni quorum b=standby c=primary"));
    }

    [Fact]
    public void Split_NoMajorityAfterTheComparison_KeepsClientsOnTheEstablishedPrimary()
    {
        Assert.Equal("a []", Poll(Promoted, "a primary tl=3 lsn=0/5300", "c standby"));

        var answers = Enumerable.Range(0, 80).Select(_ => Poll()).Distinct();

        Assert.Equal(["a []"], answers);
    }

    [Fact]
    public void UndecidedSplit_OneSideIsStopped_RoutesToTheOther()
    {
        Poll(Promoted, "c refused");

        Assert.Equal("a? []", Poll("a timed-out"));
        Assert.Equal("b []", Poll("a refused"));
    }

    [Theory]
    [InlineData("", "patroni", "a=primary", "a? [b,c]")]
    [InlineData("patroni", "patroni", "a=primary", "a [b,c]")]
    [InlineData("", "", "a=primary", "a [b,c]")]
    [InlineData("", "patroni", "quorum a=primary", "a [b,c]")]
    [InlineData("", "patroni", "quorum b=primary", " []")]
    [InlineData("", "patroni", "paused a=primary", "a [b,c]")]
    [InlineData("", "patroni", "silent", "a [b,c]")]
    public void Primary_WhosePatroniHasStopped_GetsNoClientsWhileAFailoverIsDue(
        string primary,
        string standby,
        string report,
        string routing
    ) => Assert.Equal(routing, Poll($"{Old} {primary}", $"b standby of=a {standby}", $"claim Patroni {report}"));

    [Theory]
    [InlineData("b standby of=a via=orders-rw")]
    [InlineData("b standby lsn=0/4F00")]
    public void Standby_SeenDuringTheShutdownOfItsPrimary_StaysTheLastReplica(string during)
    {
        Poll("a shutting-down", during, "c refused");

        var step = _cluster.Look("a refused", "b standby lsn=0/5080");

        var routing = ClientRouting.Of(step.View, step.State.Incidents, _succession);
        Assert.Equal("b", Assert.Single(routing.Replicas(step.View, 1024, acceptsLast: true)).Id.Name);
        Assert.Empty(routing.Replicas(step.View, 1024));
    }

    [Theory]
    [InlineData("tl=3", 1)]
    [InlineData("tl=7", 0)]
    public void Standby_StreamsThroughAProxyWhileItsPrimaryShutsDown_StaysRoutedOnThatTimeline(
        string timeline,
        int count
    )
    {
        var step = _cluster.Look("a shutting-down", $"b standby of=a via=orders-rw {timeline}", "c refused");

        var routing = ClientRouting.Of(step.View, step.State.Incidents, _succession);
        Assert.Equal(count, routing.Replicas(step.View, 1024, acceptsLast: true).Count());
    }

    [Fact]
    public void Split_PatroniIsNotConfigured_RoutesToThePrimaryUnderPatroni() =>
        Assert.Equal("b []", Poll($"{Promoted} patroni", "a primary tl=3 lsn=0/5300", "c refused"));

    /// <summary>Returns the routing: the primary, with "?" if it is not known, and the replicas.</summary>
    string Poll(params string[] lines)
    {
        var step = _cluster.Look(lines);
        (_succession, var failover) = _succession.After(step);
        if (failover is { })
            _records.Add(failover.Incident);
        var routing = ClientRouting.Of(step.View, step.State.Incidents, _succession);
        var replicas = routing.Replicas(step.View, ulong.MaxValue).Select(member => member.Id);
        return $"{routing.Primary?.Id}{(routing.IsKnown ? "" : "?")} [{string.Join(',', replicas)}]";
    }
}
