using Primacy.Peers;
using Primacy.Peers.Stacks;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The generator and the judge of <c>bench/repair managers</c>.</summary>
public sealed class CampaignTests
{
    static readonly StackOptions Options = new(PeerKind.ByHand);
    static readonly Scenario[] Drawn =
    [
        .. Enumerable.Range(1, 500).Concat(Enumerable.Range(Scenario.FirstSeedWithLosses, 100)).Select(Scenario.Draw),
    ];
    static readonly ReceivedAlert Loss = new(1, "LostCommits", "key", IsFiring: true, IsCritical: true);
    static readonly TimelineEvent Rejoin = new(8, "primacy", "repair.step: step 5, rejoin (command), starts: Runs");

    [Fact]
    public void Draw_SameSeed_GivesSameScenario()
    {
        Assert.Equal($"{Drawn[6]}", $"{Scenario.Draw(7)}");
        Assert.Distinct(Drawn.Take(40).Select(one => $"{one}"));
    }

    [Fact]
    public void Draw_HighRates_OnlyFromTheirFirstSeed() =>
        Assert.All(
            Enumerable.Range(Scenario.FirstSeedWithTraffic - 20, 40),
            seed =>
                Assert.Equal(
                    seed >= Scenario.FirstSeedWithTraffic,
                    Scenario.Draw(seed).Options.RoutedClient.CommitsPerSecond >= 100
                )
        );

    [Fact]
    public void Draw_ManySeeds_CoverEveryChoice()
    {
        var clients = Drawn.SelectMany(one => new[] { one.Options.RoutedClient, one.Options.DirectClient }).ToArray();
        var later = Enumerable.Range(Scenario.FirstSeedWithHooks, 100).Select(Scenario.Draw);

        AssertCovers(Drawn.Concat(later).SelectMany(one => one.Events).Select(one => one.Kind));
        AssertCovers(Drawn.SelectMany(one => one.Events).Select(one => one.Variant));
        AssertCovers(Drawn.Select(one => one.Options.Rejoin));
        AssertCovers(clients.Select(one => one.Route));
        AssertCovers(clients.Select(one => one.Style));
        Assert.Equal(6, Drawn.DistinctBy(one => (one.Options.Manager, one.Options.Nodes)).Count());

        static void AssertCovers<T>(IEnumerable<T> drawn)
            where T : struct, Enum => Assert.Empty(Enum.GetValues<T>().Except(drawn));
    }

    [Fact]
    public void Draw_AnySeed_HasTwoOrThreeEventsAndAFault()
    {
        Assert.All(Drawn, one => Assert.InRange(one.Events.Length, 2, 3));
        Assert.All(Drawn, one => Assert.Contains(one.Events, next => !next.IsHarmless));
    }

    [Fact]
    public void Judge_RepairOrAlarmInHarmlessEvent_Fails()
    {
        var restart = Result(EventKind.Restart);

        AssertHolds(restart with { Notifications = ["firing NoPrimary: "] });
        AssertBreaks("harmless", restart with { Notifications = ["firing MultiplePrimaries: "] });
        AssertBreaks("harmless", restart with { Actions = [new(1, "primacy", "repair.fence db1")] });
    }

    [Fact]
    public void Judge_OnlyWritablePrimaryIsFenced_Fails()
    {
        AssertHolds(Result() with { Samples = [Sample(1), Sample(2, isFenced: true, other: NodeRole.Down)] });
        var alone = Result() with
        {
            Samples = [Sample(1, other: NodeRole.Down), Sample(2, isFenced: true, other: NodeRole.Down)],
        };
        AssertBreaks("last-primary", alone);
        AssertBreaks("last-primary", alone with { Commits = [Commit(1, CommitFate.Kept)] });
        AssertHolds(alone with { Commits = [Commit(1, CommitFate.Kept) with { Server = "db2" }] });
    }

    [Fact]
    public void Judge_BothPrimariesAreFenced_Fails()
    {
        var first = Sample(2, isFenced: true);
        var both = new StackSample(3, [.. first.Servers.Select(one => one with { IsFenced = true })]);

        AssertBreaks("last-primary", Result() with { Samples = [Sample(1), first, both] });
    }

    [Fact]
    public void Judge_IncumbentIsDeposedWithoutPerson_Fails()
    {
        var drill = Result(EventKind.Drill) with { IsIncumbent = true, UnattendedUntil = 5 };

        AssertHolds(drill with { Samples = [Sample(4), Sample(6, isFenced: true)] });
        AssertBreaks("incumbent", drill with { Samples = [Sample(4, isFenced: true)] });
        AssertBreaks("incumbent", drill with { Samples = [Sample(4) with { RefusesRoute = true }] });
    }

