using System.Security.Cryptography;
using System.Text;
using Primacy.Guarding;

namespace Primacy.Hooks;

/// <summary>
/// The systemd unit that keeps <c>primacy guard --watch</c> running for a member. It has no relation to the unit of
/// PostgreSQL or of the manager, so neither waits for it or ends with it.
/// </summary>
/// <param name="program">The words that start Primacy.</param>
internal sealed class WatchUnit(ManagedMember member, string[] program)
{
    const string Prefix = "primacy-guard-watch-";
    const string MemberKey = "X-Member=";
    const string Wanted = $"{Systemd.Units}/multi-user.target.wants";

    /// <summary>The hash keeps data directories with the same last part apart.</summary>
    public string Name { get; } =
        Prefix
        + string.Concat(System.IO.Path.GetFileName(member.DataDirectory).Where(char.IsAsciiLetterOrDigit).Take(32))
        + $"-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(member.DataDirectory)))[..6]}.service";

    public string Path => $"{Systemd.Units}/{Name}";

    public bool IsEnabled => File.Exists($"{Wanted}/{Name}");

    /// <summary>systemd ignores this line. The slash keeps a last backslash from joining the next line.</summary>
    string Signature => $"X-HookDirectory={member.HookDirectory}/";

    /// <summary>Returns the member's units. A major upgrade leaves one for the former data directory.</summary>
    public string[] List() =>
        [
            .. (Directory.Exists(Systemd.Units) ? Directory.GetFiles(Systemd.Units, $"{Prefix}*.service") : [])
                .Where(File.Exists)
                .Where(file => file == Path || File.ReadLines(file).Contains(Signature)),
        ];

    /// <summary>
    /// Returns the unit for a command. It has no private /tmp, which may hold the server's socket, and no RemoveIPC,
    /// which would remove the server's shared memory. ReadWritePaths would keep the data volume mounted, and lose a
    /// directory that a clone replaces. The guard lists the host's addresses through netlink, to find its own server.
    /// </summary>
    /// <param name="others">The other members, for <see cref="ReadOthers"/>.</param>
    public string TextOf(string[] command, params IEnumerable<ServerAddress> others)
    {
        Systemd.RefuseControlCharacters([.. command, member.Owner.Name, member.HookDirectory, member.DataDirectory]);
        var isInSystem = member.DataDirectory.Split('/') is ["", "usr" or "etc" or "boot", ..];
        // The runtime of the .NET tool compiles code while it runs.
        var isNative = program is [_];
        return $"""
            # Written by 'primacy hooks install', and deleted by 'primacy hooks remove'.
            [Unit]
            Description=Primacy's guard for {Escape(member.DataDirectory)}/
            Documentation=man:primacy(1)
            After=network.target
            ConditionPathExists={Escape(program[^1])}
            StartLimitIntervalSec=0
            X-DataDirectory={member.DataDirectory}/
            {Signature}
            {string.Concat(others.Select(one => $"{MemberKey}{one.Port} {one.Host}\n"))}
            [Service]
            ExecStart={string.Join(' ', command.Select(Systemd.Quote))}
            User={Escape(member.Owner.Name)}
            Restart=always
            RestartSec=1
            UMask=0077
            CapabilityBoundingSet=
            NoNewPrivileges=yes
            ProtectSystem={(isInSystem ? "no" : "full")}
            PrivateDevices=yes
            ProtectClock=yes
            ProtectControlGroups=yes
            ProtectHostname=yes
            ProtectKernelLogs=yes
            ProtectKernelModules=yes
            ProtectKernelTunables=yes
            ProtectProc=invisible
            LockPersonality=yes
            MemoryDenyWriteExecute={(isNative ? "yes" : "no")}
            RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
            RestrictNamespaces=yes
            RestrictRealtime=yes
            RestrictSUIDSGID=yes
            SystemCallArchitectures=native
            SystemCallFilter=@system-service
            SystemCallErrorNumber=EPERM

            [Install]
            WantedBy=multi-user.target

            """;
    }

    /// <summary>Returns the text of the installed unit; null if there is none.</summary>
    public string? Read() => File.Exists(Path) ? File.ReadAllText(Path) : null;

    /// <summary>Returns the other members that the installed guard asks.</summary>
    public IEnumerable<ServerAddress> ReadOthers() =>
        from line in (Read() ?? "").Split('\n')
        where line.StartsWith(MemberKey, StringComparison.Ordinal)
        let words = line[MemberKey.Length..].Split(' ', 2)
        select new ServerAddress(words[^1], words[0]);

    public async Task<bool> IsActiveAsync(CancellationToken cancellation) =>
        Systemd.IsRunning
        && await Account.Current.SucceedsAsync("""systemctl is-active --quiet -- "$1" """, Name, cancellation);

    /// <param name="mustRestart">True if a running guard is outdated, although its unit may be the same.</param>
    public async Task<List<HookChange>> PlanWriteAsync(string text, bool mustRestart, CancellationToken cancellation)
    {
        var changes = List().Where(one => one != Path).Select(Delete).ToList();
        if (Read() == text && IsEnabled && !mustRestart && (!Systemd.IsRunning || await IsActiveAsync(cancellation)))
            return changes;
        // The link is that of 'systemctl enable'. One step leaves no new unit beside a guard with the old members.
        const string Enable = $$"""
            {{Systemd.Write}}
            mkdir -p {{Wanted}}; ln -sfn "$1" {{Wanted}}/
            """;
        var restart = Systemd.IsRunning ? """systemctl restart -- "${1##*/}" """ : "";
        var description = Systemd.IsRunning ? "Write, enable and start" : "Write and enable";
        return [.. changes, Systemd.AsRoot($"{description} {Path}", Enable, [Path, text], restart)];
    }

    /// <summary>A hold outlasts its guard, and only a person knows whether it may end.</summary>
    public List<HookChange> PlanDelete()
    {
        var changes = List().Select(Delete).ToList();
        if (changes is [])
            return changes;
        RefuseWhileHolding();
        return Systemd.IsRunning && File.Exists(Path) ? [new($"Stop {Name}", StopAsync), .. changes] : changes;
    }

    void RefuseWhileHolding()
    {
        if (member.HasServer && new GuardFiles(member.DataDirectory).HasOwnRestraint)
            throw new HookException(
                "the guard makes commits wait, and nothing would end that after its removal. If no other member was "
                    + $"promoted, first run: primacy guard -D {ShellWord.Of(member.DataDirectory)} --release"
            );
    }

    /// <summary>A hold may have begun while the user read the plan.</summary>
    async Task StopAsync(CancellationToken cancellation)
    {
        await Account.Current.RunScriptAsync("""systemctl stop -- "$1" """, [Name], cancellation);
        try
        {
            RefuseWhileHolding();
        }
        catch (HookException)
        {
            await Account.Current.RunScriptAsync("""systemctl restart -- "$1" """, [Name], cancellation);
            throw;
        }
    }

    static HookChange Delete(string path) =>
        Systemd.AsRoot(
            $"Stop and delete {path}",
            $$"""systemctl stop -- "${1##*/}" 2>/dev/null || :; rm -f "{{Wanted}}/${1##*/}" "$1" """,
            [path]
        );

    /// <summary>Returns a text for a setting that expands specifiers, and knows no quotes.</summary>
    static string Escape(string text) => text.Replace("%", "%%", StringComparison.Ordinal);
}
