using System.Text.Json.Nodes;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>
/// Makes the manager call a copy of deploy/rescue/pg_rewind. No package owns that copy, so it outlasts their upgrades
/// and the removal of Primacy.
/// </summary>
internal sealed class RewindHook : IHook
{
    /// <summary>The end of the wrapper's directory, which needs no escapes in a manager's configuration.</summary>
    const string BinSuffix = ".rescue/hooks/bin";

    /// <summary>The first Patroni with the setting bin_name. None reads bin_dir again without a restart.</summary>
    static readonly Version BinNameSince = new(3, 0, 3);

    public string Name => "rewind";

    public async Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation)
    {
        RequireRewinds(member);
        RefuseManualSetting(member);
        List<HookChange> changes =
            Environment.ProcessPath is { } own && Path.GetFileName(own) is "primacy"
                ? [member.Link($"{BinOf(member)}/primacy", own)]
                : [];
        if (member.Manager is HaManagers.Repmgr)
            return [.. changes, .. PlanForRepmgr(member)];
        var replaced = new ReplacedProgram(member);
        return replaced.IsReplaced || await ReadVersionAsync(member, cancellation) < BinNameSince
            ?
            [
                .. changes,
                .. await replaced.PlanAsync(cancellation),
                member.Mark(Name, RewindWrapper.Signature, replaced.Path),
            ]
            : [.. changes, .. PlanForPatroni(member)];
    }

    public async Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation)
    {
        RefuseManualSetting(member);
        if (member.Manager is HaManagers.Repmgr)
            return
            [
                member.Unmark(Name),
                member.Reset("pg_bindir"),
                member.Reset("repmgr_bindir"),
                member.Delete(BinOf(member)),
            ];
        var isShared = (await new MemberSearch(cancellation).ListAsync()).Exists(other =>
            other.DataDirectory != member.DataDirectory && other.IsMarked(Name) && other.Programs == member.Programs
        );
        var restore = isShared ? [] : await new ReplacedProgram(member).PlanRestoreAsync(cancellation);
        return [member.Unmark(Name), member.Reset("bin_name"), .. restore, member.Delete(BinOf(member))];
    }

    public async Task<string> TestAsync(ManagedMember member, CancellationToken cancellation)
    {
        var called =
            member.Manager is HaManagers.Repmgr
                ? Path.Combine(member.GetSetting("pg_bindir") ?? member.Programs, "pg_rewind")
                : FindProgram(member, member.Configuration.Get("bin_name"));
        if (!member.IsMarked(Name) || !RewindWrapper.IsAt(called))
            throw new HookException(
                $"{member.ManagerName} calls {called} without the hook. Run: primacy hooks install"
            );
        RequireRewinds(member);
        var result = await RewindWrapper.TestAsync(member, called, cancellation);
        return await File.ReadAllTextAsync(called, cancellation) == RewindWrapper.Text
            ? result
            : $"{result} The hook is from another version of Primacy; 'primacy hooks install' renews it.";
    }

    static string BinOf(ManagedMember member) => member.DataDirectory + BinSuffix;

    static string FindProgram(ManagedMember member, JsonNode? binNames) =>
        Path.Combine(member.Programs, (binNames as JsonObject)?["pg_rewind"]?.ToString() ?? "pg_rewind");

    /// <summary>Without its comments, the former value is unknown, and a removal would break the manager.</summary>
    static void RefuseManualSetting(ManagedMember member)
    {
        var name = member.Manager is HaManagers.Repmgr ? "pg_bindir" : "bin_name";
        if (member.GetFormerSetting(name)?.Contains(BinSuffix, StringComparison.Ordinal) is true)
            throw new HookException(
                $"{name} was set to the hook by hand: restore its former value in {member.Configuration.Path} first"
            );
    }

    static void RequireRewinds(ManagedMember member)
    {
        if (
            member.Manager is HaManagers.Patroni
            && member.GetSetting("use_pg_rewind")?.ToUpperInvariant() is null or "FALSE" or "OFF" or "NO" or "0"
        )
            throw new HookException(
                "Patroni never calls pg_rewind on this member. Allow it with: "
                    + "patronictl edit-config -s postgresql.use_pg_rewind=true"
            );
    }

    IEnumerable<HookChange> PlanForPatroni(ManagedMember member)
    {
        var names = member.Configuration.GetFormer("bin_name") as JsonObject ?? [];
        var wrapper = $"{BinOf(member)}/pg_rewind";
        if (member.Process?.Variables.ContainsKey("PATRONI_POSTGRESQL_BIN_PG_REWIND") is true)
            throw new HookException("Patroni's variable PATRONI_POSTGRESQL_BIN_PG_REWIND would override the hook");
        yield return member.Link($"{BinOf(member)}/programs", member.Programs);
        // Without a link, the wrapper finds the program by the data directory, also after a major upgrade.
        if (names.ContainsKey("pg_rewind") && FindProgram(member, names) is var former && !RewindWrapper.IsAt(former))
            yield return member.Link(wrapper + RewindWrapper.RealSuffix, former);
        names["pg_rewind"] = wrapper;
        yield return member.Write(wrapper, RewindWrapper.Text, ManagedMember.Executable);
        yield return AfterTest(member, wrapper, member.Set("bin_name", names));
        yield return member.Mark(Name, BinSuffix);
    }

    /// <summary>repmgr has one setting for all programs, so it gets a directory with links to the others.</summary>
    IEnumerable<HookChange> PlanForRepmgr(ManagedMember member)
    {
        var (bin, programs) = (BinOf(member), member.Programs);
        var others = Array.FindAll(
            Directory.GetFiles(programs),
            one => Path.GetFileNameWithoutExtension(one) is not ("pg_rewind" or "primacy")
        );
        const string LinkAll = """mkdir -p "$1"; ln -sf -t "$@" """;
        yield return member.Run($"Link the programs of {programs} into {bin}", LinkAll, [bin, .. others]) with
        {
            IsDone = others.All(one => new FileInfo($"{bin}/{Path.GetFileName(one)}").LinkTarget == one),
        };
        if (!RewindWrapper.IsAt($"{programs}/pg_rewind"))
            yield return member.Link($"{bin}/pg_rewind{RewindWrapper.RealSuffix}", $"{programs}/pg_rewind");
        yield return member.Write($"{bin}/pg_rewind", RewindWrapper.Text, ManagedMember.Executable);
        // In a switchover, repmgr would look for itself in the new pg_bindir on the other host, which may not have it.
        if (member.GetFormerSetting("repmgr_bindir") is null)
            yield return member.Set("repmgr_bindir", File.Exists($"{programs}/repmgr") ? programs : "/usr/bin");
        yield return AfterTest(member, $"{bin}/pg_rewind", member.Set("pg_bindir", bin));
        yield return member.Mark(Name, BinSuffix);
    }

    /// <summary>A wrapper that does not run would keep the manager from rewinding.</summary>
    static HookChange AfterTest(ManagedMember member, string wrapper, HookChange change) =>
        change with
        {
            ApplyAsync = async cancellation =>
            {
                await RewindWrapper.TestAsync(member, wrapper, cancellation);
                await change.ApplyAsync(cancellation);
            },
        };

    static async Task<Version> ReadVersionAsync(ManagedMember member, CancellationToken cancellation)
    {
        var (directory, command) = (member.Process?.WorkingDirectory ?? "/", member.Process?.Command ?? ["patroni"]);
        var output = await member.Owner.RunScriptAsync(
            """cd "$1" || :; shift; "$@" --version""",
            [directory, .. command],
            cancellation
        );
        return Version.TryParse(output.Split(' ')[^1], out var version)
            ? version
            : throw new HookException($"'{string.Join(' ', command)} --version' printed no version, but: {output}");
    }
}
