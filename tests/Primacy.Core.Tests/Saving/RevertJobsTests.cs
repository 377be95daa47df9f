using Primacy.Ledger;
using Primacy.Topology;
using Xunit;

namespace Primacy.Saving;

/// <summary>The primary a stops at 0/5400, and returns on the same timeline.</summary>
public sealed class RevertJobsTests
{
    const string Returned = "a primary tl=1 lsn=0/5900 started=1h";

    readonly PolledLedger _cluster = new();
    SavingState _state = SavingState.Initial;
    SideReadings? _sides;
    TimeSpan _clock;

    public RevertJobsTests()
    {
        Run(1, "a primary tl=1 lsn=0/5400", "b standby of=a", "c standby of=a");
        Run(1, "a refused", "b standby lsn=0/5400 received=0/5400", "c standby lsn=0/5400");
    }

    [Fact]
    public void LastSegment_IsKeptUntilItsStandbyReplaysMore()
    {
        Run(2, "b standby lsn=0/5400 received=0/5900");
        Run(2, Returned);
        Assert.Equal(new Lsn(0x5400), Assert.Single(ListRunning<SavingJob.KeepSegment>()).End);

        Run(1, "b standby of=a");
        Assert.Empty(ListRunning<SavingJob.KeepSegment>());
    }

    [Theory]
    [InlineData("0/5400", null, null)]
    [InlineData("0/5100", null, "0/5100")]
    [InlineData("0/5800", "0/53F0", "0/53F0")]
    public void Restart_BeyondTheLastPosition_IsARevertIfTheWalDiffers(string checkpoint, string? record, string? fork)
    {
        Run(2, Returned);
        Assert.Equal(new Lsn(0x5400), Assert.Single(ListRunning<SavingJob.Verify>()).Position);
        var wal = new PrimaryWal(new(0x5900), Lsn.Parse(checkpoint), IsCheckpointOfStart: record is null)
        {
            RecordAcross = record is null ? null : Lsn.Parse(record),
        };

        var former = _cluster.Branches.Branches[0].BeforeRestart!;
        var ledger = _cluster.Ledger.VerifyRestart(_cluster.View, _cluster.View.Primaries[0], former, wal);

        Assert.Equal(fork, ledger.Losses.SingleOrDefault()?.Fork.ToString());
    }

    [Theory]
    [InlineData("0/5900", "b,c")]
    [InlineData("0/7000", null)]
    public void Standbys_AheadOfThePrimary_ShareOneLossIfItStillLacksTheirWal(string end, string? holders)
    {
        Run(12, Returned, "b standby tl=1 lsn=0/6100", "c standby tl=1 lsn=0/6200", "lineage b tl=1", "lineage c tl=1");
        var (view, wal) = (_cluster.View, new PrimaryWal(Lsn.Parse(end), null, IsCheckpointOfStart: false));

        foreach (var job in ListRunning<SavingJob.Verify>().Where(one => one.Witness != one.Primary))
            _cluster.Apply(_cluster.Ledger.VerifyStandby(view, view.Primaries[0], view[job.Witness]!.LastKnown!, wal));

        Assert.Equal(
            holders?.Split(','),
            _cluster
                .Ledger.Losses.SingleOrDefault()
                ?.Copies.Holders.Select(one => one.Name)
                .Order(StringComparer.Ordinal)
                .ToArray()
        );
    }

    [Fact]
    public void RevertedPrimary_IsRecorded_AlthoughAStandbyHasAHigherPosition()
    {
        Run(1, "a primary tl=1 lsn=0/5100 started=1h", "c standby of=a started=1h");
        Run(10, "a primary tl=1 lsn=0/5200 started=1h");

        Assert.Single(ListRunning<SavingJob.Record>());
    }

    [Fact]
    public void Standby_RestartedTwice_IsInspectedForBothRestartsWhenItStreams()
    {
        var before = _cluster.View.At;
        Run(2, Returned, "b standby lsn=0/5400 started=1h", "c standby of=a");
        Assert.Empty(ListRunning<SavingJob.Inspect>());

        Run(2, "b standby of=a started=2h");

        Assert.True(Assert.Single(ListRunning<SavingJob.Inspect>()).Standby.SeenAt <= before);
    }

    [Fact]
    public void Standby_RestartedAfterItsInspection_IsInspectedAgain()
    {
        Run(2, Returned, "b standby of=a started=1h", "c standby of=a");
        _state = SavingStateMachine.End(
            _state,
            Assert.Single(ListRunning<SavingJob.Inspect>()),
            JobResult.Done,
            _clock
        );
        Assert.False(RestartJobs.IsDue(_state, _cluster.View, _cluster.Branches));

        Run(2, "b standby of=a started=2h");

        Assert.Contains(_state.Attempts, one => one is { Key: SavingJob.Inspect, Value.IsRunning: true });
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Export_SkipsThePauseForLoad_OnlyIfItHasRoomAgain(bool lackedRoom, bool hasRoom)
    {
        var pause = TimeSpan.FromMinutes(2);
        _sides = new(TimeSpan.FromSeconds(6), pause, pause, LackedRoom: lackedRoom);

        Run(1, Returned);
        foreach (var check in ListRunning<SavingJob.CheckRoom>())
            _state = SavingStateMachine.End(_state, check, new(hasRoom ? JobOutcome.Done : JobOutcome.Failed), _clock);
        Run(1, Returned);

        Assert.Equal(lackedRoom && hasRoom, ListRunning<SavingJob.Export>() is [_]);
    }

    List<T> ListRunning<T>() =>
        [.. _state.Attempts.Where(one => !one.Value.IsStopping).Select(one => one.Key).OfType<T>()];

    void Run(int polls, params string[] lines)
    {
        for (; polls > 0; polls--, _clock += TimeSpan.FromSeconds(0.5))
        {
            _cluster.Poll(lines);
            var facts = new SavingFacts(
                _cluster.View,
                _cluster.Branches,
                _cluster.Ledger,
                new(true, true, true, false),
                _clock
            );
            _state = SavingStateMachine.Step(_state, facts with { Sides = _sides }).State;
        }
    }
}
