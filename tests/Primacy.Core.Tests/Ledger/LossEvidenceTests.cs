using Primacy.Export.RowComparison;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A loss never shrinks, and is only exact or closed with a proof.</summary>
public sealed class LossEvidenceTests
{
    static readonly Loss Unknown = new(new("a"), new("b"), new(3), null);
    static readonly Loss Observed = Unknown with
    {
        Fork = new(0x5000),
        Branch = Unknown.Branch with { Reached = new(0x5200) },
    };
    static readonly LostTable Orders = new("shop", "public.orders", 7, 0, 0);

    [Fact]
    public void Tables_OfAnEarlierCount_GiveWayToAsManyWithMoreRows()
    {
        var all = Orders with { Inserted = 9 };
        var raised = Observed.Counted(7, isExact: false, [Orders]).Counted(9, isExact: false);

        var exported = raised.Counted(9, isExact: true, [all]);

        Assert.Equal(all, Assert.Single(exported.Count.Tables));
        Assert.Equal(exported, exported.Join(raised));
    }

    [Fact]
    public void TwoAccounts_InEitherOrder_KeepWhatEachKnows()
    {
        var one = Unknown with
        {
            Fork = new(0x5000),
            Branch = Unknown.Branch with { Reached = new(0x5200), Split = "split" },
            Copies = Unknown.Copies with { Holders = [new("a")] },
        };
        var other = Unknown with
        {
            Branch = Unknown.Branch with { Reached = new(0x5100) },
            Copies = Unknown.Copies with { Holders = [new("c")], Failure = "No space." },
            Readings = [TestReadings.Export(7)],
        };
        var expected = one with
        {
            Readings = [TestReadings.Export(7)],
            Copies = one.Copies with { Failure = "No space." },
        };

        Assert.Equal(
            expected with
            {
                Copies = expected.Copies with { Holders = [new("a"), new("c")] },
            },
            one.Join(other)
        );
        Assert.Equal(
            expected with
            {
                Copies = expected.Copies with { Holders = [new("c"), new("a")] },
            },
            other.Join(one)
        );
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(7, false)]
    public void AccountThatFindsNothing_ClosesNoCountedLoss(int commits, bool isClosed)
    {
        var combined = (Unknown with { Readings = [TestReadings.Export(commits)] }).Join(
            Unknown.Counted(0, isExact: true)
        );

        Assert.Equal(isClosed, combined.FindOutcome() is not null);
    }

    [Theory]
    [InlineData(false, 0, true, 7, false)]
    [InlineData(false, 7, false, 7, false)]
    [InlineData(false, 7, true, 7, true)]
    [InlineData(true, 7, false, 7, true)]
    [InlineData(true, 9, false, 9, false)]
    public void CountAfterSeven_IsExactOnlyIfTheLargestWas(
        bool wasExact,
        long count,
        bool isExact,
        long total,
        bool endsExact
    )
    {
        var loss = Unknown.Counted(7, wasExact, [Orders]).Counted(count, isExact);

        Assert.Equal((total, endsExact), (loss.Count.Commits, loss.Count.ReachesEnd));
        Assert.Equal([Orders], loss.Count.Tables);
    }

