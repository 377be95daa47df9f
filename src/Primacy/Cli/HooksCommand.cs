using System.CommandLine;
using System.Text.Json.Serialization;
using Primacy.Analysis;
using Primacy.DataDirectory;
using Primacy.Hooks;
using Primacy.Programs;
using Primacy.Saving.Fetching;

namespace Primacy.Cli;

/// <summary><c>primacy hooks</c> installs, checks and removes what the HA manager of a member calls.</summary>
internal sealed class HooksCommand(CommandCall call, ManagedMember member)
{
    static readonly Option<string?> Data = new("--data-directory", "-D")
    {
        Description = "The data directory, if this host has several members.",
        HelpName = "DIR",
    };

    static readonly Option<string?> ManagerConfig = new("--manager-config")
    {
        Description = "The patroni.yml or repmgr.conf, if it is not found.",
        HelpName = "FILE",
    };

    static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Make the changes without asking." };
    static readonly Option<bool> DryRun = new("--dry-run") { Description = "Only show the changes." };
    static readonly Option<bool> Purge = new("--purge") { Description = "Also delete saved copies of lost commits." };

    static readonly Option<bool> WithGuard = new("--guard")
    {
        Description = "Under repmgr, also make an old primary rejoin when systemd starts it.",
    };

    static readonly Option<bool> WithWatch = new("--watch")
    {
        Description = "Also keep the guard running, so that a primary that is cut off makes its commits wait.",
    };

    const string InstallExample = """
        primacy hooks install
            Make Patroni or repmgr save this member's WAL before each rewind. Run it as root on each member.
        primacy hooks install --watch
            Also keep this member from acknowledging commits while it is a primary that is cut off.
        primacy hooks install --catch-up --token-file orders-catch-up.token
            Also make this member fetch the commits that it lacks, before its promotion.
        primacy hooks install shop.orders
            Print the patch or the values that add the hook to the pods of a cluster in Kubernetes.
        """;

    const string CheckExample = """
        primacy hooks check
            Try the hooks as the server's user, and list what they have saved. Exit with 0 if they work.
        """;

    const string RemoveExample = """
        primacy hooks remove
            Restore the manager's configuration. What may be the only copy of lost commits stays.
        primacy hooks remove shop.orders
            Print the patch or the values that remove the hook from the pods of a cluster in Kubernetes.
        """;

    /// <summary>Beside JSON, the text goes to standard error, because it can contain warnings.</summary>
    readonly ConsoleOutput _screen = call.IsJson ? new(call.Error) : call.Screen;

    readonly string[] _program = LabProgram.CommandOf("primacy");

    IHook[] All =>
        [
            new RewindHook(),
            CatchUpCommand.CreateHook(call),
            new GuardHook(_program),
            new WatchHook(_program, call.GetValue(WithWatch)),
        ];

    bool MustAsk => !call.GetValue(Yes) && call.Services.ReadLine is not null;

    public static Command Create(CliServices services) =>
        new CliCommand("hooks", "Make a member save its WAL before it is rewound.", InstallExample)
        {
            new CliCommand("install", "Install the hooks on this member, and try them.", InstallExample)
            {
                Arguments = { PodHooksCommand.Cluster },
                Options =
                {
                    Data,
                    ManagerConfig,
                    Yes,
                    DryRun,
                    SharedOptions.Output,
                    WithGuard,
                    WithWatch,
                    CatchUpCommand.InstallOptions,
                    PodHooksCommand.Options,
                },
                Validators = { CatchUpCommand.ValidateInstall, PodHooksCommand.Validate },
                Action = new CommandAction(call => ChangeAsync(call, removes: false), services),
            },
            new CliCommand("check", "Try the hooks of this member.", CheckExample)
            {
                Options = { Data, ManagerConfig },
                Action = new CommandAction(call => RunAsync(call, command => command.CheckAsync()), services),
            },
            new CliCommand("remove", "Remove the hooks from this member.", RemoveExample)
            {
                Arguments = { PodHooksCommand.Cluster },
                Options = { Data, ManagerConfig, Yes, DryRun, SharedOptions.Output, Purge, PodHooksCommand.Options },
                Validators = { PodHooksCommand.Validate },
                Action = new CommandAction(call => ChangeAsync(call, removes: true), services),
            },
            AllowCatchUpCommand.Create(services),
            CatchUpCommand.Create(services),
        };

