using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The decisions of <c>repair: protect</c>, and the end of a fence.</summary>
public sealed class ProtectionPolicyTests
{
    static readonly ActionAvailability Yes = new ActionAvailability.Possible("Does it.", "");
    static readonly AvailableActions Actions = new(Yes, [new("sql", FenceEffect.BlocksWrites, Yes)])
    {
        Rejoins = [new("command", null, Yes)],
    };
    static readonly RepairContext Protect = new(RepairMode.Protect, RepairOptions.Default)
    {
        Managers = new(true, HaManagers.None),
    };

    /// <summary>Two members, and clients have committed on both. a never stopped.</summary>
    static readonly SplitCluster Both = new()
    {
        Members = [Established(Primary("a", 3, 0x5040)), Promoted(Primary("b", 4, 0x5100))],
        Comparisons = [Forked("a", "b", 0x5000, 2, 0x40)],
    };

    static readonly SplitCluster Returned = Both.With(Restarted(Both.Members[0]));

    /// <summary>Clients stay on a, and b has only just been promoted.</summary>
    static readonly SplitCluster Unused = Both with
    {
        Comparisons = [Both.Comparisons[0] with { OtherWrote = new(new(0x5000), new(0x5100), 3, 0, null, null) }],
    };

    static readonly ManagerReport Quorum = Report("Patroni", "etcd", ("b", ServerRole.Primary, "leader")) with
    {
        HasQuorum = true,
        CanHaveQuorum = true,
    };
    static readonly ManagerReport Pgpool = Report("pgpool", "pool:9999", ("a", ServerRole.Primary, "up")) with
    {
        IsRouter = true,
    };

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
    [InlineData(2, true, "sql pod pod")]
    [InlineData(1, true, "router over-limit")]
    [InlineData(2, false, "router partners-disagree")]
    public void Loser_BehindAPgpoolInAPod_IsFencedOnlyByAPlanThatReplacesIt(int limit, bool mayDelete, string expected)
    {
        var cluster = Returned with { Claims = [Pgpool] };
        var context = Protect with
        {
            Managers = Protect.Managers with { InPods = true },
            Options = new() { MaxLostTransactions = limit },
        };
        var actions = LosingPodsTests.Actions(mayDelete ? Yes : new ActionAvailability.Impossible("No.", ""));

        var decision = new AutomationPolicy(
            context,
            cluster.View,
            cluster.Assessment,
            cluster.Incidents,
            _ => actions
        ).Decide();

        Assert.True(decision.Effect is null or { Plan: not null });
        var words =
            decision.Plan?.Steps.Select(step => step.Method).OfType<string>()
            ?? decision.Objections.Select(one => one.Code);
        Assert.Equal(expected, string.Join(' ', words));
        Assert.True(decision.Plan is null or { NeedsRows: true, LossLimit: 2 });
        Assert.Equal("fence a now", Outcome(Returned, context));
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
            context,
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
        var stalled = later with { Claims = [Pgpool with { Error = "does not answer" }] };
        Assert.True(
            new AutomationPolicy(
                context,
                stalled.View,
                stalled.Assessment,
                stalled.Incidents,
                _ => LosingPodsTests.Actions(Yes)
            )
                .Decide()
                .Plan?.Rejoins
        );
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

        Assessment Hold(SplitCluster now) => StandingRecommendation.Apply(now.Assessment, open, now.View);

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
        Assert.Contains(
            "manager-unlisted",
            Outcome(underPatroni, Protect with { Mode = RepairMode.Fence }),
            StringComparison.Ordinal
        );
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

    [Fact]
    public void Fence_IsLiftedOnlyByQuorumFollowersOrANewRole()
    {
        var alone = Returned.With(
            Fenced(Returned.Members[0]),
            Silent("b") with
            {
                LastKnown = Returned.Members[1].LastKnown,
            }
        );
        var elected = Quorum with { Members = [Quorum.Members[0] with { Name = "a" }] };

        Assert.Null(Reason(alone));
        Assert.Null(Reason(alone with { Claims = [elected with { At = Noon.AddSeconds(-20) }] }));
        Assert.Null(Reason(alone.With(Standby("c", "a", 3))));
        Assert.EndsWith("with a quorum.", Reason(alone with { Claims = [elected] }), StringComparison.Ordinal);
        Assert.Equal("Every other member follows a.", Reason(alone.With(Standby("b", "a", 3))));
        Assert.NotNull(Reason(Both.With(Fenced(Standby("a", "b")))));
        Assert.Null(
            Reason(
                Both.With(
                    Change(Both.Members[0], state => state with { ClosedDatabases = "shop" }),
                    Standby("b", "a", 3)
                )
            )
        );

        static string? Reason(SplitCluster cluster) => FenceRelease.FindReason(cluster.View, new("a"), Protect);
    }

    [Fact]
    public void OnlyPrimary_WithClosedDatabases_IsCriticalAndNotRouted()
    {
        var open = Both.With(Standby("b", "a", 3)) with { Comparisons = [] };
        var closed = open.With(Change(open.Members[0], state => state with { ClosedDatabases = "shop" }));
        var succession = PrimarySuccession.From(new(new(new(7501), [open.Members[0].LastKnown!]), []));

        Assert.Equal("a", ClientRouting.Of(open.View, [], succession).Primary?.Id.Name);
        Assert.Null(ClientRouting.Of(closed.View, [], succession).Primary);
        Assert.Equal(VerdictCode.WritesBlocked, closed.Assessment.Headline.Code);
        Assert.EndsWith("primacy plan orders --reopen", closed.Assessment.Headline.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, null)]
    [InlineData(true, "")]
    [InlineData(false, "ANY 1 (\"it's\", größer)")]
    public void FenceSettings_AreReadFromTheirOwnValue(bool? readOnly, string? names)
    {
        var former = new FenceSettings(readOnly, names);

        Assert.Equal(former, FenceSettings.Parse(former.SetStatements.First().Split('\'')[1]));
        Assert.Null(FenceSettings.Parse("primacy_fences"));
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
    public void ChosenFence_IsNotLiftedForAQuorum_WhileTheKeptPrimaryIsOpen()
    {
        var automatic = Both.With(Fenced(Both.Members[1])) with { Claims = [Quorum] };
        var chosen = automatic.With(Change(automatic.Members[1], state => state with { IsFenceChosen = true }));

        Assert.NotNull(FenceRelease.FindReason(automatic.View, new("b"), Protect));
        Assert.Null(FenceRelease.FindReason(chosen.View, new("b"), Protect));
        Assert.NotNull(FenceRelease.FindReason(chosen.With(Fenced(Both.Members[0])).View, new("b"), Protect));
    }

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

    static TimelineHistory HistoryOfB(string reason) =>
        new()
        {
            Instance = new("b"),
            At = Noon,
            StartedAt = Noon.AddHours(-1),
            Timeline = new(4),
            Switches = [new(new(3), new(0x5000), reason)],
        };

    static Member Established(Member member) =>
        member with
        {
            LastKnown = member.LastKnown! with { RoleSince = Noon.AddHours(-1) },
        };

    static Member Promoted(Member member) =>
        member with
        {
            LastKnown = member.LastKnown! with { RoleChanged = true, RoleSince = Noon.AddSeconds(-10) },
        };

    static Member Restarted(Member member) =>
        member with
        {
            LastKnown = member.LastKnown! with
            {
                PreviousPostmasterSeenAt = Noon.AddSeconds(-20),
                StartObservedAt = Noon.AddSeconds(-1),
            },
        };

    static Member Fenced(Member member) =>
        Change(member, state => state with { IsReadOnly = true, SynchronousStandbyNames = FenceSettings.Mark });

    static Member Change(Member member, Func<ServerState, ServerState> change) =>
        member with
        {
            Newest = member.Newest! with { Outcome = new ProbeOutcome.Answered(change(member.State!)) },
        };

    static AutomationDecision Decide(SplitCluster cluster, RepairContext? context = null) =>
        new AutomationPolicy(
            context ?? Protect,
            cluster.View,
            cluster.Assessment,
            cluster.Incidents,
            _ => Actions
        ).Decide();

    static string Outcome(SplitCluster cluster, RepairContext? context = null) =>
        Decide(cluster, context) switch
        {
            { Effect: { Plan: null } fence, IsUrgent: var isUrgent } =>
                $"fence {fence.Server.Instance} {(isUrgent ? "now" : "later")}",
            var other => string.Join(" ", other.Objections.Select(one => one.Code)),
        };
}