    [Theory]
    [InlineData(0x5100, true, 0, true)]
    [InlineData(0x50FF, true, 0, false)]
    [InlineData(0x5100, false, 0, false)]
    [InlineData(0x5100, true, 6, false)]
    public void CountOfASplit_GivesWayOnlyToACompleteExportOfItsWal(
        ulong end,
        bool isComplete,
        long rescued,
        bool isClosed
    )
    {
        var split = Observed.Compared(11, lastCommit: new(0x5100), isExact: true, to: new(0x5200));
        var export = Observed.Counted(5, isExact: false, [Orders], isComplete ? ["shop"] : [], new(end));
        var rescue = Observed.Counted(rescued, isExact: false);
        LossMerge merge = new("shop", DateTimeOffset.UnixEpoch, Carried: 5, Held: 0, Exported: 5);

        Assert.All(
            [
                split.Join(rescue).Join(export),
                export.Join(split).Join(rescue),
                split.Join(export).Join(rescue).Join(split),
            ],
            loss => Assert.Equal(isClosed, loss.WithMerges([merge]).FindOutcome() is not null)
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Split_WithoutClientCommits_IsALossOnlyIfItsExportHasAnOptionOfAClient(bool hasOption)
    {
        var split = Observed.Compared(0, lastCommit: null, isExact: true, to: new(0x5200));

        var loss = split.WithReadingsOf([Export("a", 1) with { Commits = 1, Tables = [], MayHaveOptions = hasOption }]);

        Assert.Equal(hasOption, loss.FindOutcome() is null);
    }

    [Fact]
    public void Split_WithACommitAfterItsExport_StaysOpenAlthoughTheirCountsAreEqual()
    {
        var split = Observed with { Branch = Observed.Branch with { Split = "split" } };
        var counted = split.Compared(11, lastCommit: new(0x5180), isExact: true, to: new(0x5200));
        var exported = split.Counted(11, isExact: false, [Orders], ["shop"], new(0x5100));
        LossMerge early = new("shop", DateTimeOffset.UnixEpoch, Carried: 10, Held: 0, Exported: 11, "0/5100")
        {
            Listed = 1,
        };
        var late = early with { Carried = 11, Exported = 12, End = "0/5200" };

        foreach (var loss in (Loss[])[counted.Join(exported), exported.Join(counted).Join(counted)])
        {
            Assert.False(loss.WithMerges([early]).IsMerged);
            Assert.NotNull(loss.WithMerges([early]).WithMerges([late]).FindOutcome());
        }
    }

    [Fact]
    public void Loss_WithListedTransactions_CountsThemOnceForAllDatabases()
    {
        var loss = Observed.Counted(7, isExact: true, to: new(0x5200));
        LossMerge shop = new("shop", DateTimeOffset.UnixEpoch, Carried: 2, Held: 0, Exported: 7) { Listed = 2 };

        var partly = loss.WithMerges([shop, shop with { Database = "billing" }]);

        Assert.Null(partly.FindOutcome());
        Assert.NotNull(partly.WithMerges([shop with { Database = "tickets", Carried = 1 }]).FindOutcome());
    }

    [Fact]
    public void ExactCount_IsALowerBoundAgain_AfterTheServerHasReturnedAsAPrimary() =>
        Assert.False(
            Observed
                .Counted(7, isExact: true)
                .Join(Observed with { Branch = Observed.Branch with { Reached = new(0x5300) } })
                .IsExact
        );

    [Theory]
    [InlineData(true, true, "")]
    [InlineData(false, true, " More may be on a: rescue its rows before a rewind.")]
    [InlineData(false, false, " Commits that the export lacks cannot be ruled out.")]
    public void Merge_EndsWithItsLastDatabase_AndClosesOnlyAnExactLoss(bool isExact, bool hasCopy, string rest)
    {
        var loss = Unknown.Counted(7, isExact) with
        {
            Copies = Unknown.Copies with { Holders = hasCopy ? [new("a")] : [] },
        };
        LossMerge shop = new("shop", DateTimeOffset.UnixEpoch, Carried: 4, Held: 0, Exported: 7);

        var merged = loss.WithMerges([shop, shop with { Database = "billing", Carried = 3 }]);

        Assert.Equal((false, true), (loss.WithMerges([shop]).IsMerged, merged.IsMerged));
        Assert.Equal(isExact, merged.FindOutcome() is not null);
        Assert.Equal($"The merge has brought back 7 transactions of a.{rest}", merged.ToMergeOutcome().Text);
    }

    [Theory]
    [InlineData("shop", 7, true)]
    [InlineData("shop billing", 7, false)]
    [InlineData("", 7, false)]
    [InlineData("shop", 9, false)]
    public void Merge_OfFewerCommitsThanCounted_ClosesALossOnlyIfNoOtherDatabaseCanHaveTheRest(
        string databases,
        long laterCount,
        bool isClosed
    )
    {
        var loss = Unknown
            .Counted(7, isExact: false, [Orders], [.. databases.Split(' ', StringSplitOptions.RemoveEmptyEntries)])
            .Counted(laterCount, isExact: true);

        var merged = loss.WithMerges([new("shop", DateTimeOffset.UnixEpoch, Carried: 4, Held: 0, laterCount)]);

        Assert.Equal(isClosed, merged.FindOutcome() is not null);
        Assert.Equal(
            databases.Contains("billing", StringComparison.Ordinal),
            LossDescription
                .VerdictOf(merged)
                .Evidence.Any(one => one.Text.Contains("billing", StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData(true, false, "")]
    [InlineData(false, true, "Save the rows on the host of a")]
    [InlineData(false, false, "Compare the last moments with the records of the application")]
    public void Merge_OfALowerBound_StillHasANextStep(bool isExact, bool hasCopy, string next)
    {
        var loss = Unknown.Counted(7, isExact) with
        {
            Copies = Unknown.Copies with { Holders = hasCopy ? [new("a")] : [] },
        };

        var merged = loss.WithMerges([new("shop", DateTimeOffset.UnixEpoch, Carried: 7, Held: 0, Exported: 7)]);

        Assert.Equal(
            next,
            (
                LossDescription.StatusOf("orders", "key", merged with { Outcome = merged.FindOutcome() }).Next ?? ""
            ).Split(',')[0]
        );
    }

    [Theory]
    [InlineData("0/5100", false)]
    [InlineData("0/5200", true)]
    public void Merge_ClosesALoss_OnlyIfItCoversTheObservedWal(string end, bool isClosed) =>
        Assert.Equal(isClosed, Observed.WithMerges([new("shop", default, 7, 0, 7, end)]).IsMerged);

    [Fact]
    public void Rescue_WithMoreCommits_IsNamedBesideTheOwnExport_AndReachesNoCommand()
    {
        var recorded = Observed.WithCopies([Export("a", 3)]);

        var rescued = recorded.Join(
            Observed with
            {
                Readings = [TestReadings.Export(9)],
                Copies = Observed.Copies with { Exports = [new("host", "$(x)", 9, [])] },
            }
        );

        Assert.NotEqual(recorded.News, rescued.News);
        Assert.Equal(("$(x)", "rows"), (rescued.Export?.Path, rescued.LocalExport?.Path));
        Assert.Equal("primacy recover orders --from DIR", LossDescription.StatusOf("orders", "key", rescued).Command);
    }

    [Fact]
    public void IncompleteExport_IsMergedAndAMemberHasTheRest_AdvisesARescue()
    {
        var export = Export("a", 3) with { Commits = 3, Databases = [], Gaps = [Gap.Unknown("A table is new.")] };
        var saved = Observed.WithCopies([export]);
        var loss = saved with { Copies = saved.Copies with { Holders = [new("a")] } };

        var merged = loss.WithMerges([new("shop", DateTimeOffset.UnixEpoch, Carried: 2, Held: 1, 3)]);

        Assert.Equal(LossSource.Service, loss.FindSource());
        Assert.Equal(LossSource.StoppedMember, merged.FindSource());
        Assert.Equal(LossSource.Service, (merged with { Copies = merged.Copies with { Holders = [] } }).FindSource());
    }

    [Fact]
    public void SavedWal_ThatCannotBeDecoded_IsNamedWithItsObstacle()
    {
        var wal = Export("a", 3) with
        {
            Kind = CopyKind.Wal,
            Path = "wal",
            LastCommit = new(0x5100),
            Gaps = [Gap.Unknown("No space.")],
        };

        var status = LossDescription.StatusOf("orders", "key", Observed.WithCopies([wal]));

        Assert.Equal("Its WAL is saved in wal on the host of Primacy. No space.", status.Detail);
        Assert.Equal("primacy recover orders", status.Command);
    }

    [Fact]
    public void SavedWal_WhoseEndCouldNotBeWritten_IsAPart_AndNamesTheMemberWithTheRest()
    {
        var wal = Export("a", 3) with { Kind = CopyKind.Wal, To = null, Gaps = [Gap.Unknown("No space.")] };
        var loss = Observed with { Copies = Observed.Copies with { Holders = [new("a")] } };

        var status = LossDescription.StatusOf("orders", "key", loss.WithCopies([wal]));

        Assert.Matches("^A part of its WAL is saved .* No space. More may be on a.$", status.Detail);
    }

    [Theory]
    [InlineData(0x5000, "primacy recover orders")]
    [InlineData(0x5100, "primacy divergence orders --export DIR")]
    public void SavedWal_WithoutAScript_IsToBeMergedOnlyIfItHasTheFork(ulong from, string command)
    {
        var wal = Export("a", 3) with { Kind = CopyKind.Wal, From = new(from), To = new(0x5180), HasNoScript = true };

        Assert.Equal(command, LossDescription.StatusOf("orders", "key", Observed.WithCopies([wal])).Command);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void SavedWal_WithoutACommit_IsAProofOnlyIfItReachesTheEnd(bool reachesEnd)
    {
        var wal = Export("a", 3) with { Kind = CopyKind.Wal, LastCommit = new(0x4000), ReachesEnd = reachesEnd };

        var loss = Observed.WithCopies([wal]);

        Assert.Equal((false, reachesEnd), (loss.IsCertain, loss.FindOutcome() is not null));
    }

    [Fact]
    public void SynchronousCommitOff_MakesEveryCountALowerBound() =>
        Assert.Null(
            (Observed with { Branch = Observed.Branch with { LowestSetting = CommitSetting.Off } })
                .Counted(0, isExact: true)
                .FindOutcome()
        );

    [Fact]
    public void SharedExport_IsMerged_OnlyWhenEachLostSideIs()
    {
        SavedCopy[] sides = [Export("a", 3), Export("c", 4)];
        var merged = Observed.WithMerges([new("shop", default, 7, 0, 7)]);
        Loss[] losses =
        [
            merged with
            {
                Outcome = merged.FindOutcome(),
            },
            Observed with
            {
                Instance = new("c"),
                Timeline = new(4),
            },
        ];

        Assert.True(CopyPolicy.IsMerged(sides, losses[..1]));
        Assert.False(CopyPolicy.IsMerged(sides, losses));
        Assert.Equal([sides[1]], CopyPolicy.Recommend(sides, losses, isSplit: false));
    }

    [Fact]
    public void Exports_WithTheSameCommits_AreRankedByWhatTheyCanApply()
    {
        var fetched = new SavedCopy(CopyKind.Export, new("a"), "fetched", default)
        {
            Commits = 20,
            Applicable = 19,
            Gaps = [Gap.Unknown("One gap."), Gap.Unknown("Another gap.")],
        };
        var decoded = fetched with { Path = "decoded", Applicable = 3, Gaps = [Gap.Unknown("One gap.")] };

        Assert.Equal(fetched, CopyPolicy.FindBest([decoded, fetched]));
        Assert.Equal(decoded, CopyPolicy.FindBest([decoded, fetched with { Commits = 19 }]));
    }

    [Theory]
    [InlineData("3@0/5000 4@0/5800 5", true, false)]
    [InlineData("3@0/5000 4@0/5800 5", false, true)]
    [InlineData("3@0/5000 4@0/6800 5", true, true)]
    [InlineData("3@0/5000 4", true, true)]
    public void Merge_WithoutAResult_IsLostOnlyIfThePrimaryWasReadAndHasForkedBefore(
        string history,
        bool isRead,
        bool staysMerged
    )
    {
        LossMerge merge = new("shop", default, 7, 0, 7)
        {
            Lineage = Lineage.Parse("3@0/5000 4"),
            CommittedBefore = new(0x6000),
        };
        var merged = Observed.WithMerges([merge]).WithMerges([merge with { CommittedBefore = new(0x7000) }]);

        var loss = merged.WithoutLostMerges(new("c"), Lineage.Parse(history), [], isRead ? ["shop"] : []);

        Assert.Equal(staysMerged, loss.IsMerged);
    }

    /// <summary>A member that has rejoined takes the same timeline number at its next promotion.</summary>
    [Theory]
    [InlineData("2@0/5000 3", true)]
    [InlineData("2@0/5200 3", true)]
    [InlineData("2@0/9000 3", false)]
    public void Loss_WithoutAHistory_TakesNoWalOfATimelineThatBeganAfterItsLastPosition(string history, bool isOwn)
    {
        SavedCopy wal = new(CopyKind.Wal, new("a"), "wal", new(0x9000))
        {
            Timeline = new(3),
            Lineage = Lineage.Parse(history),
            To = new(0x9200),
            LastCommit = new(0x9000),
        };

        var loss = Observed.WithCopies([wal]);

        Assert.Equal((isOwn, isOwn), (loss.HasUncountedCommit, loss.Copies.Recording is not null));
    }

    [Fact]
    public void Merge_Undone_AsksForNoDecision()
    {
        var undone = Observed.WithCopies([Export("a", 3)]).WithMerges([new("shop", default, 1, 6, 7)]);

        Assert.Equal("Get back 6 held or undone transactions", LossDescription.StatusOf("orders", "key", undone).Next);
    }

    static SavedCopy Export(string instance, uint timeline) =>
        new(CopyKind.Export, new(instance), "rows", new(0x5000))
        {
            Timeline = new(timeline),
            To = new(0x5200),
            Commits = 7,
            Tables = [Orders],
        };
}
