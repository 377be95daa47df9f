using Primacy.Analysis;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The state of protection and its warning, for a primary b with its standby c.</summary>
public sealed class ProtectionTrackerTests
{
    SplitCluster _cluster = new() { Members = [Primary("b", 4, 0x5100), Standby("c", "b")], Comparisons = [] };
    RepairContext _context = Protect;
    VerdictCode _verdict = VerdictCode.Healthy;
    bool _savesRows = true;
    bool _isSlow;
    string? _storageFault;
    HookState _hook = HookState.Missing;
    HookState _catchUp = HookState.Missing;
    EquatableArray<string> _removed;
    CatchUpAccess? _access;
    RepairReadiness? _readiness;
    ProtectionTracker _tracker = new(MetBefore: []);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Check_IsSlow_IsUnknown_AndWarnsOnlyAfterHalfAnHour(bool isProtect)
    {
        _context = isProtect ? Protect : Protect with { Mode = RepairMode.Propose };
        Check(0);
        _isSlow = true;

        Assert.Equal(("Partly Undetermined", "Partly Undetermined"), (Check(1, "fence"), Check(1700, "fence")));
        Assert.Contains("'fence' is unknown", _tracker.State!.Advice, StringComparison.Ordinal);
        Assert.Equal("Partly Present", Check(1801, "fence"));
        Assert.Equal(isProtect ? "Protected Absent" : "Partly Absent", Check(1802));
    }

    [Fact]
    public void Check_IsSlowAndFailsInTurn_Warns()
    {
        Check(0);
        Check(1, "fence");
        _isSlow = true;
        Check(30, "fence");
        _isSlow = false;

        Assert.Equal("Partly Present", Check(60, "fence"));
    }

    [Fact]
    public void Storage_Fails_LowersTheStateWithoutACheck_AndWarnsIfThatLasts()
    {
        Check(0);
        _storageFault = "The disk is full.";

        Assert.Equal("Partly Undetermined", Poll(1));
        Assert.Equal(_storageFault, _tracker.State!.Advice);
        Assert.Equal("Partly Present", Poll(46));
        _storageFault = null;
        Assert.Equal("Protected Absent", Poll(47));
    }

    [Theory]
    [InlineData(true, 3)]
    [InlineData(false, 10)]
    public void Rows_WithoutWalSendersOrUnderPropose_AreStatedAsNotSaved(bool isProtect, int senders)
    {
        var primary = Change(_cluster.Members[0], state => state with { Setup = new() { Limits = [100, 8, senders] } });
        _cluster = _cluster with { Members = [primary, _cluster.Members[1]] };
        (_savesRows, _context) = (isProtect, isProtect ? Protect : Protect with { Mode = RepairMode.Propose });

        Assert.Equal("Partly Absent", Check(0));
        Assert.Contains("rows are not saved", _tracker.State!.Advice, StringComparison.Ordinal);
        Assert.Equal(isProtect, _tracker.State.ClusterGaps.Any(gap => gap.IsRequired));
    }

    [Fact]
    public void Gap_ThatAMemberLists_IsNotListedForTheClusterToo()
    {
        _context = Protect with { Mode = RepairMode.Propose };

        Check(0, "fence");

        Assert.Equal(["fence", "mode"], _tracker.State!.Gaps.Select(gap => gap.Name));
        Assert.Equal("mode", Assert.Single(_tracker.State.ClusterGaps).Name);
    }

