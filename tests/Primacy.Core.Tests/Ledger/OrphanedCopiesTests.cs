using Primacy.Losses;
using Primacy.Saving;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A service without a ledger first sees the primary b, which has left timeline 1 of a at 0/5000.</summary>
public sealed class OrphanedCopiesTests
{
    PolledLedger _cluster = new();
    string _history = "lineage b tl=2 from=1@0/5000";

    public OrphanedCopiesTests() => _cluster.Poll("b primary tl=2 lsn=0/9000", "a standby of=b", "c standby of=b");

    SavedCopy Wal =>
        new(CopyKind.Wal, new("a"), "wal", default)
        {
            System = _cluster.View.System,
            Timeline = new(1),
            Lineage = Lineage.Parse("1"),
            To = new(0x5200),
            LastCommit = new(0x5100),
            At = _cluster.Now.AddYears(-1),
        };

    SavedCopy Export =>
        Wal with
        {
            Kind = CopyKind.Export,
            Path = "rows",
            From = new(0x5000),
            Lineage = null,
            Commits = 20,
        };

    [Fact]
    public void Copies_OfAnyAge_GetOneEntry()
    {
        foreach (
            var copies in (SavedCopy[][])
                [
                    [Wal],
                    [Export],
                    [Wal, Export],
                    [Export with { Timeline = null }],
                    [Export, Export with { Path = "again" }],
                ]
        )
            Assert.Equal("a 0/5000", Adopt(copies));
    }

    [Fact]
    public void Copies_ThatAreMergedOrForeign_OrHaveNoLostCommit_GetNone()
    {
        Assert.Equal("", Adopt(Wal, Export with { IsMerged = true }));
        Assert.Equal("", Adopt(Wal with { System = new(42) }, Export with { System = new(42) }));
        Assert.Equal("", Adopt(Export with { System = null }));
        Assert.Equal("", Adopt(Wal with { LastCommit = new(0x5000) }, Export with { Commits = 0 }));
    }

    [Theory]
    [InlineData(2, 0x5000, 1, "c 0/5000")]
    [InlineData(1, 0x4000, 2, "c 0/4000")]
    [InlineData(2, 0x4000, 7, "c 0/4000")]
    [InlineData(2, 0x6000, 3, "c 0/6000")]
    public void ExportOfASplit_GetsAnEntryOnlyForItsLostSide(uint kept, ulong fork, uint lost, string entry)
    {
        var side = Export with { From = new(fork), To = new(0x7000), IsShared = true };

        Assert.Equal(
            entry,
            Adopt(
                side with
                {
                    Instance = new("b"),
                    Timeline = new(kept),
                    Commits = 99,
                },
                side with
                {
                    Instance = new("c"),
                    Timeline = new(lost),
                }
            )
        );
    }

    [Fact]
    public void ExportOfASplit_AfterTwoFailovers_GetsNoEntryForItsKeptSide()
    {
        _cluster = new();
        _cluster.Poll("b primary tl=3 lsn=0/9000", "a standby of=b", "c standby of=b");
        _history = "lineage b tl=3 from=1@0/5000,2@0/6000";
        var lost = Export with { IsShared = true };
        var kept = lost with { Instance = new("b"), Timeline = new(3), Commits = 99 };

        Assert.Equal("a 0/5000", Adopt(kept, lost));
        Assert.Equal("", Adopt(kept, lost with { Commits = 0 }));
    }

    [Fact]
    public void Wal_ThatARevertHasLeft_GetsAnEntryWithItsComparedFork() =>
        Assert.Equal(
            "b 0/6000",
            Adopt(
                Wal with
                {
                    Instance = new("b"),
                    Timeline = new(2),
                    Lineage = Lineage.Parse("1@0/5000 2"),
                    To = new(0x7000),
                    LastCommit = new(0x7000),
                    CurrentAt = Wal.At.AddMinutes(-1),
                    Comparison = new(new(0x6000)),
                }
            )
        );

    [Fact]
    public void Copies_AreListedAgain_OnceTheHistoryIsKnown()
    {
        var (state, clock) = (SavingState.Initial, TimeSpan.Zero);
        Assert.Equal((true, false), (Lists(), Lists()));

        _cluster.Poll(_history);

        Assert.Equal((true, false), (Lists(), Lists()));

        bool Lists()
        {
            var facts = new SavingFacts(
                _cluster.View,
                _cluster.Branches,
                _cluster.Ledger,
                new(true, true, false, false),
                clock += TimeSpan.FromMinutes(1)
            );
            var step = SavingStateMachine.Step(state, facts);
            state = step.Started.Aggregate(
                step.State,
                (next, job) => SavingStateMachine.End(next, job, JobResult.Done, clock)
            );
            return step.Started.Contains(new SavingJob.List());
        }
    }

    /// <summary>Returns the member and the fork of each open entry that has a copy.</summary>
    string Adopt(params SavedCopy[] copies)
    {
        _cluster.Poll(_history);
        var ledger = _cluster.Ledger;
        for (var listing = 0; listing < 2; listing++)
            ledger = ledger
                .WithCopies(copies, _cluster.View, _cluster.Branches)
                .Observe(_cluster.View, _cluster.Branches);
        Assert.All(ledger.Losses, loss => Assert.True(loss.Outcome is null && loss.HasSavedCopy()));
        return string.Join(", ", ledger.Losses.Select(loss => $"{loss.Instance} {loss.Fork}"));
    }
}
