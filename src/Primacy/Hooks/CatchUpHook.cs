using System.Text.RegularExpressions;
using Primacy.Files;
using Primacy.Repair;
using Primacy.Saving.CatchUp;
using Primacy.Saving.Fetching;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>Makes the manager run <c>primacy hooks catch-up</c> before it promotes the member.</summary>
/// <param name="command">That command without options.</param>
/// <param name="options">Its options; null to renew a hook that is installed, with those that it has.</param>
/// <param name="tokenFile">The file to copy; null to keep the installed one.</param>
internal sealed partial class CatchUpHook(string[] command, IEnumerable<string>? options, string? tokenFile) : IHook
{
    const string Script = ManagerConfiguration.CatchUpScript;
    const string DynamicScript = "dynamic-pre-promote";
    const string Token = "catch-up.token";

    /// <summary>The file with the command that the installation has put into the hook's line.</summary>
    const string FormerCommand = "former-pre-promote";

    /// <summary>Only a refusal stops the promotion, and not a program that is missing or was killed.</summary>
    const string IsNotRefused = "[ $? != 2 ]";

    public string Name => MemberHooks.CatchUpName;

    public bool IsExpected(ManagedMember member) =>
        member.IsMarked(Name)
        || File.Exists($"{member.HookDirectory}/{Name}")
        || FindScript(member.GetSetting(SettingOf(member))) is not null;

