using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Finds the gaps in the protection of a cluster, the most basic one first.</summary>
internal sealed class ProtectionGaps(ProtectionFacts facts)
{
    /// <summary>The name of a gap in what Primacy was able to check.</summary>
    public const string Unverified = "unverified";

    /// <summary>The name of the requirement that pgpool has every streaming standby attached.</summary>
    public const string Attached = "attached";

    /// <summary>A new password reaches the roles and the files at slightly different times.</summary>
    static readonly TimeSpan LoginDelay = TimeSpan.FromSeconds(10);

    /// <summary>One check may fail because a server is busy or restarts.</summary>
    static readonly TimeSpan CheckDelay = TimeSpan.FromSeconds(45);

    /// <summary>Longer than the restart of a manager, and than the failover that follows its end.</summary>
    static readonly TimeSpan ManagerDelay = TimeSpan.FromMinutes(2);

    /// <summary>Operators pause a manager for maintenance, and may forget to resume it.</summary>
    static readonly TimeSpan PauseDelay = TimeSpan.FromHours(1);

    /// <summary>Operators install a hook on one member after the other.</summary>
    static readonly TimeSpan HookDelay = TimeSpan.FromMinutes(15);

    /// <summary>A check that is too slow for this long is not explained by load, and raises the warning.</summary>
    static readonly TimeSpan CheckAgeMax = TimeSpan.FromMinutes(30);

    ClusterView View => facts.View;

    public IEnumerable<ProtectionGap> Find() =>
        [
            .. OfRouting(),
            .. OfLeaks(),
            .. OfSites(),
            .. OfOtherServices(),
            .. OfStorage(),
            .. OfPodHook(),
            .. OfCheck(),
            .. OfMembers(),
            .. OfPatroni(),
            .. OfDetachedStandbys(),
            .. OfRows(),
            .. OfAutomation(),
            .. OfHooks(),
            .. OfRescueDirectories(),
            .. OfHookBypass(),
            .. OfSenders(),
            .. OfGuard(),
            .. OfRunningGuards(),
            .. OfProbes(),
            .. OfPodRouters(),
            .. OfFetch(),
            .. OfMissingCheck(),
            .. OfHostHook(),
            .. OfOpenDatabases(),
        ];

    /// <summary>Describes a member whose promotion Patroni could not confirm; null if it could.</summary>
    public static string? DescribeSilentPatroni(ClusterView view, Member member)
    {
        // A Patroni that has ended leaves neither a session nor an entry. Its standby is then never promoted.
        var isManaged =
            member.State is { Role: ServerRole.Primary }
            || member.State?.Managers.HasFlag(HaManagers.Patroni) is true
            || view.ReportsOn(member).Any(one => one.Report.CanHaveQuorum);
        return isManaged && view.IsPatroniSilent(member.Id)
            ? $"Patroni on {member.Id} does not respond, so it cannot confirm {member.Id} as the leader. "
                + "Check that it runs, and that 'managers: patroni' has the URL of its REST API."
            : null;
    }

    /// <summary>Blocked writes have an alert of their own.</summary>
    IEnumerable<ProtectionGap> OfRouting() =>
        facts.Headline.Split is { AreClientsCutOff: true, OnlyWriter: not null }
            ? [new("routing", $"A fence cuts the clients off. {FenceDescription.Reroute(facts.Headline)}.")]
            : [];

    /// <summary>The alert of the split reports this, too.</summary>
    IEnumerable<ProtectionGap> OfLeaks() =>
        from side in facts.Headline.Split?.Sides ?? []
        where side.IsLeaking
        select new ProtectionGap("leak", $"Clients still commit on {side.Instance} in spite of its fence.");

    /// <summary>This raises no warning, because the fence holds against clients that do not override it.</summary>
    IEnumerable<ProtectionGap> OfOpenDatabases() =>
        from member in facts.Readiness?.Members ?? []
        from requirement in member.Requirements
        where requirement.AdmitsWrites
        group member.Instance by requirement into same
        select new ProtectionGap(same.Key.Name, $"{string.Join(", ", same)}: {same.Key.Detail}");

