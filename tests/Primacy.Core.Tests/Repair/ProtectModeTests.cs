using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The decisions of <c>repair: protect</c>.</summary>
public sealed class ProtectModeTests
{
    [Fact]
    public void Primary_ReturnedOrPassedOver_IsFencedAtOnce()
    {
        Assert.Equal("fence a now", Outcome(Returned));
        Assert.Equal("fence a now", Outcome(Both with { Claims = [Quorum], Comparisons = [] }));
        Assert.Equal(
            "fence a now",
            Outcome(Returned, Protect with { IsMuted = true, LastRun = new("other", Noon, false) })
        );
        Assert.Equal("undecidable", Outcome(Both));
        Assert.Equal("inconclusive", Outcome(Both.With(Standby("c", "b"))));
    }

    /// <summary>b was promoted 10 s ago. The first return of a was seen by one probe, 6 s ago.</summary>
    [Theory]
    [InlineData(-7, "fence a now")]
    [InlineData(-11, "undecidable")]
    public void ReturnedPrimary_CrashesAgainAtOnce_HasReturnedIfItWasDownAtThePromotion(int start, string expected)
    {
        var old = Returned.Members[0];
        var brief = old.LastKnown! with
        {
            StartedAt = Noon.AddSeconds(start),
            StartObservedAt = Noon.AddSeconds(-6),
            SeenAt = Noon.AddSeconds(-6),
        };

        var known = new LastKnownCluster(null, [brief]).Update([old.Instance], [old.Newest!]).Instances[0];

        Assert.Equal(
            expected,
            Outcome(Returned.With(old with { LastKnown = known with { PreviouslyReachableUntil = brief.SeenAt } }))
        );
    }

    [Fact]
    public void ReturnedPrimary_WasIdleForLongerThanItWasDown_IsFenced()
    {
        DateTimeOffset[] times = [Noon.AddSeconds(-90), Noon.AddSeconds(-21), Noon];
        var wrote = new TransactionCounts(new(0x5000), new(0x5040), 3, 3, times[0], times[2])
        {
            LongestPause = times[1] - times[0],
            ResumedAt = times[1],
            Newest = [.. times.Select(at => new ClientCommit(1, at))],
        };

        Assert.Equal(
            "fence a now",
            Outcome(Returned with { Comparisons = [Returned.Comparisons[0] with { OneWrote = wrote }] })
        );
    }

    [Theory]
    [InlineData(2, 0, "fence a now")]
    [InlineData(65, 60, "fence a now")]
    [InlineData(60, 1, "undecidable")]
    public void UnreachablePrimary_HasReturnedOnlyIfItsClientsPaused(int span, int pause, string expected)
    {
        var older = Both.Members[0];
        var absent = older.LastKnown! with
        {
            PreviouslyReachableUntil = Noon.AddSeconds(-70),
            ReachableSince = Noon.AddSeconds(-2),
        };
        var counts = Both.Comparisons[0].OneWrote! with
        {
            FirstCommitAt = Noon.AddSeconds(-span),
            LastCommitAt = Noon,
            ResumedAt = Noon.AddSeconds(-2),
            LongestPause = TimeSpan.FromSeconds(pause),
        };

        Assert.Equal(
            expected,
            Outcome(
                Both.With(older with { LastKnown = absent }) with
                {
                    Comparisons = [Both.Comparisons[0] with { OneWrote = counts }],
                }
            )
        );
    }

    [Theory]
    [InlineData(-15, "b", false, "fence a now")]
    [InlineData(-30, "b", false, "inconclusive")]
    [InlineData(-15, "a", false, "inconclusive")]
    [InlineData(-15, "b", true, "inconclusive")]
    public void UnreachablePrimary_AnswersAfterAnOutageOfPrimacy_HasReturnedIfItPausedWhileWatched(
        int resumed,
        string followed,
        bool isMissedAgain,
        string expected
    )
    {
        var older = Both.Members[0];
        var absent = older.LastKnown! with { ReachableSince = null, SeenAt = Noon.AddSeconds(-70) };
        var newer = Both.Members[1].LastKnown! with { SeenAt = Noon.AddSeconds(-20) };
        absent = new LastKnownCluster(null, [absent, newer]).AfterOutage().Instances[0];
        if (isMissedAgain)
            absent = absent.AfterFailedProbe(ProbeFailure.TimedOut);
        var back = absent with { PreviouslyReachableUntil = absent.SeenAt, ReachableSince = Noon, SeenAt = Noon };
        var comparison = Both.Comparisons[0] with
        {
            OneWrote = new(new(0x5000), new(0x5040), 2, 2, Noon.AddSeconds(resumed), Noon),
            OtherWrote = new(new(0x5000), new(0x5100), 2, 2, Noon.AddSeconds(-60), Noon),
        };

        var cluster = Both.With(older with { LastKnown = back })
            .With(Standby("c", followed, followed == "a" ? 3u : 4u));

        Assert.Equal(expected, Outcome(cluster with { Comparisons = [comparison] }));
    }