    public async Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation)
    {
        var (setting, directory) = (SettingOf(member), member.HookDirectory);
        var token = tokenFile is null or "" ? await ReadAsync(member, Token, cancellation) : TextFile.Read(tokenFile);
        var isManual = FindScript(FindFormer(member)) is not null;
        // The check after the installation reports a hook that cannot be renewed.
        if (CatchUpCredential.Parse(token) is not { } credential || isManual)
            return options is null
                ? []
                : throw new HookException(
                    isManual
                        ? $"{setting} names the hook in an unknown form: restore its former value, or write "
                            + ValueOf(member, directory, "YOUR-COMMAND")
                        : "--catch-up requires --token-file, with the file of 'primacy hooks allow-catch-up'"
                );
        RefuseEditedCommand(member);
        if (member.Configuration is PatroniConfiguration patroni && patroni.DisablesDynamic(setting))
            throw new HookException(
                $"an empty {setting} turns that of the dynamic configuration off on this member, and the hook would "
                    + "run it: set it to /bin/true instead"
            );
        var chosen =
            options
            ?? Option().Matches(await ReadAsync(member, Script, cancellation)).SelectMany(one => one.Value.Split(' '));
        var script = HookScripts.ForCatchUp(member, [.. command, .. chosen, "--token-file", $"{directory}/{Token}"]);
        List<HookChange> changes =
        [
            member.Write($"{directory}/{Token}", token, ManagedMember.Private),
            member.Write($"{directory}/{Script}", script, ManagedMember.Executable),
        ];
        if (member.Manager is HaManagers.Patroni)
        {
            var text = HookScripts.ForDynamicPrePromote(member);
            changes.Add(member.Write($"{directory}/{DynamicScript}", text, ManagedMember.Executable));
        }
        return
        [
            .. changes,
            // A running member only gets a hook that has passed a trial.
            new("Ask the service whether it knows this member", stop => AskAsync(member, $"{directory}/{Script}", stop))
            {
                IsDone = IsExpected(member) || !member.IsRunning,
            },
            // The value is not shown, because the user's own command may contain a password.
            member.Set(setting, FindTemplated(member) ?? ValueOf(member, directory, FindFormer(member))) with
            {
                Description = $"Add the catch-up hook to {setting} in {member.Configuration.Path}",
            },
            .. member.Manager is HaManagers.Patroni && FindFormer(member) is { } former
                ? (HookChange[])[member.Write($"{directory}/{FormerCommand}", former, ManagedMember.Private)]
                : [],
            .. directory == member.MarkerDirectory
                ? []
                : (HookChange[])[member.Delete($"{member.MarkerDirectory}/{Token}")],
            .. member.SetNote(HookNotes.Token, credential.Digest),
            .. member.SetNote(HookNotes.Removed + Name, null),
            .. member.Mark(Name, Script, program: command[0]),
        ];
    }

    public Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (FindTemplated(member) is not null)
            member.RefuseRemoval(SettingOf(member), Script);
        RefuseEditedCommand(member);
        return Task.FromResult<List<HookChange>>([
            member.Unmark(Name),
            member.Reset(SettingOf(member)),
            .. member.SetNote(HookNotes.Token, null),
        ]);
    }

    public async Task<string> TestAsync(ManagedMember member, CancellationToken cancellation)
    {
        const string Remedy = "Run: primacy hooks install --catch-up --token-file FILE";
        var value = member.GetSetting(SettingOf(member));
        if (FindScript(value) is not { } script)
            throw new HookException($"{SettingOf(member)} no longer names the catch-up hook. {Remedy}");
        if (!File.Exists(script) || !member.IsMarked(Name))
            throw new HookException($"the catch-up hook is not installed for {member.DataDirectory}. {Remedy}");
        var inherited = $"{member.Configuration.GetInherited(SettingOf(member))}".Trim();
        if (!value!.Contains(inherited, StringComparison.Ordinal))
            throw new HookException(
                $"the catch-up hook does not run the inherited {SettingOf(member)}. Run: primacy hooks install"
            );
        if (RunsOutdatedCommand(member))
            throw new HookException(
                $"the catch-up hook runs an earlier value of {SettingOf(member)}. Run: primacy hooks install"
            );
        var result = member.IsRunning
            ? $"works. {await AskAsync(member, script, cancellation)}"
            : "is installed. 'primacy hooks check' tries it when the server runs.";
        return script == $"{member.HookDirectory}/{Script}" ? result : $"{result} {ManagedMember.Outdated}";
    }

    static async Task<string> AskAsync(ManagedMember member, string script, CancellationToken cancellation)
    {
        var result = await member.Owner.RunAsync(script, ["--dry-run"], cancellation);
        var text = $"{result.Output}{result.Errors}".Replace("primacy: ", "", StringComparison.Ordinal).Trim();
        return result.IsSuccess
            ? text
            : throw new HookException(
                $"{text} Check that the service runs, lists this member and is reachable, and repeat this."
            );
    }

    /// <summary>Returns a file of the installed hook, wherever that is; empty if there is none.</summary>
    static async Task<string> ReadAsync(ManagedMember member, string name, CancellationToken cancellation)
    {
        var named = Path.GetDirectoryName(FindScript(member.GetSetting(SettingOf(member))));
        string[] places = [member.HookDirectory, named ?? member.HookDirectory, member.MarkerDirectory];
        return Array.Find(places, one => File.Exists($"{one}/{name}")) is { } found
            ? (await member.Owner.RunAsync("cat", [$"{found}/{name}"], cancellation)).Output
            : "";
    }

    /// <summary>
    /// Keeps the former command as it was written. Patroni's fences the former primary and may cancel the promotion,
    /// so it runs first. That of repmgr is the promotion itself.
    /// </summary>
    static string ValueOf(ManagedMember member, string directory, string? former)
    {
        var script = ShellWord.Of($"{directory}/{Script}");
        if (member.Manager is HaManagers.Repmgr)
            return former is null
                ? throw new HookException(
                    $"{member.Configuration.Path} has no promote_command, so repmgrd never promotes"
                )
                : $"{script} >&2; {IsNotRefused} || exit 2; {former}";
        var guard = former is null ? """[ ! -e "$1" ] || """ : "";
        former ??= ShellWord.Of($"{directory}/{DynamicScript}");
        var steps = $"""export {HookScripts.ManagerVariable}=$PPID; {guard}"$@" || exit; "$0"; {IsNotRefused}""";
        return $"/bin/sh -c '{steps}' {script} {former}";
    }

    /// <summary>The comment would bring back a command that may be gone, and then no promotion succeeds.</summary>
    static void RefuseEditedCommand(ManagedMember member)
    {
        var setting = SettingOf(member);
        var (value, former) = (member.GetSetting(setting) ?? "", $"{member.Configuration.GetFormerLocal(setting)}");
        if (value == former || Path.GetDirectoryName(FindScript(value)) is not { } directory)
            return;
        // Version 0.4 had other steps for Patroni, and copied the command of the dynamic configuration.
        var isUnchanged =
            member.Manager is HaManagers.Patroni
            && !value.Contains(HookScripts.ManagerVariable, StringComparison.Ordinal)
                ? value.EndsWith(former.TrimEnd(), StringComparison.Ordinal)
                : value == ValueOf(member, directory, FindFormer(member));
        // Version 0.5 overlooked an inherited command, which a new installation brings back.
        var lacksInherited =
            member.Manager is HaManagers.Patroni
            && member.Configuration.GetInherited(setting) is not null
            && value == ValueOf(member, directory, former: null);
        if (!isUnchanged && !lacksInherited && !RunsOutdatedCommand(member))
            throw new HookException(
                $"{setting} in {member.Configuration.Path} was edited after the installation: set it to your own "
                    + "command alone, without the hook, and repeat this"
            );
    }

    /// <summary>Checks whether the hook's line is as installed, while an inherited command has changed.</summary>
    static bool RunsOutdatedCommand(ManagedMember member)
    {
        var path = $"{member.HookDirectory}/{FormerCommand}";
        if (!File.Exists(path))
            return false;
        var installed = File.ReadAllText(path);
        return installed != FindFormer(member)
            && member.GetSetting(SettingOf(member)) == ValueOf(member, member.HookDirectory, installed);
    }

    /// <summary>Returns the user's own command. In a value from a template, it follows the hook.</summary>
    static string? FindFormer(ManagedMember member)
    {
        if (FindTemplated(member) is not { } value)
            return member.Configuration.GetFormerLocal(SettingOf(member))?.ToString();
        if (member.Manager is HaManagers.Patroni && value.TrimEnd() == ValueOf(member, member.HookDirectory, null))
            return null;
        var start = ValueOf(member, member.HookDirectory, "");
        return value.StartsWith(start, StringComparison.Ordinal) ? value[start.Length..] : value;
    }

    /// <summary>Returns a value that names the hook, and that Primacy has not written; null if there is none.</summary>
    static string? FindTemplated(ManagedMember member) =>
        $"{member.Configuration.GetFormerLocal(SettingOf(member))}" is var value && FindScript(value) is not null
            ? value
            : null;

    static string SettingOf(ManagedMember member) =>
        member.Manager is HaManagers.Patroni ? "pre_promote" : "promote_command";

    static string? FindScript(string? setting) =>
        ScriptPath().Match(setting ?? "") is { Success: true } match
            ? match.Groups["path"].Value.Replace(@"'\''", "'", StringComparison.Ordinal)
            : null;

    [GeneratedRegex($@"(^|\s)((?<path>/[^\s']*/{Script})|'(?<path>/([^']|'\\'')*/{Script})')(\s|$)")]
    private static partial Regex ScriptPath();

    [GeneratedRegex(@"(?<= )(--refuse-incomplete|--timeout [\w.]+)(?= )")]
    private static partial Regex Option();
}