    /// <summary>A conflict of sites has an alert of its own.</summary>
    IEnumerable<ProtectionGap> OfSites() =>
        facts.Sites switch
        {
            { Conflict: { } found } => [new("sites", $"No fence acts between sites. {found.Summary}")],
            { Doubt: { } doubt } => [new(Unverified, $"The state of the database is unknown: {doubt}.")],
            _ => [],
        };

    IEnumerable<ProtectionGap> OfOtherServices() =>
        from host in facts.OtherServices
        select new ProtectionGap(
            "services",
            $"Another service of Primacy, on {host}, repairs this cluster without a common Lease, so each would run "
                + "its own repair. Stop one of them, set 'repair: observe' there, or give both the same 'leadership'.",
            CheckDelay,
            View.At
        );

    IEnumerable<ProtectionGap> OfStorage() =>
        facts.StorageFault is { } fault ? [new("space", fault, CheckDelay, View.At)] : [];

    /// <summary>
    /// A pod is rewound before a person could save its WAL. This gap precedes those of the check, because the same
    /// patch gives Primacy its login. It raises no warning, because nothing has become worse.
    /// </summary>
    IEnumerable<ProtectionGap> OfPodHook()
    {
        var canUseHook = facts.Context.Options.OffersPodHook && facts.SavesRows && View.Members.Count > 1;
        // Without a login, no pod can report its hook. After a working login, the cause is a changed password.
        var awaitsLogin =
            facts.MetBefore is [] && View.Members.All(one => one.Newest?.Failure is ProbeFailure.Authentication);
        // With an application's login the cluster is blind, which postpones the first check.
        var awaitsPrivileges =
            facts.Readiness is null && View.Members.All(one => one.State is { IsReplicationHidden: true });
        if (!canUseHook || !(awaitsLogin || awaitsPrivileges || facts.Coverage.IsUndecided(MemberHooks.RewindName)))
            yield break;
        var finding =
            awaitsLogin
                ? "No pod accepts Primacy's login. Unless you have made its role yourself, it comes with the hook."
            : facts.Hooks.Any(one => one.Rewind is HookState.Missing)
                ? "The pods have no hook, so the last commits before a crash may not be saved."
            : "Primacy's role may not see the pods' hook. Roles that you have made need the privileges.sql of the "
                + "manual. Otherwise the hook comes with a login.";
        yield return new("hook", $"{finding} {PlatformAdvice.InstallHook(ClusterPlatform.Pods, View.Cluster)}");
    }

    /// <summary>Members with the same finding share a gap. A rejected login explains all other findings.</summary>
    IEnumerable<ProtectionGap> OfCheck() =>
        from member in facts.Readiness?.Members ?? []
        where member.WasChecked && View[member.Instance]?.State is not null
        from requirement in member.Requirements
        where !requirement.IsMet && IsNeeded(requirement)
        group member.Instance by requirement into same
        let isLogin = same.Key.Name is RepairRequirement.Login
        orderby isLogin descending, same.Key.IsUnknown
        let members = string.Join(", ", same)
        select same.Key.IsUnknown
            ? new ProtectionGap(
                same.Key.Name,
                $"{members}: The requirement '{same.Key.Name}' is unknown. {same.Key.Detail}",
                CheckAgeMax,
                facts.Readiness!.At
            )
            : new ProtectionGap(
                same.Key.Name,
                $"{members}: {same.Key.Detail}",
                isLogin ? LoginDelay : CheckDelay,
                facts.Readiness!.At
            );

    /// <summary>Every poll has a newer answer for the managers, the members and the space.</summary>
    static bool IsNeeded(RepairRequirement requirement) =>
        requirement is { IsOptional: false, Name: not ("manager" or "members" or "space") };

