using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;
using static Primacy.Incidents.IncidentGroupTests;

namespace Primacy.Failovers;

/// <summary>The old primary last answers at second 100, and the new one is promoted at second 130.</summary>
public sealed class WriteOutageTests
{
    [Theory]
    [InlineData(99, 490, 391, "Exact")]
    [InlineData(70, 131, 61, "Exact")]
    // No client has committed yet.
    [InlineData(99, null, 201, "AtLeast")]
    // The clients were idle, so a late commit is not the end of an outage.
    [InlineData(null, 490, 30, "AtLeast")]
    [InlineData(10, 490, 30, "AtLeast")]
    [InlineData(null, 133, 33, "UpTo")]
    public void Failover_IsMeasuredByTheCommitsOfClients(int? last, int? first, int seconds, string bound) =>
        Assert.Equal((seconds, bound), Measure(Observed(last, first), Of(VerdictCode.NoPrimary, 101, 129)));

    [Fact]
    public void Failover_WithLostCommits_BeginsWithTheLastOfThem()
    {
        var incident = LossOf(131, "db1", timeline: 1);
        var loss = incident.Loss! with { Branch = incident.Loss.Branch with { SeenAt = At(100) } };
        var exported = loss with
        {
            Readings = [TestReadings.Export(9, reachesEnd: true) with { Period = new(At(6), At(120)) }],
        };

        Assert.Equal((40, "UpTo"), Measure(Observed(5, 140), incident with { Loss = loss }));
        Assert.Equal((20, "Exact"), Measure(Observed(5, 140), incident with { Loss = exported }));
    }

    /// <summary>Clients beside a cut-off primary commit until second 120, while those at the address wait.</summary>
    [Theory]
    [InlineData(true, 30, "AtLeast")]
    [InlineData(false, 11, "Exact")]
    public void Partition_CountsFromTheFailureOfTheAddress(bool hasAddressFailed, int seconds, string bound)
    {
        var alert = Of(VerdictCode.NoPrimary, 101, 129);
        if (hasAddressFailed)
            alert = alert with { Verdict = alert.Verdict with { Causes = [new(CauseCode.AddressFails)] } };

        Assert.Equal((seconds, bound), Measure(Observed(120, 131), alert));
    }

    [Fact]
    public void AddressThatFailsShortlyBeforeTheLastCommit_CountsFromItsFailure()
    {
        var alert = Of(VerdictCode.WritesBlocked, 120, 131);
        alert = alert with { Verdict = alert.Verdict with { Causes = [new(CauseCode.AddressFails)] } };
        var failover = Of(VerdictCode.Failover, 129, 130);
        failover = failover with { Verdict = failover.Verdict with { Primaries = [new("db2")] } };

        var outage = WriteOutage.Of(new([alert, failover], []), Observed(129, 131), At(1000))!;

        Assert.Equal((11, OutageBound.AtLeast), ((int)outage.Length.TotalSeconds, outage.Bound));
    }

    [Fact]
    public void AddressThatFailsNowAndThen_AddsNoTimeInWhichItWorked()
    {
        var alert = Of(VerdictCode.WritesBlocked, 140, 200) with { PausedFor = TimeSpan.FromSeconds(45) };

        Assert.Equal((47, "AtLeast"), Measure(Observed(99, 131), alert));
    }

    [Fact]
    public void CommitsThatWaitOnTheNewPrimary_AddALowerBound() =>
        Assert.Equal((92, "AtLeast"), Measure(Observed(99, 131), Of(VerdictCode.WritesBlocked, 140, 200)));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AddressThatFailedBriefly_AddsOnlyThatTime(bool hasEnded)
    {
        var withdrawn = Of(VerdictCode.WritesBlocked, 140, 200) with
        {
            FiredAt = null,
            ObservedFor = TimeSpan.FromSeconds(2),
        };
        var alert = hasEnded ? withdrawn : withdrawn with { Phase = IncidentPhase.Pending, ResolvedAt = null };

        Assert.Equal((34, "AtLeast"), Measure(Observed(99, 131), alert));
    }

    [Fact]
    public void WarningAboutAnUnusedPrimary_DoesNotProlongTheOutage()
    {
        var alert = Of(VerdictCode.WritesBlocked, 140, 505);
        alert = alert with { Verdict = alert.Verdict with { Causes = [new(CauseCode.NoCommitSeen)] } };

        Assert.Equal((391, "Exact"), Measure(Observed(99, 490), alert));
    }

    [Theory]
    [InlineData(0L, null, 12)]
    [InlineData(3L, 125, 6)]
    // The old primary was still in use, or may have been.
    [InlineData(3L, 140, null)]
    [InlineData(null, null, null)]
    public void FailoverWithASplit_IsMeasuredIfTheOldPrimaryHadLostItsClients(long? commits, int? last, int? seconds)
    {
        SplitSide old = new()
        {
            Instance = new("db1"),
            Lsn = new(1),
            ClientCommits = commits,
            LastCommitAt = last is { } second ? At(second) : null,
        };
        var (split, failover) = (Of(VerdictCode.MultiplePrimaries, 130, 200), Of(VerdictCode.Failover, 130, 200));
        SplitDetails details = new()
        {
            IsProven = true,
            Reason = "",
            Since = At(130),
            Sides = [old, new() { Instance = new("db2"), Lsn = new(1) }],
        };
        split = split with { Verdict = split.Verdict with { Split = details } };
        failover = failover with { Verdict = failover.Verdict with { Primaries = [new("db2")] } };

        var outage = WriteOutage.Of(new([split, failover], []), Observed(119, 131), At(1000));

        Assert.Equal(seconds, (int?)outage?.Length.TotalSeconds);
    }

    [Fact]
    public void TimeInWhichPrimacyWasDown_CountsOnlyByCommits()
    {
        EquatableArray<Period> unwatched = [new(At(105), At(130))];

        Assert.Equal((5, "AtLeast"), Measure(Observed(null, 131) with { Unwatched = unwatched }));
        Assert.Equal((12, "Exact"), Measure(Observed(103, 115) with { Unwatched = unwatched }));
    }

    [Theory]
    [InlineData(103, 12, "Exact")]
    [InlineData(null, 15, "UpTo")]
    public void OutageWhoseEndPrimacySeesLate_EndsWithTheFirstCommit(int? last, int seconds, string bound) =>
        Assert.Equal((seconds, bound), Measure(Observed(last, 115), Of(VerdictCode.NoPrimary, 104, 130)));

    static EventObservations Observed(int? last, int? first) =>
        new(
            [
                new(new("db2"), At(130), new(At(130), At(130)))
                {
                    LastSteadyCommit = last is { } before ? At(before) : null,
                    FirstCommit = first is { } after ? At(after) : null,
                    UnusedUntil = At(300),
                },
            ],
            []
        );

    static (int Seconds, string Bound) Measure(EventObservations observed, params Incident[] others)
    {
        var failover = Of(VerdictCode.Failover, 100, 130);
        failover = failover with { Verdict = failover.Verdict with { Primaries = [new("db2")] } };
        var outage = WriteOutage.Of(new([failover, .. others], []), observed, At(1000))!;
        return ((int)outage.Length.TotalSeconds, $"{outage.Bound}");
    }
}