    [Theory]
    [InlineData(2, true, "sql pod pod")]
    [InlineData(1, true, "over-limit")]
    [InlineData(2, false, "no-rejoin")]
    public void PodThatPgpoolUses_IsFencedAtOnce_WhateverLimitsItsRejoin(int limit, bool mayDelete, string rejoin)
    {
        var cluster = Returned with { Claims = [Pgpool] };
        var fenced = cluster.With(Fenced(cluster.Members[0]));
        var context = Protect with
        {
            Managers = Protect.Managers with { InPods = true },
            Options = new() { MaxLostTransactions = limit },
        };
        var actions = LosingPodsTests.Actions(mayDelete ? Yes : new ActionAvailability.Impossible("No.", ""));

        var decision = new AutomationPolicy(
            context,
            fenced.View,
            fenced.Assessment,
            fenced.Incidents,
            _ => actions
        ).Decide();

        Assert.Equal("fence a now", Outcome(Returned, context));
        Assert.Equal("fence a now", Outcome(cluster, context));
        Assert.Equal("fence a now", Outcome(cluster, context with { LastRun = new("earlier", Noon, false) }));
        var words =
            decision.Plan?.Steps.Select(step => step.Method).OfType<string>()
            ?? decision.Objections.Select(one => one.Code);
        Assert.Equal(rejoin, string.Join(' ', words));
        Assert.True(decision.Plan is null or { NeedsRows: true, LossLimit: 2 });
    }

    [Theory]
    [InlineData(false, "Fence c")]
    [InlineData(true, "Rejoin b c")]
    public void StandbyOfAFencedPod_HasPromotedItself_IsFencedAndReplacedWithIt(bool isFenced, string expected)
    {
        var (third, idle, history) = (Promoted(Primary("c", 5, 0x5100)), Unused.Comparisons[0], HistoryOfB(""));
        var ofLosers = idle with { One = new("b"), Other = third.Id, OneWrote = idle.OtherWrote };
        var cluster = Unused with
        {
            Members = [Unused.Members[0], Fenced(Unused.Members[1]), isFenced ? Fenced(third) : third],
            Comparisons = [idle, idle with { Other = third.Id }, ofLosers],
            Histories = [history, history with { Instance = third.Id, Timeline = new(5) }],
        };
        var context = Protect with { Managers = Protect.Managers with { InPods = true } };

        var decision = new AutomationPolicy(
            context,
            cluster.View,
            cluster.Assessment,
            cluster.Incidents,
            _ => LosingPodsTests.Actions(Yes)
        ).Decide();

        Assert.Empty(decision.Objections);
        var servers = (decision.Plan?.Case.Pods?.Members ?? []).Prepend(decision.Effect!.Server);
        Assert.Equal(expected, $"{decision.Effect.Action} {string.Join(' ', servers.Select(one => one.Instance))}");
    }

    [Theory]
    [InlineData("a", false, false, true)]
    [InlineData("b", true, false, true)]
    [InlineData("a", true, false, false)]
    [InlineData("b", false, true, false)]
    public void FencedPod_IsCutOff_WaitsUnlessThatHarmsClients(
        string followed,
        bool hasProbes,
        bool isRouted,
        bool waits
    )
    {
        var cluster = Returned.With(Fenced(Returned.Members[0]), Standby("c", followed, followed == "a" ? 3u : 4u)) with
        {
            Claims = isRouted ? [Pgpool] : [],
        };
        var options = new RepairOptions { MaxLostTransactions = 2 };
        var context = Protect with
        {
            Managers = Protect.Managers with { InPods = true },
            Options = hasProbes ? options.WithSplitTolerance(TimeSpan.FromSeconds(50)) : options,
        };
        var actions = LosingPodsTests.Actions(Yes);
        actions = actions with { Rejoins = [actions.Rejoins[0] with { WaitReason = "It is cut off." }] };

        var decision = new AutomationPolicy(
            context,
            cluster.View,
            cluster.Assessment,
            cluster.Incidents,
            _ => actions
        ).Decide();

        Assert.Equal(waits ? "rejoin-waits" : "", string.Join(' ', decision.Objections.Select(one => one.Code)));
        Assert.Equal(waits, decision.Plan is not { Rejoins: true });
    }