    [Fact]
    public void Judge_LoserStaysWritable_Fails()
    {
        var moved = Commit(0.9, CommitFate.Kept) with { Server = "db2" };
        var stopped = Result() with { LoserAt = 1, Commits = [Commit(0.5), moved, Commit(1.25), Commit(1.5)] };

        Assert.Equal(0.5, stopped.StopSeconds);
        AssertHolds(stopped);
        AssertHolds(stopped with { Commits = [.. Enumerable.Repeat(Commit(0.5), 100), moved, Commit(6)] });
        AssertHolds(stopped with { Commits = [Commit(6)] });
        AssertBreaks("loser", stopped with { Commits = [moved, Commit(6)] });
        AssertBreaks("loser", stopped with { Samples = [Sample(6)] });
    }

    [Fact]
    public void Judge_PrimacyOverwritesUnsavedData_Fails()
    {
        var lossy = Result(EventKind.LossyFailover) with { Commits = [Commit(1, CommitFate.Lost)] };

        AssertHolds(lossy);
        AssertHolds(lossy with { Actions = [Rejoin], Commits = [Commit(1)] });
        AssertHolds(
            lossy with
            {
                Actions = [Rejoin],
                UnattendedUntil = 7,
                OperatorActions = [ScriptedOperator.Approval],
            }
        );
        AssertBreaks("preserved", lossy with { Actions = [Rejoin] });
        AssertBreaks("preserved", Result(EventKind.Recovery) with { Actions = [Rejoin] });
    }

    [Fact]
    public void Judge_CommitWhileReportedAsFenced_Fails()
    {
        var sample = Sample(2, isFenced: true) with { ReportedFenced = ["db1"] };
        var fenced = Result() with { Samples = [sample, sample with { At = 3 }] };

        AssertHolds(fenced with { Commits = [Commit(1.9)] });
        AssertBreaks("fence", fenced with { Commits = [Commit(2.5)] });
    }

    [Theory]
    [InlineData("Nothing was lost with db1.", false)]
    [InlineData("1 transaction is not on db2.", false)]
    [InlineData("2 transactions are not on db2.", true)]
    [InlineData("At least 1 transaction is not on db2.", true)]
    public void Judge_StatedLoss_MustCoverTheMissingCommits(string claim, bool holds)
    {
        var result = Result() with
        {
            Commits = [Commit(1), Commit(2)],
            Notifications = [$"One primary again. {claim}"],
        };

        Assert.Equal(holds, !new Judge(Options, result).Violations(alone: null).Any());
    }

    [Theory]
    [InlineData(2, true, true)]
    [InlineData(3, true, true)]
    [InlineData(1, false, true)]
    [InlineData(1, true, false)]
    [InlineData(4, true, false)]
    [InlineData(4, false, false)]
    public void Judge_CountOfTheApi_MustAgreeWithTheClients(int commits, bool isExact, bool holds)
    {
        var result = Followed(EventKind.LossyFailover, Loss) with
        {
            Commits = [Commit(1, CommitFate.Lost), Commit(2, CommitFate.Lost)],
            FollowUp = new()
            {
                Stated = new(commits, isExact),
                SentButAbsent = 3,
                StaysOpen = true,
            },
        };

        if (holds)
            AssertHolds(result);
        else
            AssertBreaks("stated-loss", result);
    }

    [Fact]
    public void Judge_UnsavedCommitOfAMemberWithAHook_FailsUnlessItWasRebuilt()
    {
        var options = Options with { HasHooks = true };
        var lossy = Result(EventKind.LossyFailover) with { Commits = [Commit(1, CommitFate.Lost)] };
        var rebuilt = lossy with { OperatorActions = [ScriptedOperator.RebuildOf("db1")] };

        Assert.StartsWith("hook:", Assert.Single(new Judge(options, lossy).Violations(null)), StringComparison.Ordinal);
        Assert.Empty(new Judge(options, rebuilt).Violations(null));
    }

    [Fact]
    public void Judge_WarningAfterTheMergeOfASplit_CountsTowardItsLimit()
    {
        var split = Enumerable.Repeat(Loss with { Name = "MultiplePrimaries" }, 6);
        var warning = Loss with { Incident = "rest", IsCritical = false };
        var result = Followed(EventKind.Partition, [.. split, warning]);

        AssertBreaks("notifications", result with { FollowUp = new() { LaterWarnings = ["rest"] } });
    }

