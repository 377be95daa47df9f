using Primacy.Peers;

namespace Primacy.Bench.Operations;

/// <summary>The steps that exist, and their order for a seed.</summary>
internal static class Year
{
    public static readonly YearStep Installation = new("installation", site => site.Installation.InstallAsync());

    static readonly YearStep Removal = new("removal", PlannedWork.RemovePrimacyAsync);
    static readonly YearStep NewMember = new("new-member", PlannedWork.AddMemberAsync) { AffectsHooks = true };
    static readonly YearStep RetiredMember = new("retired-member", PlannedWork.RemoveMemberAsync);
    static readonly YearStep Switchover = new("switchover", PlannedWork.SwitchOverAsync);
    static readonly YearStep UnseenCrash = Fault("unseen-crash", Faults.CrashUnseenAsync);
    static readonly YearStep LaggingCrash = Fault("lagging-crash", Faults.CrashWithLagAsync);
    static readonly YearStep HungPatroni = Fault("hung-patroni", Faults.FreezePatroniAsync);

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
        new("major-upgrade", MajorUpgrade.RunAsync) { AffectsHooks = true },
        new("upgrade", site => site.Installation.UpgradeAsync()) { AffectsHooks = true },
    ];

    static readonly YearStep[] AllFaults =
    [
        UnseenCrash,
        LaggingCrash,
        HungPatroni,
        Fault("partition", Faults.PartitionAsync),
        Fault("crash", Faults.CrashAsync),
        Fault("standby-crash", Faults.CrashStandbyAsync),
    ];

    /// <summary>Returns the steps in a list such as "restore,crash"; null if one of them is unknown.</summary>
    public static YearStep[]? Parse(string names)
    {
        YearStep[] known = [.. Work, RetiredMember, Removal, .. AllFaults];
        var steps = names.Split(',').Select(name => Array.Find(known, one => one.Name == name)).ToArray();
        return steps.Contains(null) ? null : [.. steps.OfType<YearStep>()];
    }

    /// <summary>
    /// Shuffles all work. Each kind of fault occurs once, and a crash that needs a hook follows half of the steps that
    /// could break one.
    /// </summary>
    public static YearStep[] Draw(PeerKind manager, int seed)
    {
        var random = new Random(seed);
        YearStep[] steps =
        [
            .. Work,
            Switchover,
            .. AllFaults.Where(one => one != HungPatroni || manager is PeerKind.Patroni),
        ];
        random.Shuffle(steps);
        List<YearStep> year = [];
        foreach (var step in steps)
        {
            year.Add(step);
            if (step.AffectsHooks && random.Next(2) == 0)
                year.Add(random.Next(3) == 0 ? LaggingCrash : UnseenCrash);
            if (step == NewMember)
                year.Add(RetiredMember);
        }
        return [.. year, Removal];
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
