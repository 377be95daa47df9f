using Primacy.Repair;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

/// <summary>Boundary cases of the detectors.</summary>
public sealed class DetectorsTests
{
    [Theory]
    [InlineData("0/2FFFFFF", nameof(SubKind.Empty))]
    [InlineData("0/3000000", null)]
    public void Foreign_primary_within_its_first_three_segments_is_empty(string lsn, string? kind)
    {
        var step = ShortScenario.At("a,b", "a primary tl=3; b standby of=a", $"b primary tl=1 lsn={lsn} system=9");
        Assert.Equal(
            (VerdictCode.ForeignPrimary, (kind is null ? (SubKind?)null : Enum.Parse<SubKind>(kind))),
            (step.Assessment.Headline.Code, step.Assessment.Headline.SubKind)
        );
    }

    [Fact]
    public void One_empty_foreign_primary_determines_the_sub_kind()
    {
        var step = ShortScenario.At(
            "a,b,c",
            "a primary tl=3; b standby of=a; c standby of=a",
            "b primary tl=1 lsn=0/100 system=9; c primary tl=1 lsn=0/4000000 system=9"
        );
        Assert.Equal(SubKind.Empty, step.Assessment.Headline.SubKind);
        Assert.StartsWith(
            "b and c respond as primaries of",
            step.Assessment.Headline.Summary,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Two_read_only_primaries_are_reported_as_no_primary()
    {
        var cluster = new PollingSequence("a,b");
        var found = cluster
            .Look("a primary tl=3 lsn=0/5000 read-only", "b primary tl=4 lsn=0/5000 read-only")
            .Assessment;
        Assert.Equal(
            "a and b are primaries but refuse writes: default_transaction_read_only is on.",
            Assert.IsType<Detection.Present>(found.Of(VerdictCode.NoPrimary)).Verdict.Summary
        );
    }

    [Fact]
    public void Read_only_primary_under_pg_auto_failover_is_left_to_it()
    {
        var primary = ProtectedSplits.Change(
            SplitCluster.Primary("a", 2, 0x5000),
            state => state with { IsReadOnly = true, Managers = HaManagers.PgAutoFailover }
        );
        var found = Analyzer.Analyze(new SplitCluster { Members = [primary], Comparisons = [] }.View, new());
        Assert.Contains("Do not turn it off", found.Headline.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Largest_group_with_one_system_identifier_is_the_split()
    {
        var step = ShortScenario.At("a,b,c,d", "a primary tl=3 system=9; b primary tl=3; c primary tl=3; d timed-out");
        Assert.Equal(["b", "c"], step.Assessment.Headline.Primaries.Select(id => id.Name));
        Assert.Equal(VerdictCode.MultiplePrimaries, step.Assessment.Headline.Code);
    }

    [Fact]
    public void Primary_with_one_streaming_standby_is_unreachable_only_for_Primacy()
    {
        var step = ShortScenario.At(
            "a,b,c",
            "a primary tl=3; b standby of=a; c standby of=a",
            "a timed-out; c standby tl=3 of=a status=waiting"
        );
        Assert.Equal(VerdictCode.PrimaryUnreachable, step.Assessment.Headline.Code);
        Assert.Equal(Detection.None, step.Assessment.Of(VerdictCode.Blind));
        Assert.IsType<Detection.Undetermined>(step.Assessment.Of(VerdictCode.NoPrimary));
    }

    [Fact]
    public void Unreachable_former_primary_may_still_accept_writes()
    {
        var cluster = new PollingSequence("a,b,c");
        cluster.Look("a primary tl=3 lsn=0/5000", "c primary tl=3 lsn=0/5100", "b standby of=a");
        cluster.Look("a shutting-down", "c timed-out", "b primary tl=4 lsn=0/6000 recovered=0/5000 streamed");
        cluster.Now += TimeSpan.FromMinutes(1);

        var headline = cluster.Look().Assessment.Headline;

        Assert.Equal(VerdictCode.IsolatedPrimarySuspected, headline.Code);
        Assert.Equal(["a", "c"], headline.Subjects.Select(id => id.Name));
        Assert.EndsWith(
            "a and c, primaries when last reachable, cannot be probed: "
                + "they may still accept writes from their side of the network.",
            headline.Summary,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("authentication", "rejected the login")]
    [InlineData("tls", "failed the TLS handshake")]
    [InlineData("too-many-clients", "has no free connection slots")]
    [InlineData("timed-out", "does not respond")]
    [InlineData("unreachable", "does not respond")]
    public void Former_primary_that_cannot_be_probed_is_described_by_the_cause(string failure, string symptom)
    {
        var step = ShortScenario.At(
            "a,b",
            "a primary tl=3 lsn=0/5000; b standby of=a",
            $"a {failure}; b primary tl=4 lsn=0/6000 recovered=0/5000 streamed"
        );

        Assert.Equal(
            $"b is the primary now, while a, a primary when last reachable, {symptom}: "
                + "it may still accept writes from its side of the network.",
            step.Assessment.Headline.Summary
        );
    }

    /// <summary>The older primary has no data of its own, so only the standby's upstream is wrong.</summary>
    [Fact]
    public void Standby_of_the_losing_primary_is_reported_before_it_has_diverged()
    {
        var step = ShortScenario.At(
            "a,b,c,d,e",
            "a primary tl=3 lsn=0/5000; b standby of=a; c standby of=a",
            "b primary tl=4 lsn=0/5000 recovered=0/5000 streamed"
        );
        Assert.Equal(
            new PrimaryRecommendation.Keep(
                new("b"),
                "the other side has written nothing past the fork, so nothing would be lost"
            )
            {
                Basis = RecommendationBasis.IdleIncumbent,
            },
            step.Assessment.Headline.Recommendation
        );
        Assert.Empty(step.State.LastKnown.DivergedMembers);
        var found = Assert.IsType<Detection.Present>(step.Assessment.Of(VerdictCode.StandbyOnLosingBranch)).Verdict;
        Assert.Equal(new EvidenceItem(new("c"), "c follows a, but b is the primary to keep."), found.Evidence[0]);
    }

    [Fact]
    public void Standby_of_either_losing_primary_is_reported()
    {
        var cluster = new PollingSequence("a,b,c,d");
        cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a", "d standby of=a");
        var step = cluster.Look(
            "b primary tl=4 lsn=0/5000 recovered=0/5000 streamed",
            "c primary tl=5 lsn=0/5000 recovered=0/5000 streamed",
            "lineage b tl=4 from=2@0/3000,3@0/5000",
            "lineage c tl=5 from=2@0/3000,3@0/5000,4@0/5000",
            "claim Patroni quorum c=primary"
        );
        Assert.Equal(
            new InstanceId("c"),
            (step.Assessment.Headline.Recommendation as PrimaryRecommendation.Keep)?.Instance
        );
        Assert.Empty(step.State.LastKnown.DivergedMembers);
        var found = Assert.IsType<Detection.Present>(step.Assessment.Of(VerdictCode.StandbyOnLosingBranch)).Verdict;
        Assert.Equal([new InstanceId("d")], found.Subjects);
    }

    [Fact]
    public void Proven_branch_of_a_standby_is_reported_first()
    {
        var cluster = new PollingSequence("a,b,c,d");
        const string A = "a primary tl=4 lsn=0/6000 recovered=0/5000 streamed";
        cluster.Look(A, "c primary tl=4 lsn=0/5800 recovered=0/5000 streamed", "d standby of=c");
        cluster.Look("a refused", "d standby of=c started=61m");
        cluster.Look("b primary tl=4 lsn=0/6100 recovered=0/5000 streamed");
        var step = cluster.Look(A, "b refused", "c refused", "d standby of=a started=61m");
        var found = Assert.IsType<Detection.Present>(step.Assessment.Of(VerdictCode.StandbyOnLosingBranch)).Verdict;
        Assert.StartsWith("d is on the losing branch", found.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Standby_with_different_WAL_than_its_primary_is_on_the_losing_branch()
    {
        var cluster = new PollingSequence("a,b");
        cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a");
        var headline = cluster.Look("compare a b apart=0/4000").Assessment.Headline;
        Assert.Equal(
            "b follows a, but their WAL diverged at or before 0/4000, so their data differs.",
            headline.Evidence[0].Text
        );
    }

    [Fact]
    public void One_proven_standby_makes_the_summary_certain()
    {
        var cluster = new PollingSequence("a,b,c,d");
        cluster.Look(
            "a primary tl=4 lsn=0/6000 recovered=0/5000 streamed",
            "b primary tl=4 lsn=0/5800 recovered=0/5000 streamed",
            "c standby of=b"
        );
        var headline = cluster
            .Look("b standby tl=4 of=a lsn=0/6000 started=61m", "c standby tl=4 of=a lsn=0/6000")
            .Assessment.Headline;
        Assert.StartsWith("b and c are on the losing branch", headline.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(4_999, true)]
    [InlineData(5_000, false)]
    public void Former_primary_that_became_a_standby_within_the_tolerance_is_a_switchover(
        int milliseconds,
        bool isSwitchover
    )
    {
        var cluster = new PollingSequence("a,b");
        cluster.Look($"a primary tl=3 lsn=0/5000 age={milliseconds - 500}ms", "b standby of=a");
        cluster.Look($"a standby tl=3 lsn=0/5000 age={milliseconds}ms", "b primary tl=4 lsn=0/5100");
        var found = cluster.Look().Assessment.Of(VerdictCode.SwitchoverInProgress);
        Assert.Equal(isSwitchover, found is Detection.Present);
    }

    [Fact]
    public void Sub_kinds_are_found_by_slug()
    {
        Assert.All(SubKinds.All, kind => Assert.Equal(kind, SubKinds.FromSlug(kind.Slug)));
        Assert.Null(SubKinds.FromSlug("no-such-kind"));
    }
}
