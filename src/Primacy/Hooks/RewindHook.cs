using System.Text.Json.Nodes;
using Primacy.Repair;
using Primacy.Saving.Fetching;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>
/// Makes the manager call a copy of deploy/rescue/pg_rewind. No package owns that copy, so it outlasts their upgrades
/// and the removal of Primacy.
/// </summary>
internal sealed class RewindHook : IHook
{
    const string BinSuffix = ManagerConfiguration.BinSuffix;

    /// <summary>The script to which the other programs for repmgr link. The wrapper knows this name.</summary>
    const string ProgramScript = "run-program";

    /// <summary>The first Patroni with the setting bin_name. None reads bin_dir again without a restart.</summary>
    static readonly Version BinNameSince = new(3, 0, 3);

    public string Name => MemberHooks.RewindName;

    public bool IsExpected(ManagedMember member) => true;

    public async Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation)
    {
        RewindObstacles.RefuseEmptiedFiles(member);
        RequireRewinds(member);
        RefuseOtherHook(member);
        List<HookChange> changes =
            Environment.ProcessPath is { } own && Path.GetFileName(own) is "primacy"
                ? [member.Link($"{BinOf(member)}/primacy", own)]
                : [];
        var last = member.SetNote(HookNotes.Removed + Name, null);
        if (member.Manager is HaManagers.Repmgr)
            return [.. changes, .. PlanForRepmgr(member), .. member.Mark(Name, BinSuffix), .. last];
        var replaced = new ReplacedProgram(member);
        return replaced.IsReplaced || await ReadVersionAsync(member, cancellation) < BinNameSince
            ?
            [
                .. changes,
                .. PlanLinkToBin(member),
                // An upgrade of Patroni makes the template's setting effective.
                .. member.TemplatedRewind is null ? [] : PlanForPatroni(member),
                .. await replaced.PlanAsync(cancellation),
                .. member.Mark(Name, RewindWrapper.Signature, replaced.Path),
                .. last,
            ]
            : [.. changes, .. PlanForPatroni(member), .. member.Mark(Name, BinSuffix), .. last];
    }

    public async Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (member.TemplatedRewind is not null)
            member.RefuseRemoval(member.RewindSetting, BinSuffix);
        if (member.Manager is HaManagers.Repmgr)
            return [member.Unmark(Name), member.Reset("pg_bindir"), member.Reset("repmgr_bindir")];
        var isShared = (await new MemberSearch(cancellation).ListAsync()).Exists(other =>
            other.DataDirectory != member.DataDirectory && other.IsMarked(Name) && other.Programs == member.Programs
        );
        var restore = isShared ? [] : await new ReplacedProgram(member).PlanRestoreAsync(cancellation);
        return [member.Unmark(Name), member.Reset("bin_name"), .. restore];
    }

    public async Task<string> TestAsync(ManagedMember member, CancellationToken cancellation)
    {
        RewindObstacles.RefuseEmptiedFiles(member);
        var called = await FindCalledAsync(member, cancellation);
        if (!RewindWrapper.IsAt(called))
            throw new HookException(
                $"{member.ManagerName} calls {called} without the hook. Run: primacy hooks install"
            );
        if (!member.IsMarked(Name))
            throw new HookException(
                $"the rewind hook is not installed for {member.DataDirectory}. Run: primacy hooks install"
            );
        RequireRewinds(member);
        await RewindObstacles.RefuseSocketAsync(member, cancellation);
        var result = await RewindWrapper.TestAsync(member, called, cancellation);
        foreach (var name in (string[])["rewind_failure", "diverged_timelines"])
        {
            if (member.Manager is HaManagers.Patroni && IsOn(member, $"remove_data_directory_on_{name}"))
                result +=
                    $" Warning: with remove_data_directory_on_{name}, Patroni can delete commits that the hook "
                    + "could not save. Turn that setting off.";
        }
        return await File.ReadAllTextAsync(called, cancellation) == RewindWrapper.Text
            ? result
            : $"{result} {ManagedMember.Outdated}";
    }

    static string BinOf(ManagedMember member) => $"{member.HookDirectory}/bin";

    static async Task<string> FindCalledAsync(ManagedMember member, CancellationToken cancellation)
    {
        if (member.Manager is HaManagers.Repmgr)
            return Path.Combine(member.GetSetting("pg_bindir") ?? member.Programs, "pg_rewind");
        var isIgnored =
            member.TemplatedRewind is not null && await ReadVersionAsync(member, cancellation) < BinNameSince;
        return FindProgram(member, isIgnored ? null : member.Configuration.Get("bin_name"));
    }

    /// <summary>In the place of the real program, the wrapper finds primacy beside the data directory.</summary>
    static IEnumerable<HookChange> PlanLinkToBin(ManagedMember member)
    {
        var path = $"{member.MarkerDirectory}/bin";
        if (path == BinOf(member))
            yield break;
        if (new FileInfo(path).LinkTarget is null)
            yield return member.Delete(path);
        yield return member.Link(path, BinOf(member));
    }

    static bool IsOn(ManagedMember member, string setting) =>
        member.GetSetting(setting)?.ToUpperInvariant() is not (null or "FALSE" or "OFF" or "NO" or "0");

    static string FindProgram(ManagedMember member, JsonNode? binNames) =>
        Path.Combine(member.Programs, (binNames as JsonObject)?["pg_rewind"]?.ToString() ?? "pg_rewind");

    static void RefuseOtherHook(ManagedMember member)
    {
        var own = member.Manager is HaManagers.Repmgr ? BinOf(member) : $"{BinOf(member)}/pg_rewind";
        if (
            member.TemplatedRewind is { } named
            && (member.Manager is HaManagers.Repmgr ? named.TrimEnd('/') : named) != own
        )
            throw new HookException(
                $"{member.RewindSetting} in {member.Configuration.FindSource(BinSuffix)} names {named}, which is not "
                    + $"the hook of this member: change it to {own}"
            );
    }

    /// <summary>Without a server, the dynamic configuration is unknown.</summary>
    static void RequireRewinds(ManagedMember member)
    {
        if (member is { Manager: HaManagers.Patroni, HasServer: true } && !IsOn(member, "use_pg_rewind"))
            throw new HookException(
                "Patroni never calls pg_rewind on this member. Allow it with: "
                    + "patronictl edit-config -s postgresql.use_pg_rewind=true"
            );
    }

    static IEnumerable<HookChange> PlanForPatroni(ManagedMember member)
    {
        var names = member.Configuration.GetFormer("bin_name") as JsonObject ?? [];
        var wrapper = $"{BinOf(member)}/pg_rewind";
        if (member.Process?.Variables.ContainsKey("PATRONI_POSTGRESQL_BIN_PG_REWIND") is true)
            throw new HookException("Patroni's variable PATRONI_POSTGRESQL_BIN_PG_REWIND would override the hook");
        yield return member.Link($"{BinOf(member)}/programs", member.Programs);
        // Without a link, the wrapper finds the program by the data directory, also after a major upgrade.
        if (
            names.ContainsKey("pg_rewind")
            && FindProgram(member, names) is var former
            && former != wrapper
            && !RewindWrapper.IsAt(former)
        )
            yield return member.Link(wrapper + RewindWrapper.RealSuffix, former);
        names["pg_rewind"] = wrapper;
        yield return member.Write(wrapper, RewindWrapper.Text, ManagedMember.Executable);
        yield return AfterTest(member, wrapper, member.Set("bin_name", names));
    }

    /// <summary>repmgr has one setting for all programs, so it gets a directory with links to the others.</summary>
    static IEnumerable<HookChange> PlanForRepmgr(ManagedMember member)
    {
        var (bin, programs) = (BinOf(member), member.Programs);
        var script = $"{member.HookDirectory}/{ProgramScript}";
        string[] names =
        [
            .. Directory
                .GetFiles(programs)
                .Select(one => Path.GetFileName(one))
                .Where(one => Path.GetFileNameWithoutExtension(one) is not ("pg_rewind" or "primacy")),
            .. RewindWrapper.IsAt($"{programs}/pg_rewind") ? [] : (string[])[$"pg_rewind{RewindWrapper.RealSuffix}"],
        ];
        yield return member.Write(script, HookScripts.ForPrograms(member), ManagedMember.Executable);
        const string LinkAll =
            """mkdir -p "$1"; cd "$1"; script=$2; shift 2; for one; do ln -sfT "$script" "./$one"; done""";
        yield return member.Run($"Link the programs of {programs} into {bin}", LinkAll, [bin, script, .. names]) with
        {
            IsDone = names.All(one => new FileInfo($"{bin}/{one}").LinkTarget == script),
        };
        yield return member.Link($"{bin}/programs", programs);
        yield return member.Write($"{bin}/pg_rewind", RewindWrapper.Text, ManagedMember.Executable);
        // In a switchover, repmgr would look for itself in the new pg_bindir on the other host, which may not have it.
        if (member.TemplatedRewind is null && member.GetFormerSetting("repmgr_bindir") is null)
            yield return member.Set("repmgr_bindir", File.Exists($"{programs}/repmgr") ? programs : "/usr/bin");
        yield return AfterTest(member, $"{bin}/pg_rewind", member.Set("pg_bindir", member.TemplatedRewind ?? bin));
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