    static async Task<int> ChangeAsync(CommandCall call, bool removes)
    {
        if (call.GetValue(PodHooksCommand.Cluster) is { } cluster)
            return await PodHooksCommand.RunAsync(call, cluster, removes);
        if (call.IsJson && !call.GetValue(Yes) && !call.GetValue(DryRun))
            return call.Fail("--output json requires --yes or --dry-run");
        return await RunAsync(
            call,
            async command =>
            {
                var changes = await (removes ? command.RemoveAsync() : command.InstallAsync());
                call.Show(new HooksReport(changes.Length > 0, changes), HooksJson.Default.HooksReport, (_, _) => { });
            }
        );
    }

    static async Task<int> RunAsync(CommandCall call, Func<HooksCommand, Task> run)
    {
        if (call.GetValue(Data) is "" || call.GetValue(ManagerConfig) is "")
            return call.Fail("-D and --manager-config must not be empty");
        try
        {
            var member = await new MemberSearch(call.Cancellation).FindAsync(
                call.GetValue(Data),
                call.GetValue(ManagerConfig)
            );
            var command = new HooksCommand(call, member);
            command._screen.Sentences(
                $"Found {member.ManagerName} with {member.Configuration.Path}, for {member.DataDirectory}"
            );
            await run(command);
            return ExitCodes.Success;
        }
        catch (Exception fault)
            when (fault
                    is HookException
                        or RejoinException
                        or ProgramStartException
                        or IOException
                        or UnauthorizedAccessException
            )
        {
            return call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    async Task<string[]> InstallAsync()
    {
        var changes = await member.PlanDirectoryAsync(call.Cancellation);
        if (member.HookDirectory != member.MarkerDirectory)
            changes.AddRange(await member.PlanCreateAsync(member.HookDirectory, call.Cancellation));
        foreach (var hook in All.Where(one => IsRequested(one) || one.IsExpected(member)))
            changes.AddRange(await hook.PlanInstallAsync(member, call.Cancellation));
        // A script in a terminal that had no question to answer must not wait for one about the guard.
        var isDialogue = MustAsk && changes.Exists(one => !one.IsDone);
        var made = await ApplyAsync(changes);
        if (call.GetValue(DryRun))
            return made;
        await CheckAsync();
        foreach (var hook in All.OfType<IOfferedHook>().Where(one => !IsRequested(one) && !one.IsExpected(member)))
            await OfferAsync(hook, isDialogue);
        return made;

        bool IsRequested(IHook hook) =>
            call.GetValue(
                hook switch
                {
                    GuardHook => WithGuard,
                    WatchHook => WithWatch,
                    _ => CatchUpCommand.Install,
                }
            );
    }

    async Task OfferAsync(IOfferedHook hook, bool isDialogue)
    {
        if (hook.Explain(member) is not [_, ..] reasons)
            return;
        foreach (var reason in reasons)
            _screen.Sentences(reason);
        if (!isDialogue || await ConfirmAsync(hook) is not { } changes)
        {
            _screen.Line(hook.Instruction);
            return;
        }
        foreach (var change in changes)
            await change.ApplyAsync(call.Cancellation);
        if (changes is not [])
            await TestAsync(hook);
    }

    /// <summary>Returns the changes for a hook; null if it is declined or cannot be installed now.</summary>
    async Task<List<HookChange>?> ConfirmAsync(IOfferedHook hook)
    {
        try
        {
            var changes = await hook.PlanInstallAsync(member, call.Cancellation);
            changes = Show(changes);
            return changes is [] || await new Prompt(call).ConfirmAsync(hook.Question) ? changes : null;
        }
        catch (HookException obstacle)
        {
            _screen.Sentences($"It cannot be installed now: {obstacle.Message}");
            return null;
        }
    }

    async Task TestAsync(IHook hook) =>
        _screen.Sentences($"The {hook.Name} hook {await hook.TestAsync(member, call.Cancellation)}");

    async Task CheckAsync()
    {
        // The copies come first: after a failed rewind, the operator needs them although a test fails.
        foreach (var kept in KeptRescue.List(member))
            _screen.Line($"Saved: {kept.Path}, {HumanReadable.Bytes(kept.Bytes)}");
        foreach (var hook in All.Where(one => one.IsExpected(member)))
            await TestAsync(hook);
    }

    async Task<string[]> RemoveAsync()
    {
        var changes = new List<HookChange>();
        foreach (var hook in All)
            changes.AddRange(await hook.PlanRemoveAsync(member, call.Cancellation));
        var stays = KeptRescue.List(member).ToLookup(one => !one.HasNoCommits && !call.GetValue(Purge));
        var isConfirmed = call.GetValue(Yes) || call.GetValue(DryRun) || call.Services.ReadLine is not null;
        if (!isConfirmed && stays[false].FirstOrDefault(one => !one.HasNoCommits) is { } only)
            throw new HookException($"{only.Path} may be the only copy of lost commits: add --yes to delete it");
        // With PRIMACY_RESCUE_DIR, the entries are links.
        var paths = stays[false]
            .SelectMany(one =>
                one.IsForeignLink ? [one.Path] : new[] { RejoinDirectories.ResolveLinks(one.Path), one.Path }
            );
        // The hooks' files are deleted after the manager's reload.
        changes.Add(
            member.Run(
                $"Delete {member.HookDirectory}",
                """find "$1/" -mindepth 1 -delete""",
                member.HookDirectory
            ) with
            {
                IsDone =
                    !Directory.Exists(member.HookDirectory)
                    || Directory.GetFileSystemEntries(member.HookDirectory) is [],
            }
        );
        changes.Add(member.Delete(member.MarkerDirectory));
        changes.AddRange(await PlanRemovalNotesAsync());
        changes.AddRange(paths.Distinct().Select(member.Delete));
        var made = await ApplyAsync(changes);
        // The parents may be root's. That fails while a directory has content, which may be a person's.
        if (made.Length > 0 && !call.GetValue(DryRun))
            await Account.Current.RunAsync("rmdir", [member.HookDirectory, member.KeptDirectory], call.Cancellation);
        foreach (var kept in stays[true])
            _screen.Sentences(
                $"{kept.Path} stays, because it may be the only copy of lost commits. --purge deletes it."
            );
        return made;
    }

    /// <summary>The service expects the hooks that a cluster has had, until it sees these notes.</summary>
    async Task<List<HookChange>> PlanRemovalNotesAsync()
    {
        if (call.GetValue(Purge))
            return [.. member.SetNote(HookNotes.Removed, null)];
        if (!member.HasServer && !Directory.Exists(member.KeptDirectory))
            return [];
        return
        [
            .. await member.PlanDirectoryAsync(call.Cancellation),
            .. All.Where(hook => hook is not GuardHook)
                .SelectMany(hook => member.SetNote(HookNotes.Removed + hook.Name, "")),
        ];
    }

    /// <summary>Shows and returns the changes that are still to be made.</summary>
    List<HookChange> Show(List<HookChange> planned)
    {
        foreach (var notice in planned.Where(one => one.IsNotice))
            _screen.Sentences(notice.Description);
        var changes = planned.FindAll(one => !one.IsDone);
        _screen.Line(changes.Count == 0 ? "Nothing needs to be changed." : "Changes:");
        foreach (var change in changes)
            _screen.Sentences(change.Description, "  ");
        return changes;
    }

    /// <summary>Shows the changes, asks if there is a terminal, and makes them. Returns their descriptions.</summary>
    async Task<string[]> ApplyAsync(List<HookChange> changes)
    {
        if (!Environment.IsPrivilegedProcess && changes.Exists(one => one is { NeedsReload: true, IsDone: false }))
            await member.FindWriterAsync(member.Configuration.Path, call.Cancellation);
        // An interrupted run may have changed the file without a reload.
        if (changes.FindLastIndex(one => one.NeedsReload) is >= 0 and var last && changes.Exists(one => !one.IsDone))
            changes.Insert(last + 1, member.Reload());
        changes = Show(changes);
        string[] descriptions = [.. changes.Select(one => one.Description)];
        if (changes.Count == 0 || call.GetValue(DryRun))
            return descriptions;
        if (MustAsk && !await new Prompt(call).ConfirmAsync("Make these changes?"))
            throw new HookException("nothing was changed");
        foreach (var change in changes)
            await change.ApplyAsync(call.Cancellation);
        _screen.Line("The changes are made.");
        return descriptions;
    }
}

/// <summary>The changes that an installation or a removal has made, or in a dry run would make.</summary>
internal sealed record HooksReport(bool Changed, IReadOnlyList<string> Changes);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(HooksReport))]
internal sealed partial class HooksJson : JsonSerializerContext;