    /// <summary>Undeclared members and those that do not respond have alerts of their own.</summary>
    IEnumerable<ProtectionGap> OfMembers()
    {
        foreach (var fault in ConfigurationFaults.Find(View, facts.Policy))
            yield return new("members", fault.Text);
        foreach (var member in View.Members.Where(one => one.State is null))
            yield return new(Unverified, $"{member.Id} cannot be checked, because it {member.NoAnswerReason}.");
    }

    IEnumerable<ProtectionGap> OfPatroni() =>
        from member in View.Members
        where facts.Context.IsAutomatic && member.State is not null
        let silence = DescribeSilentPatroni(View, member)
        where silence is not null
        select new ProtectionGap("manager", silence, ManagerDelay, View.At);

    /// <summary>A standby that has restarted is attached again before the warning.</summary>
    IEnumerable<ProtectionGap> OfDetachedStandbys() =>
        from one in DetachedStandby.FindAll(View)
        select new ProtectionGap(
            Attached,
            $"{one.Router.DisplayName} has detached the streaming standby {one.Member.Id}, and would not find it after "
                + "a failover. "
                + (
                    View.InPods
                        ? $"If that lasts, check that the pod {one.Member.Id} is ready, and read pgpool's log."
                        : $"Attach it: {one.Backend.AttachCommand}"
                ),
            facts.Context.IsInMaintenance ? null : ManagerDelay,
            View.At
        );

    /// <summary>Asks the gate that would allow the fence.</summary>
    IEnumerable<ProtectionGap> OfAutomation()
    {
        if (!facts.Context.IsAutomatic)
            return [new("mode", "A fence waits for an approval. To fence at once, set 'repair: protect'.")];
        return RepairGate
            .Check(RepairAction.UrgentFence, RepairAuthority.Automation, facts.Context, View)
            .Select(ToGap);
    }

    ProtectionGap ToGap(Objection objection) =>
        objection.Code switch
        {
            _ when objection.IsTransient => new(Unverified, objection.Reason),
            ObjectionCodes.ManagerPaused => new("manager", $"{objection.Reason} Resume it.", PauseDelay, View.At),
            ObjectionCodes.ManagerSilent or ObjectionCodes.ManagerUnlisted or ObjectionCodes.ManagerUnstated => new(
                "manager",
                objection.Reason,
                ManagerDelay,
                View.At
            ),
            _ => new(objection.Code, objection.Reason),
        };

    IEnumerable<ProtectionGap> OfRows() =>
        facts.SavesRows
            ? []
            : [new("export", "Lost rows are not saved. Set 'exportRows: true' and a 'maxMiB' above 0 under 'splits'.")];

    IEnumerable<ProtectionGap> OfHooks() =>
        facts
            .Coverage.FindFaults()
            .Select(one => new ProtectionGap("hook", one.Detail, HookDelay, facts.Readiness!.At) { Hook = one });

    IEnumerable<ProtectionGap> OfRescueDirectories()
    {
        if (facts.Hooks.Where(one => one.IsUnwritable).Select(one => one.Instance).ToArray() is [_, ..] members)
            yield return new(
                "hook",
                $"The rewind hook on {HumanReadable.List(members)} may not write to {PlatformAdvice.RescueDirectory}, "
                    + "so it may not keep lost commits. Let the server's user write there.",
                HookDelay,
                facts.Readiness!.At
            );
    }

    /// <summary>The hook of a pod runs at each start, and that of a host only in place of pg_rewind.</summary>
    IEnumerable<ProtectionGap> OfHookBypass() =>
        from report in View.Evidence.ManagerReports
        where facts.SavesRows && !View.InPods && !facts.Coverage.IsRemoved(MemberHooks.RewindName)
        let corrections = report.Rules?.RewindCorrections ?? []
        where corrections.Count > 0
        select new ProtectionGap(
            "hook",
            "Patroni's shared settings let it replace the data of an old primary before the rewind hook has saved "
                + $"its commits. Run: {PlatformAdvice.EditPatroni} "
                + string.Join(' ', corrections.Select(one => $"-s postgresql.{one}")),
            HookDelay,
            View.At
        );