    [Theory]
    [InlineData(true, 50, true)]
    [InlineData(true, 100, false)]
    [InlineData(false, 50, false)]
    public void Outlook_VetoTimeOutlastsTheProbes_Warns(bool isConfigured, int tolerance, bool warns)
    {
        var options = new RepairOptions { HasVetoTime = isConfigured };
        var context = Protect with { Options = options.WithSplitTolerance(TimeSpan.FromSeconds(tolerance)) };

        var outlook = new AutomationOutlook(context, Returned.View, []).Describe();

        Assert.Equal(warns, outlook.Any(one => one.Detail.Contains("failureThreshold", StringComparison.Ordinal)));
    }

    [Fact]
    public void ReturnedPrimary_BehindAPgpoolInAPod_WaitsForTheFirstClientWork_AndNotForOneAfterTheDecision()
    {
        var context = Protect with
        {
            Managers = Protect.Managers with { InPods = true },
            Options = new() { MaxLostTransactions = 2 },
        };
        var idle = Returned with
        {
            Claims = [Pgpool],
            Comparisons = [Unused.Comparisons[0] with { OneWrote = new(new(0x5000), new(0x5040), 1, 0, null, null) }],
        };
        var used = Returned with { Claims = [Pgpool] };
        var plan = new AutomationPolicy(
            context with
            {
                Memory = new() { BeyondSql = [RepairCaseFinder.Target(used.View, used.Members[0])!] },
            },
            used.View,
            used.Assessment,
            used.Incidents,
            _ => LosingPodsTests.Actions(Yes)
        )
            .Decide()
            .Plan!;
        var reversed = used with { Comparisons = Unused.Comparisons };
        var fenced = reversed.With(Fenced(reversed.Members[0]));

        Assert.True(idle.Assessment.Split!.Recommendation!.IsPending);
        Assert.True(Decide(idle, context).IsWaiting);
        var later = idle.With(
            idle.Members[0] with
            {
                LastKnown = idle.Members[0].LastKnown! with
                {
                    PreviousPostmasterSeenAt = Noon.AddMinutes(-5),
                    StartObservedAt = Noon.AddMinutes(-2),
                },
            },
            idle.Members[1] with
            {
                LastKnown = idle.Members[1].LastKnown! with { RoleSince = Noon.AddMinutes(-3) },
            }
        );
        Assert.Equal("no-client-work", Outcome(later, context));
        var stalled = later with { Claims = [Pgpool with { Error = "does not respond" }] };
        Assert.Equal("fence a now", Outcome(stalled, context));
        Assert.NotEmpty(PlanValidator.BeforeFence(plan, reversed.View, reversed.Assessment, reversed.Incidents));
        Assert.Empty(PlanValidator.BeforeFence(plan, fenced.View, fenced.Assessment, fenced.Incidents));
    }

    [Fact]
    public void NewPrimary_GetsACommitJustBeforeItsFence_StillLoses()
    {
        var context = Protect with { Options = new() { MaxLostTransactions = 100 } };
        var before = Unused.With(Restarted(Unused.Members[0]));
        EquatableArray<Incident> open = [before.Incidents[^1] with { Verdict = before.Assessment.Split! }];
        var fenced = Returned.With(Fenced(Returned.Members[1])) with
        {
            Histories = [HistoryOfB("no recovery target specified")],
        };

        var held = Hold(fenced);

        Assert.Equal("a", KeptOf(held));
        Assert.True(new AutomationPolicy(context, fenced.View, held, open, _ => Actions).Decide().Plan?.Rejoins);
        Assert.Equal("b", KeptOf(Hold(Returned)));
        Assert.Equal("b", KeptOf(Hold(fenced with { Claims = [Quorum] })));

        Assessment Hold(SplitCluster now) => now.AssessmentAfter(open);

        static string KeptOf(Assessment assessment) =>
            ((PrimaryRecommendation.Keep)assessment.Split!.Recommendation!).Instance.Name;
    }

