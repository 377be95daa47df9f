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
    static readonly YearStep[] FaultsOfPatroni =
    [
        Fault("hung-patroni", Faults.FreezePatroniAsync),
        Fault("etcd-outage", Faults.StopEtcdAsync),
    ];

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
        .. FaultsOfPatroni,
        Fault("pulled-cable", Faults.PullCableAsync),
        Fault("power-cut", Faults.CutPowerAsync),
        Fault("partition", Faults.PartitionAsync),
        Fault("crash", Faults.CrashAsync),
        Fault("standby-crash", Faults.CrashStandbyAsync),
        Fault("hung-postmaster", Faults.FreezePostmasterAsync),
        Fault("stuck-address", Faults.KeepAddressAsync),
        Fault("stray-standby", Faults.StrandStandbyAsync),
    ];

    /// <summary>Returns the steps in a list such as "restore,crash"; null if one of them is unknown.</summary>
    public static YearStep[]? Parse(string names)
    {
        YearStep[] known = [.. Work, RetiredMember, MemberUpgrade, Removal, .. AllFaults];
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
        YearStep[] steps =
        [
            .. Work,
            Switchover,
            .. AllFaults.Where(one => !FaultsOfPatroni.Contains(one) || options.Manager is PeerKind.Patroni),
        ];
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

    static YearStep Fault(string name, Func<Site, Task> cause) =>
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
        };
}

internal sealed record YearStep(string Name, Func<Site, Task> RunAsync)
{
    public bool IsFault { get; init; }

    /// <summary>True if the step replaces files or data that a hook depends on.</summary>
    public bool AffectsHooks { get; init; }
}