    /// <summary>As in pods, this raises no warning, because nothing has become worse.</summary>
    IEnumerable<ProtectionGap> OfHostHook() =>
        facts.SavesRows && View.Members.Count > 1 && facts.Coverage.FindNeverInstalled() is { } missing
            ? [new("hook", missing.Detail) { Hook = missing }]
            : [];

    /// <summary>A role that cannot see the hooks cannot read their copies, or what a rewind leaves.</summary>
    IEnumerable<ProtectionGap> OfFetch()
    {
        var isRefused = facts.Readiness?.Members.Any(one => one.Hooks?.Rewind is HookState.Unknown) is true;
        if (isRefused && facts.SavesRows && View.Members.Count > 1)
            yield return new("fetch", LossDescription.DescribeRefusedFetch(View.InPods));
    }

    /// <summary>A standby does not start with fewer senders than its primary has.</summary>
    IEnumerable<ProtectionGap> OfSenders() =>
        from primary in View.Primaries
        let needed = primary.State?.Standbys.Count + RecordingNeed.CountSpareSenders(View) + 1
        where facts.SavesRows && View.Members.Count > 1 && primary.State?.Setup?.WalSendersMax < needed
        select new ProtectionGap(
            "senders",
            $"Lost rows are not saved, because {primary.Id} has too few WAL senders: Primacy takes one only if "
                + $"{RecordingNeed.SpareSenders} stay free beside those of the standbys. "
                + PlatformAdvice.RaiseWalSenders(View.Platform, needed!.Value)
        )
        {
            IsRequired = true,
        };

    /// <summary>This raises no warning: values that were dropped lack the hook too, which does.</summary>
    IEnumerable<ProtectionGap> OfGuard()
    {
        if (facts.Context.Options.UnguardedPods is [_, ..] pods && View.Members.Count > 1)
            yield return new("guard", PlatformAdvice.InstallGuard(ClusterPlatform.Pods, pods, View.Cluster));
    }

    IEnumerable<ProtectionGap> OfRunningGuards() =>
        GuardCoverage.FindMissing(View, facts.Context.Options.HasGuardSidecar || facts.Hooks.Any(one => one.HasWatch))
            is { Count: > 0 } missing
            ? [new(MemberHooks.WatchName, GuardCoverage.Describe(View, missing), HookDelay, View.At)]
            : [];

    /// <summary>No repair is sure to precede them: it may need a person, and DNS remembers a deleted pod.</summary>
    IEnumerable<ProtectionGap> OfProbes()
    {
        if (facts.Context.Options.HasSplitProbes)
            yield return new(
                "probes",
                "In a split, the database pods' probes may restart the primary to keep, which can erase its data. "
                    + PlatformAdvice.InstallHook(ClusterPlatform.Pods, View.Cluster)
            );
    }

    IEnumerable<ProtectionGap> OfPodRouters()
    {
        var lacksPcp = View.Evidence.ManagerReports.Any(one => one is { IsRouter: true, CanBeMoved: false });
        if (facts.Context.Managers.InPods && lacksPcp)
            yield return new(
                "router",
                "Primacy has no login at pgpool's pcp port, so pgpool may keep sending clients to a fenced server. "
                    + "Primacy has to be allowed to read pgpool's Secret. "
                    + PlatformAdvice.InstallHook(ClusterPlatform.Pods, View.Cluster)
            );
    }

    IEnumerable<ProtectionGap> OfMissingCheck()
    {
        var recent = facts.Readiness is { } last && (View.At - last.At).Duration() <= CheckAgeMax ? last.Members : [];
        var verified = recent.Where(one => one.WasChecked).Select(one => one.Instance);
        if (View.Members.Select(one => one.Id).Except(verified).ToArray() is [_, ..] others)
            yield return new(
                Unverified,
                $"There is no recent check of {HumanReadable.List(others)}. "
                    + $"Run: primacy plan {View.Cluster} --readiness"
            );
    }
}
