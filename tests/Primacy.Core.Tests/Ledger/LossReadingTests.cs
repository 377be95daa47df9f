using CsCheck;
using Primacy.Losses;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A loss follows from its readings, whatever their order and whichever replica has had them first.</summary>
public sealed class LossReadingTests
{
    static readonly Loss Unread = new(new("a"), new("b"), new(3), new(0x5000))
    {
        Branch = new() { Reached = new(0x5300) },
    };

    [Fact]
    public void Readings_InAnyOrderAndAtAnyReplica_GiveTheSameLoss() =>
        Gen.Select(Readings(), Gen.Int)
            .ForAll(
                (readings, seed) =>
                {
                    var random = new Random(seed);
                    LossReading[] repeated = [.. readings, .. readings.Where(_ => random.Next(2) == 0)];
                    random.Shuffle(repeated);
                    var cut = random.Next(repeated.Length + 1);
                    var (one, other) = (AddEach(repeated[..cut]), AddEach(repeated[cut..]));

                    Assert.All(
                        [AddEach(readings), AddEach(repeated), one.Join(other), other.Join(one).Join(other)],
                        loss => Assert.Equal(Unread.WithReadings(readings), loss)
                    );
                },
                iter: 2000
            );

    [Fact]
    public void SavedCommits_WhateverElseIsRead_AreNeverRuledOut() =>
        Gen.Select(Readings(), Gen.Long[1, 4])
            .ForAll(
                (readings, commits) =>
                {
                    var loss = Unread.Counted(commits, isExact: false).WithReadings(readings);

                    Assert.True(loss.Count.Commits >= commits);
                    Assert.Null(loss.FindOutcome());
                },
                iter: 2000
            );

    [Fact]
    public void Source_ThatReadsAgainAndAgain_KeepsOneReading()
    {
        var loss = Unread;

        for (var commits = 1u; commits <= 100; commits++)
            loss = loss.Compared(commits, new(0x5000 + commits), isExact: false, to: new(0x5001 + commits));

        Assert.Equal(100, Assert.Single(loss.Readings).Commits);
    }

    [Fact]
    public void LowerCount_OfMoreWal_DoesNotShowThatAHigherOneHasAllCommits()
    {
        var loss = Unread.Counted(5, isExact: true, to: new(0x5300)).Counted(7, isExact: false, to: new(0x5100));

        Assert.Equal((7, new Lsn(0x5100), false), (loss.Count.Commits, loss.Count.To, loss.IsExact));
    }

    [Fact]
    public void EndAtTheFork_BesideCommitsAfterIt_IsNoEnd() =>
        Assert.False(
            Unread.Counted(0, isExact: true, to: Unread.Fork).Counted(7, isExact: false, to: new(0x5100)).IsExact
        );

    [Fact]
    public void Rescue_WithMoreCommitsThanAnExport_IncludesItsWal()
    {
        var exported = Unread.WithCommitAt(new(0x5100)).Counted(5, isExact: true, to: new(0x5100));

        var loss = exported.Counted(7, isExact: false);

        Assert.Equal((7, false, false), (loss.Count.Commits, loss.HasUncountedCommit, loss.IsExact));
    }

    [Theory]
    [InlineData(0x5100, 0x5300)]
    [InlineData(0x5101, 0x5100)]
    public void WalWithoutALaterCommit_ExtendsACount_OnlyWithoutAGap(ulong from, ulong counted)
    {
        var wal = LossReading.OfCommit(new(0x5100)) with { From = new(from), To = new(0x5300) };

        Assert.Equal(new Lsn(counted), Unread.Counted(7, isExact: false, to: new(0x5100)).WithReadings(wal).Count.To);
    }

    static Loss AddEach(IEnumerable<LossReading> readings) =>
        readings.Aggregate(Unread, (loss, reading) => loss.WithReadings(reading));

    /// <summary>The readings differ in only a few values, so that they often supersede each other.</summary>
    static Gen<LossReading[]> Readings() =>
        Gen.Int.Select(seed =>
        {
            var random = new Random(seed);
            var first = Enumerable.Range(0, 30).Aggregate(TestReadings.Export(1), (one, _) => Change(one, random));
            return Enumerable
                .Range(0, random.Next(1, 9))
                .Select(_ => Enumerable.Range(0, random.Next(6)).Aggregate(first, (one, _) => Change(one, random)))
                .ToArray();
        });

    static LossReading Change(LossReading reading, Random random)
    {
        var number = random.Next(5);
        Lsn? position = number == 0 ? null : new(0x4F00 + 0x100 * (ulong)number);
        var time = DateTimeOffset.UnixEpoch.AddSeconds(number);
        return random.Next(13) switch
        {
            0 => reading with { Source = (ReadingSource)number },
            1 => reading with { Commits = number == 4 ? null : number },
            2 => reading with { Bound = (CountBound)(number % 3) },
            3 => reading with { From = position },
            4 => reading with { To = position },
            5 => reading with { LastCommit = position },
            6 => reading with { ReachesEnd = !reading.ReachesEnd },
            7 => reading with { Content = (ReadingContent)(number % 3) },
            8 => reading with { Bookkeeping = number % 2 },
            9 => reading with { Period = number == 0 ? null : new(time, time.AddSeconds(random.Next(3))) },
            10 => reading with { Tables = number == 0 ? [] : [new("shop", $"t{number % 2}", number / 2, 0, 0)] },
            11 => reading with { Prepared = number < 2 ? [] : [$"p{number % 2}"] },
            _ => reading with { Databases = number < 2 ? [] : [$"d{number % 2}"] },
        };
    }
}