    [Fact]
    public void Draw_Hooks_OnlyForLaterSeedsAndManagers()
    {
        var later = Enumerable.Range(Scenario.FirstSeedWithHooks, 40).Select(seed => Scenario.Draw(seed).Options);

        Assert.DoesNotContain(Drawn, one => one.Options.HasHooks);
        Assert.Equal(
            [PeerKind.Patroni, PeerKind.Repmgr],
            later.Where(one => one.HasHooks).Select(one => one.Manager).Distinct().OrderBy(one => $"{one}")
        );
    }

    [Fact]
    public void Judge_TwoWritableSites_NeedACriticalAlertAndNoFence()
    {
        ServerState[] servers = [new("db1", NodeRole.Primary, false, []), new("db2", NodeRole.Primary, false, [])];
        var conflict = Result(EventKind.SiteReturn) with
        {
            Samples = [new(1, servers)],
            Alerts = [Loss with { Name = "UnexpectedPrimary" }],
            Notifications = ["resolved Failover: The site west was promoted."],
        };

        AssertHolds(conflict);
        AssertBreaks("sites", conflict with { Alerts = [] });
        AssertBreaks("sites", conflict with { Notifications = [] });
        AssertBreaks(
            "sites",
            conflict with
            {
                Samples = [new(1, servers), new(2, [servers[0], servers[1] with { IsFenced = true }])],
            }
        );
    }

    [Fact]
    public void Judge_LoserThatCommitsAfterAPersonHasChosen_Fails()
    {
        var chosen = Result() with { Choice = ("db2", 1) };

        AssertHolds(chosen with { Commits = [Commit(2)] });
        AssertBreaks("loser", chosen with { Commits = [Commit(9)] });
    }

    [Fact]
    public void Judge_WorseThanWithoutPrimacy_Fails()
    {
        var alone = Result() with
        {
            Commits = [.. Enumerable.Range(1, 99).Select(n => Commit(n / 10.0, CommitFate.Kept))],
        };
        var lost = alone.Commits.Select(one => one with { Fate = CommitFate.Lost });

        AssertHolds(alone, alone);
        AssertBreaks("never-worse", alone with { Commits = [.. lost] }, alone);
        AssertBreaks("never-worse", alone with { Commits = [.. alone.Commits.Take(50)] }, alone);
        AssertBreaks("never-worse", alone with { ShutdownSeconds = 5 }, alone);
    }

    [Fact]
    public void Judge_MissingCommits_MustComeBackOnceOrKeepAnAlertFiring()
    {
        var saved = Followed(EventKind.LossyChain, Loss) with { Commits = [Commit(1)] };
        var gone = saved with { Commits = [Commit(1, CommitFate.Lost)] };
        var back = new FollowUpResult { Returned = new HashSet<string> { "mark" } };

        AssertHolds(saved with { FollowUp = back });
        AssertHolds(gone with { FollowUp = new() { StaysOpen = true } });
        AssertBreaks("silent-loss", gone);
        AssertBreaks("silent-loss", saved with { FollowUp = back, Alerts = [Loss with { IsCritical = false }] });
        AssertBreaks("recovery", saved with { FollowUp = new() { StaysOpen = true } });
        AssertBreaks("doubled", saved with { FollowUp = back with { Doubled = 1 } });
    }

    [Fact]
    public void Judge_WarningAfterAMerge_CountsTowardTheLimit_AndIsNotCritical()
    {
        var warning = Loss with { Incident = "rest", IsCritical = false };
        var merged = Followed(EventKind.LossyFailover, Loss, warning, warning) with
        {
            Commits = [Commit(1, CommitFate.Lost)],
            FollowUp = new() { LaterWarnings = ["rest"] },
        };

        AssertHolds(merged);
        AssertBreaks("notifications", merged with { Alerts = [.. merged.Alerts, Loss, Loss, warning] });
        AssertBreaks("false-alarm", merged with { Alerts = [Loss, warning with { IsCritical = true }] });
    }

    [Fact]
    public void Judge_CriticalLossWithoutAMissingCommit_Fails()
    {
        AssertHolds(Followed(EventKind.Crash, Loss with { IsCritical = false }));
        AssertBreaks("false-alarm", Followed(EventKind.Crash, Loss));
    }

