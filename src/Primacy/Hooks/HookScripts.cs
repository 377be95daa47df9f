using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>
/// The scripts that a manager's file names. They read that file when they run, because an upgrade changes the data
/// directory and the version. Only the catch-up itself needs Primacy's program.
/// </summary>
internal static class HookScripts
{
    /// <summary>The variable with the process ID of the Patroni that has called a script.</summary>
    public const string ManagerVariable = "HOOK_MANAGER_PID";

    /// <summary>
    /// The service's certificate is pinned. .NET would still load all of the system's, which on a busy host takes
    /// seconds of the failover.
    /// </summary>
    const string NoSystemCertificates = "export SSL_CERT_FILE=/dev/null SSL_CERT_DIR=/dev/null";

    /// <summary>Returns the script that runs a command with the data directory of the running server.</summary>
    public static string ForCatchUp(ManagedMember member, IEnumerable<string> command) =>
        $"""
            {StartWithData(member)}
            {NoSystemCertificates}
            exec {Join(command)} -D "$data" "$@"

            """;

    /// <summary>Returns the script that runs the pre_promote of the dynamic configuration, as Patroni would.</summary>
    public static string ForDynamicPrePromote(ManagedMember member) =>
        $$"""
            {{StartWithData(member)}}
            # The dynamic configuration may contain the hook's own line, which calls this script again.
            [ -z "$HOOK_IN_DYNAMIC" ] || exit 0
            export HOOK_IN_DYNAMIC=1
            file=$data/patroni.dynamic.json
            [ -f "$file" ] || echo "primacy: $file does not exist, so no pre_promote of it is run" >&2
            grep -qs '"pre_promote"' "$file" || exit 0
            exec "$(command -v python3 || echo "$manager/exe")" -I -c '
            import json, shlex, subprocess, sys
            command = (json.load(open(sys.argv[1])).get("postgresql") or {}).get("pre_promote")
            sys.exit(1 if command and subprocess.call(shlex.split(command)) else 0)' "$file"

            """;

    /// <summary>Returns the script that runs the program of PostgreSQL by whose name it is called.</summary>
    public static string ForPrograms(ManagedMember member) =>
        $$"""
            {{Start(member)}}
            programs=$(list_values '{{ManagerConfiguration.FormerPrefixOf("pg_bindir")}} *pg_bindir' | tail -n 1)
            [ -x "$programs/pg_ctl" ] || programs={{ShellWord.Of(member.Programs)}}
            # The former pg_bindir is only a comment, which a major upgrade may have left as it was.
            # An installation without data may have chosen a newer version than the server's.
            wanted=$(cat "$(list_values data_directory | tail -n 1)/PG_VERSION" 2>/dev/null)
            present=$("$programs/pg_ctl" --version 2>/dev/null | sed -n 's/^[^)]*) \([0-9]*\).*/\1/p')
            if [ -n "$wanted" ] && [ "$present" != "$wanted" ]; then
                for one in "/usr/lib/postgresql/$wanted/bin" "/usr/pgsql-$wanted/bin"; do
                    [ ! -x "$one/pg_ctl" ] || programs=$one
                done
            fi
            name=${0##*/}
            exec "$programs/${name%.distrib}" "$@"

            """;

    static string Join(IEnumerable<string> words) => string.Join(' ', words.Select(ShellWord.Of));

    static string Start(ManagedMember member) =>
        $$"""
            #!/bin/sh
            # Written by 'primacy hooks install'.
            # Prints each value of a setting in the manager's files, and in a further file.
            list_values() {
                sed -n "s/^[[:space:]]*$1[[:space:]]*[:=[:space:]][[:space:]]*//p" \
                    "${2:-/dev/null}" {{Join(member.Configuration.Files)}} 2>/dev/null |
                    sed -e "s/^'\([^']*\)'.*/\1/" -e t -e 's/^"\([^"]*\)".*/\1/' -e t \
                        -e 's/[[:space:]]#.*//' -e 's/[[:space:]]*$//'
            }
            """;

    /// <summary>Patroni may have been started with a copy of the file, or with a variable that overrides it.</summary>
    static string StartWithData(ManagedMember member) =>
        $$"""
            {{Start(member)}}
            manager=/proc/${HOOK_MANAGER_PID:-0}
            data=$({
                tr '\0' '\n' <"$manager/environ" | sed -n 's/^PATRONI_POSTGRESQL_DATA_DIR=//p'
                list_values {{(member.Manager is HaManagers.Patroni ? "data_dir" : "data_directory")}} \
                    "$(tr '\0' '\n' <"$manager/cmdline" | grep -E '[.]ya?ml$' | tail -n 1)"
            } 2>/dev/null | while IFS= read -r one; do
                if [ -f "$one/postmaster.pid" ]; then printf '%s\n' "$one" && break; fi
            done)
            [ -n "$data" ] || data={{ShellWord.Of(member.DataDirectory)}}
            """;
}