    [Fact]
    public void Pods_WithoutTheHook_AreShownItsCommandWithoutAWarning_UntilItIsInstalledOrRemoved()
    {
        _hook = HookState.Missing;
        Check(0);
        _context = Protect with { Options = Protect.Options with { OffersPodHook = true } };

        Assert.Equal(("Partly Absent", "Partly Absent"), (Check(1), Check(1000)));
        Assert.Contains(": primacy hooks install ", _tracker.State!.Advice, StringComparison.Ordinal);
        _hook = HookState.Installed;
        Assert.Equal("Protected Absent", Check(1001));
        _hook = HookState.Broken;
        Assert.Equal("Partly Undetermined", Check(1002));
        _removed = ["rewind"];
        Assert.Equal("Protected Absent", Check(1003));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Pods_ThatAllRejectTheLogin_AreShownThePatch_UnlessItHasWorked(bool isNew)
    {
        _tracker = new(MetBefore: isNew ? [] : [RepairRequirement.Login]);
        _context = Protect with { Options = Protect.Options with { OffersPodHook = true } };
        _cluster = _cluster with
        {
            Members = [Silent("b", ProbeFailure.Authentication), Silent("c", ProbeFailure.Authentication)],
        };

        Poll(0);

        Assert.Equal(isNew, _tracker.State!.Advice!.Contains(": primacy hooks install ", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Pods_BeforeTheFirstCheck_AreShownThePatch_IfTheLoginLacksPrivileges(bool lacksPrivileges)
    {
        _context = Protect with { Options = Protect.Options with { OffersPodHook = true } };
        foreach (var member in _cluster.Members.Where(_ => lacksPrivileges))
            _cluster = _cluster.With(
                Change(member, state => state with { MissingPrivileges = [new("clients", "GRANT")] })
            );

        Poll(0);

        Assert.Equal(
            lacksPrivileges,
            _tracker.State!.Advice!.Contains(": primacy hooks install ", StringComparison.Ordinal)
        );
    }

    [Theory]
    [InlineData(false, "Partly Absent")]
    [InlineData(true, "Protected Absent")]
    public void SlotsOfPgAutoFailover_LowerTheState_UnlessAnotherManagerIsListed(bool hasRepmgr, string expected)
    {
        _context = Protect with { Managers = new(true, hasRepmgr ? HaManagers.Repmgr : HaManagers.None) };
        _cluster = _cluster.With(Change(_cluster.Members[0], one => one with { Managers = HaManagers.PgAutoFailover }));

        Assert.Equal(expected, Check(0));
    }

    [Fact]
    public void Probes_ThatRestartAPrimaryInASplit_LowerTheStateWithoutAWarning()
    {
        Check(0);
        _context = Protect with { Options = Protect.Options.WithSplitTolerance(TimeSpan.FromSeconds(50)) };

        Assert.Equal("Partly Absent", Check(1));
        Assert.Contains("primacy hooks install", _tracker.State!.Advice, StringComparison.Ordinal);
    }

    [Fact]
    public void Pods_WithoutTheGuard_LowerTheStateWithoutAWarning_AndAreNamedInEveryMode()
    {
        Check(0);
        _context = Protect with { Options = Protect.Options with { UnguardedPods = ["pg-0", "pg-2"] } };

        Assert.Equal("Partly Absent", Check(1));
        Assert.StartsWith("The guard is missing in pg-0, pg-2,", _tracker.State!.Advice, StringComparison.Ordinal);

        _context = _context with { Mode = RepairMode.Observe };

        Assert.Equal("Watched Absent", Check(2));
        Assert.Equal(["pg-0", "pg-2"], _tracker.State!.UnguardedPods);
    }

    [Fact]
    public void Role_ThatMayNotFetchWal_LowersTheState()
    {
        _hook = HookState.Unknown;

        Assert.Equal("Partly Absent", Check(0));
        Assert.Contains("may not read the WAL", _tracker.State!.Advice, StringComparison.Ordinal);
    }

    [Fact]
    public void State_WithoutRecentCheck_IsNotProtected()
    {
        Assert.Equal("Partly Undetermined", Poll(0));
        Assert.Equal("Protected Absent", Check(1));
        Assert.Equal("Partly Undetermined", Poll(3600));
    }

    [Theory]
    [InlineData("observe", "Watched", "set 'repair: protect'")]
    [InlineData("off", "Watched", "Remove 'repair: off'")]
    [InlineData("propose", "Partly", "set 'repair: protect'")]
    [InlineData("shadow", "Partly", "only records")]
    [InlineData("maintenance", "Partly", "maintenance window")]
    [InlineData("no rows", "Partly", "'exportRows: true' and a 'maxMiB' above 0")]
    public void ChoiceOfOperator_LowersTheStateWithoutWarning(string choice, string level, string advice)
    {
        Check(0);
        _savesRows = choice is not "no rows";
        _context = Protect with
        {
            Mode = Enum.TryParse<RepairMode>(choice, ignoreCase: true, out var mode) ? mode : RepairMode.Protect,
            IsDisabled = choice is "off",
            IsInMaintenance = choice is "maintenance",
            Options = new() { IsShadow = choice is "shadow" },
        };

        Check(1);

        Assert.Equal($"{level} Absent", Check(7200));
        Assert.Contains(advice, _tracker.State!.Advice, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("login", 10)]
    [InlineData("fence", 45)]
    [InlineData("router", 45)]
    public void Requirement_NoLongerMet_WarnsAfterItsDelayAndResolves(string name, int delay)
    {
        Check(0);

        Assert.Equal("Partly Undetermined", Check(100, name));
        Assert.Equal("Partly Undetermined", Check(99 + delay, name));
        Assert.Equal("Partly Present", Check(100 + delay, name));
        Assert.Equal($"b, c: No {name}.", _tracker.State!.Advice);
        Assert.Equal("Protected Absent", Check(200));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Hook_IsLostUnderProtectOrPropose_Warns(bool isProtect)
    {
        (_context, _hook) = (isProtect ? Protect : Protect with { Mode = RepairMode.Propose }, HookState.Installed);
        Check(0);
        _hook = HookState.Broken;

        Assert.Equal("Partly Undetermined", Check(1));
        Assert.Equal("Partly Present", Check(901));
    }

    [Theory]
    [InlineData("Missing", "primacy hooks install")]
    [InlineData("Unknown", "primacy init")]
    public void Hook_IsLostOnAllMembersDuringARestart_WarnsUntilItIsRemoved(string state, string advice)
    {
        _hook = HookState.Installed;
        Check(0);
        (_tracker, _readiness, _hook) = (new(_tracker.MetBefore), null, Enum.Parse<HookState>(state));
        Poll(1);

        Assert.Equal("Partly Undetermined", Check(2));
        Assert.Equal("Partly Present", Check(902));
        Assert.Contains(advice, _tracker.State!.Advice, StringComparison.Ordinal);
        (_hook, _removed) = (HookState.Missing, ["rewind"]);
        Assert.Equal("Protected Absent", Check(903));
        _removed = [];
        Assert.Equal("Protected Absent", Check(904));
    }

    [Theory]
    [InlineData(null, "A", "Protected")]
    [InlineData(null, "B", "Partly")]
    [InlineData("The port is in use.", null, "Partly")]
    public void CatchUpHook_ThatTheServiceWouldNotServe_IsBroken(string? fault, string? digest, string level)
    {
        (_hook, _catchUp, _access) = (HookState.Installed, HookState.Installed, new(fault, digest));

        Assert.StartsWith(level, Check(0), StringComparison.Ordinal);
        Assert.Equal(level is "Partly", _tracker.State!.Hooks[0].CatchUp is HookState.Broken);
    }

    [Fact]
    public void SingleFailedChecks_NeverWarn()
    {
        Check(0);
        Check(1, "login");

        Assert.Equal("Partly Undetermined", Poll(600));
        Check(601);
        Assert.Equal("Partly Undetermined", Check(602, "login"));
    }

    [Fact]
    public void Requirement_NeverMet_NeitherWarnsNorHidesAnother()
    {
        Check(0, "fence");
        Assert.Equal("Partly Absent", Check(600, "fence"));

        Check(601, "fence", "record");

        Assert.Equal("Partly Present", Check(700, "fence", "record"));
        Assert.EndsWith("No record.", ((Detection.Present)_tracker.Warning).Verdict.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Worsening_WhileTheServiceIsStopped_Warns()
    {
        _context = Protect with { Mode = RepairMode.Propose };
        Check(0);
        (_tracker, _readiness) = (new(_tracker.MetBefore), null);

        Assert.Equal("Partly Undetermined", Poll(100));
        Check(101, "login");
        Assert.Equal("Partly Present", Check(120, "login"));
    }

    [Theory]
    [InlineData("login", 10)]
    [InlineData("fence", 45)]
    [InlineData("record", 45)]
    [InlineData("rows", 45)]
    [InlineData("space", 45)]
    public void MemberDown_AddsNoWarning_ButHidesNoUnrelatedGap(string name, int delay)
    {
        Check(0);
        (_cluster, _verdict) = (_cluster.With(Silent("c")), VerdictCode.ReplicationBroken);

        Check(1, "router");
        Assert.Equal("Partly Undetermined", Check(600, "router"));
        Check(601, name);
        Assert.Equal("Partly Present", Check(601 + delay, name));
        Assert.Equal("Partly Undetermined", Check(700));
    }

    [Theory]
    [InlineData("multiple-primaries")]
    [InlineData("no-primary")]
    [InlineData("switchover-in-progress")]
    public void Gap_DuringAChangeOfThePrimary_CountsOnlyFromItsEnd(string verdict)
    {
        Check(0);
        _verdict = VerdictCodes.FromSlug(verdict)!.Value;
        Check(1, "login", "fence");
        Assert.Equal("Partly Undetermined", Check(600, "login", "fence"));

        _verdict = VerdictCode.Healthy;

        Assert.Equal("Partly Undetermined", Check(601, "login", "fence"));
        Assert.Equal("Partly Present", Check(611, "login", "fence"));
    }

    [Fact]
    public void UndeclaredStandby_LowersTheState_AndLeavesTheWarningToItsOwnAlert()
    {
        Check(0);
        StandbyLink[] links =
        [
            new("c", "c", "streaming", "async", new(0x5100)),
            new("d", "d", "streaming", "async", new(0x5100)),
        ];
        _cluster = _cluster.With(Change(_cluster.Members[0], state => state with { Standbys = [.. links] }));

        Assert.Equal("Partly Absent", Poll(1));
        Assert.StartsWith("A standby that is not declared", _tracker.State!.Advice, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, 120, "Patroni on b does not respond")]
    [InlineData(true, 3600, "is paused")]
    public void Patroni_SilentOrPaused_WarnsIfThatLasts(bool isPaused, int delay, string advice)
    {
        Check(0);
        var report = isPaused ? Quorum with { IsPaused = true } : Quorum with { SilentMembers = [new("b")] };
        _cluster = _cluster with { Claims = [report] };
        Poll(1);

        Assert.Equal("Partly Undetermined", Check(delay));
        Assert.Equal("Partly Present", Poll(delay + 1));
        Assert.Contains(advice, _tracker.State!.Advice, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("b", "Partly")]
    [InlineData("c", "Protected")]
    public void Member_ThatPatroniNoLongerLists_LowersTheStateIfItIsThePrimary(string member, string level)
    {
        _cluster = _cluster with { Claims = [Quorum with { Members = [], SilentMembers = [new(member)] }] };

        Assert.Equal($"{level} Absent", Check(0));
    }

    [Fact]
    public void Hosts_UnderAManagerWithoutTheHook_ArePartlyProtected_UntilItIsInstalledOrDeclined()
    {
        _context = Protect with { Managers = new(true, HaManagers.Repmgr) };
        _cluster = _cluster.With(Change(_cluster.Members[0], state => state with { Managers = HaManagers.Repmgr }));

        Assert.Equal(("Partly Absent", "Partly Absent"), (Check(0), Check(1000)));
        Assert.StartsWith("The rewind hook is missing on b and c", _tracker.State!.Advice, StringComparison.Ordinal);
        Assert.Equal(("Partly Undetermined", "Partly Present"), (Check(1001, "images"), Check(1100, "images")));
        _removed = ["rewind"];
        Assert.Equal("Protected Absent", Check(1101));
        (_removed, _hook) = ([], HookState.Installed);
        Assert.Equal("Protected Absent", Check(1102));
    }

    [Theory]
    [InlineData(false, "Partly Present")]
    [InlineData(true, "Partly Absent")]
    public void Standby_IsDetachedInPgpool_LowersTheState_AndWarnsIfThatLasts(bool isPlanned, string expected)
    {
        Check(0);
        _context = Protect with { IsInMaintenance = isPlanned };
        _cluster = _cluster with { Claims = [DetachedStandbyTests.Detaching] };

        Assert.All([Poll(1), Poll(120)], state => Assert.Matches("^Partly (Undetermined|Absent)", state));
        Assert.Equal(expected, Poll(121));
        Assert.EndsWith("Attach it: pcp_attach_node -n 1", _tracker.State!.Advice, StringComparison.Ordinal);
        (_context, _cluster) = (Protect, _cluster with { Claims = [] });
        Assert.Equal("Protected Absent", Poll(122));
    }

    [Fact]
    public void Patroni_WhoseSettingsBypassTheHook_LowersTheState_UnlessTheHookWasRemoved()
    {
        _hook = HookState.Installed;
        Assert.Equal("Protected Absent", Check(0));
        var patroni = new ManagerReport
        {
            Manager = "Patroni",
            Source = "http://b:8008",
            At = Noon,
            Rules = new(null) { RewindCorrections = ["use_pg_rewind=true"] },
        };
        _cluster = _cluster with { Claims = [patroni] };

        Assert.Equal(("Partly Undetermined", "Partly Present"), (Check(1), Check(901)));
        Assert.EndsWith("-s postgresql.use_pg_rewind=true", _tracker.State!.Advice, StringComparison.Ordinal);
        (_hook, _removed) = (HookState.Missing, ["rewind"]);
        Assert.Equal("Protected Absent", Check(902));
    }

    [Theory]
    [InlineData(false, "Protected Absent")]
    [InlineData(true, "Partly Absent")]
    public void Database_ThatStaysOpen_LowersTheState_IfItsApplicationCanPassTheFence(
        bool admitsWrites,
        string expected
    )
    {
        Check(0);
        var closing = new RepairRequirement("closing", false, "") { IsOptional = true, AdmitsWrites = admitsWrites };
        _readiness = _readiness! with
        {
            Members = [.. _readiness.Members.Select(one => one with { Requirements = [closing] })],
        };

        Assert.Equal(expected, Poll(1));
    }

    /// <summary>Completes a check in which these requirements fail on every member that responds.</summary>
    string Check(int second, params string[] failing)
    {
        var requirements = failing
            .Union(["fence", "record"])
            .Select(name => new RepairRequirement(name, !failing.Contains(name), $"No {name}.")
            {
                IsUnknown = _isSlow,
            });
        var members = _cluster.Members.Select(one => new MemberRepairReadiness(one.Id, [.. requirements])
        {
            WasChecked = one.State is not null,
            Hooks = new(one.Id, _hook, _catchUp) { Removed = _removed, TokenDigest = "A" },
        });
        _readiness = new("orders", Noon.AddSeconds(second), [.. members]);
        _storageFault = failing.Contains("space") ? "No space." : null;
        return Poll(second);
    }

    /// <summary>Returns the level and the finding for the warning.</summary>
    string Poll(int second)
    {
        var view = _cluster.PolledAt(Noon.AddSeconds(second)).View;
        _tracker = _tracker.Step(
            new(view, new() { Code = _verdict, Summary = "" }, _context, _readiness, _savesRows)
            {
                StorageFault = _storageFault,
                CatchUp = _access,
            }
        );
        return $"{_tracker.State!.Level} {_tracker.Warning.GetType().Name}";
    }
}