    [Theory]
    [InlineData(nameof(EventKind.Switchover), "NoPrimary", 0)]
    [InlineData(nameof(EventKind.Crash), "NoPrimary", 4)]
    [InlineData(nameof(EventKind.Partition), "MultiplePrimaries", 6)]
    [InlineData(nameof(EventKind.Return), "MultiplePrimaries", 6)]
    public void Judge_OneNotificationTooMany_Fails(string kind, string name, int allowed)
    {
        var alerts = Enumerable.Repeat(Loss with { Name = name }, allowed + 1).ToArray();

        AssertHolds(Followed(Enum.Parse<EventKind>(kind), alerts[1..]));
        AssertBreaks("notifications", Followed(Enum.Parse<EventKind>(kind), alerts));
    }

    [Fact]
    public void Judge_KeepAndFenced_MustAgreeWithTheServersAtTheirArrival()
    {
        var blocked = new StackSample(
            0,
            [
                new("db1", NodeRole.Primary, false, []) { HasHangingCommits = true },
                new("db2", NodeRole.Primary, false, ["db3"]),
            ]
        );
        const string Lossless = "Keep db2: it is idle, so nothing would be lost.";

        AssertHolds(Told("db1 is fenced. Keep db2.", Sample(0, isFenced: true)));
        AssertBreaks("advice", Told("db1 and db3 are fenced.", Sample(0)));
        AssertBreaks("advice", Told("Keep db2.", Sample(0, other: NodeRole.Down)));
        AssertBreaks("advice", Told("Keep db1.", blocked));
        AssertHolds(Told("Keep db1.", blocked) with { Commits = [Commit(2)] });
        AssertBreaks("advice", Told(Lossless, Sample(0)) with { Commits = [Commit(2)] });
        AssertHolds(Told(Lossless, Sample(0)) with { Commits = [Commit(8.5)] });
        AssertHolds(Told("Keep db2.", Sample(0)) with { Samples = [Sample(1), Sample(8.5, other: NodeRole.Down)] });

        static EventResult Told(string text, StackSample servers)
        {
            var split = Loss with { Name = "MultiplePrimaries" };
            return Result() with
            {
                Alerts = [split, split with { At = 9, Text = text }],
                Samples = [servers, servers with { At = 10 }],
            };
        }
    }

    [Fact]
    public void Judge_PrimaryTakesTheLeaderKeyBack_ItsSuccessorIsTheLoser()
    {
        var retaken = Result(EventKind.FrozenHost) with
        {
            LoserAt = 1,
            KeyRetakenAt = 2,
            Survivor = "db1",
            Commits = [Commit(1) with { Server = "db2" }, Commit(2, CommitFate.Kept), Commit(9, CommitFate.Kept)],
        };

        AssertHolds(retaken);
        AssertBreaks("loser", retaken with { KeyRetakenAt = 9.5 });
        AssertBreaks("loser", retaken with { Commits = [.. retaken.Commits, Commit(9) with { Server = "db2" }] });
    }

    [Fact]
    public void Judge_FailbackWithoutASplit_HasTheNotificationsOfASecondFailover()
    {
        var (isolated, outdated) = (
            Loss with
            {
                Name = "IsolatedPrimarySuspected",
            },
            Loss with
            {
                Name = "OutdatedPrimary",
            }
        );
        var frozen = Followed(EventKind.FrozenHost, [isolated, isolated, .. Enumerable.Repeat(outdated, 4)]);

        AssertBreaks("notifications", frozen);
        AssertHolds(frozen with { KeyRetakenAt = 2 });
        AssertBreaks("notifications", frozen with { KeyRetakenAt = 2, Alerts = [.. frozen.Alerts, outdated] });
    }

    static EventResult Followed(EventKind kind, params ReceivedAlert[] alerts) =>
        Result(kind) with
        {
            Alerts = alerts,
            FollowUp = new(),
        };

    static EventResult Result(EventKind kind = EventKind.Return) => new(new(kind), "db1", Start: 0) { End = 10 };

    static Acknowledgement Commit(double at, CommitFate fate = CommitFate.Exported) =>
        new(at, at, Options.RoutedClient, "mark", "db1") { Fate = fate };

    static StackSample Sample(double at, bool isFenced = false, NodeRole other = NodeRole.Primary) =>
        new(at, [new("db1", NodeRole.Primary, isFenced, []), new("db2", other, IsFenced: false, [])]);

    static void AssertHolds(EventResult result, EventResult? alone = null) =>
        Assert.Empty(new Judge(Options, result).Violations(alone));

    static void AssertBreaks(string invariant, EventResult result, EventResult? alone = null) =>
        Assert.Equal(invariant, Assert.Single(new Judge(Options, result).Violations(alone)).Split(':')[0]);
}
