using System.Text.RegularExpressions;
using Primacy.DataDirectory;

namespace Primacy.Hooks;

/// <summary>The drop-in that makes PostgreSQL's systemd unit run the guard's script, as the server's user.</summary>
internal sealed partial class GuardDropIn(ManagedMember member, string script)
{
    const string FileName = "primacy-guard.conf";

    /// <summary>
    /// The end of a shell script that runs its arguments as the guard. After a refusal, the start fails, so that the
    /// boot goes on, and the guard continues in a transient unit, which starts the server when it may. Only a refusal
    /// creates that unit, and every start or stop of the server ends it. Restart= would also restart a server that has
    /// crashed. The files in deploy/systemd have the same text.
    /// </summary>
    public const string RunGuard = """
        systemctl stop "primacy-guard-%n" 2>/dev/null; "$$@" && exit; code=$$?; \
            [ $$code = 2 ] || [ $$code = 3 ] || exit $$code; \
            systemd-run --quiet --no-block --collect --unit "primacy-guard-%n" --description "Guard of %n" \
            -p "PartOf=%n" -p "After=%n" /bin/sh -c "$$0" "%n" "$$@" --retry; exit $$code' \
            '"$$@" && systemctl start --no-block "$$0"'
        """;

    string Word => Systemd.Quote(script);

    string Command => $"runuser -u {Systemd.Quote(member.Owner.Name)} -- {Word}";

    /// <summary>The "+" runs a command as root, also in a unit that has a user, as that of the RPM packages.</summary>
    string Text =>
        $"""
            # Written by 'primacy hooks install', and deleted by 'primacy hooks remove'.
            [Unit]
            Wants=network-online.target
            After=network-online.target

            [Service]
            ExecStartPre=+/bin/sh -c '[ -e "$$5" ] || exit 0; \
                {RunGuard} \
                {Command} before-start
            ExecStartPost=-+/bin/sh -c '[ ! -e "$$5" ] || exec "$$@"' sh {Command} after-start
            TimeoutStartSec=infinity

            """;

    /// <summary>Returns the member's drop-ins. After a major upgrade, one is left in the former unit.</summary>
    public string[] List() =>
        [
            .. (Directory.Exists(Systemd.Units) ? Directory.GetDirectories(Systemd.Units, "*.service.d") : [])
                .Select(directory => $"{directory}/{FileName}")
                .Where(file => File.Exists(file) && File.ReadAllText(file).Contains(Word, StringComparison.Ordinal)),
        ];

    /// <summary>Returns the unit that starts the server at boot. repmgr may have restarted it outside of it.</summary>
    public string FindUnit(string configFile)
    {
        if (UnitName().Match(new LocalServer(member.DataDirectory, "", []).FindUnit() ?? "") is { Success: true } own)
            return own.Value;
        if (configFile.Split('/') is ["", "etc", "postgresql", var major, var name, _])
            return $"postgresql@{major}-{name}";
        if (StartCommand().Match(member.GetSetting("service_start_command") ?? "") is { Success: true } command)
            return CheckStartsServer(command.Groups["unit"].Value, configFile);
        return member.ConfiguredDirectory.Split('/') is ["", "var", "lib", "pgsql", var version, "data"]
            ? $"postgresql-{version}"
            : throw new HookException(
                "the guard needs the systemd unit of the server, and none was found: set service_start_command in "
                    + $"{member.Configuration.Path} to 'sudo systemctl start UNIT'"
            );
    }

    public List<HookChange> PlanWrite(string unit)
    {
        Systemd.RefuseControlCharacters([script, member.Owner.Name, unit]);
        var path = PathOf(unit);
        if ($"{Systemd.Units}/{unit}.service.d/guard.conf" is var manual && File.Exists(manual))
            throw new HookException($"a guard was installed by hand: to replace it, delete {manual} first");
        var changes = List().Where(one => one != path).Select(Delete).ToList();
        if (!File.Exists(path) || File.ReadAllText(path) != Text)
            changes.Add(Systemd.AsRoot($"Write {path}", Systemd.Write, [path, Text]));
        return changes;
    }

    public List<HookChange> PlanDelete() => [.. List().Select(Delete)];

    /// <exception cref="HookException">The unit would start the server without the guard.</exception>
    public async Task CheckAsync(string unit, CancellationToken cancellation)
    {
        if (!List().Contains(PathOf(unit)))
            throw new HookException($"{unit} starts the server without the guard. Run: primacy hooks install");
        const string IsLoaded = """systemctl show -p ExecStartPre -- "$1.service" | grep -q before-start""";
        if (Systemd.IsRunning && !await Account.Current.SucceedsAsync(IsLoaded, unit, cancellation))
            throw new HookException(
                $"systemd has not loaded {PathOf(unit)}: check that the unit exists, and run 'systemctl daemon-reload'"
            );
    }

    static string PathOf(string unit) => $"{Systemd.Units}/{unit}.service.d/{FileName}";

    /// <summary>repmgr.conf can name any unit, and the guard would keep that from starting.</summary>
    string CheckStartsServer(string unit, string configFile) =>
        UnitFiles.OfSystem.NamesAny(
            unit,
            [member.DataDirectory, member.ConfiguredDirectory, Path.GetDirectoryName(configFile)!]
        )
            ? unit
            : throw new HookException(
                $"service_start_command in {member.Configuration.Path} names the unit {unit}, whose files do not "
                    + $"name {member.DataDirectory}. Correct that setting. If the unit does start this server, add "
                    + $"Environment=PGDATA={member.DataDirectory} to it"
            );

    /// <summary>A guard that keeps trying would still start the server.</summary>
    static HookChange Delete(string path) =>
        Systemd.AsRoot(
            $"Delete {path}",
            """rm -f "$1"; rmdir "${1%/*}" 2>/dev/null || :; systemctl stop "primacy-guard-$2" 2>/dev/null || :""",
            [path, Path.GetFileNameWithoutExtension(Path.GetDirectoryName(path))!]
        );

    [GeneratedRegex(@"\Apostgresql.*(?=\.service\z)")]
    private static partial Regex UnitName();

    [GeneratedRegex(@"\bsystemctl\s+(-\S+\s+)*start\s+(?<unit>\w[\w@.-]*?)(\.service)?(\s|;|$)")]
    private static partial Regex StartCommand();
}
