using Primacy.Postgres;
using Primacy.Programs;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>
/// Makes systemd run <c>primacy guard --rejoin</c> before it starts a server under repmgr. The guard uses repmgr's
/// login, which every member already admits from the others.
/// </summary>
/// <param name="program">The words that start Primacy.</param>
internal sealed class GuardHook(string[] program) : IOfferedHook
{
    public string Name => "guard";

    public string Question => "Install the guard?";

    public string Instruction => "To add the guard, run: primacy hooks install --guard";

    public string[] Explain(ManagedMember member) =>
        member.Manager is HaManagers.Repmgr
            ?
            [
                "Under repmgr, an old primary that boots after a failover becomes a second primary.",
                "The guard saves its lost rows and starts it as a standby. If in doubt, it leaves it stopped.",
            ]
            : [];

    public bool IsExpected(ManagedMember member) => DropInOf(member).List() is not [];

    public async Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (member.Manager is not HaManagers.Repmgr)
            throw new HookException("--guard is only for repmgr: Patroni rejoins an old primary automatically");
        if (!member.IsRunning)
            return IsExpected(member)
                ? []
                : throw new HookException("the guard takes the members from repmgr's table: start the server first");
        var (script, unit) = await ReadSetupAsync(member, cancellation);
        return
        [
            // A guard that cannot log in lets every server start, so it must not replace one that works.
            new("Try repmgr's login on the other members", stop => TryLoginAsync(member, script, stop))
            {
                IsDone = Write(member, script).IsDone && IsExpected(member),
            },
            Write(member, script),
            .. DropInOf(member).PlanWrite(unit),
        ];
    }

    public Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation) =>
        Task.FromResult(DropInOf(member).PlanDelete());

    public async Task<string> TestAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (!File.Exists(PathOf(member)))
            throw new HookException($"the guard's script {PathOf(member)} is missing. Run: primacy hooks install");
        var logins = await TryLoginAsync(member, $". {ShellWord.Of(PathOf(member))}", cancellation);
        if (!member.IsRunning)
            return $"is installed. {logins}";
        var (script, unit) = await ReadSetupAsync(member, cancellation);
        await DropInOf(member).CheckAsync(unit, cancellation);
        return Write(member, script).IsDone
            ? $"works, and runs when systemd starts {unit}. {logins}"
            : throw new HookException(
                "the members, repmgr's settings or Primacy have changed since the guard was installed. "
                    + "Run: primacy hooks install"
            );
    }

    static string PathOf(ManagedMember member) => $"{member.HookDirectory}/guard";

    static HookChange Write(ManagedMember member, string script) =>
        member.Write(PathOf(member), script, ManagedMember.Executable);

    static GuardDropIn DropInOf(ManagedMember member) => new(member, PathOf(member));

    /// <summary>Returns the sentences of <c>primacy guard --check-login</c>.</summary>
    /// <exception cref="HookException">It has failed.</exception>
    public static string ReadLoginCheck(ProgramResult result)
    {
        var errors = result.Errors.Replace("primacy: ", "", StringComparison.Ordinal).Trim().ReplaceLineEndings(" ");
        return result.IsSuccess
            ? result.Output.Trim().ReplaceLineEndings(" ")
            : throw new HookException($"the guard does not work: {errors}");
    }

    static async Task<string> TryLoginAsync(ManagedMember member, string script, CancellationToken cancellation) =>
        ReadLoginCheck(await member.Owner.RunAsync("/bin/sh", ["-s", "check-login"], cancellation, script));

    /// <summary>Asks the running server for its configuration file and for the other members.</summary>
    async Task<(string Script, string Unit)> ReadSetupAsync(ManagedMember member, CancellationToken cancellation)
    {
        var (configFile, _, nodes) = await RepmgrNodes.ReadAsync(member, cancellation);
        ServerAddress[] others = [.. nodes.Where(one => !one.IsWitness).Select(one => one.Address)];
        if (others is [])
            throw new HookException("repmgr lists no other member: register the standbys before you add the guard");
        string[] command =
        [
            .. program,
            "guard",
            MemberLogin.OfRepmgr(member).ConninfoOf(others),
            "-D",
            member.DataDirectory,
            "--timeout",
            $"{TimeoutSecondsOf(member)}s",
            "--bin",
            member.Programs,
            // A clone and a rewind delete the options of the last start, which name this file.
            .. Path.GetDirectoryName(configFile) == member.DataDirectory ? [] : (string[])["--config-file", configFile],
        ];
        return (ScriptOf(member, command, configFile), DropInOf(member).FindUnit(configFile));
    }

    /// <summary>A booting host is busy, and a new primary whose answer comes too late would be overlooked.</summary>
    static int TimeoutSecondsOf(ManagedMember member)
    {
        var text = Conninfo.Find(member.GetSetting("conninfo") ?? "", "connect_timeout");
        return Math.Clamp(int.TryParse(text, out var seconds) ? seconds : 0, 10, 30);
    }

    /// <summary>Returns the start of a script, with a function that queries the member's own server.</summary>
    static string StartOf(ManagedMember member)
    {
        var login = MemberLogin.OfRepmgr(member);
        return $$"""
            #!/bin/sh
            # Written by 'primacy hooks install'. systemd runs it before and after the start of PostgreSQL.
            unit_data=$PGDATA
            # The variables of the unit must not make a start differ from 'primacy hooks check'.
            unset $(env | sed -n 's/^\(PG[A-Z]*\)=.*/\1/p') PGDATA
            export HOME="$(getent passwd "$(id -u)" | cut -d: -f6)"
            {{(login.Password is { } password ? $"export PGPASSWORD={ShellWord.Of(password)}" : "")}}
            query() {
                echo "$1" | timeout 20 {{ShellWord.Of($"{member.Programs}/psql")}} -XAtw \
                    -v ON_ERROR_STOP=1 -v node={{ShellWord.Of(member.GetSetting("node_id") ?? "")}} \
                    -d {{ShellWord.Of(login.ConninfoOf([RepmgrNodes.OwnAddressOf(member)]))}}
            }
            """;
    }

    /// <summary>PGDATA may name the directory of the configuration. Debian's units do not set it.</summary>
    string ScriptOf(ManagedMember member, string[] command, string configFile) =>
        $$"""
            {{StartOf(member)}}
            guard() { {{string.Join(' ', command.Select(ShellWord.Of))}} "$@"; }
            program={{ShellWord.Of(program[^1])}}
            data={{ShellWord.Of(member.DataDirectory)}}
            config={{ShellWord.Of(Path.GetDirectoryName(configFile)!)}}
            version={{ShellWord.Of(File.ReadAllText($"{member.DataDirectory}/PG_VERSION").Trim())}}
            outdated() { echo "No guard: $1. Run: primacy hooks install"; exit 0; }
            case $1 in
            check-login) guard --check-login ;;
            before-start)
                rm -f "$0.was-primary"
                [ -e "$program" ] || { echo "No guard: Primacy is not installed."; exit 0; }
                [ -e "$data" ] || outdated "$data does not exist"
                [ -z "$unit_data" ] || [ "$unit_data" -ef "$data" ] || [ "$unit_data" -ef "$config" ] ||
                    outdated "it was installed for $data, not for $unit_data"
                # Debian's units set no PGDATA.
                configured=$({{ShellWord.Of(
                member.Programs
            )}}/postgres -C data_directory -D "$config" 2>/dev/null)
                [ ! -d "$configured" ] || [ "$configured" -ef "$data" ] ||
                    outdated "it was installed for $data, not for $configured"
                # An interrupted rejoin, which the guard continues, may have moved the file.
                [ ! -e "$data/PG_VERSION" ] || [ "$(cat "$data/PG_VERSION")" = "$version" ] ||
                    outdated "it was installed for PostgreSQL $version"
                [ "$2" != --retry ] || { guard --rejoin --retry; exit; }
                [ -e "$data/standby.signal" ] || touch "$0.was-primary"
                # Waiting at every start would turn a restart into a failover. After a refusal it costs nothing, and
                # gives the standbys time to follow a primary that was just promoted.
                guard --rejoin || { [ $? = 2 ] && guard --rejoin --wait 60s; }
                ;;
            after-start)
                rm "$0.was-primary" 2>/dev/null && [ -e "$data/standby.signal" ] || exit 0
                # repmgrd starts next, and would end if the server had not replayed its new record yet.
                deadline=$(($(date +%s) + 300))
                while [ "$(date +%s)" -lt "$deadline" ]; do
                    type=$(query "SELECT type FROM repmgr.nodes WHERE node_id = :'node'" 2>/dev/null)
                    [ "$type" != standby ] && [ -e "$data/postmaster.pid" ] || break
                    sleep 1
                done
                ;;
            esac

            """;
}