    [Fact]
    public void NewPrimary_IsFencedOnlyAfterTheRouterHasStayed()
    {
        Assert.Equal("new-primary", Outcome(Unused));
        Assert.True(Decide(Unused).IsWaiting);
        Assert.Equal("fence b later", Outcome(Unused, Protect with { Memory = new() { HasRouterStayed = true } }));
        Assert.Equal("new-primary", Outcome(Unused.With(Restarted(Unused.Members[0]))));
        Assert.Equal(
            "no-client-work",
            Outcome(
                Unused with
                {
                    Comparisons =
                    [
                        Unused.Comparisons[0] with
                        {
                            OneWrote = new(new(0x5000), new(0x5040), 1, 0, null, null),
                        },
                    ],
                }
            )
        );
    }

    [Fact]
    public void Router_HasStayedIfClientsCommitAfterItsTime()
    {
        var later = Unused with
        {
            Comparisons = [Unused.Comparisons[0] with { OneWrote = new(new(0x5000), new(0x5040), 3, 3, null, null) }],
        };
        var brief = new RepairOptions { RouterTime = TimeSpan.FromSeconds(5) };

        Assert.True(Follow(brief, Unused, Unused, later));
        Assert.False(Follow(brief, later, later, later));
        Assert.False(Follow(RepairOptions.Default, Unused, Unused, later));

        static bool Follow(RepairOptions options, params SplitCluster[] polls) =>
            polls
                .Aggregate(default(RouterWait), (wait, poll) => wait.Next(poll.View, poll.Assessment.Split!, options))
                .HasStayed;
    }

    [Fact]
    public void Fence_HasBrakes()
    {
        var underPatroni = Returned.With(
            Change(Returned.Members[1], state => state with { Managers = HaManagers.Patroni })
        );

        Assert.Equal("manager-unstated", Outcome(Returned, Protect with { Managers = default }));
        Assert.Equal("manager-unlisted", Outcome(underPatroni));
        Assert.Equal("manager-paused", Outcome(Returned with { Claims = [Quorum with { IsPaused = true }] }));
        Assert.Equal("maintenance", Outcome(Returned, Protect with { IsInMaintenance = true }));
        Assert.Equal("fence a now", Outcome(Returned, Protect with { OtherCluster = "stock" }));
        Assert.Equal("fence a now", Outcome(Returned, Protect with { LastRun = new("other", Noon, HasFailed: true) }));
        Assert.Equal("last-primary", Outcome(Returned.With(Fenced(Returned.Members[1]))));
        var waiting = Change(
            Returned.Members[1],
            state => state with { SynchronousStandbyNames = "*", CommitsWaitForStandbys = true }
        );
        Assert.Equal("last-primary", Outcome(Returned.With(waiting)));
        Assert.Equal("router", Outcome(Returned with { Claims = [Pgpool] }));
        Assert.Equal("fence a now", Outcome(Returned with { Claims = [Pgpool with { CanBeMoved = true }] }));
    }

    [Fact]
    public void FencedPrimary_IsRejoinedWithinTheLimitAndWithItsRows()
    {
        var fenced = Returned.With(Fenced(Returned.Members[0]));
        var generous = Protect with { Options = new() { MaxLostTransactions = 2 } };

        Assert.StartsWith(
            "a is fenced, and only b accepts writes",
            fenced.Assessment.Headline.Summary,
            StringComparison.Ordinal
        );
        Assert.Equal("over-limit", Outcome(fenced));
        Assert.Equal("other-cluster", Outcome(fenced, generous with { OtherCluster = "stock" }));
        Assert.Equal("disarmed", Outcome(fenced, generous with { LastRun = new("other", Noon, HasFailed: true) }));
        Assert.True(Decide(fenced, generous).Plan is { Rejoins: true, NeedsRows: true, LossLimit: 2 });
        Assert.Equal(
            "rows-not-saved",
            Outcome(fenced, generous with { Memory = new() { MissingRows = new(ObjectionCodes.RowsNotSaved, "") } })
        );
    }

