using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

/// <summary>Evidence requests, and when they end.</summary>
public sealed class EvidenceRequestsTests
{
    static readonly InstanceId A = new("a");
    static readonly InstanceId B = new("b");

    readonly PollingSequence _cluster = new("a,b");

    [Fact]
    public void Timeline_history_is_requested_until_it_is_known()
    {
        var step = _cluster.Look("a primary tl=3 lsn=0/5000", "b timed-out");
        Assert.Equal([new EvidenceRequest.ReadHistory(A)], step.EvidenceRequests);
        Assert.Equal([new EvidenceRequest.ReadHistory(A)], _cluster.Look().EvidenceRequests);
        Assert.Empty(_cluster.Look("lineage a tl=3 from=2@0/3000").EvidenceRequests);
    }

    [Fact]
    public void Missing_privilege_ends_the_request()
    {
        _cluster.Look("a primary tl=3 lsn=0/5000", "b timed-out");
        Assert.Empty(_cluster.Look("lineage a hidden").EvidenceRequests);
    }

    [Theory]
    [InlineData("a primary tl=3 lsn=0/5000 started=62m")]
    [InlineData("a primary tl=4 lsn=0/5000")]
    public void New_postmaster_or_timeline_requests_a_new_history(string changed)
    {
        _cluster.Look("a primary tl=3 lsn=0/5000", "b timed-out");
        _cluster.Look("lineage a tl=3");
        Assert.Equal([new EvidenceRequest.ReadHistory(A)], _cluster.Look(changed).EvidenceRequests);
    }

    [Fact]
    public void History_is_read_again_if_a_standby_on_an_old_timeline_has_advanced_and_does_not_stream()
    {
        _cluster.Look("a primary tl=2 lsn=0/5100 recovered=0/5000", "b standby tl=1 lsn=0/4000 of=a");
        _cluster.Look("lineage a tl=2 from=1@0/5000", "lineage b tl=1");
        Assert.Empty(_cluster.Look("b standby tl=1 lsn=0/7000 of=a status=waiting").EvidenceRequests);

        var requests = Enumerable.Range(0, 12).SelectMany(_ => _cluster.Look().EvidenceRequests);

        Assert.Equal([new EvidenceRequest.ReadHistory(B)], requests.Distinct());
    }

    [Fact]
    public void Conflicting_primaries_are_compared_from_the_presumed_fork()
    {
        _cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a");
        string[] known = ["lineage a tl=3", "lineage b tl=4 from=3@0/5000"];
        var split = _cluster.Look(["b primary tl=4 lsn=0/5200 recovered=0/5000 streamed", .. known]);
        var asked = new EvidenceRequest.CompareWal(A, B, Lsn.Parse("0/5000"));
        Assert.Equal([asked], split.EvidenceRequests);
        Assert.Equal([asked], _cluster.Look("compare a b forked=0/5000 a=0/0 b=1/1").EvidenceRequests);
        Assert.Empty(_cluster.Look("a refused").EvidenceRequests);
    }

    [Fact]
    public void Diverged_standby_is_compared_with_its_primary()
    {
        _cluster.Look(
            "a primary tl=4 lsn=0/6000 recovered=0/5000 streamed",
            "b primary tl=4 lsn=0/5800 recovered=0/5000 streamed"
        );
        var joined = _cluster.Look("b standby of=a started=62m", "lineage a tl=4", "lineage b hidden");
        Assert.Equal([new EvidenceRequest.CompareWal(B, A, Lsn.Parse("0/5000"))], joined.EvidenceRequests);
    }
}
