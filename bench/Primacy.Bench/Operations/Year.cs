using Primacy.Peers;

namespace Primacy.Bench.Operations;

/// <summary>The steps that exist, and their order for a seed.</summary>
internal static class Year
{
    public static readonly YearStep Installation = new("installation", site => site.Installation.InstallAsync());

    static readonly YearStep Removal = new("removal", PlannedWork.RemovePrimacyAsync);
    static readonly YearStep NewMember = new("new-member", PlannedWork.AddMemberAsync) { AffectsHooks = true };
    static readonly YearStep RetiredMember = new("retired-member", PlannedWork.RemoveMemberAsync);
    static readonly YearStep Upgrade = new("upgrade", PlannedWork.UpgradeServiceAsync) { AffectsHooks = true };
    static readonly YearStep MemberUpgrade = new("member-upgrade", site => site.Installation.UpgradeMembersAsync())
    {
        AffectsHooks = true,
    };
    static readonly YearStep Switchover = new("switchover", PlannedWork.SwitchOverAsync);
    static readonly YearStep UnseenCrash = Fault("unseen-crash", Faults.CrashUnseenAsync);
    static readonly YearStep LaggingCrash = Fault("lagging-crash", Faults.CrashWithLagAsync);

    static readonly YearStep[] Work =
    [
        Switchover,
        new("rolling-restart", PlannedWork.RestartInTurnAsync),
        new("whole-restart", PlannedWork.RestartAllAsync),
        new("migration", PlannedWork.MigrateAsync),
        new("migration-with-way-back", PlannedWork.MigrateWithWayBackAsync),
        new("bulk-load", PlannedWork.LoadAsync),
        NewMember,
        new("new-disk", PlannedWork.ReplaceDiskAsync) { AffectsHooks = true },
        new("new-passwords", PlannedWork.ChangePasswordsAsync),
        new("restore", Restore.RunAsync) { AffectsHooks = true },
        new("snapshot", site => Snapshot.RevertAsync(site, isPromoted: false)) { AffectsHooks = true },
        new("restore-without-target", site => Snapshot.RevertAsync(site, isPromoted: true)) { AffectsHooks = true },
        new("blue-green", BlueGreen.RunAsync),
        new("major-upgrade", MajorUpgrade.RunAsync) { AffectsHooks = true },
        Upgrade,
    ];

    static readonly YearStep[] AllFaults =
    [
        UnseenCrash,
        LaggingCrash,
        Fault("hung-patroni", Faults.FreezePatroniAsync, PeerKind.Patroni),
        Fault("hung-patroni-api", Faults.SilencePatroniApiAsync, PeerKind.Patroni),
        Fault("etcd-outage", Faults.StopEtcdAsync, PeerKind.Patroni),
        Fault("pulled-cable", Faults.PullCableAsync),
        Fault("power-cut", Faults.CutPowerAsync),
        Fault("partition", Faults.PartitionAsync),
        Fault("partition-with-customer", Faults.IsolateWithCustomerAsync),
        Fault("busy-pgbouncer", Faults.FillPoolAsync, RouterKind.PgBouncer.Manager),
        Fault("silent-standby", Faults.SilenceStandbyAsync, RouterKind.Pgpool.Manager),
        Fault("crash", Faults.CrashAsync),
        Fault("standby-crash", Faults.CrashStandbyAsync),
        Fault("hung-postmaster", Faults.FreezePostmasterAsync),
        Fault("failing-logins", Faults.LimitProcessesAsync),
        Fault("stray-standby", Faults.StrandStandbyAsync),
        .. RouterKind.All.Select(kind => RouterFault("stopped", kind, Faults.StopRouterAsync)),
        .. RouterKind.All.Select(kind => RouterFault("stuck", kind, Faults.StickRouterAsync)),
        .. from kind in RouterKind.All
        where kind.Host is not null
        select RouterFault("frozen", kind, Faults.FreezeRouterAsync),
    ];

    /// <summary>Returns the steps in a list such as "restore,crash"; null if the manager lacks one of them.</summary>
    public static YearStep[]? Parse(string names, PeerKind manager)
    {
        YearStep[] known = [.. Work, RetiredMember, MemberUpgrade, Removal, .. FaultsOf(manager)];
        var steps = names.Split(',').Select(name => Array.Find(known, one => one.Name == name)).ToArray();
        return steps.Contains(null) ? null : [.. steps.OfType<YearStep>()];
    }

    /// <summary>
    /// Shuffles all work. Each kind of fault occurs once, and a crash that needs a hook follows half of the steps that
    /// could break one. Both hooks are needed again after the last such step.
    /// </summary>
    public static YearStep[] Draw(YearOptions options, int seed)
    {
        var random = new Random(seed);
        YearStep[] steps = [.. Work, Switchover, .. FaultsOf(options.Manager)];
        random.Shuffle(steps);
        YearStep[] proofs = [LaggingCrash, UnseenCrash];
        List<YearStep> year = [];
        // An earlier release is upgraded first, because the year would only find its known faults.
        foreach (var step in steps.OrderByDescending(one => one == Upgrade && options.BeginsWithEarlierRelease))
        {
            year.Add(step);
            if (step == Upgrade && options.BeginsWithEarlierRelease)
                year.AddRange(proofs);
            else if (step.AffectsHooks && random.Next(2) == 0)
                year.Add(random.Next(3) == 0 ? LaggingCrash : UnseenCrash);
            if (step == NewMember)
                year.Add(RetiredMember);
            if (step == Upgrade)
                year.Add(MemberUpgrade);
        }
        return [.. year, .. proofs.Except(year[year.FindLastIndex(one => one.AffectsHooks)..]), Removal];
    }

    static IEnumerable<YearStep> FaultsOf(PeerKind manager) =>
        AllFaults.Where(one => (one.Manager ?? manager) == manager);

    static YearStep RouterFault(string name, RouterKind kind, Func<Site, Router, Task> cause) =>
        Fault($"{name}-{kind}", site => cause(site, site.FindRouter(kind)!), kind.Manager);

    static YearStep Fault(string name, Func<Site, Task> cause, PeerKind? manager = null) =>
        new(
            name,
            async site =>
            {
                await cause(site);
                await site.OnCall.SettleAsync();
            }
        )
        {
            IsFault = true,
            Manager = manager,
        };
}

internal sealed record YearStep(string Name, Func<Site, Task> RunAsync)
{
    public bool IsFault { get; init; }

    /// <summary>The only manager under which it can occur; null for any.</summary>
    public PeerKind? Manager { get; init; }

    /// <summary>True if the step replaces files or data that a hook depends on.</summary>
    public bool AffectsHooks { get; init; }
}