    [Theory]
    [InlineData("no recovery target specified", "")]
    [InlineData("at restore point \"before\"", "recovered-copy")]
    [InlineData("before 2026-01-01 11:00:00+00", "recovered-copy")]
    [InlineData("after transaction 735", "recovered-copy")]
    [InlineData("reached consistency", "recovered-copy")]
    [InlineData(null, "checking")]
    public void FencedCopy_IsRejoinedOnlyIfItsHistoryNamesNoTarget(string? reason, string expected)
    {
        var fenced = Unused.With(Fenced(Unused.Members[1])) with
        {
            Histories = reason is null ? [] : [HistoryOfB(reason)],
        };

        Assert.Equal(expected, Outcome(fenced, Protect with { Memory = new() { HasRouterStayed = true } }));
    }

    [Theory]
    [InlineData(2, false, "is not fenced without your approval")]
    [InlineData(2, true, "only once the router has left it")]
    [InlineData(3, false, "only once most members have left it. If you use pgpool")]
    [InlineData(3, true, "only once the router or most members have left it")]
    public void Outlook_IdleIncumbent_NamesTheConditionOfItsFence(int members, bool hasPgpool, string expected)
    {
        var cluster = (members == 2 ? Both : Both.With(Standby("c", "b"))) with { Claims = hasPgpool ? [Pgpool] : [] };

        var outlook = new AutomationOutlook(Protect, cluster.View, []).Describe();

        Assert.Contains(expected, outlook.Single(one => one.Kind == "unused-primary").Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void IdleIncumbent_IsFencedOnlyOnceTheMajorityOrARouterHasLeftIt()
    {
        var drill = Both with { Comparisons = [Forked("a", "b", 0x5000, 0, 0x40)] };
        var moved = Pgpool with { Members = [Pgpool.Members[0] with { Name = "b" }] };

        Assert.Equal("incumbent", Outcome(drill));
        Assert.Equal("incumbent", Outcome(drill.With(Standby("c", "a", 3))));
        Assert.Equal("fence a later", Outcome(drill.With(Standby("c", "b"))));
        Assert.Equal("fence a later", Outcome(drill with { Claims = [moved] }));
    }

    [Theory]
    [InlineData(99, "fence a now")]
    [InlineData(100, "undecidable")]
    public void ReturnedPrimary_WithMostOfTheWork_IsLeftToAPerson(int commits, string expected) =>
        Assert.Equal(
            expected,
            Outcome(Returned.With(Standby("c", "b")) with { Comparisons = [Forked("a", "b", 0x5000, commits, 0x40)] })
        );

    [Fact]
    public void NewLeader_FencesAReturnedPrimary_UnlessItsFenceWasLifted()
    {
        SplitMemory late = new() { HasJoinedLate = true };

        Assert.Equal("fence a now", Outcome(Returned, Protect with { Memory = late }));
        Assert.Equal("not-allowed", Outcome(Returned, Protect with { Memory = late with { WasReopened = true } }));
    }

    [Fact]
    public void Step_FenceOfTheKeptPrimaryDoesNotShowYet_FencesNoOther()
    {
        var found = Returned.Case();
        var earlier = new RepairEffect(RepairAction.Fence, RepairAuthority.Automation, found.Keep, found.Loser);
        var fencing = RepairState.Initial with { Pending = [earlier] };
        var context = Protect with { Incident = found.Incident };
        var inputs = new RepairInputs(Returned.View, Returned.Assessment, Returned.Incidents, context, _ => Actions);

        Assert.Equal(
            found.Loser,
            Assert.Single(RepairStateMachine.Step(RepairState.Initial, inputs, Noon).Effects).Server
        );
        Assert.Empty(RepairStateMachine.Step(fencing, inputs, Noon).Effects);
        Assert.Empty(
            RepairStateMachine.Step(fencing, inputs with { Results = [new(earlier, EffectStatus.Done)] }, Noon).Effects
        );
    }

    [Theory]
    [InlineData(-20, "b", "fence a now")]
    [InlineData(-60, "b", "inconclusive")]
    [InlineData(-20, "a", "inconclusive")]
    public void Primary_SuspendedWhilePrimacyWasDown_HasReturnedIfItPausedAndWasLeft(
        int resumed,
        string followed,
        string expected
    )
    {
        var comparison = Both.Comparisons[0] with
        {
            OneWrote = new(new(0x5000), new(0x5040), 2, 2, Noon.AddSeconds(resumed), Noon),
            OtherWrote = new(new(0x5000), new(0x5100), 2, 2, Noon.AddSeconds(-60), Noon),
        };

        var cluster = Both.With(Standby("c", followed, followed == "a" ? 3u : 4u)) with { Comparisons = [comparison] };

        Assert.Equal(expected, Outcome(cluster));
    }
}
