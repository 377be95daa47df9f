using Primacy.CatchUp;
using Primacy.Files;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>Makes the manager run <c>primacy hooks catch-up</c> before it promotes the member.</summary>
/// <param name="command">That command with its options, except for the data directory and the token file.</param>
/// <param name="tokenFile">The file to copy; null to keep the installed one.</param>
internal sealed class CatchUpHook(IEnumerable<string> command, string? tokenFile) : IHook
{
    /// <summary>Only a refusal stops the promotion, and not a program that is missing or was killed.</summary>
    const string IsNotRefused = "[ $? != 2 ]";

    /// <summary>
    /// The service's certificate is pinned. .NET would still load all of the system's, which on a busy host takes
    /// longer than the hook waits for an answer.
    /// </summary>
    const string NoSystemCertificates = "export SSL_CERT_FILE=/dev/null SSL_CERT_DIR=/dev/null";

    public string Name => "catch-up";

    public Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation)
    {
        var (setting, token) = (SettingOf(member), TokenOf(member));
        var given = tokenFile is not (null or "") ? TextFile.Read(tokenFile) : null;
        if (given is null ? !File.Exists(token) : CatchUpCredential.Parse(given) is null)
            throw new HookException(
                "--catch-up requires --token-file, with the file that 'primacy hooks allow-catch-up' has written"
            );
        var words = command.Concat(["-D", member.DataDirectory, "--token-file", token]).Select(RepairCommand.Quote);
        var script = $"#!/bin/sh\n{NoSystemCertificates}\nexec {string.Join(' ', words)} \"$@\"\n";
        List<HookChange> changes = given is null ? [] : [member.Write(token, given, ManagedMember.Private)];
        changes.Add(member.Write(ScriptOf(member), script, ManagedMember.Executable));
        // The manager only gets a hook that has passed a trial.
        changes.Add(
            new("Ask the service whether it knows this member", stop => AskServiceAsync(member, stop))
            {
                IsDone = member.IsMarked(Name),
            }
        );
        changes.Add(member.Set(setting, ValueOf(member)));
        changes.Add(member.Mark(Name, ManagerConfiguration.SignatureOf(setting)));
        return Task.FromResult(changes);
    }

    public Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation) =>
        Task.FromResult<List<HookChange>>([member.Unmark(Name), member.Reset(SettingOf(member))]);

    public async Task<string> TestAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (member.GetSetting(SettingOf(member)) != ValueOf(member))
            throw new HookException($"{SettingOf(member)} has changed: run 'primacy hooks install --catch-up' again");
        return await AskServiceAsync(member, cancellation);
    }

    static async Task<string> AskServiceAsync(ManagedMember member, CancellationToken cancellation)
    {
        var result = await member.Owner.RunAsync(ScriptOf(member), ["--dry-run"], cancellation);
        var text = $"{result.Output}{result.Errors}".Replace("primacy: ", "", StringComparison.Ordinal).Trim();
        return result.IsSuccess
            ? text
            : throw new HookException($"{text} Check that the service runs and this host reaches it, and repeat this.");
    }

    /// <summary>
    /// Keeps the former command as it was written. Patroni's fences the former primary and may cancel the promotion,
    /// so it runs first. That of repmgr is the promotion itself.
    /// </summary>
    static string ValueOf(ManagedMember member)
    {
        var (script, former) = (RepairCommand.Quote(ScriptOf(member)), member.GetFormerSetting(SettingOf(member)));
        if (member.Manager is HaManagers.Patroni)
            return $"""/bin/sh -c '"$@" || exit; "$0"; {IsNotRefused}' {script} {former}""".TrimEnd();
        return former is null
            ? throw new HookException($"{member.Configuration.Path} has no promote_command, so repmgrd never promotes")
            : $"{script} >&2; {IsNotRefused} || exit 2; {former}";
    }

    static string SettingOf(ManagedMember member) =>
        member.Manager is HaManagers.Patroni ? "pre_promote" : "promote_command";

    static string ScriptOf(ManagedMember member) => $"{member.HookDirectory}/before-promotion";

    static string TokenOf(ManagedMember member) => $"{member.HookDirectory}/catch-up.token";
}
